//! Replaces K3s's etcd with a snapshot, which leaves a cluster of one server.
//!
//! The other servers give up their data before the reset. An interrupted restore therefore never
//! leaves two clusters, and can be run again.
//!
//! A restore lowers etcd's revision, so a running client of the API, such as Traefik or CoreDNS, would
//! keep its cached objects and miss later changes. All containers and agents are therefore restarted.

use std::time::Duration;

use futures_util::future::join_all;

use super::snapshots::SnapshotFile;
use crate::base::printed_command::HACLUSTER;
use crate::base::shell::words;
use crate::exec::LockedHosts;
use crate::report::error::{Failure, Reason};

const FUNCTIONS: &str = include_str!("restore.sh");
/// The timeout for one step, which is longer than the timeouts in the script.
const STEP_TIMEOUT: Duration = Duration::from_mins(15);

pub(crate) struct SnapshotRestore<'a> {
    hosts: LockedHosts,
    servers: &'a [&'a str],
    snapshot: &'a SnapshotFile,
    /// The name of the directory in which each server keeps its previous state.
    kept: String,
}

impl<'a> SnapshotRestore<'a> {
    pub(crate) fn new(hosts: LockedHosts, servers: &'a [&'a str], snapshot: &'a SnapshotFile) -> Self {
        let kept = jiff::Timestamp::now().strftime("server-before-%Y%m%dT%H%M%SZ").to_string();
        Self { hosts, servers, snapshot, kept }
    }

    /// Returns the path at which each server keeps its previous state.
    pub(crate) fn kept_path(&self) -> String {
        format!("/var/lib/rancher/k3s/{}", self.kept)
    }

    /// Fails unless the snapshot is intact and belongs to the server's token. Changes nothing.
    pub(crate) async fn check(&self) -> Result<(), Failure> {
        let checked = self.call(&self.snapshot.host, &["hac_check_snapshot", &self.snapshot.path]).await;
        checked.map_err(|failure| failure.hint("nothing was changed"))
    }

    /// Restores the snapshot, stops the containers on the servers and on `agents`, and starts the
    /// snapshot's server. If the reset fails, all servers start again with their previous data.
    pub(crate) async fn run(&self, agents: &[&str]) -> Result<(), Failure> {
        let kept = self.kept_path();
        if let Err(failure) = self.reset().await {
            return Err(match self.call_on(self.servers, &["hac_roll_back", &self.kept]).await {
                Ok(()) => failure.hint("all servers were started again with their previous data"),
                Err(second) => failure
                    .hint(format!("the rollback also failed: {}", second.message))
                    .hint(format!("run the restore again; the previous data is in {kept}")),
            });
        }
        // The API is started even if a node fails to stop its containers.
        let ended = self.call_on(&[self.servers, agents].concat(), &["hac_end_pods"]).await;
        self.call(&self.snapshot.host, &["hac_start"]).await.map_err(|failure| {
            failure
                .hint(format!("run `{HACLUSTER} apply` when the API is ready, or restore another snapshot"))
                .hint(format!("the previous data is in {kept} on each server"))
        })?;
        ended.map_err(|failure| {
            failure.hint(format!("the data is restored, but the node's pods were not restarted: reboot the node, then run `{HACLUSTER} apply`"))
        })
    }

    async fn reset(&self) -> Result<(), Failure> {
        let SnapshotFile { host, path, .. } = self.snapshot;
        let others: Vec<&str> = self.servers.iter().copied().filter(|server| server != host).collect();
        self.call_on(self.servers, &["hac_stop"]).await?;
        self.call_on(&others, &["hac_set_aside", &self.kept]).await?;
        self.call(host, &["hac_reset", &self.kept, path]).await
    }

    /// Runs a function of the script on all `hosts` at once, and waits for all of them.
    async fn call_on(&self, hosts: &[&str], command: &[&str]) -> Result<(), Failure> {
        join_all(hosts.iter().map(|host| self.call(host, command))).await.into_iter().collect()
    }

    async fn call(&self, host: &str, command: &[&str]) -> Result<(), Failure> {
        let script = format!("{FUNCTIONS}\n{}\n", words(command.iter().copied()));
        let failed =
            |error| Failure::new(Reason::Host, format!("cannot restore {}: {error}", self.snapshot.name));
        self.hosts.run_checked(host, &script, STEP_TIMEOUT).await.map(drop).map_err(failed)
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// Creates a server's files in the current directory, and a K3s whose reset fails after it has
    /// replaced them.
    const SERVER: &str = "HAC_K3S=$PWD; mkdir -p server/db/etcd server/db/snapshots server/tls
        for file in db/etcd/data db/snapshots/one tls/ca; do echo old >server/$file; done
        timeout() { echo new | tee server/db/etcd/data server/tls/ca server/db/reset-flag; return 1; }
        systemctl() { echo \"$1\"; }";

    #[test]
    fn a_rollback_returns_the_previous_files_after_each_step() {
        for step in [":", "hac_set_aside kept", "(hac_reset kept one) && exit 1"] {
            let dir = tempfile::tempdir().unwrap();
            let script = format!("{FUNCTIONS}\n{SERVER}\n{step}\nhac_roll_back kept && grep -r . | sort");
            let output = Command::new("sh").args(["-c", &script]).current_dir(&dir).output().unwrap();
            let expected = "start\nserver/db/etcd/data:old\nserver/db/snapshots/one:old\nserver/tls/ca:old\n";
            assert_eq!(String::from_utf8_lossy(&output.stdout), expected, "{step}: {output:?}");
        }
    }
}
