//! The division of a node's memory between its services.

use serde::Serialize;

use crate::inventory::product::postgres::percentage::percentage_of;
use crate::inventory::product::postgres::sizing::{NodeSizing, ServerSizing};
use crate::inventory::product::postgres_settings::rows;

pub(super) const PODS: &str = "pods";
/// The weight of pods, and of a NAS's own services. It equals that of the cluster's server.
const NEIGHBOR_WEIGHT: u64 = 2;
/// The smallest share, even if the node has no memory left.
const MIN_SHARE_MIB: u64 = 256;
const PAGES_PER_MIB: f64 = 128.0;

/// The memory of one service.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Share {
    pub(crate) name: String,
    pub(crate) mib: u64,
    pub(crate) reason: String,
}

/// The memory of a node, and the share of each service.
#[derive(Debug, Clone)]
pub(crate) struct Budget {
    pub(crate) total_mib: u64,
    pub(crate) shares: Vec<Share>,
}

impl Budget {
    /// Subtracts the fixed needs from the node's memory, and divides the rest by weight.
    pub(super) fn divide(node: &NodeSizing, memory_mib: u64) -> Self {
        // The kernel reports slightly different totals after an update, which must not cause restarts.
        let mut budget = Self { total_mib: round_down(memory_mib, 4), shares: Vec::new() };
        for (name, mib) in &node.reservations {
            budget.add(name, *mib, "reserved");
        }
        let mut weights: Vec<(&str, u64)> =
            node.servers.iter().map(|one| (&*one.table, one.weight)).collect();
        weights.extend(node.k3s_mib.map(|_| (PODS, NEIGHBOR_WEIGHT)));
        weights.extend(node.is_nas.then_some(("file server", NEIGHBOR_WEIGHT)));
        let sum = |weights: &[(&str, u64)]| weights.iter().map(|(_, weight)| weight).sum::<u64>();
        for server in &node.servers {
            let by_weight = budget.free_mib() * server.weight / sum(&weights);
            let for_buffers = budget.own_shared_buffers(server).unwrap_or_default() * 5 / 4;
            match server.memory_mib {
                Some(mib) if mib >= for_buffers => budget.add(&server.table, mib, "set by postgres.memory"),
                None if by_weight >= for_buffers => continue,
                _ => budget.add(&server.table, for_buffers, "your shared_buffers, plus 25%"),
            }
            weights.retain(|(name, _)| *name != server.table);
        }
        let (free, parts) = (budget.free_mib(), sum(&weights));
        for (name, weight) in weights {
            match round_down(free * weight / parts, 4) {
                ..MIN_SHARE_MIB => budget.add(name, MIN_SHARE_MIB, "the minimum"),
                mib if weight == parts => {
                    budget.add(name, mib, &format!("the remaining {free} MiB, rounded down"));
                }
                mib => budget.add(
                    name,
                    mib,
                    &format!("{weight}/{parts} of the remaining {free} MiB, rounded down"),
                ),
            }
        }
        budget
    }

    fn add(&mut self, name: &str, mib: u64, reason: &str) {
        self.shares.push(Share { name: name.to_owned(), mib, reason: reason.to_owned() });
    }

    pub(crate) fn assigned_mib(&self) -> u64 {
        self.shares.iter().fold(0, |sum, share| sum.saturating_add(share.mib))
    }

    fn free_mib(&self) -> u64 {
        self.total_mib.saturating_sub(self.assigned_mib())
    }

    pub(super) fn share_of(&self, name: &str) -> u64 {
        self.shares.iter().rfind(|share| share.name == name).map_or(0, |share| share.mib)
    }

    /// Returns the server's `shared_buffers` in MiB, if the user sets it.
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a validated number of pages"
    )]
    pub(crate) fn own_shared_buffers(&self, server: &ServerSizing) -> Option<u64> {
        let value = server.parameter("shared_buffers")?;
        let absolute = || Some((rows("shared_buffers").last()?.parse_amount(value)? / PAGES_PER_MIB) as u64);
        percentage_of(value, self.total_mib).or_else(absolute)
    }
}

/// Keeps only the highest `bits` binary digits, so that small changes of `value` rarely change the result.
pub(super) fn round_down(value: u64, bits: u32) -> u64 {
    let dropped = value.bit_width().saturating_sub(bits);
    value >> dropped << dropped
}
