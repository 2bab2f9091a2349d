//! Lets hosts prepare for a leader handover before it begins.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use crate::group::GroupId;
use crate::transport::Connection;

/// The time limit for the leader, which may have to flush all of its memory to a slow disk.
const LEADER: Duration = Duration::from_mins(5);
/// The time limit for each host. It is short because clients may be paused in the meantime.
const EVERYONE: Duration = Duration::from_secs(5);

/// Runs the group's preparation scripts, first on the leader and then on all hosts. Returns a
/// warning for each script that failed.
pub(super) async fn announce(
    links: &BTreeMap<String, Arc<Connection>>,
    group: GroupId,
    leader: &str,
) -> Vec<String> {
    let Some(scripts) = group.announcement() else { return Vec::new() };
    let first = match links.get(leader) {
        Some(link) => tell(leader, link, scripts.leader, LEADER).await,
        None => None,
    };
    let all = join_all(links.iter().map(|(host, link)| tell(host, link, scripts.everyone, EVERYONE))).await;
    first.into_iter().chain(all.into_iter().flatten()).collect()
}

async fn tell(host: &str, link: &Connection, script: &str, limit: Duration) -> Option<String> {
    let why = match link.run(script, limit, None).await {
        Ok(output) if output.success() => return None,
        Ok(output) => output.complaint(),
        Err(error) => error.to_string(),
    };
    Some(format!("{host}: cannot prepare for the switchover, so clients may see errors: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::Output;
    use crate::transport::fake::Fake;

    #[tokio::test]
    async fn the_leader_gets_ready_first_and_a_host_that_does_not_is_named() {
        let busy = Output { status: 1, stderr: b"still at work".to_vec(), ..Output::default() };
        let hosts =
            [("a", Output::default()), ("b", busy)].map(|(name, said)| (name, Fake::new(name).on("", said)));
        let links =
            hosts.clone().map(|(name, fake)| (name.to_owned(), Arc::new(Connection::Fake(fake)))).into();
        assert_eq!(announce(&links, GroupId::ETCD, "a").await, [""; 0]);
        let said = announce(&links, GroupId::PATRONI, "a").await;
        assert_eq!(said, ["b: cannot prepare for the switchover, so clients may see errors: still at work"]);
        let scripts = GroupId::PATRONI.announcement().unwrap();
        assert_eq!(hosts[0].1.calls(), [scripts.leader, scripts.everyone]);
        assert_eq!(hosts[1].1.calls(), [scripts.everyone]);
    }
}
