//! The memory that components reserve on their nodes with `memory_mib` in their playbooks.

use super::condition::Tables as Variables;
use super::declaration::Declaration;
use super::tables::Tables;
use crate::base::problem::Problem;

/// Returns the name and the reservation in MiB of each enabled component that declares one.
pub(crate) fn reservations(tables: &Tables) -> Vec<(&'static str, u64)> {
    evaluate(tables).into_iter().flatten().collect()
}

/// Reports each `memory_mib` that does not evaluate to an amount.
pub(crate) fn invalid_reservations(tables: &Tables) -> Vec<Problem> {
    evaluate(tables).into_iter().filter_map(Result::err).collect()
}

fn evaluate(tables: &Tables) -> Vec<Result<(&'static str, u64), Problem>> {
    let variables = Variables::new(&serde_json::to_value(tables).unwrap_or_default());
    let reservation = |component: &'static Declaration| {
        let (expression, span) = component.memory_mib.as_ref()?;
        let own = component.tables(tables.of(component));
        let enabled = own.iter().filter(|(_, table)| table["enabled"] == true);
        let total: Result<u64, String> = enabled.map(|(_, table)| expression.amount(&variables, table)).sum();
        Some(total.map(|total| (component.name, total)).map_err(|error| {
            Problem::error(&component.source, "HAC-E081", span.clone(), error)
                .help("`memory_mib` must be a whole number of MiB; it can use any inventory table and the filter `mib`")
        }))
    };
    tables.enabled_components().filter_map(reservation).collect()
}
