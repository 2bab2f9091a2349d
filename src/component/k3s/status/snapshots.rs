//! Reports in `status` whether K3s's snapshots reach the S3 bucket. K3s itself only logs a failed
//! upload.

use crate::facts::services::k3s::kubernetes::SnapshotTimes;
use crate::report::section::{LineSeverity, StatusContext, StatusSection};

/// The seconds after which a snapshot that has not been uploaded counts as a problem.
const UPLOAD_TIMEOUT_SECONDS: u64 = 3600;

/// Adds the age of the newest uploaded snapshot, and a problem if an upload is overdue.
pub(super) fn add_to_section(cluster: &StatusContext<'_>, section: &mut StatusSection) {
    if !cluster.inventory.s3.enabled.on() {
        return;
    }
    let Some(snapshots) = cluster.view.services.kubernetes.snapshots else {
        section.findings.unknown.push("the upload status of K3s snapshots is unknown".to_owned());
        return;
    };
    let (text, problem) = describe_snapshots(snapshots, cluster.view.now);
    section.lines.push((
        "K3s snapshots",
        text,
        if problem.is_some() { LineSeverity::Warning } else { LineSeverity::Normal },
    ));
    section.findings.problems.extend(problem);
}

fn describe_snapshots(
    SnapshotTimes { newest_uploaded, oldest_pending }: SnapshotTimes,
    now: u64,
) -> (String, Option<String>) {
    let ago = |time: u64| match now.saturating_sub(time) / 60 {
        minutes @ 0..120 => format!("{minutes} min ago"),
        minutes => format!("{} h ago", minutes / 60),
    };
    let newest = newest_uploaded.map_or("no snapshot in the bucket".to_owned(), |time| {
        format!("newest snapshot in the bucket is from {}", ago(time))
    });
    let overdue = oldest_pending.filter(|time| time + UPLOAD_TIMEOUT_SECONDS < now);
    let problem = overdue.map(|time| {
        format!("the K3s snapshot from {} was not uploaded to S3: see the K3s log on its server", ago(time))
    });
    (newest, problem)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_not_uploaded_within_an_hour_is_reported() {
        let now = 1_797_858_000;
        let describe = |newest_uploaded, oldest_pending| {
            describe_snapshots(SnapshotTimes { newest_uploaded, oldest_pending }, now)
        };
        assert_eq!(
            describe(Some(now - 600), None),
            ("newest snapshot in the bucket is from 10 min ago".to_owned(), None)
        );
        assert_eq!(describe(Some(now - 600), Some(now - 60)).1, None, "it is on its way");
        let (newest, problem) = describe(Some(now - 5 * 3600), Some(now - 4 * 3600));
        assert_eq!(newest, "newest snapshot in the bucket is from 5 h ago");
        assert!(problem.unwrap().starts_with("the K3s snapshot from 4 h ago was not uploaded to S3"));
    }
}
