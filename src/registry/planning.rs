//! The products that take part in planning beyond the comparison of their resources.

use crate::component::patroni::restarts::PostgresRestarts;
use crate::plan::RestartPredictor;

/// Predicts the restarts of the client-facing group.
pub(crate) const RESTART_PREDICTOR: &dyn RestartPredictor = &PostgresRestarts;
