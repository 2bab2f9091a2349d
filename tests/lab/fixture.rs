//! The states in which drills start, and the fixtures among them.
//!
//! A fixture is a running cluster that several drills share. Drills that leave the hosts as they found them run one
//! after another on that cluster. After any other drill, the lab restores the fixture's snapshot.
//!
//! A fixture has no snapshot if it has containers or a server outside the hosts, if a reboot would raise alerts, or if
//! too few drills use it. Its drills are the phases of one installation: one lab runs them in a row, and only the last
//! may modify the hosts.

use crate::command::Result;
use crate::drills::fixtures;
use crate::lab::HostOs;
use crate::stage::Stage;

/// The state of the hosts at the start of a drill.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StartState {
    /// Minimal Debian 13 hosts, for drills of installations and upgrades.
    Bare,
    /// Minimal Debian 12 hosts.
    Bookworm,
    /// Minimal hosts with Debian testing.
    Forky,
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
    /// The settings that `init` writes, with backups, a pooler, Redis and the firewall.
    Pooled,
    /// Like `Applied`, with a backup repository in an S3 bucket that has a first backup.
    Bucket,
    /// Two database servers and a witness, beside a plain PostgreSQL server from which they can import.
    Import,
    /// The two example regions, of which `eu` is the primary.
    Regions,
    /// Three database nodes and a backup host, with monitoring and the receivers of its notifications.
    Monitoring,
    /// Three K3s servers that run one pod each of a sample application.
    Kubernetes,
}

/// The recipe of a cluster that drills share.
pub struct Fixture {
    pub name: &'static str,
    pub parent: StartState,
    /// Turns the parent into this fixture.
    pub build: fn(&mut Stage) -> Result,
}

impl StartState {
    /// Returns `None` for the states without a cluster.
    pub fn fixture(self) -> Option<Fixture> {
        let (name, parent, build): (_, _, fn(&mut Stage) -> Result) = match self {
            Self::Bare | Self::Bookworm | Self::Forky | Self::Fresh | Self::FreshWithContainers => {
                return None;
            }
            Self::Applied => ("applied", Self::Fresh, |stage| stage.apply().map(drop)),
            Self::Synchronous => ("synchronous", Self::Applied, enable_synchronous_replication),
            Self::Backups => ("backups", Self::Applied, fixtures::enable_backups),
            Self::Sentinel => ("sentinel", Self::Applied, fixtures::enable_sentinel),
            Self::Pooled => ("pooled", Self::Fresh, fixtures::install_pooled),
            Self::Bucket => ("bucket", Self::Applied, fixtures::enable_bucket_backups),
            Self::Import => ("import", Self::Fresh, fixtures::install_with_source),
            Self::Regions => ("regions", Self::Fresh, fixtures::install_regions),
            Self::Monitoring => ("monitoring", Self::Fresh, fixtures::install_monitoring),
            Self::Kubernetes => ("kubernetes", Self::FreshWithContainers, fixtures::install_kubernetes),
        };
        Some(Fixture { name, parent, build })
    }

    /// Returns whether this is a fixture without a snapshot.
    pub fn has_phases(self) -> bool {
        matches!(self, Self::Bucket | Self::Import | Self::Regions | Self::Monitoring | Self::Kubernetes)
    }

    pub fn host_os(self) -> HostOs {
        match self {
            Self::Bare => HostOs::BareTrixie,
            Self::Bookworm => HostOs::Bookworm,
            Self::Forky => HostOs::Forky,
            Self::FreshWithContainers | Self::Kubernetes => HostOs::TrixieWithContainers,
            _ => HostOs::Trixie,
        }
    }
}

fn enable_synchronous_replication(stage: &mut Stage) -> Result {
    let priority =
        "synchronous_mode = \"priority\"\nsynchronous_mode_strict = false\nsynchronous_node_count = 1";
    stage.workdir.edit("synchronous = false", priority)?;
    stage.workdir.edit("etcd_members = 2", "etcd_members = 2\nfailover_priority = 0")?;
    stage.apply().map(drop)
}
