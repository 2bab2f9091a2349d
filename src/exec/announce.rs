//! Lets hosts prepare for a leader handover before it begins.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use crate::playbook::group::GroupId;
use crate::transport::Connection;

/// The time limit for the leader's preparation script, which may have to flush all of the server's
/// memory to a slow disk.
const LEADER_TIMEOUT: Duration = Duration::from_mins(5);
/// The time limit for the preparation script that runs on every host. The limit is short because
/// clients may be paused while the script runs.
const HOST_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs the group's preparation scripts, first on the leader and then on all hosts. Returns a
/// warning for each script that failed.
pub(super) async fn announce_handover(
    links: &BTreeMap<String, Arc<Connection>>,
    group: GroupId,
    leader: &str,
) -> Vec<String> {
    let Some(scripts) = group.handover_hooks() else { return Vec::new() };
    let first = match links.get(leader) {
        Some(link) => prepare_host(leader, link, scripts.on_leader, LEADER_TIMEOUT).await,
        None => None,
    };
    let all = join_all(
        links.iter().map(|(host, link)| prepare_host(host, link, scripts.on_every_host, HOST_TIMEOUT)),
    )
    .await;
    first.into_iter().chain(all.into_iter().flatten()).collect()
}

async fn prepare_host(host: &str, link: &Connection, script: &str, limit: Duration) -> Option<String> {
    let why = link.run_checked(script, limit).await.err()?;
    Some(format!("{host}: cannot prepare for the switchover, so clients may see errors: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::Output;
    use crate::transport::tests::fake::FakeConnection;

    #[tokio::test]
    async fn leader_prepares_first_and_failing_hosts_are_reported() {
        let busy = Output { status: 1, stderr: b"still at work".to_vec(), ..Output::default() };
        let hosts = [("a", Output::default()), ("b", busy)]
            .map(|(name, output)| (name, FakeConnection::new(name).on("", output)));
        let links =
            hosts.clone().map(|(name, fake)| (name.to_owned(), Arc::new(Connection::Fake(fake)))).into();
        assert_eq!(announce_handover(&links, GroupId::ETCD, "a").await, [""; 0]);
        let warnings = announce_handover(&links, GroupId::PATRONI, "a").await;
        assert_eq!(
            warnings,
            ["b: cannot prepare for the switchover, so clients may see errors: still at work"]
        );
        let scripts = GroupId::PATRONI.handover_hooks().unwrap();
        assert_eq!(hosts[0].1.calls(), [scripts.on_leader, scripts.on_every_host]);
        assert_eq!(hosts[1].1.calls(), [scripts.on_every_host]);
    }
}
