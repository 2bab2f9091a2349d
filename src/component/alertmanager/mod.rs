//! Alertmanager, which is reached through the script `hacluster-alerts` on the monitoring nodes.

pub(crate) mod checks;
pub(crate) mod facts;
pub(crate) mod operations;
pub(crate) mod status;
