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
const PRECONDITION_TIMEOUT: Duration = Duration::from_secs(20);

/// Runs the group's preparation scripts, first on the leader and then on all hosts. Returns a
/// warning for each script that failed, or an error if the precondition fails on a host.
pub(super) async fn announce_handover(
    links: &BTreeMap<String, Arc<Connection>>,
    group: GroupId,
    leader: &str,
) -> Result<Vec<String>, String> {
    let Some(scripts) = group.handover_hooks() else { return Ok(Vec::new()) };
    let checks = links.values().map(|link| link.run(scripts.precondition, PRECONDITION_TIMEOUT, None));
    for (host, result) in links.keys().zip(join_all(checks).await) {
        if let Some(output) = result.ok().filter(|output| output.status == 1) {
            let why = String::from_utf8_lossy(&output.stderr);
            return Err(format!("the switchover was not started: {} (checked on {host})", why.trim()));
        }
    }
    let first = match links.get(leader) {
        Some(link) => prepare_host(leader, link, scripts.on_leader, LEADER_TIMEOUT).await,
        None => None,
    };
    let all = join_all(
        links.iter().map(|(host, link)| prepare_host(host, link, scripts.on_every_host, HOST_TIMEOUT)),
    )
    .await;
    Ok(first.into_iter().chain(all.into_iter().flatten()).collect())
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
    async fn failed_precondition_cancels_the_handover_before_clients_are_paused() {
        let refusal = Output { status: 1, stderr: b"no API".to_vec(), ..Output::default() };
        let fake = FakeConnection::new("a").on("", refusal);
        let links = [("a".to_owned(), Arc::new(Connection::Fake(fake.clone())))].into();
        let error = announce_handover(&links, GroupId::PATRONI, "a").await.unwrap_err();
        assert_eq!(error, "the switchover was not started: no API (checked on a)");
        assert_eq!(fake.calls().len(), 1);
    }

    #[tokio::test]
    async fn leader_prepares_first_and_failing_hosts_are_reported() {
        let busy = Output { status: 2, stderr: b"still at work".to_vec(), ..Output::default() };
        let hosts = [("a", Output::default()), ("b", busy)]
            .map(|(name, output)| (name, FakeConnection::new(name).on("", output)));
        let links =
            hosts.clone().map(|(name, fake)| (name.to_owned(), Arc::new(Connection::Fake(fake)))).into();
        assert_eq!(announce_handover(&links, GroupId::ETCD, "a").await.unwrap(), [""; 0]);
        let warnings = announce_handover(&links, GroupId::PATRONI, "a").await.unwrap();
        assert_eq!(
            warnings,
            ["b: cannot prepare for the switchover, so clients may see errors: still at work"]
        );
        let scripts = GroupId::PATRONI.handover_hooks().unwrap();
        assert_eq!(hosts[0].1.calls(), [scripts.precondition, scripts.on_leader, scripts.on_every_host]);
        assert_eq!(hosts[1].1.calls(), [scripts.precondition, scripts.on_every_host]);
    }
}
