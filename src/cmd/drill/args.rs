//! The arguments and help text of `drill`.

use std::path::PathBuf;
use std::sync::LazyLock;

use clap::builder::PossibleValue;
use clap::{Args, ValueEnum};

/// Inject a fault and check that the database recovers.
///
/// Shows the expected impact and prompts for the cluster name. During the drill, each member writes rows
/// through the database address. The report shows the write downtime and whether an acknowledged row was
/// lost. Every fault ends automatically, even if this command is interrupted.
///
/// Exit codes: 0 the result matches `explain faults`, 1 error, 2 the result does not match.
#[derive(Debug, Args)]
pub(crate) struct DrillArgs {
    /// The fault to inject.
    #[arg(value_name = "FAULT")]
    pub(crate) fault: FaultSelection,
    /// Confirm with the cluster's name instead of a prompt.
    #[arg(long, value_name = "CLUSTER")]
    pub(crate) confirm: Option<String>,
    /// Also write the report to this HTML file, readable only by you.
    #[arg(long, value_name = "FILE")]
    pub(crate) html: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Fault {
    /// Reset the primary's node, as in a power failure.
    KillLeader,
    /// Reset the primary's node and one other node.
    KillTwo,
    /// Reset all nodes.
    PowerCut,
    /// Disconnect the primary's node from the network.
    IsolateLeader,
    /// Disconnect the NAS from the network.
    IsolateNas,
    /// Disconnect one node after another until only the NAS is left.
    IsolateSequentially,
    /// Suspend Patroni and PostgreSQL on the primary, then resume them.
    PauseLeader,
    /// Suspend Patroni's etcd on all nodes, then resume it.
    PauseEtcd,
    /// Delete a replica's copy of the data.
    WipeStandby,
    /// Fill the primary's data disk.
    FillDisk,
    /// Block traffic from all nodes to anything outside your networks.
    CutInternet,
    /// Simulate a corrupt file in the newest backup, without modifying it.
    CorruptBackup,
    /// Test point-in-time recovery into a temporary instance on a replica.
    RestorePitr,
}

impl Fault {
    /// Returns the name used on the command line.
    pub(crate) fn name(self) -> String {
        self.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum FaultSelection {
    One(Fault),
    All,
}

impl FaultSelection {
    /// Returns the name used on the command line.
    pub(crate) fn name(self) -> String {
        self.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
    }
}

impl ValueEnum for FaultSelection {
    fn value_variants<'a>() -> &'a [Self] {
        static ALL: LazyLock<Vec<FaultSelection>> = LazyLock::new(|| {
            Fault::value_variants()
                .iter()
                .copied()
                .map(FaultSelection::One)
                .chain([FaultSelection::All])
                .collect()
        });
        &ALL
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        match self {
            Self::One(fault) => fault.to_possible_value(),
            Self::All => Some(
                PossibleValue::new("all").help("Run every applicable fault except fill-disk, one at a time"),
            ),
        }
    }
}
