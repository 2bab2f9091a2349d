//! One observation of the cluster, and the rules that decide from it whether a node may be rebooted.

use crate::cmd::status;
use crate::component::patroni::operations::downtime;
use crate::component::sentinel;
use crate::connection::connect;
use crate::error::Failure;
use crate::exec::HostResults;
use crate::facts::{Fact, Health};
use crate::group::{GroupId, Handover, RefusalReason};
use crate::inventory::Host;
use crate::plan::ObservedState;
use crate::quorum::margin;
use crate::report::status::{ClusterStatus, KUBERNETES};
use crate::transport::Prober;
use crate::workspace::Workspace;

/// The one-shot units whose work a reboot or a switchover would abort.
const BACKUP_UNITS: [&str; 3] =
    ["pgbackrest-backup@full.service", "pgbackrest-backup@diff.service", "dump-databases.service"];

pub(super) struct ClusterHealth<'a> {
    workspace: &'a Workspace,
    pub observed: ObservedState,
    pub status: ClusterStatus,
}

impl<'a> ClusterHealth<'a> {
    pub(super) async fn observe(
        workspace: &'a Workspace,
        probers: &HostResults<Prober>,
    ) -> Result<Self, Failure> {
        let mut needs = status::group_needs(workspace);
        for needs in needs.values_mut() {
            needs.units.extend(BACKUP_UNITS.map(str::to_owned));
        }
        let observed = connect::observe(workspace, probers, &needs, &()).await?;
        let endpoints = status::reachability::check(workspace, &probers.ok, &observed).await;
        Ok(Self { workspace, status: status::complete_status(workspace, &observed, endpoints), observed })
    }

    /// Returns the running groups, each before the groups that it depends on.
    pub(super) fn groups(&self) -> impl Iterator<Item = GroupId> {
        GroupId::all(&self.observed.view)
            .into_iter()
            .rev()
            .filter(|group| group.is_formed(&self.observed.view))
    }

    /// Fails unless every node, group member and service is healthy. Problems that do not reduce
    /// redundancy, such as an old backup, are ignored. So are pods, which may be waiting for a cordoned node.
    pub(super) fn check_nodes(&self) -> Result<(), String> {
        let (status, view) = (&self.status, &self.observed.view);
        if let Some((host, _)) = status.unreachable.first() {
            return Err(format!("{host} is unreachable"));
        }
        if let Some(split_brain) = view.services.split_brain_messages().pop() {
            return Err(split_brain);
        }
        if let Some(member) = status.members.iter().find(|member| member.health != Health::Healthy) {
            let finding =
                status.troubles.iter().chain(&status.unknown).find(|text| text.contains(&member.host));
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
    pub(super) fn check_everything(&self) -> Result<(), String> {
        self.check_nodes()?;
        self.check_services(|host| host == KUBERNETES)?;
        self.status.outages.first().map_or(Ok(()), |name| Err(format!("{name} is unavailable")))
    }

    fn check_services(&self, includes_host: fn(&str) -> bool) -> Result<(), String> {
        // pgBackRest needs the same version on all nodes, so it may be unhealthy until the last node is patched.
        let services = self.status.services.iter().filter(|service| service.component != "backup");
        let mut services = services.filter(|service| includes_host(&service.host));
        let unhealthy = services.find(|service| service.health != Health::Healthy);
        unhealthy
            .map_or(Ok(()), |service| Err(format!("{} on {} {}", service.unit, service.host, service.state)))
    }

    /// Fails unless `host` can hand over its leader roles and go down now.
    pub(super) fn check_can_stop(&self, host: &Host, allows_downtime: bool) -> Result<(), String> {
        self.check_nodes()?;
        self.check_groups(host)?;
        if let Some(reason) = self.downtime_reasons(host).pop().filter(|_| !allows_downtime) {
            return Err(format!("without {}, {reason}", host.name));
        }
        for (name, facts) in &self.observed.facts {
            let is_running = |unit: &&str| {
                facts.units.get(*unit).and_then(Fact::present).is_some_and(|unit| unit.active == "activating")
            };
            if let Some(unit) = BACKUP_UNITS.into_iter().find(is_running) {
                return Err(format!("{unit} is taking a backup on {name}"));
            }
        }
        self.next_handover(host).map(drop)
    }

    /// Fails if a group refuses the outage of `host`, for example in maintenance mode. A loss of quorum is
    /// left to `downtime_reasons`, because the user can accept it.
    pub(super) fn check_groups(&self, host: &Host) -> Result<(), String> {
        let mut refusals =
            self.groups().filter_map(|group| group.blocks_host_outage(&host.name, &self.observed.view));
        refusals
            .find(|refusal| refusal.reason != RefusalReason::Majority)
            .map_or(Ok(()), |refusal| Err(refusal.message))
    }

    /// Returns the first leader role that `host` must still hand over, or an error if no successor is ready.
    pub(super) fn next_handover(&self, host: &Host) -> Result<Option<(GroupId, Handover)>, String> {
        for group in self.groups().filter(|group| self.has_successor(*group, host)) {
            let handover = group.plan_handover(&host.name, None, &self.observed.view);
            if let Some(handover) = handover.map_err(|refusal| refusal.message)? {
                return Ok(Some((group, handover)));
            }
        }
        Ok(None)
    }

    /// Returns whether the inventory has another host that could lead `group`.
    pub(super) fn has_successor(&self, group: GroupId, host: &Host) -> bool {
        let hosts = &self.workspace.hosts;
        if group == GroupId::PATRONI {
            return downtime::has_successor(hosts, host);
        }
        if !group.is_built_in() {
            return group.tally(&self.observed.view).is_some_and(|votes| votes.total > 1);
        }
        hosts.iter().any(|other| other.name != host.name && other.has(group.name()))
    }

    pub(super) fn is_postgres_primary(&self, host: &Host) -> bool {
        GroupId::PATRONI.leader_host(&self.observed.view).as_ref() == Some(&host.name)
    }

    /// Returns whether `host` runs a Redis primary that Sentinel can replace.
    pub(super) fn is_redis_primary(&self, host: &Host) -> bool {
        self.count_hosts("sentinel") > 1
            && sentinel::operations::primary_host(&self.status) == Some(&host.name)
    }

    /// Returns the reasons why the cluster cannot serve without `host`, even if all other hosts are healthy.
    pub(super) fn downtime_reasons(&self, host: &Host) -> Vec<String> {
        let hosts = &self.workspace.hosts;
        let postgres = downtime::downtime_reason(hosts, host, &self.observed.view);
        let mut quorums = lost_quorums(hosts, host);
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
    fn backup_units_are_those_that_the_playbooks_run() {
        let playbooks =
            [include_str!("../../../playbooks/backup.toml"), include_str!("../../../playbooks/dumps.toml")]
                .concat();
        for unit in BACKUP_UNITS {
            assert!(playbooks.contains(unit), "{unit}");
        }
    }

    #[test]
    fn all_votes_of_a_host_count_against_the_quorum() {
        // The last host, the NAS, has two etcd members, and the three nodes have one each.
        let hosts = load_workspace(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab.toml").into()).hosts;
        assert!(hosts.iter().all(|host| lost_quorums(&hosts, host).is_empty()));
        assert_eq!(lost_quorums(&hosts[2..], &hosts[3]), ["etcd"]);
        assert!(lost_quorums(&hosts[2..], &hosts[2]).is_empty());
        assert_eq!(lost_quorums(&hosts[..2], &hosts[0]), ["etcd"]);
    }
}
