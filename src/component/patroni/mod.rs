//! Support for Patroni: probes, leadership rules, dynamic configuration and PostgreSQL restarts.
//!
//! `facts::services::patroni` probes each member's REST API and combines the results into a `PatroniView`. `group`
//! uses that view to decide when a member may be disrupted and which standby takes over.
//!
//! The `patroni_config` resource kind changes the dynamic configuration. Parameter changes are
//! dry-run on the members first. If a change may require a restart, the previous values are stored
//! with it in etcd until every member is healthy, so that it can be rolled back. The
//! `patroni_restart` kind then restarts PostgreSQL through Patroni, one member at a time, and
//! `restart_sequence` simulates that process for the plan.
//!
//! Standbys normally restart first, and the leader hands over before its own restart. The exception
//! is a setting such as `max_connections`, which may not be lower on a standby than on the primary.
//! To lower it, the primary restarts in place before the standbys.
//!
//! `checks` validates the inventory, and `operations` has the work that commands perform outside a
//! plan. The remaining modules contribute to `status` and `explain faults`.

pub(crate) mod lint;
pub(crate) mod checks;
pub mod dynamic_config;
pub(crate) mod operations;
pub mod restart_sequence;
pub(crate) mod dotted;
pub(crate) mod group;
pub(crate) mod losses;
pub(crate) mod mount_guard;
pub(crate) mod rest;
pub mod restart;
pub(crate) mod restarts;
pub(crate) mod dry_run;
pub mod pending_setting;
pub(crate) mod rollback;
pub(crate) mod condition;
pub(crate) mod member_log;
pub(crate) mod status;
pub(crate) mod safety_changes;
pub(crate) mod synchronous;
pub(crate) mod commit_check;
mod fast_failover;

/// Returns the shell function `patroni_local`, through which scripts read Patroni's settings and state.
pub(crate) fn local_function() -> String {
    crate::base::node_package::shell_function("patroni_local", "patroni.local")
}
