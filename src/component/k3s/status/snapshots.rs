//! Reports in `status` whether K3s's snapshots reach the S3 bucket. K3s itself only logs a failed
//! upload.

use crate::component::k3s::facts::kubernetes::Snapshots;
use crate::report::section::{Cluster, Section, Tone};

/// The seconds after which a snapshot that has not been uploaded counts as a problem.
const SOON: u64 = 3600;

/// Adds the age of the newest uploaded snapshot, and a problem if an upload is overdue.
pub(super) fn tell(cluster: &Cluster<'_>, section: &mut Section) {
    if !cluster.inventory.s3.enabled.on() {
        return;
    }
    let Some(snapshots) = cluster.view.services.kubernetes.snapshots else {
        section.condition.unknown.push("the upload status of K3s snapshots is unknown".to_owned());
        return;
    };
    let (words, wrong) = words(snapshots, cluster.view.now);
    section.lines.push(("K3s snapshots", words, if wrong.is_some() { Tone::Warning } else { Tone::Calm }));
    section.condition.wrong.extend(wrong);
}

fn words(Snapshots { sent, waiting }: Snapshots, now: u64) -> (String, Option<String>) {
    let ago = |time: u64| match now.saturating_sub(time) / 60 {
        minutes @ 0..120 => format!("{minutes} min ago"),
        minutes => format!("{} h ago", minutes / 60),
    };
    let newest =
        sent.map_or("none in the bucket".to_owned(), |time| format!("newest in the bucket {}", ago(time)));
    let late = waiting.filter(|time| time + SOON < now);
    let wrong = late.map(|time| {
        format!("the K3s snapshot from {} was not uploaded to S3: see the K3s log on its server", ago(time))
    });
    (newest, wrong)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_that_waits_for_an_hour_is_told() {
        let now = 1_797_858_000;
        let said = |sent, waiting| words(Snapshots { sent, waiting }, now);
        assert_eq!(said(Some(now - 600), None), ("newest in the bucket 10 min ago".to_owned(), None));
        assert_eq!(said(Some(now - 600), Some(now - 60)).1, None, "it is on its way");
        let (newest, wrong) = said(Some(now - 5 * 3600), Some(now - 4 * 3600));
        assert_eq!(newest, "newest in the bucket 5 h ago");
        assert!(wrong.unwrap().starts_with("the K3s snapshot from 4 h ago was not uploaded to S3"));
    }
}
