//! The history of an application's releases, and the image that a rollback returns to.
//!
//! Docker nodes record their releases. For Kubernetes and Nomad, the history comes from this machine's journals.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::exec::{PastRun, Provenance};

#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct Release {
    /// The Unix time at which the release ended.
    pub(crate) time: i64,
    pub(crate) image: String,
    pub(crate) ok: bool,
    /// The operator, and the commit of the source or else of the inventory.
    #[serde(default)]
    pub(crate) origin: Provenance,
}

/// Merges the histories of several nodes, oldest first. Consecutive entries of one image and result become one.
pub(crate) fn merge(histories: impl IntoIterator<Item = Vec<Release>>) -> Vec<Release> {
    let mut releases: Vec<Release> = histories.into_iter().flatten().collect();
    releases.sort_by_key(|release| release.time);
    releases.dedup_by(|later, earlier| (&later.image, later.ok) == (&earlier.image, earlier.ok));
    releases
}

/// Returns the images that the recorded runs applied for the application `name`.
pub(crate) fn from_journals(runs: &[PastRun], name: &str) -> Vec<Release> {
    let release = |run: &PastRun| {
        let inventory: serde_json::Value = toml::from_str(&run.text).ok()?;
        let apps = inventory["app"].as_array().map_or(std::slice::from_ref(&inventory["app"]), Vec::as_slice);
        let find = |name: &str| apps.iter().find(|app| app["name"].as_str().unwrap_or("app") == name);
        let app = find(find(name)?["part_of"].as_str().unwrap_or(name))?;
        let time =
            Timestamp::strptime("%Y%m%dT%H%M%S%z", run.run.split_once('Z')?.0.to_owned() + "+0000").ok()?;
        let ok = run.failed.is_empty() && run.seconds.is_some();
        Some(Release {
            time: time.as_second(),
            image: app["image"].as_str()?.to_owned(),
            ok,
            origin: run.provenance.clone(),
        })
    };
    merge([runs.iter().filter_map(release).collect()])
}

/// Returns the latest successful release of another image than `desired`. If `desired` failed, that one is running.
pub(crate) fn previous_image<'r>(releases: &'r [Release], desired: &str) -> Option<&'r str> {
    releases.iter().rfind(|release| release.ok && release.image != desired).map(|release| &*release.image)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rollback_skips_failed_releases() {
        let run = |(second, (tag, is_ok)): (usize, &(u8, bool))| PastRun {
            run: format!("20261220T22210{second}Z-fdf4"),
            text: format!("[app]\nimage = 'a:{tag}'"),
            seconds: is_ok.then_some(1),
            ..PastRun::default()
        };
        let previous = |tags: &[(u8, bool)], desired| {
            let runs: Vec<_> = tags.iter().enumerate().map(run).collect();
            previous_image(&from_journals(&runs, "app"), desired).map(str::to_owned)
        };
        let failed = [(1, true), (2, true), (3, false)];
        assert_eq!(previous(&[(1, true), (2, false), (3, true), (3, true)], "a:3").unwrap(), "a:1");
        assert_eq!(previous(&failed, "a:3").unwrap(), "a:2");
        assert_eq!(previous(&failed, "a:2").unwrap(), "a:1");
        assert_eq!(previous(&[(1, true)], "a:1"), None);
    }
}
