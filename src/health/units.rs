//! Reports the units that should run and do not, with the error from their logs.

use crate::base::printed_command::HACLUSTER;
use crate::facts::{Facts, Needs};
use crate::plan::ObservedState;
use crate::playbook::expand::Resource;
use crate::playbook::resource::{Kind, Unit, UnitState};
use crate::report::status::ServiceStatus;

const PROGRAM: &str = include_str!("unit_errors.pl");

pub(super) fn started_units(resources: &[Resource]) -> impl Iterator<Item = (&Resource, &str, &Unit)> {
    resources.iter().filter_map(|resource| match &resource.kind {
        Kind::Unit(unit) if unit.state == Some(UnitState::Started) => {
            Some((resource, resource.host()?, &**unit))
        }
        _ => None,
    })
}

pub(super) fn add_needs(resources: &[Resource], host: &str, needs: &mut Needs) {
    let names: Vec<String> = started_units(resources)
        .filter(|(_, on, _)| *on == host)
        .map(|(.., unit)| unit.full_name())
        .collect();
    needs.add_perl_query(PROGRAM, &names);
    needs.units.extend(names);
}

/// Returns the cause and the next command for an unhealthy unit, as the end of a sentence.
pub(super) fn explanation(host: &str, component: &str, unit: &str, facts: &Facts) -> Option<String> {
    let mut errors = facts.query_outputs.get(PROGRAM)?.present()?.lines();
    let error = errors.find_map(|line| line.strip_prefix(unit)?.strip_prefix(' '));
    Some(match (&*facts.units.get(unit)?.present()?.active, error) {
        ("active", _) => format!("; see `{HACLUSTER} logs {component} --on {host}`"),
        // The errors of a unit that was stopped are old.
        ("inactive", _) | (_, None) => format!("; run `{HACLUSTER} apply`"),
        (_, Some(error)) => format!(": {error}; run `{HACLUSTER} apply`"),
    })
}

/// Returns a problem for each applied unit that does not run, unless it is among the `listed` services.
pub(super) fn problems(
    resources: &[Resource],
    observed: &ObservedState,
    listed: &[ServiceStatus],
) -> Vec<String> {
    let problem = |(resource, host, unit): (&Resource, &str, &Unit)| {
        let (name, facts) = (unit.full_name(), observed.facts.get(host)?);
        let state = &facts.units.get(&name)?.present()?.active;
        let is_news = !matches!(&**state, "active" | "reloading")
            && !listed.iter().any(|service| service.host == host && service.unit == name)
            && observed.is_applied(host, &resource.id);
        is_news.then(|| {
            format!(
                "{name} on {host} is {state}{}",
                explanation(host, &resource.playbook, &name, facts).unwrap_or_default()
            )
        })
    };
    started_units(resources).filter_map(problem).collect()
}
