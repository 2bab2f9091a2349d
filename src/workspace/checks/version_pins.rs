//! Checks the versions pinned in the inventory against the packages and downloads in the playbooks.

use std::collections::BTreeSet;

use crate::base::printed_command::HACLUSTER;
use crate::base::problem::{Problem, Problems};
use crate::base::span::SourceLocation;
use crate::inventory::{Catalog, Inventory, nearest};
use crate::playbook::expand::Resource;
use crate::playbook::resource::Kind;
use crate::project::cluster::Cluster;
use crate::project::lock_file::LockFile;

/// Returns a problem for each entry of `packages.versions` whose package no step installs.
pub(crate) fn unused_version_pins(inventory: &Inventory, resources: &[Resource]) -> Vec<Problem> {
    let package = |resource: &Resource| match &resource.kind {
        Kind::Package(package) => Some(package.name.clone()),
        _ => None,
    };
    let known: BTreeSet<String> = resources.iter().filter_map(package).collect();
    let unknown = inventory.packages.versions.keys().filter(|name| !known.contains(*name));
    let problem = |name: &String| {
        let path = format!("packages.versions.{name}");
        let location = inventory.name_of(&path, name)?;
        let message = format!("`{path}` has no effect: no step installs {name:?}");
        let help = match nearest(name, known.iter().map(String::as_str)) {
            Some(near) => format!("did you mean {near:?}?"),
            None => format!(
                "the playbooks install these packages: {}",
                known.iter().cloned().collect::<Vec<_>>().join(", ")
            ),
        };
        Some(Problem::error(&location.source, "HAC-E043", location.span, message).help(help))
    };
    unknown.filter_map(problem).collect()
}

/// Returns a problem for each requested version that is not pinned and that `hacluster pin` cannot pin,
/// once per inventory key.
pub(crate) fn unpinned_downloads(inventory: &Inventory, resources: &[Resource]) -> Vec<Problem> {
    let mut reported = BTreeSet::new();
    let problem = |resource: &Resource| {
        let Kind::Download(download) = &resource.kind else { return None };
        let (requested, path) = (&download.version, format!("{}.version", resource.playbook));
        if download.files.iter().any(|file| file.version == *requested) || !reported.insert(path.clone()) {
            return None;
        }
        let location = inventory.written(&path).unwrap_or_else(|| SourceLocation::clone(&resource.location));
        let mut available: Vec<&str> = download.files.iter().map(|file| &*file.version).collect();
        available.dedup();
        let message = format!(
            "cannot download version {requested}: step \"{}\" has no pinned checksum for it",
            resource.step
        );
        let help =
            format!("use one of {}, or add this version's SHA-256 to the playbook", available.join(", "));
        Some(Problem::error(&location.source, "HAC-E099", location.span, message).help(help))
    };
    resources.iter().filter_map(problem).collect()
}

/// Returns a problem for each `apt_repository` step with a malformed value.
pub(crate) fn invalid_repositories(resources: &[Resource]) -> Vec<Problem> {
    let problem = |resource: &Resource| {
        let Kind::AptRepository(repository) = &resource.kind else { return None };
        let message = format!("step {:?} is invalid: {}", resource.step, repository.validation_error()?);
        let SourceLocation { source, span } = &*resource.location;
        let help =
            "take the URLs and the full key fingerprint, without spaces, from the vendor's instructions";
        Some(Problem::error(source, "HAC-E082", span.clone(), message).help(help))
    };
    let mut problems: Vec<Problem> = resources.iter().filter_map(problem).collect();
    problems.dedup();
    problems
}

/// Fails if the lock file is invalid, or if a version awaits `hacluster pin`.
pub(crate) fn check_locked(cluster: &Cluster, resources: &[Resource]) -> Result<(), Problems> {
    Problems::check(lock_problems(cluster, resources, false)).map(drop)
}

/// Returns the error of an invalid lock file, or else an error for each version that awaits `hacluster pin`.
///
/// With `allows_defaults`, the default version of a built-in playbook is only a warning until a lock file
/// exists, because the user has made no mistake.
pub(crate) fn lock_problems(
    cluster: &Cluster,
    resources: &[Resource],
    allows_defaults: bool,
) -> Vec<Problem> {
    if let Err(problem) = LockFile::read(&cluster.file) {
        return vec![problem];
    }
    let mut reported = BTreeSet::new();
    let problem = |resource: &Resource| {
        let Kind::Download(download) = &resource.kind else { return None };
        let file = download.unpinned_files().next()?;
        let playbook = &resource.playbook;
        if download.files_for_version().next().is_some() || !reported.insert(playbook.clone()) {
            return None;
        }
        let written = |path: &str| cluster.inventory.written(path);
        let table = built_in_table_of(playbook).filter(|_| resource.location.source.is_built_in);
        let version = table.and_then(|table| version_key(&cluster.inventory, table, &file.url));
        let version = written(&version.unwrap_or_else(|| format!("{playbook}.version")));
        let is_pending = allows_defaults
            && version.is_none()
            && table.is_some()
            && !LockFile::path(&cluster.file).exists();
        let location = version.or_else(|| written(table.unwrap_or(playbook.as_str())));
        let message = format!("{} has no pinned checksum", file.url);
        let SourceLocation { source, span } = location.as_ref().unwrap_or(&resource.location);
        let problem = Problem::error(source, "HAC-E099", span.clone(), message);
        let problem = if is_pending { Problem { code: "HAC-W433", ..problem }.warning() } else { problem };
        Some(problem.help(format!("run `{HACLUSTER} pin`, which records the checksum in cluster.lock")))
    };
    resources.iter().filter_map(problem).collect()
}

/// Returns the table of a built-in playbook. A playbook such as `logs-agent` belongs to `[logs]`.
fn built_in_table_of(playbook: &str) -> Option<&'static str> {
    let name = playbook.split('-').next()?;
    Catalog::built_in().components().map(|component| component.name).find(|table| *table == name)
}

/// Returns the path of a key such as `logs.alloy_version`, if the inventory sets it to the version in `url`.
fn version_key(inventory: &Inventory, table: &str, url: &str) -> Option<String> {
    let keys = Catalog::built_in().schema().keys(table).iter().filter(|key| key.name.ends_with("version"));
    keys.map(|key| format!("{table}.{}", key.name)).find(|path| {
        let version = inventory.setting(path).and_then(serde_json::Value::as_str);
        inventory.is_written(path)
            && version.is_some_and(|version| url.contains(version.trim_start_matches('v')))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::playbook::expand::expand;
    use crate::playbook::render::Renderer;
    use crate::{inventory, playbook};

    fn expand_with_versions(versions: &str) -> (Inventory, Vec<Resource>) {
        let text = format!("{}{versions}", include_str!("../../../inventories/lab.toml"));
        let inventory = inventory::parse("cluster.toml", text.as_bytes()).unwrap();
        let renderer = Renderer::new(None, None);
        let resources = expand(&playbook::built_in().unwrap(), &inventory.context(), &renderer).unwrap();
        (inventory, resources)
    }

    #[test]
    fn a_pin_for_an_unknown_package_is_an_error() {
        let (inventory, resources) =
            expand_with_versions("postgresql-17 = \"17.6-0+deb13u1\"\n\"etcd-sever\" = \"3.5.16-4\"\n");
        let [problem] = &unused_version_pins(&inventory, &resources)[..] else { panic!("not one problem") };
        insta::assert_snapshot!(problem.message, @r#"`packages.versions.etcd-sever` has no effect: no step installs "etcd-sever""#);
        let last_line = inventory.source().text.lines().count();
        assert!(problem.to_string().starts_with(&format!("cluster.toml:{last_line}:2: error[HAC-E043]")));
        assert_eq!(problem.help.as_deref(), Some("did you mean \"etcd-server\"?"));
        let pinned = |r: &&Resource| matches!(&r.kind, Kind::Package(p) if p.version.as_deref() == Some("17.6-0+deb13u1"));
        let found: Vec<&str> = resources.iter().filter(pinned).map(|r| r.id.as_str()).collect();
        let hosts = ["node1", "node2", "node3", "nas"].map(|host| format!("{host}/package:postgresql-17"));
        assert_eq!(found, hosts);
    }
}
