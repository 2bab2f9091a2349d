//! Defines a drill: the hosts it targets, the script that injects the fault, and the expected
//! downtime.

use super::possible_faults;
use super::world::World;
use crate::cli::Fault;
use crate::component::patroni::{drill, losses};
use crate::error::{Failure, Reason};
use crate::group::GroupId;
use crate::inventory::Host;
use crate::plan::Observed;

/// The write downtime, in seconds, that is allowed for a fault that causes no failover.
const HARMLESS: u32 = 5;
/// The seconds between hosts that are isolated in turn. The etcd vote keeper waits for one minute,
/// and a failover must then complete.
const TURN: u32 = 120;

#[derive(Debug)]
pub(super) struct Scenario<'w> {
    world: &'w World,
    pub(super) fault: Fault,
    pub(super) leader: &'w Host,
    /// The hosts that the fault is injected into.
    pub(super) hit: Vec<&'w Host>,
    /// The longest expected write downtime in seconds, or `None` if writes stop until the hosts
    /// return.
    pub(super) expected: Option<u32>,
    /// The duration of the fault in seconds, unless it is instantaneous.
    lasts: u32,
    /// The delay in seconds between one target and the next.
    pub(super) turn: u32,
}

impl<'w> Scenario<'w> {
    /// Prepares a drill. Fails if the cluster is unhealthy or the fault does not apply to it.
    pub(super) fn new(world: &'w World, observed: &Observed, fault: Fault) -> Result<Self, Failure> {
        let members: Vec<&Host> = world.hosts.iter().filter(|host| host.has("patroni")).collect();
        let leader = ready(&members, observed)?;
        let hit = possible_faults::hit(world, leader, fault);
        if hit.is_empty() {
            let message = format!("cannot run this drill: the cluster has no {}", possible_faults::lacks(fault));
            return Err(Failure::new(Reason::Usage, message));
        }
        let worst = losses::worst(&world.inventory);
        let turn = if fault == Fault::IsolateInTurn { TURN } else { 0 };
        let expected = match fault {
            Fault::PauseEtcd
            | Fault::WipeStandby
            | Fault::CutInternet
            | Fault::CorruptBackup
            | Fault::RestorePitr => Some(HARMLESS),
            Fault::IsolateInTurn => world.inventory.etcd.last_man_standing.then_some(worst),
            // PostgreSQL stops only when it needs a new WAL segment.
            Fault::FillDisk => Some(2 * worst),
            _ => survived(world, leader, &hit).then_some(worst),
        };
        Ok(Self { world, fault, leader, hit, expected, lasts: 2 * worst, turn })
    }

    pub(super) fn names(&self) -> Vec<String> {
        self.hit.iter().map(|host| host.name.clone()).collect()
    }

    /// Describes the fault and the expected downtime, for the confirmation prompt.
    pub(super) fn says(&self) -> String {
        let (names, lasts) = (self.names().join(", "), self.lasts);
        let what = match self.fault {
            Fault::KillLeader | Fault::KillTwo | Fault::PowerCut => {
                "will reboot immediately, as after a power cut, which stops all services there".to_owned()
            }
            Fault::IsolateLeader | Fault::IsolateNas => format!("will be cut off from the network, except for SSH, for {lasts} s"),
            Fault::IsolateInTurn => {
                format!(
                    "will be cut off from the network, except for SSH, one every {TURN} s. All are reconnected after {} s",
                    self.until(0)
                )
            }
            Fault::PauseLeader => format!("will have Patroni and PostgreSQL frozen for {lasts} s"),
            Fault::PauseEtcd => format!("will have etcd frozen for {lasts} s"),
            Fault::WipeStandby => {
                "will have its data directory wiped and cloned again from the primary".to_owned()
            }
            Fault::FillDisk => {
                format!(
                    "will have its data disk filled for {lasts} s. All writes to that disk will fail"
                )
            }
            Fault::CutInternet => format!("will lose internet access for {lasts} s. Your own networks stay reachable"),
            Fault::CorruptBackup => {
                "will verify all backups, with simulated corruption in the newest one. No backup is changed"
                    .to_owned()
            }
            Fault::RestorePitr => {
                "will restore the current data from the backups into a temporary instance, then remove that instance".to_owned()
            }
        };
        let then = self.expected.map_or_else(
            || "Writes will be unavailable until the nodes are back".to_owned(),
            |most| format!("Writes may be unavailable for up to {most} s"),
        );
        format!("{names} {what}.\n{then}.\n")
    }

    /// Returns the script that injects the fault on the target at `index`, or `None` for a backup
    /// drill.
    pub(super) fn script(&self, at: usize) -> Option<String> {
        let (host, inventory) = (self.hit[at], &self.world.inventory);
        Some(match self.fault {
            Fault::KillLeader | Fault::KillTwo | Fault::PowerCut => drill::RESTART.to_owned(),
            Fault::IsolateLeader | Fault::IsolateNas | Fault::IsolateInTurn => {
                drill::cut_off(host.ssh_port, self.until(at), &[])
            }
            Fault::PauseLeader => drill::freeze("patroni.service", self.lasts),
            Fault::PauseEtcd => drill::freeze("etcd-patroni@*", self.lasts),
            Fault::WipeStandby => drill::wipe(&self.data()),
            Fault::FillDisk => drill::fill(&self.data(), self.port(), self.lasts),
            Fault::CutInternet => drill::cut_off(host.ssh_port, self.lasts, &inventory.inside()),
            Fault::CorruptBackup | Fault::RestorePitr => return None,
        })
    }

    pub(super) fn port(&self) -> u16 {
        self.world.inventory.postgres.port
    }

    /// Returns the path of the backup repository on the backup host, and the stanza name.
    pub(super) fn backups(&self) -> (String, String) {
        let folder = self.world.inventory.context()["backup"]["path"].as_str().map(str::to_owned);
        (folder.unwrap_or_default(), self.world.name().to_owned())
    }

    fn data(&self) -> String {
        self.world.inventory.postgres.data.as_deref().unwrap_or_default().to_owned()
    }

    /// Returns the seconds for which the target at `index` stays isolated. All targets return at
    /// the same time.
    fn until(&self, at: usize) -> u32 {
        let later = u32::try_from(self.hit.len() - 1 - at).unwrap_or_default();
        self.lasts + later * self.turn
    }

    /// Returns the seconds after which the fault has either ended or been detected.
    pub(super) fn least(&self) -> f64 {
        match self.fault {
            Fault::KillLeader | Fault::KillTwo | Fault::PowerCut | Fault::WipeStandby => 15.0,
            Fault::CorruptBackup | Fault::RestorePitr => 0.0,
            _ => f64::from(self.lasts) + 5.0,
        }
    }
}

/// Returns whether the cluster accepts writes while the `targets` are down.
fn survived(world: &World, leader: &Host, hit: &[&Host]) -> bool {
    let names: Vec<&str> = hit.iter().map(|host| host.name.as_str()).collect();
    let away = |host: &Host| names.contains(&host.name.as_str());
    let has_primary = !away(leader) || losses::has_primary_without(&world.inventory, &names);
    let is_restricted = losses::synchronous_restriction_without(&world.inventory, &names).is_some();
    world.inventory.votes().survives(&names) && has_primary && !is_restricted
}

/// Returns the primary, or an error unless all members are healthy.
fn ready<'w>(members: &[&'w Host], observed: &Observed) -> Result<&'w Host, Failure> {
    let ill = |why: String| {
        let failure = Failure::new(Reason::Unsafe, format!("cannot start the drill: {why}; nothing was changed"));
        failure.hint("a drill requires a healthy cluster; check `hacluster status`")
    };
    let (group, view) = (GroupId::PATRONI, &observed.view);
    let leader = group.leader_host(view);
    let leader = members.iter().copied().find(|host| Some(&host.name) == leader.as_ref());
    let leader = leader.ok_or_else(|| ill("PostgreSQL has no primary".to_owned()))?;
    if let Some(refusal) = group.refuses(&leader.name, None, view) {
        return Err(ill(refusal.says));
    }
    match members.iter().find(|host| !group.member_healthy(&host.name, None, view)) {
        Some(host) => Err(ill(format!("PostgreSQL on {} is unhealthy", host.name))),
        None => Ok(leader),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;

    use super::*;
    use crate::cmd::tests::load;
    use crate::component::patroni::facts::PatroniFact;
    use crate::facts::{Fact, Facts};

    /// Returns a cluster with node2 as the primary, in which the members in `unhealthy` are still
    /// starting.
    fn observed(world: &World, ill: &[&str]) -> Observed {
        let role = |host: &Host| if host.name == "node2" { "leader" } else { "replica" };
        let row = |host: &Host| json!({ "name": host.name, "role": role(host), "state": "running", "timeline": 1, "lag": 0 });
        let cluster = json!({ "members": world.hosts.iter().map(row).collect::<Vec<_>>() });
        let facts = |host: &Host| {
            let state = if ill.contains(&host.name.as_str()) { "starting" } else { "running" };
            let member = json!({
                "patroni": { "name": host.name }, "role": role(host).replace("leader", "primary"), "state": state,
                "timeline": 1, "replication_state": "streaming",
            });
            let fact = PatroniFact {
                data: true,
                member: Some(member),
                cluster: Some(cluster.clone()),
                config: None,
            };
            let mut facts = Facts::default();
            facts.services.patroni = Some(Fact::Present(fact));
            (host.name.clone(), facts)
        };
        Observed::new(world.hosts.iter().map(facts).collect(), BTreeMap::new(), 1)
    }

    fn world(text: &str) -> World {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("cluster.toml");
        std::fs::write(&file, text).unwrap();
        load(file)
    }

    const LAB: &str = include_str!("../../inventories/lab.toml");

    #[test]
    fn a_fault_hits_whom_it_names() {
        let world = world(LAB);
        let observed = observed(&world, &[]);
        let hit = |fault| {
            let scenario = Scenario::new(&world, &observed, fault).unwrap();
            (scenario.names().join(" "), scenario.expected)
        };
        assert_eq!(hit(Fault::KillLeader), ("node2".to_owned(), Some(31)));
        assert_eq!(hit(Fault::KillTwo), ("node2 node1".to_owned(), Some(31)));
        assert_eq!(hit(Fault::PowerCut), ("node1 node2 node3 nas".to_owned(), None));
        assert_eq!(hit(Fault::IsolateNas), ("nas".to_owned(), Some(31)));
    }

    #[test]
    fn only_a_cluster_that_is_well_is_hurt() {
        let world = world(LAB);
        let refused = Scenario::new(&world, &observed(&world, &["node3"]), Fault::KillLeader).unwrap_err();
        assert_eq!(refused.message, "cannot start the drill: PostgreSQL on node3 is unhealthy; nothing was changed");
        let refused = Scenario::new(&world, &observed(&world, &["node2"]), Fault::KillLeader).unwrap_err();
        assert_eq!(refused.reason, Reason::Unsafe);
    }
}
