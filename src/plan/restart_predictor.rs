//! The trait through which the planner predicts the restarts of a product.

use super::{Assessment, Plan};
use crate::base::registry::Registry;
use crate::facts::View;
use crate::playbook::expand::Resource;

/// The predictor for the group that serves clients.
pub(crate) static RESTART_PREDICTOR: Registry<dyn RestartPredictor + Sync> = Registry::new();

/// Predicts and describes the restarts that a plan's own changes will require.
///
/// The facts cannot show such a restart, because it becomes pending only after the change is applied.
pub(crate) trait RestartPredictor {
    /// Adjusts `assessment` for the configuration changes that precede it in `plan`.
    fn predict_config_effects(&self, assessment: &mut Assessment, plan: &Plan, view: &View);

    /// Returns true if a package update needs no separate restart of the service, for example because an
    /// earlier change in `plan` restarts it. May clear a restart that is redundant for the same reason.
    fn skip_redundant_restart(
        &self,
        assessment: &mut Assessment,
        plan: &Plan,
        resources: &[Resource],
        view: &View,
    ) -> bool;

    /// Describes the rolling restart of the units in `restarting`, which belong to a client-facing group.
    fn describe_unit_restarts(
        &self,
        restarting: &[&Assessment],
        resources: &[Resource],
        view: &View,
    ) -> Vec<String>;

    /// Describes the restarts that changed settings require.
    fn describe_setting_restarts(&self, plan: &Plan, resources: &[Resource], view: &View) -> Vec<String>;
}
