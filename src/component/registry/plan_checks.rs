//! Lists the products that take part in a plan.

use crate::component::plan_checks::PlanChecks;
use crate::component::{app, dr, overlay, patroni, postgres};

pub(crate) const PLAN_CHECKS: [&dyn PlanChecks; 5] = [
    &dr::operations::guards::RegionChecks,
    &postgres::plan_checks::PostgresChecks,
    &overlay::plan_checks::OverlayChecks,
    &app::impact::AppChecks,
    &patroni::safety_changes::SafetyChanges,
];
