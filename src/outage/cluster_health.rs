//! One observation of the cluster, and the rules that decide from it whether a node may go down.

use super::running_backups;
use crate::base::printed_command::HACLUSTER;
use crate::base::quorum::margin;
use crate::component::etcd::checks::is_pair;
use crate::component::k3s::operations::drain::NodeDrain;
use crate::component::patroni::operations::downtime;
use crate::component::postgres::operations::unlogged_tables;
use crate::component::{nomad, sentinel};
use crate::connection::connect;
use crate::exec::HostResults;
use crate::facts::Health;
use crate::health;
use crate::health::services::placements;
use crate::inventory::Host;
use crate::plan::ObservedState;
use crate::playbook::group::{GroupId, Handover, RefusalReason};
use crate::report::error::{Failure, Reason};
use crate::report::status::{ClusterStatus, KUBERNETES};
use crate::transport::Prober;
use crate::workspace::Workspace;

/// The purpose of an outage, which decides how healthy the cluster must be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OutageKind {
    /// All nodes must be healthy, so that a faulty update does not reach a second node.
    Reboot { allows_downtime: bool },
    /// Only the quorums must survive, because the node may be taken out for a repair.
    Drain { allows_downtime: bool },
    /// Like a drain, but the node does not return.
    Removal,
}

impl OutageKind {
    /// Returns the last word of the command, which names its steps and its JSON records.
    pub(crate) fn command(self) -> &'static str {
        match self {
            Self::Reboot { .. } => "patch",
            Self::Drain { .. } => "drain",
            Self::Removal => "remove",
        }
    }

    pub(crate) fn noun(self) -> &'static str {
        match self {
            Self::Reboot { .. } => "reboot",
            Self::Drain { .. } => "outage",
            Self::Removal => "removal",
        }
    }

    fn is_reboot(self) -> bool {
        matches!(self, Self::Reboot { .. })
    }
}

pub(crate) struct ClusterHealth<'a> {
    workspace: &'a Workspace,
    pub observed: ObservedState,
    pub status: ClusterStatus,
}

impl<'a> ClusterHealth<'a> {
    pub(crate) fn new(workspace: &'a Workspace, mut observed: ObservedState) -> Self {
        observed.view = health::takeover::view_with_obstacles(workspace, &observed);
        Self { workspace, status: health::build_status(workspace, &observed), observed }
    }

    /// Probes the nodes. For a reboot, also tests the connections between them.
    pub(crate) async fn observe(
        workspace: &'a Workspace,
        probers: &HostResults<Prober>,
        kind: OutageKind,
    ) -> Result<Self, Failure> {
        let mut needs = health::group_needs(workspace);
        for needs in needs.values_mut() {
            needs.queries.insert(running_backups::query());
        }
        let observe = async |needs: &_| connect::observe(workspace, probers, needs, &()).await;
        let observed = health::observe_with_retry(&needs, observe).await?;
        if !kind.is_reboot() {
            return Ok(Self::new(workspace, observed));
        }
        let endpoints = health::reachability::check(workspace, &probers.ok, &observed).await;
        Ok(Self { workspace, status: health::complete_status(workspace, &observed, endpoints), observed })
    }

    /// Returns the running groups, each before the groups that it depends on.
    pub(crate) fn groups(&self) -> impl Iterator<Item = GroupId> {
        GroupId::all(&self.observed.view)
            .into_iter()
            .rev()
            .filter(|group| group.is_formed(&self.observed.view))
    }

    /// Fails unless every node, group member and service is healthy. Problems that do not reduce
    /// redundancy, such as an old backup, are ignored. So are pods, which may be waiting for a cordoned node.
    pub(crate) fn check_nodes(&self) -> Result<(), String> {
        let (status, view) = (&self.status, &self.observed.view);
        if let Some((host, _)) = status.unreachable.first() {
            return Err(format!("{host} is unreachable"));
        }
        if let Some(split_brain) = view.services.split_brain_messages().pop() {
            return Err(split_brain);
        }
        if let Some(member) = status.members.iter().find(|member| member.health != Health::Healthy) {
            let finding =
                status.problems.iter().chain(&status.unknown).find(|text| text.contains(&member.host));
            return Err(finding.cloned().unwrap_or_else(|| format!("{} is not healthy", member.host)));
        }
        if let Some(group) = self.groups().find(|group| !group.is_healthy(view)) {
            return Err(format!("{}: {}", group.name(), group.describe_members(view)));
        }
        if self.count_hosts("sentinel") > 0 && sentinel::operations::primary_host(status).is_none() {
            return Err("cannot identify a single Redis primary".to_owned());
        }
        self.check_services(|host| host != KUBERNETES)
    }

    /// Like `check_nodes`, but also requires the VIPs and the pods that the inventory declares.
    pub(crate) fn check_everything(&self) -> Result<(), String> {
        self.check_nodes()?;
        self.check_services(|host| host == KUBERNETES)?;
        // The upstreams of a route are the user's own servers, which hacluster cannot restart.
        self.status
            .outages
            .iter()
            .find(|name| **name != "route")
            .map_or(Ok(()), |name| Err(format!("{name} is unavailable")))
    }

    fn check_services(&self, includes_host: fn(&str) -> bool) -> Result<(), String> {
        // pgBackRest needs the same version on all nodes, so it may be unhealthy until the last node is patched.
        let services = self.status.services.iter().filter(|service| service.component != "backup");
        let mut services = services.filter(|service| includes_host(&service.host));
        let unhealthy = services.find(|service| service.health != Health::Healthy);
        unhealthy
            .map_or(Ok(()), |service| Err(format!("{} on {} {}", service.unit, service.host, service.state)))
    }

    /// Fails unless `host` can hand over its leader roles and go down.
    pub(crate) fn check_can_stop(&self, host: &Host, kind: OutageKind) -> Result<(), String> {
        let (name, view) = (&host.name, &self.observed.view);
        if kind.is_reboot() {
            self.check_nodes()?;
        } else if !self.observed.facts.contains_key(name) {
            return Err(format!("{name} is unreachable"));
        } else if let Some(split_brain) = view.services.split_brain_messages().pop() {
            return Err(split_brain);
        }
        self.check_groups(host)?;
        match kind {
            OutageKind::Reboot { allows_downtime } | OutageKind::Drain { allows_downtime } => {
                if allows_downtime {
                    return self.next_handover(host).map(drop);
                }
                if let Some(reason) = self.downtime_reasons(host, kind).pop() {
                    return Err(format!("without {name}, {reason}"));
                }
            }
            OutageKind::Removal => {
                if let Some(group) = self.groups().find(|group| self.is_only_member(*group, host)) {
                    return Err(format!("the node is the only member of {}", group.name()));
                }
            }
        }
        if let Some(refusal) = self.groups().find_map(|group| group.blocks_host_outage(name, view)) {
            return Err(refusal.message);
        }
        self.next_handover(host)?;
        self.check_primary_can_move(host)
    }

    /// Fails if `host` would hand over the primary role, and thereby lose rows that the inventory does not give up.
    pub(crate) async fn check_unlogged_tables(
        &self,
        host: &Host,
        probers: &HostResults<Prober>,
    ) -> Result<(), Failure> {
        if !self.is_postgres_primary(host) || !self.has_successor(GroupId::PATRONI, host) {
            return Ok(());
        }
        let checked = unlogged_tables::check_move(self.workspace, &self.observed.view, &probers.ok).await;
        checked.map_err(|why| Failure::new(Reason::Unsafe, why))
    }

    fn is_only_member(&self, group: GroupId, host: &Host) -> bool {
        let view = &self.observed.view;
        group.leader_host(view).as_ref() == Some(&host.name)
            && !group.is_partition()
            && group.tally(view).is_some_and(|tally| tally.total == 1)
    }

    /// Fails if `host` would go down as the primary. Patroni's rules plan no switchover without a registered
    /// replica, or if the primary must restart in place to lower a setting.
    fn check_primary_can_move(&self, host: &Host) -> Result<(), String> {
        let (name, view) = (&host.name, &self.observed.view);
        if !self.is_postgres_primary(host) {
            return Ok(());
        }
        match GroupId::PATRONI.plan_handover(name, None, view) {
            Ok(Some(_)) if self.has_successor(GroupId::PATRONI, host) => Ok(()),
            Err(refusal) => Err(refusal.message),
            Ok(None) if view.services.patroni.members.len() > 1 => Err(format!(
                "the PostgreSQL primary on {name} has a pending restart; run `{HACLUSTER} apply` first"
            )),
            Ok(_) => Err(format!("no replica can take over from the PostgreSQL primary on {name}")),
        }
    }

    /// Describes the effects of the outage that clients notice, one phrase each.
    pub(crate) fn effects(&self, host: &Host, kind: OutageKind) -> Vec<String> {
        let (workspace, is_reboot) = (self.workspace, kind.is_reboot());
        let has_switchover = self.is_postgres_primary(host) && self.has_successor(GroupId::PATRONI, host);
        let has_lone_redis = host.has("redis") && !host.has("sentinel");
        let moves = [
            (
                NodeDrain::new(&workspace.hosts, host).is_some(),
                "Kubernetes pods are evicted, and their emptyDir volumes are deleted",
            ),
            (
                nomad::operations::is_client(&workspace.inventory, host),
                "Nomad allocations move to other clients",
            ),
            (self.is_redis_primary(host), "the Redis primary moves first; its clients reconnect"),
            (has_switchover && is_reboot, "the PostgreSQL primary moves first; writes pause briefly"),
            (has_lone_redis && is_reboot, "Redis on this node restarts without a failover"),
            (has_lone_redis && !is_reboot, "Redis on this node goes down without a failover"),
        ];
        let moves = moves.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text.to_owned());
        let only_here =
            placements(workspace).into_iter().filter(|service| service.hosts == [host.name.as_str()]);
        let outages = only_here.map(|service| {
            format!("{} runs only here, and is unavailable during the {}", service.component, kind.noun())
        });
        moves.chain(outages).collect()
    }

    /// Fails if a group refuses the outage of `host`, for example in maintenance mode. A loss of quorum is
    /// left to `check_can_stop`, because the user can accept it.
    pub(crate) fn check_groups(&self, host: &Host) -> Result<(), String> {
        let mut refusals =
            self.groups().filter_map(|group| group.blocks_host_outage(&host.name, &self.observed.view));
        refusals
            .find(|refusal| refusal.reason != RefusalReason::Majority)
            .map_or(Ok(()), |refusal| Err(refusal.message))
    }

    /// Returns the first leader role that `host` must still hand over, or an error if no successor is ready.
    pub(crate) fn next_handover(&self, host: &Host) -> Result<Option<(GroupId, Handover)>, String> {
        for group in self.groups().filter(|group| self.has_successor(*group, host)) {
            let handover = group.plan_handover(&host.name, None, &self.observed.view);
            if let Some(handover) = handover.map_err(|refusal| refusal.message)? {
                return Ok(Some((group, handover)));
            }
        }
        Ok(None)
    }

    /// Returns whether the inventory has another host that could lead `group`.
    pub(crate) fn has_successor(&self, group: GroupId, host: &Host) -> bool {
        let hosts = &self.workspace.hosts;
        if group == GroupId::PATRONI {
            return downtime::has_successor(hosts, host);
        }
        if !group.is_built_in() {
            return group.tally(&self.observed.view).is_some_and(|votes| votes.total > 1);
        }
        hosts.iter().any(|other| other.name != host.name && other.has(group.name()))
    }

    pub(crate) fn is_postgres_primary(&self, host: &Host) -> bool {
        GroupId::PATRONI.leader_host(&self.observed.view).as_ref() == Some(&host.name)
    }

    /// Returns whether `host` runs a Redis primary that Sentinel can replace.
    pub(crate) fn is_redis_primary(&self, host: &Host) -> bool {
        self.count_hosts("sentinel") > 1
            && sentinel::operations::primary_host(&self.status) == Some(&host.name)
    }

    /// Returns the reasons why the cluster cannot serve without `host`, even if all other hosts are healthy.
    pub(crate) fn downtime_reasons(&self, host: &Host, kind: OutageKind) -> Vec<String> {
        let hosts = &self.workspace.hosts;
        let postgres = downtime::downtime_reason(hosts, host, &self.observed.view);
        let mut quorums = lost_quorums(hosts, host);
        // The primary of two servers continues alone, after it has removed the other server's etcd member.
        if !kind.is_reboot() && is_pair(&self.workspace.inventory) {
            quorums.retain(|name| *name != "etcd");
        }
        for (name, members) in &self.observed.view.services.declared {
            let is_needed = members.contains_key(&host.name) && margin(members.len() - 1, members.len()) < 0;
            // The other partitions of a service keep working.
            if is_needed && !GroupId::named(name).is_partition() && !quorums.contains(name) {
                quorums.push(name);
            }
        }
        let quorums = quorums.into_iter().map(|name| format!("{name} has no quorum"));
        quorums.chain(postgres.map(str::to_owned)).collect()
    }

    fn count_hosts(&self, role: &str) -> usize {
        self.workspace.hosts.iter().filter(|host| host.has(role)).count()
    }
}

/// Returns the components that have no majority without the votes of `host`.
fn lost_quorums(hosts: &[Host], host: &Host) -> Vec<&'static str> {
    let is_lost = |role: &&str| {
        let votes =
            |host: &Host| if *role == "etcd" { host.etcd_members.len() } else { host.has(role).into() };
        let total: usize = hosts.iter().map(votes).sum();
        votes(host) > 0 && margin(total - votes(host), total) < 0
    };
    ["etcd", "k3s", "sentinel"].into_iter().filter(is_lost).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load_workspace;

    #[test]
    fn all_votes_of_a_host_count_against_the_quorum() {
        // The last host, the NAS, has two etcd members, and the three nodes have one each.
        let hosts =
            load_workspace(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab.toml").into()).cluster.hosts;
        assert!(hosts.iter().all(|host| lost_quorums(&hosts, host).is_empty()));
        assert_eq!(lost_quorums(&hosts[2..], &hosts[3]), ["etcd"]);
        assert_eq!(lost_quorums(&hosts[2..], &hosts[2]), [""; 0]);
        assert_eq!(lost_quorums(&hosts[..2], &hosts[0]), ["etcd"]);
    }
}
