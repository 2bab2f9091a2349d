//! The formulas that derive a server's parameters from its memory budget, its CPUs and its disk.

use super::budget::round_down;
use crate::facts::Volume;
use crate::inventory::product::postgres::server::{Derived, Parameters, derived};
use crate::inventory::product::postgres::sizing::Workload;

/// The resources of one server.
pub(super) struct Formulas {
    pub(super) workload: Workload,
    pub(super) budget_mib: u64,
    /// The user's `shared_buffers`, which leaves more or less of the budget for queries.
    pub(super) own_buffers_mib: Option<u64>,
    pub(super) max_connections: u64,
    pub(super) cpus: u64,
    pub(super) disk: Volume,
}

impl Formulas {
    pub(super) fn parameters(&self) -> Parameters {
        [self.memory(), self.wal(), self.temporary_files(), self.workers(), self.disk_costs()]
            .into_iter()
            .flatten()
            .collect()
    }

    fn memory(&self) -> Vec<(String, Derived)> {
        let (budget, connections) = (self.budget_mib, self.max_connections.max(1));
        let buffers = self.own_buffers_mib.unwrap_or((budget / 4).max(128));
        let for_queries = budget.saturating_sub(buffers);
        let (sorts, max_work_mem, maintenance_part) = match self.workload {
            Workload::Oltp => (connections.saturating_mul(3), 64, 16),
            Workload::Analytics => (connections, 1024, 8),
        };
        let part = |name, part: u64, limits| {
            bounded(name, budget / part, "MB", limits, &format!("1/{part} of the budget"))
        };
        let per_sort = format!("{for_queries} MiB outside shared_buffers / {sorts} concurrent sorts");
        vec![
            part("shared_buffers", 4, (128, 131_072)),
            derived("effective_cache_size", format!("{}MB", budget / 4 * 3), "3/4 of the budget"),
            bounded("work_mem", for_queries / sorts, "MB", (4, max_work_mem), &per_sort),
            part("maintenance_work_mem", maintenance_part, (64, 2048)),
            part("autovacuum_work_mem", 32, (16, 1024)),
        ]
    }

    /// Sizes the WAL. The upper limit bounds the time that recovery takes after a crash.
    fn wal(&self) -> Vec<(String, Derived)> {
        let limits = (1024, if self.disk.rotational { 4096 } else { 8192 });
        let (size, reason) = match self.disk.size_mib {
            0 => (2048, "the size of the disk is unknown".to_owned()),
            disk => (round_down(disk / 10, 1), format!("1/10 of the {} GiB disk, rounded down", disk >> 10)),
        };
        vec![bounded("max_wal_size", size, "MB", limits, &reason)]
    }

    /// Limits the WAL that is kept for an absent replica.
    pub(super) fn slot_retention(&self) -> Option<(String, Derived)> {
        self.quarter_of_disk("max_slot_wal_keep_size", 65_536)
    }

    fn temporary_files(&self) -> Vec<(String, Derived)> {
        self.quarter_of_disk("temp_file_limit", 1 << 20).into_iter().collect()
    }

    fn quarter_of_disk(&self, name: &str, max_mib: u64) -> Option<(String, Derived)> {
        let disk = Some(self.disk.size_mib).filter(|size| *size > 0)?;
        let reason = format!("1/4 of the {} GiB disk, rounded down", disk >> 10);
        Some(bounded(name, round_down(disk / 4, 1), "MB", (1024, max_mib), &reason))
    }

    fn workers(&self) -> Vec<(String, Derived)> {
        let cpus = self.cpus;
        let per_query = if self.workload == Workload::Oltp { 4 } else { 12 };
        vec![
            bounded("max_parallel_workers", cpus, "", (1, 24), "the number of CPUs"),
            bounded("max_parallel_workers_per_gather", cpus / 2, "", (0, per_query), "half of the CPUs"),
            bounded("max_parallel_maintenance_workers", cpus / 2, "", (0, 4), "half of the CPUs"),
            bounded("autovacuum_max_workers", cpus / 4, "", (3, 8), "a quarter of the CPUs"),
        ]
    }

    fn disk_costs(&self) -> Vec<(String, Derived)> {
        let (page_cost, tuple_cost, concurrency, vacuum_limit, reason) = if self.disk.rotational {
            ("4", "0.1", 2, 200, "spinning disk")
        } else {
            ("1.1", "0.05", 200, 1000, "SSD, or a disk of unknown type")
        };
        vec![
            derived("random_page_cost", page_cost, reason),
            // With cheap random pages and the default tuple cost, the planner runs large sorts in one process.
            derived("parallel_tuple_cost", tuple_cost, reason),
            derived("effective_io_concurrency", concurrency, reason),
            derived("autovacuum_vacuum_cost_limit", vacuum_limit, reason),
        ]
    }
}

/// Keeps `value` within its limits, and mentions a limit in the reason if it applies.
fn bounded(name: &str, value: u64, unit: &str, (min, max): (u64, u64), reason: &str) -> (String, Derived) {
    let limit = match value {
        _ if value < min => format!(", but at least {min}{unit}"),
        _ if value > max => format!(", but at most {max}{unit}"),
        _ => String::new(),
    };
    derived(name, format!("{}{unit}", value.clamp(min, max)), format!("{reason}{limit}"))
}
