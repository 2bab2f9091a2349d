//! Inspects the existing Patroni cluster that `adopt` takes over, and stops its Patroni while
//! PostgreSQL keeps running.

use std::time::Duration;

use futures_util::future::try_join_all;

use super::free_hosts::FreeHosts;
use super::world::World;
use super::{reach, status};
use crate::component::patroni::adopt::{self, Seen, Whose};
use crate::error::{Failure, Reason};
use crate::report::ui::Ui;

const SHORT: Duration = Duration::from_mins(2);

/// Connects to all hosts. The connections only last as long as the async runtime that opened them.
pub(super) async fn reach(ui: &Ui, world: &World) -> Result<FreeHosts, Failure> {
    let (reached, _) = reach::everyone(ui, world, &status::group_needs(world)).await?;
    Ok(FreeHosts { links: reached.ok, command: "adopt" })
}

/// A PostgreSQL cluster that is managed by a Patroni which hacluster did not install.
pub(super) struct Former {
    pub(super) leader: String,
    pub(super) others: Vec<String>,
}

impl Former {
    /// Queries every member, and fails if the cluster cannot be adopted safely.
    pub(super) async fn look(ui: &Ui, world: &World) -> Result<Self, Failure> {
        let hosts = reach(ui, world).await?;
        let port = world.inventory.postgres.port;
        let members = world.hosts.iter().filter(|host| host.has("patroni")).map(|host| host.name.as_str());
        let ask = async |name: &str| {
            let said = hosts.run(name, &adopt::look(port), SHORT).await?;
            let seen = serde_json::from_str(&said);
            let seen = seen.map_err(|why| Failure::new(Reason::Host, format!("{name}: {why}: {said}")));
            Ok::<(String, Seen), Failure>((name.to_owned(), seen?))
        };
        let seen = try_join_all(members.map(ask)).await?;
        let (leader, others) = sorted(&seen)?;
        in_place(&seen, world.inventory.postgres.data.as_deref().unwrap_or_default())?;
        Ok(Self { leader, others })
    }

    /// Returns the description of the adoption that is shown before the confirmation prompt.
    pub(super) fn says(&self) -> String {
        let leader = &self.leader;
        let others = match &self.others[..] {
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
    pub(super) async fn leave(&self, hosts: &FreeHosts, port: u16) -> Result<(), Failure> {
        hosts.run(&self.leader, &adopt::pause(), SHORT).await?;
        let (leave, all) = (adopt::leave(port), self.others.iter().chain([&self.leader]));
        try_join_all(all.map(|host| hosts.run(host, &leave, SHORT))).await.map(drop)
    }
}

/// Returns the primary and the replicas, or an error if the cluster cannot be adopted.
fn sorted(members: &[(String, Seen)]) -> Result<(String, Vec<String>), Failure> {
    let refused = |message: String| Failure::new(Reason::Unsafe, format!("{message}: nothing was changed"));
    if members.iter().all(|(_, seen)| seen.patroni == Some(Whose::Ours)) {
        let failure = Failure::new(Reason::Usage, "this cluster is already managed by hacluster");
        return Err(failure.hint("use `hacluster apply` to change it"));
    }
    if members.iter().all(|(_, seen)| seen.leads.is_none()) {
        let failure = refused("PostgreSQL is not responding on any node".to_owned());
        return Err(failure.hint("use `hacluster apply` to create a new cluster"));
    }
    if let Some((name, _)) = members.iter().find(|(_, seen)| seen.leads.is_none()) {
        return Err(refused(format!("PostgreSQL on {name} is not responding"))
            .hint("all members must be healthy before the cluster can be adopted"));
    }
    if let Some((name, _)) =
        members.iter().find(|(_, seen)| seen.patroni == Some(Whose::Theirs) && !seen.stays)
    {
        let failure = refused(format!("stopping Patroni on {name} would also stop PostgreSQL"));
        return Err(failure
            .hint("set KillMode=process in patroni.service on that node, then run `systemctl daemon-reload`"));
    }
    let (leading, others): (Vec<_>, Vec<_>) = members.iter().partition(|(_, seen)| seen.leads == Some(true));
    let names = |all: Vec<&(String, Seen)>| all.into_iter().map(|(name, _)| name.clone()).collect::<Vec<_>>();
    match &names(leading)[..] {
        [leader] => Ok((leader.clone(), names(others))),
        [] => Err(refused("PostgreSQL has no primary".to_owned())),
        all => Err(refused(format!("PostgreSQL has more than one primary ({})", all.join(", ")))),
    }
}

/// Fails if a member's data directory is not `data`, because the new Patroni would initialize a new
/// instance there.
fn in_place(members: &[(String, Seen)], data: &str) -> Result<(), Failure> {
    let Some((name, seen)) = members.iter().find(|(_, seen)| seen.data != data) else { return Ok(()) };
    let message = format!(
        "the PostgreSQL data directory on {name} is {}, but the inventory has {data}: nothing was changed",
        seen.data
    );
    let hint = format!(
        "set data = \"{}\" in [postgres], or generate an inventory for the existing cluster with `hacluster init`",
        seen.data
    );
    Err(Failure::new(Reason::Unsafe, message).hint(hint))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_cluster_that_is_well_and_another_ones_is_taken_over() {
        let seen = |patroni, leads| Seen { patroni, leads, data: "/data".into(), stays: true };
        let judged = |all: &[Seen]| {
            let named = all.iter().enumerate().map(|(at, seen)| (format!("n{}", at + 1), seen.clone()));
            sorted(&named.collect::<Vec<_>>()).map_err(|failure| failure.message)
        };
        let theirs = |leads| seen(Some(Whose::Theirs), leads);
        let ours = |leads| seen(Some(Whose::Ours), leads);
        let all = judged(&[theirs(Some(false)), theirs(Some(true)), seen(None, Some(false))]);
        assert_eq!(
            all,
            Ok(("n2".to_owned(), vec!["n1".to_owned(), "n3".to_owned()])),
            "n3 was left before Ctrl-C"
        );
        let there = [("n1".to_owned(), theirs(Some(true)))];
        assert!(in_place(&there, "/data").is_ok() && in_place(&there, "/elsewhere").is_err());
        for (members, why) in [
            (vec![ours(Some(true)), ours(Some(false))], "already"),
            (vec![seen(None, None), seen(None, None)], "not responding on any node"),
            (vec![theirs(Some(true)), theirs(None)], "on n2 is not responding"),
            (vec![theirs(Some(false)), theirs(Some(false))], "no primary"),
            (vec![theirs(Some(true)), theirs(Some(true))], "more than one primary (n1, n2)"),
            (vec![theirs(Some(true)), Seen { stays: false, ..theirs(Some(false)) }], "also stop"),
        ] {
            let refused = judged(&members).unwrap_err();
            assert!(refused.contains(why), "{refused}");
        }
    }
}
