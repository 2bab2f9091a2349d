//! Inspects the existing Patroni cluster that `adopt` takes over, and stops its Patroni while
//! PostgreSQL keeps running.

use std::time::Duration;

use futures_util::future::try_join_all;

use super::adopt;
use super::adopt::{AdoptionState, PatroniOwner};
use crate::base::printed_command::HACLUSTER;
use crate::connection::unlocked_hosts::UnlockedHosts;
use crate::project::cluster::Cluster;
use crate::report::error::{Failure, Reason};

const COMMAND_TIMEOUT: Duration = Duration::from_mins(2);

/// A PostgreSQL cluster that is managed by a Patroni which hacluster did not install.
pub(crate) struct ExistingCluster {
    pub(crate) leader: String,
    pub(crate) replicas: Vec<String>,
}

impl ExistingCluster {
    /// Queries every member, and fails if the cluster cannot be adopted safely.
    pub(crate) async fn inspect(hosts: &UnlockedHosts, cluster: &Cluster) -> Result<Self, Failure> {
        let port = cluster.inventory.postgres.port;
        let members = cluster.names_with_role("patroni").into_iter();
        let query_member = async |name: &str| {
            let output = hosts.run_checked(name, &adopt::probe_script(port), COMMAND_TIMEOUT).await?;
            let state = serde_json::from_str(&output);
            let state = state.map_err(|why| Failure::on_host(name, format!("{why}: {output}")));
            Ok::<(String, AdoptionState), Failure>((name.to_owned(), state?))
        };
        let states = try_join_all(members.map(query_member)).await?;
        let (leader, replicas) = primary_and_replicas(&states)?;
        check_data_directories(&states, cluster.inventory.postgres.data.as_deref().unwrap_or_default())?;
        Ok(Self { leader, replicas })
    }

    /// Returns the description of the adoption that is shown before the confirmation prompt.
    pub(crate) fn describe_adoption(&self) -> String {
        let leader = &self.leader;
        let others = match &self.replicas[..] {
            [] => String::new(),
            [one] => format!(" and {one} is a replica"),
            others => format!(" and {} are replicas", others.join(", ")),
        };
        format!(
            "{leader} is the PostgreSQL primary{others}, managed by an existing Patroni.\n\
             hacluster will set up its own etcd alongside, then replace that Patroni with its own.\n\
             PostgreSQL keeps running. For about a minute, there is no failover if {leader} fails.\n"
        )
    }

    /// Pauses and stops the existing Patroni on all members. The replicas keep streaming without
    /// it.
    pub(crate) async fn stop_patroni(&self, hosts: &UnlockedHosts, port: u16) -> Result<(), Failure> {
        hosts.run_checked(&self.leader, &adopt::pause_script(), COMMAND_TIMEOUT).await?;
        let (leave, all) = (adopt::detach_script(port), self.replicas.iter().chain([&self.leader]));
        try_join_all(all.map(|host| hosts.run_checked(host, &leave, COMMAND_TIMEOUT))).await.map(drop)
    }
}

/// Returns the primary and the replicas, or an error if the cluster cannot be adopted.
fn primary_and_replicas(members: &[(String, AdoptionState)]) -> Result<(String, Vec<String>), Failure> {
    let refused = |message: String| Failure::new(Reason::Unsafe, format!("{message}: nothing was changed"));
    // Members that run nothing remain after an interrupted adoption of a standalone server.
    let mut active =
        members.iter().filter(|(_, seen)| seen.patroni.is_some() || seen.leads.is_some()).peekable();
    if active.peek().is_some() && active.all(|(_, seen)| seen.patroni == Some(PatroniOwner::Ours)) {
        let failure = Failure::new(Reason::Usage, "this cluster is already managed by hacluster");
        return Err(failure.hint(format!("use `{HACLUSTER} apply` to change the cluster")));
    }
    if members.iter().all(|(_, seen)| seen.leads.is_none()) {
        let failure = refused("PostgreSQL is not responding on any node".to_owned());
        return Err(failure.hint(format!("use `{HACLUSTER} apply` to create a new cluster")));
    }
    if let Some((name, _)) = members.iter().find(|(_, seen)| seen.leads.is_none()) {
        return Err(refused(format!("PostgreSQL on {name} is not responding"))
            .hint("all members must be healthy before the cluster can be adopted"));
    }
    if let Some((name, _)) =
        members.iter().find(|(_, seen)| seen.patroni == Some(PatroniOwner::Theirs) && !seen.stays)
    {
        let failure = refused(format!("stopping Patroni on {name} would also stop PostgreSQL"));
        return Err(failure.hint(
            "set KillMode=process in patroni.service on that node, then run `systemctl daemon-reload`",
        ));
    }
    let (primaries, replicas): (Vec<_>, Vec<_>) =
        members.iter().partition(|(_, seen)| seen.leads == Some(true));
    let names = |all: Vec<&(String, AdoptionState)>| {
        all.into_iter().map(|(name, _)| name.clone()).collect::<Vec<_>>()
    };
    match &names(primaries)[..] {
        [leader] => Ok((leader.clone(), names(replicas))),
        [] => Err(refused("PostgreSQL has no primary".to_owned())),
        all => Err(refused(format!("PostgreSQL has more than one primary ({})", all.join(", ")))),
    }
}

/// Fails if a member's data directory is not `data`, because the new Patroni would initialize a new
/// instance there.
fn check_data_directories(members: &[(String, AdoptionState)], data: &str) -> Result<(), Failure> {
    let Some((name, seen)) = members.iter().find(|(_, seen)| seen.data != data) else { return Ok(()) };
    let message = format!(
        "the PostgreSQL data directory on {name} is {}, but the inventory has {data}: nothing was changed",
        seen.data
    );
    let hint = format!(
        "set data = \"{}\" in [postgres], or generate an inventory for the existing cluster with `{HACLUSTER} init`",
        seen.data
    );
    Err(Failure::new(Reason::Unsafe, message).hint(hint))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_healthy_unmanaged_cluster_is_adopted() {
        let seen = |patroni, leads| AdoptionState { patroni, leads, data: "/data".into(), stays: true };
        let assess = |all: &[AdoptionState]| {
            let named = all.iter().enumerate().map(|(at, seen)| (format!("n{}", at + 1), seen.clone()));
            primary_and_replicas(&named.collect::<Vec<_>>()).map_err(|failure| failure.message)
        };
        let theirs = |leads| seen(Some(PatroniOwner::Theirs), leads);
        let ours = |leads| seen(Some(PatroniOwner::Ours), leads);
        let all = assess(&[theirs(Some(false)), theirs(Some(true)), seen(None, Some(false))]);
        assert_eq!(
            all,
            Ok(("n2".to_owned(), vec!["n1".to_owned(), "n3".to_owned()])),
            "n3 was left before Ctrl-C"
        );
        let single_member = [("n1".to_owned(), theirs(Some(true)))];
        assert!(
            check_data_directories(&single_member, "/data").is_ok()
                && check_data_directories(&single_member, "/elsewhere").is_err()
        );
        for (members, why) in [
            (vec![ours(Some(true)), ours(Some(false))], "already"),
            (vec![ours(Some(true)), seen(None, None)], "already"),
            (vec![seen(None, None), seen(None, None)], "not responding on any node"),
            (vec![theirs(Some(true)), theirs(None)], "on n2 is not responding"),
            (vec![theirs(Some(false)), theirs(Some(false))], "no primary"),
            (vec![theirs(Some(true)), theirs(Some(true))], "more than one primary (n1, n2)"),
            (vec![theirs(Some(true)), AdoptionState { stays: false, ..theirs(Some(false)) }], "also stop"),
        ] {
            let refused = assess(&members).unwrap_err();
            assert!(refused.contains(why), "{refused}");
        }
    }
}
