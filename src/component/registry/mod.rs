//! The lists of everything that the products add to the engine and to the reports.

mod checks;
pub(crate) mod functions;
mod groups;
mod kinds;
mod linters;
pub(crate) mod plan_checks;
pub(crate) mod sections;

use super::patroni::restarts::PostgresRestarts;
use super::{compose, node_loss_impact};
use crate::inventory::check::RULES;
use crate::plan::RESTART_PREDICTOR;
use crate::playbook::group::BUILT_IN_GROUPS;
use crate::playbook::lint::LINTERS;
use crate::playbook::render::COMPONENT_FUNCTIONS;
use crate::playbook::resource::COMPONENT_KINDS;
use crate::project::local_inputs::LOCAL_READER;
use crate::project::secrets_access::COMPONENT_VARIABLES;

/// Passes the components to the engine.
pub fn register() {
    RULES.register(&checks::all);
    COMPONENT_KINDS.register(kinds::KINDS);
    LINTERS.register(linters::ALL);
    COMPONENT_FUNCTIONS.register(&functions::register);
    COMPONENT_VARIABLES.register(&node_loss_impact::add_variables);
    LOCAL_READER.register(&|request| {
        let mut inputs = compose::read_projects(request);
        super::app::files::add_inputs(request.inventory, &mut inputs);
        inputs
    });
    BUILT_IN_GROUPS.register(groups::GROUPS);
    RESTART_PREDICTOR.register(&PostgresRestarts);
}
