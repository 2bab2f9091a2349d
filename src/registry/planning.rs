//! The product-specific hooks that planning uses in addition to comparing each resource's desired
//! and actual state.

use crate::component::patroni::restarts::PostgresRestarts;
use crate::plan::RestartPredictor;

/// The predictor of restarts in the group that serves clients, which is the Patroni cluster.
pub(crate) const RESTART_PREDICTOR: &dyn RestartPredictor = &PostgresRestarts;
