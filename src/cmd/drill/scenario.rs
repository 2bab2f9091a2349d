//! Defines a drill: the hosts it targets, the script that injects the fault, and the expected
//! downtime.

use super::faults;
use crate::base::printed_command::HACLUSTER;
use crate::cmd::drill::args::Fault;
use crate::component::patroni::losses;
use crate::component::patroni::operations::drill;
use crate::inventory::Host;
use crate::inventory::Inventory;
use crate::inventory::product::postgres::Watchdog;
use crate::plan::ObservedState;
use crate::playbook::group::GroupId;
use crate::report::error::{Failure, Reason};
use crate::workspace::Workspace;

/// The write downtime, in seconds, that is allowed for a fault that causes no failover.
const NO_FAILOVER_DOWNTIME_SECONDS: u32 = 5;
/// The delay in seconds between hosts that are isolated one after another. It covers the minute for which the
/// service that repairs the etcd quorum waits, and the failover that follows.
const STAGGER_SECONDS: u32 = 120;

#[derive(Debug)]
pub(crate) struct DrillScenario<'w> {
    workspace: &'w Workspace,
    pub(crate) fault: Fault,
    pub(crate) leader: &'w Host,
    /// The hosts that the fault is injected into.
    pub(crate) targets: Vec<&'w Host>,
    /// The longest expected write downtime in seconds, or `None` if writes stop until the hosts
    /// return.
    pub(crate) max_downtime: Option<u32>,
    /// The duration of the fault in seconds, unless it is instantaneous.
    duration: u32,
    /// The delay in seconds between one target and the next.
    pub(crate) stagger: u32,
    /// Whether Patroni arms a watchdog on the primary.
    has_watchdog: bool,
}

impl<'w> DrillScenario<'w> {
    /// Prepares a drill. Fails if the cluster is unhealthy or the fault does not apply to it.
    pub(crate) fn new(
        workspace: &'w Workspace,
        observed: &ObservedState,
        fault: Fault,
    ) -> Result<Self, Failure> {
        let members: Vec<&Host> = workspace.hosts.iter().filter(|host| host.has("patroni")).collect();
        let leader = primary_of_healthy_cluster(&members, observed)?;
        let targets = faults::fault_targets(workspace, leader, fault);
        if targets.is_empty() {
            let message =
                format!("cannot run this drill: the cluster has no {}", faults::missing_prerequisite(fault));
            return Err(Failure::new(Reason::Usage, message));
        }
        let worst = losses::max_downtime_seconds(&workspace.inventory);
        let stagger = if fault == Fault::IsolateSequentially { STAGGER_SECONDS } else { 0 };
        let identity = observed.facts.get(&leader.name).map(|facts| &facts.identity);
        // A container can reboot before it counts as failed.
        let is_silenced = fault == Fault::IsolateLeader
            || (fault == Fault::KillLeader && identity.is_some_and(|identity| !identity.container));
        let fast = losses::fast_failover_seconds(&workspace.inventory).filter(|_| is_silenced);
        let max_downtime = match fault {
            Fault::PauseEtcd
            | Fault::WipeStandby
            | Fault::CutInternet
            | Fault::CorruptBackup
            | Fault::RestorePitr => Some(NO_FAILOVER_DOWNTIME_SECONDS),
            Fault::IsolateSequentially => workspace.inventory.etcd.last_man_standing.then_some(worst),
            // Allow twice the downtime for a full disk, because PostgreSQL keeps running until it needs a
            // new WAL segment.
            Fault::FillDisk => Some(2 * worst),
            _ => stays_writable(&workspace.inventory, leader, &targets)
                .then_some(fast.map_or(worst, |(_, longest)| longest)),
        };
        let has_watchdog = workspace.inventory.postgres.watchdog != Watchdog::Off
            && identity.is_some_and(|identity| identity.watchdog);
        Ok(Self {
            workspace,
            fault,
            leader,
            targets,
            max_downtime,
            duration: 2 * worst,
            stagger,
            has_watchdog,
        })
    }

    pub(crate) fn target_names(&self) -> Vec<String> {
        self.targets.iter().map(|host| host.name.clone()).collect()
    }

    /// Describes the fault and the expected downtime, for the confirmation prompt.
    pub(crate) fn describe(&self) -> String {
        let (names, duration) = (self.target_names().join(", "), self.duration);
        let effect = match self.fault {
            Fault::KillLeader | Fault::KillTwo | Fault::PowerCut => {
                "will reboot immediately, as after a power cut, which stops all services there".to_owned()
            }
            Fault::IsolateLeader | Fault::IsolateNas => format!("will be cut off from the network, except for SSH, for {duration} s"),
            Fault::IsolateSequentially => {
                format!(
                    "will be cut off from the network, except for SSH, one every {STAGGER_SECONDS} s. All are reconnected after {} s",
                    self.isolation_seconds(0)
                )
            }
            Fault::PauseLeader if self.has_watchdog => {
                "will have Patroni and PostgreSQL frozen. Its watchdog will reset the machine, which stops all services there".to_owned()
            }
            Fault::PauseLeader => format!("will have Patroni and PostgreSQL frozen for {duration} s"),
            Fault::PauseEtcd => format!("will have etcd frozen for {duration} s"),
            Fault::WipeStandby => {
                "will have its data directory wiped and cloned from another member".to_owned()
            }
            Fault::FillDisk => {
                format!(
                    "will have its data disk filled for {duration} s. All writes to that disk will fail"
                )
            }
            Fault::CutInternet => format!("will lose internet access for {duration} s. Your own networks stay reachable"),
            Fault::CorruptBackup => {
                "will verify all backups, with simulated corruption in the newest one. No backup is changed"
                    .to_owned()
            }
            Fault::RestorePitr => {
                "will restore the current data from the backups into a temporary instance, then remove that instance".to_owned()
            }
        };
        let downtime = self.max_downtime.map_or_else(
            || "Writes will be unavailable until the nodes are back".to_owned(),
            |most| format!("Writes may be unavailable for up to {most} s"),
        );
        format!("{names} {effect}.\n{downtime}.\n")
    }

    /// Returns the script that injects the fault on the target at `index`, or `None` for a backup
    /// drill.
    pub(crate) fn fault_script(&self, index: usize) -> Option<String> {
        let (host, inventory) = (self.targets[index], &self.workspace.inventory);
        Some(match self.fault {
            Fault::KillLeader | Fault::KillTwo | Fault::PowerCut => drill::POWER_CUT_COMMAND.to_owned(),
            Fault::IsolateLeader | Fault::IsolateNas | Fault::IsolateSequentially => {
                drill::isolate_script(host.ssh_port, self.isolation_seconds(index), &[])
            }
            Fault::PauseLeader => drill::freeze_script("patroni.service", self.duration),
            Fault::PauseEtcd => drill::freeze_script("etcd-patroni@*", self.duration),
            Fault::WipeStandby => drill::wipe_script(&self.data_dir()),
            Fault::FillDisk => drill::fill_disk_script(&self.data_dir(), self.port(), self.duration),
            Fault::CutInternet => drill::isolate_script(host.ssh_port, self.duration, &inventory.inside()),
            Fault::CorruptBackup | Fault::RestorePitr => return None,
        })
    }

    pub(crate) fn port(&self) -> u16 {
        self.workspace.inventory.postgres.port
    }

    /// Returns the path of the backup repository on the backup host, and the stanza name.
    pub(crate) fn repository_and_stanza(&self) -> (String, String) {
        let dir = self.workspace.inventory.context()["backup"]["path"].as_str().map(str::to_owned);
        (dir.unwrap_or_default(), self.workspace.name().to_owned())
    }

    fn data_dir(&self) -> String {
        self.workspace.inventory.postgres.data.as_deref().unwrap_or_default().to_owned()
    }

    /// Returns the seconds for which the target at `index` stays isolated. All targets return at
    /// the same time.
    fn isolation_seconds(&self, index: usize) -> u32 {
        let later = u32::try_from(self.targets.len() - 1 - index).unwrap_or_default();
        self.duration + later * self.stagger
    }

    /// Returns the seconds after which the fault has either ended or been detected.
    pub(crate) fn min_observation_seconds(&self) -> f64 {
        match self.fault {
            Fault::KillLeader | Fault::KillTwo | Fault::PowerCut | Fault::WipeStandby => 15.0,
            Fault::CorruptBackup | Fault::RestorePitr => 0.0,
            _ => f64::from(self.duration) + 5.0,
        }
    }
}

/// Returns whether the cluster accepts writes while the `targets` are down.
fn stays_writable(inventory: &Inventory, leader: &Host, targets: &[&Host]) -> bool {
    let names: Vec<&str> = targets.iter().map(|host| host.name.as_str()).collect();
    let is_down = |host: &Host| names.contains(&host.name.as_str());
    let has_primary = !is_down(leader) || losses::has_primary_without(inventory, &names);
    let is_restricted = losses::synchronous_restriction_without(inventory, &names).is_some();
    inventory.votes().survives(&names) && has_primary && !is_restricted
}

/// Returns the primary, or an error unless all members are healthy.
fn primary_of_healthy_cluster<'w>(
    members: &[&'w Host],
    observed: &ObservedState,
) -> Result<&'w Host, Failure> {
    let unhealthy_error = |why: String| {
        let failure =
            Failure::new(Reason::Unsafe, format!("cannot start the drill: {why}; nothing was changed"));
        failure.hint(format!("a drill requires a healthy cluster; check `{HACLUSTER} status`"))
    };
    let (group, view) = (GroupId::PATRONI, &observed.view);
    let leader = group.leader_host(view);
    let leader = members.iter().copied().find(|host| Some(&host.name) == leader.as_ref());
    let leader = leader.ok_or_else(|| unhealthy_error("PostgreSQL has no primary".to_owned()))?;
    if let Some(refusal) = group.blocks_disruption(&leader.name, None, view) {
        return Err(unhealthy_error(refusal.message));
    }
    match members.iter().find(|host| !group.is_member_healthy(&host.name, None, view)) {
        Some(host) => Err(unhealthy_error(format!("PostgreSQL on {} is unhealthy", host.name))),
        None => Ok(leader),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;

    use super::*;
    use crate::cmd::tests::load_workspace;
    use crate::facts::services::patroni::PatroniFact;
    use crate::facts::{Fact, Facts};

    /// Returns a cluster with node2 as the primary, in which the members in `unhealthy` are still
    /// starting.
    fn observed(hosts: &[Host], unhealthy: &[&str]) -> ObservedState {
        let role = |host: &Host| if host.name == "node2" { "leader" } else { "replica" };
        let row = |host: &Host| json!({ "name": host.name, "role": role(host), "state": "running", "timeline": 1, "lag": 0 });
        let cluster = json!({ "members": hosts.iter().map(row).collect::<Vec<_>>() });
        let facts = |host: &Host| {
            let state = if unhealthy.contains(&host.name.as_str()) { "starting" } else { "running" };
            let member = json!({
                "patroni": { "name": host.name }, "role": role(host).replace("leader", "primary"), "state": state,
                "timeline": 1, "replication_state": "streaming",
            });
            let fact = PatroniFact {
                has_data: true,
                member: Some(member),
                cluster: Some(cluster.clone()),
                ..PatroniFact::default()
            };
            let mut facts = Facts::default();
            facts.services.patroni = Some(Fact::Present(fact));
            (host.name.clone(), facts)
        };
        ObservedState::new(hosts.iter().map(facts).collect(), BTreeMap::new(), 1)
    }

    fn workspace(text: &str) -> Workspace {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("cluster.toml");
        std::fs::write(&file, text).unwrap();
        load_workspace(file)
    }

    const LAB: &str = include_str!("../../../inventories/lab.toml");

    #[test]
    fn each_fault_targets_the_expected_hosts() {
        let workspace = workspace(LAB);
        let observed = observed(&workspace.hosts, &[]);
        let hit = |fault| {
            let scenario = DrillScenario::new(&workspace, &observed, fault).unwrap();
            (scenario.target_names().join(" "), scenario.max_downtime)
        };
        assert_eq!(hit(Fault::KillLeader), ("node2".to_owned(), Some(31)));
        assert_eq!(hit(Fault::KillTwo), ("node2 node1".to_owned(), Some(31)));
        assert_eq!(hit(Fault::PowerCut), ("node1 node2 node3 nas".to_owned(), None));
        assert_eq!(hit(Fault::IsolateNas), ("nas".to_owned(), Some(31)));
    }

    #[test]
    fn the_prompt_announces_a_reset_by_the_watchdog() {
        let announces_reset = |mode: &str, host_with_device: &str| {
            let workspace =
                workspace(&LAB.replace("[postgres]\n", &format!("[postgres]\nwatchdog = \"{mode}\"\n")));
            let mut observed = observed(&workspace.hosts, &[]);
            observed.facts.get_mut(host_with_device).unwrap().identity.watchdog = true;
            DrillScenario::new(&workspace, &observed, Fault::PauseLeader)
                .unwrap()
                .describe()
                .contains("reset")
        };
        assert!(announces_reset("automatic", "node2"));
        assert!(!announces_reset("automatic", "node1"));
        assert!(!announces_reset("off", "node2"));
    }

    #[test]
    fn a_drill_requires_a_healthy_cluster() {
        let workspace = workspace(LAB);
        let refused =
            DrillScenario::new(&workspace, &observed(&workspace.hosts, &["node3"]), Fault::KillLeader)
                .unwrap_err();
        assert_eq!(
            refused.message,
            "cannot start the drill: PostgreSQL on node3 is unhealthy; nothing was changed"
        );
        let refused =
            DrillScenario::new(&workspace, &observed(&workspace.hosts, &["node2"]), Fault::KillLeader)
                .unwrap_err();
        assert_eq!(refused.reason, Reason::Unsafe);
    }
}
