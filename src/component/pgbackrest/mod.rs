//! Backups and point-in-time recovery with pgBackRest. `playbooks/backup.toml` installs it.
//!
//! The recovery agent (`agent/`) reads a repository into a [`Catalog`] of backups, timelines and
//! WAL. The catalog resolves a [`Target`] to a [`RecoveryPlan`] without any I/O, and the agent
//! carries the plan out on a host.

mod beside;
mod care;
mod catalog;
mod drill;
mod instance;
pub(crate) mod losses;
mod ranges;
mod recovery_plan;
pub(crate) mod status;
mod target;
mod target_time;
#[cfg(test)]
mod tests;
mod wal;

pub(crate) use beside::hand_over;
pub(crate) use care::{Care, begins, cares, ends};
pub(crate) use catalog::{Catalog, History};
pub(crate) use drill::{rows_at, spoiled};
pub(crate) use instance::Instance;
pub(crate) use recovery_plan::{RecoveryPlan, Stop, Unresolvable};
pub(crate) use status::backups::{Backups, QUESTION};
pub(crate) use status::dumps::{Dumps, QUESTION as FILES};
pub use target::Target;
pub(crate) use target_time::{cluster_zone, format_time};
pub use wal::Lsn;
