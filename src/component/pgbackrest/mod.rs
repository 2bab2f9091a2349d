//! Backups and point-in-time recovery with pgBackRest. `playbooks/backup.toml` installs it.
//!
//! The recovery agent (`agent/`) reads a repository into a [`Catalog`] of backups, timelines and
//! WAL. The catalog resolves a [`Target`] to a [`RecoveryPlan`] without any I/O, and the agent
//! carries the plan out on a host.

mod archiver;
mod maintenance;
mod catalog;
mod damage;
mod drill;
mod info;
mod instance;
pub(crate) mod choice;
pub(crate) mod losses;
pub(crate) mod object_lock;
pub(crate) mod operations;
mod ranges;
mod recovery_plan;
pub(crate) mod status;
pub(crate) mod systems;
mod target;
mod target_time;
#[cfg(test)]
mod tests;
mod wal;

pub(crate) use catalog::{Catalog, History};
pub(crate) use damage::{Damage, damage_remedy};
pub(crate) use drill::{archive_wal_script, corrupt_backup_script, rows_at_restore_point_script};
pub(crate) use instance::Instance;
pub(crate) use maintenance::{
    MaintenanceResult, maintenance_script, start_backup_script, wait_for_backup_script,
};
pub(crate) use recovery_plan::{RecoveryPlan, RecoveryStop, Unresolvable};
pub(crate) use status::backups::Backups;
pub(crate) use status::dumps::Dumps;
pub use target::Target;
pub use target_time::TargetTime;
pub(crate) use target_time::{cluster_zone, format_time};
pub use wal::Lsn;
