//! Finds the etcd snapshots on the K3s servers. It reads the files, so K3s does not have to run.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::base::printed_command::HACLUSTER;
use crate::facts::{Fact, Facts};
use crate::report::error::{Failure, Reason};

/// The command that prints the modification time, size and path of each snapshot, including those that an
/// earlier restore set aside.
pub(crate) const LIST_QUERY: &str = "for dir in /var/lib/rancher/k3s/server*/db/snapshots; do \
    [ ! -d \"$dir\" ] || find \"$dir/\" -maxdepth 1 -type f -printf '%Ts %s %p\\n' || exit 1; done";

/// One snapshot file on one server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct SnapshotFile {
    pub name: String,
    pub host: String,
    pub path: String,
    pub bytes: u64,
    /// The time at which the snapshot was taken, in Unix seconds.
    pub created: i64,
}

impl SnapshotFile {
    fn parse(host: &str, line: &str) -> Option<Self> {
        let (modified, rest) = line.split_once(' ')?;
        let (bytes, path) = rest.split_once(' ')?;
        let name = path.rsplit('/').next()?;
        // Prefer the timestamp at the end of the snapshot's name, because copying a file changes its
        // modification time.
        let suffix = name.trim_end_matches(".zip").rsplit('-').next().filter(|digits| digits.len() == 10);
        let created = suffix.and_then(|digits| digits.parse().ok()).or_else(|| modified.parse().ok())?;
        let (name, host, path) = (name.to_owned(), host.to_owned(), path.to_owned());
        Some(Self { name, host, path, bytes: bytes.parse().ok()?, created })
    }

    /// Returns the time at which the snapshot was taken, such as `2026-12-21 09:00:02 UTC`.
    pub(crate) fn created_text(&self) -> String {
        let time = jiff::Timestamp::from_second(self.created).unwrap_or_default();
        time.strftime("%Y-%m-%d %H:%M:%S UTC").to_string()
    }
}

/// Returns the snapshots that [`LIST_QUERY`] found, oldest first.
pub(crate) fn parse_snapshots(facts: &BTreeMap<String, Facts>) -> Result<Vec<SnapshotFile>, Failure> {
    let mut snapshots = Vec::new();
    for (host, facts) in facts {
        match facts.query_outputs.get(LIST_QUERY) {
            Some(Fact::Present(output)) => {
                snapshots.extend(output.lines().filter_map(|line| SnapshotFile::parse(host, line)));
            }
            Some(Fact::Unreadable(why)) => {
                return Err(Failure::new(
                    Reason::Host,
                    format!("cannot list the snapshots on {host}: {why}"),
                ));
            }
            Some(Fact::Absent) | None => {}
        }
    }
    snapshots.sort_by_key(|snapshot| snapshot.created);
    Ok(snapshots)
}

/// Returns the snapshot called `name`, from the server `on` if that is given.
pub(crate) fn find_snapshot(
    snapshots: Vec<SnapshotFile>,
    name: &str,
    on: Option<&str>,
) -> Result<SnapshotFile, Failure> {
    let is_wanted = |file: &SnapshotFile| file.name == name && on.is_none_or(|host| host == file.host);
    snapshots.into_iter().find(is_wanted).ok_or_else(|| {
        let location = on.unwrap_or("any K3s server");
        Failure::new(Reason::Usage, format!("cannot restore {name}: the snapshot is not on {location}"))
            .hint(format!("list the snapshots with `{HACLUSTER} k3s-snapshot list`"))
            .hint(format!(
                "fetch the newest snapshot of the backups with `{HACLUSTER} data restore kubernetes`"
            ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn snapshots_are_sorted_by_the_time_in_their_name_and_found_by_name() {
        let host = |name: &str, output: &str| {
            let query_outputs = [(LIST_QUERY.to_owned(), Fact::Present(output.to_owned()))].into();
            (name.to_owned(), Facts { query_outputs, ..Facts::default() })
        };
        let facts = [
            host("node1", "1797850000 20 /snapshots/my copy-2\n"),
            host("node2", "1797860000 10 /snapshots/etcd-snapshot-node1-1797840000\n"),
        ];
        let snapshots = parse_snapshots(&facts.into()).unwrap();
        let listed: Vec<_> = snapshots.iter().map(|file| (&*file.name, file.created)).collect();
        assert_eq!(listed, [("etcd-snapshot-node1-1797840000", 1_797_840_000), ("my copy-2", 1_797_850_000)]);
        let find = |name, on| find_snapshot(snapshots.clone(), name, on).map(|file| file.host).ok();
        assert_eq!(find("my copy-2", None).as_deref(), Some("node1"));
        assert_eq!([find("my copy-2", Some("node2")), find("other", None)], [None, None]);
    }
}
