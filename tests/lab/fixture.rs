//! The states in which drills start, and the fixtures among them.
//!
//! A fixture is a running cluster that several drills share. A lab builds each fixture once, from its parent,
//! and keeps a snapshot of it. Drills that leave the hosts as they found them run one after another on the
//! live cluster, and any other drill is followed by a restore of the snapshot.

use crate::command::Result;
use crate::drills::{enable_backups, enable_sentinel};
use crate::lab::{HostOs, is_vagrant};
use crate::stage::Stage;

/// The state of the hosts at the start of a drill.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StartState {
    /// Minimal Debian 13 hosts, for drills of installations and upgrades.
    Bare,
    /// Minimal Debian 12 hosts.
    Bookworm,
    /// New hosts on which the packages of the database stack are installed.
    Fresh,
    /// Like `Fresh`, with hosts that can run containers.
    FreshWithContainers,
    /// The lab's inventory has been applied and the cluster is healthy.
    Applied,
    /// Like `Applied`, with synchronous replication: a write is acknowledged only after a standby has it.
    Synchronous,
    /// Like `Applied`, with a backup repository on the NAS that has a first backup.
    Backups,
    /// Like `Applied`, with Redis and Sentinel on three nodes.
    Sentinel,
}

/// The recipe of a cluster that drills share.
pub struct Fixture {
    /// The name of the snapshot.
    pub name: &'static str,
    pub parent: StartState,
    /// Turns the parent into this fixture.
    pub build: fn(&mut Stage) -> Result,
}

impl StartState {
    /// Returns `None` for the states without a cluster.
    pub fn fixture(self) -> Option<Fixture> {
        let (name, parent, build): (_, _, fn(&mut Stage) -> Result) = match self {
            Self::Bare | Self::Bookworm | Self::Fresh | Self::FreshWithContainers => return None,
            Self::Applied => ("applied", Self::Fresh, |stage| stage.apply().map(drop)),
            Self::Synchronous => ("synchronous", Self::Applied, enable_synchronous_replication),
            Self::Backups => ("backups", Self::Applied, enable_backups),
            Self::Sentinel => ("sentinel", Self::Applied, enable_sentinel),
        };
        Some(Fixture { name, parent, build })
    }

    pub fn host_os(self) -> HostOs {
        match self {
            Self::Bare => HostOs::BareTrixie,
            Self::Bookworm => HostOs::Bookworm,
            Self::FreshWithContainers if !is_vagrant() => HostOs::TrixieWithContainers,
            _ => HostOs::Trixie,
        }
    }
}

fn enable_synchronous_replication(stage: &mut Stage) -> Result {
    stage.workdir.edit("preset  = \"fast\"", "preset  = \"fast\"\nsynchronous = true")?;
    // The NAS may become the primary only with asynchronous replication.
    stage.workdir.edit("etcd_members = 2", "etcd_members = 2\nfailover_priority = 0")?;
    stage.apply().map(drop)
}
