//! Owns the rules that steps keep among each other, and playbooks too.
//! Must not know how they are read.

use std::ops::Range;

use super::model::{Playbook, Step, StepKind};
use crate::inventory::{Catalog, nearest};
use crate::problem::Problem;
use crate::resource::Kind;

/// Most steps of one playbook.
const STEPS: usize = 500;

/// Names are unique; `after`, `needs` and `notify` name steps of the same playbook.
pub(super) fn check_steps(steps: &[Step]) -> Vec<Problem> {
    let mut problems = Vec::new();
    if let Some(step) = steps.get(STEPS) {
        return vec![too_many(step)];
    }
    for (index, step) in steps.iter().enumerate() {
        let source = &step.place.source;
        if let Some(first) = steps[..index].iter().find(|s| s.name == step.name) {
            problems.push(
                Problem::error(
                    source,
                    "HAC-E085",
                    step.place.span.clone(),
                    format!("two steps are named {:?}", step.name),
                )
                .also(first.place.span.clone(), "the first one")
                .help("name each step of a playbook differently"),
            );
        }
        for (name, span) in step.after.iter().chain(&step.needs).chain(&step.notify) {
            let names = || steps.iter().map(|s| s.name.as_str()).collect::<Vec<_>>().join(", ");
            if !steps.iter().any(|s| &s.name == name) {
                let help = match nearest(name, steps.iter().map(|s| s.name.as_str())) {
                    Some(near) => format!("did you mean \"{near}\"?"),
                    None => format!("the steps here are: {}", names()),
                };
                let message = format!("no step is named {name:?}");
                problems.push(Problem::error(source, "HAC-E043", span.clone(), message).help(help));
            }
        }
        for (name, span) in &step.notify {
            if steps.iter().any(|s| &s.name == name && !matches!(s.kind, StepKind::One(Kind::Unit(_)))) {
                problems.push(
                    Problem::error(source, "HAC-E086", span.clone(), format!("step {name:?} is no unit"))
                        .help("only a unit can be notified: it says with `on_change` what it does then"),
                );
            }
        }
    }
    problems.extend(steps.iter().filter(|step| step.rolling && step.limit.is_some()).map(limited_twice));
    problems
}

fn too_many(step: &Step) -> Problem {
    let message = format!("the playbook has more than {STEPS} steps, the limit");
    let problem = Problem::error(&step.place.source, "HAC-E005", step.place.span.clone(), message);
    problem.help("split it into several playbooks")
}

/// Without a host of that role no step would ever run. A playbook may bring a role itself.
pub(super) fn roles(playbooks: &[Playbook]) -> Vec<Problem> {
    let own = playbooks.iter().filter(|playbook| playbook.on == playbook.name);
    let own = own.map(|playbook| playbook.on.as_str());
    // The catalog takes a millisecond to read.
    let at_hand = |role: &str| Catalog::is_fixed_role(role) || own.clone().any(|own| own == role);
    if playbooks.iter().all(|playbook| at_hand(&playbook.on)) {
        return Vec::new();
    }
    let mut known: Vec<&str> = Catalog::built_in().roles().collect();
    known.extend(own);
    let unknown = playbooks.iter().filter(|playbook| !known.contains(&playbook.on.as_str()));
    let problem = |playbook: &Playbook| {
        let message = format!("the playbook runs on {:?}, which is no role", playbook.on);
        let problem = Problem::error(&playbook.source, "HAC-E043", playbook.on_place.clone(), message);
        problem.help(match nearest(&playbook.on, known.iter().copied()) {
            Some(near) => format!("did you mean \"{near}\"?"),
            None => format!("roles: {}", known.join(", ")),
        })
    };
    unknown.map(problem).collect()
}

/// A group already changes one member at a time, and starts the first together.
fn limited_twice(step: &Step) -> Problem {
    let message = format!("step {:?} is `rolling` and has a `limit`", step.name);
    Problem::error(&step.place.source, "HAC-E095", step.place.span.clone(), message)
        .help("remove the limit: the group changes one member at a time")
}

/// `needs` names playbooks that exist.
pub(super) fn references(playbooks: &[Playbook]) -> Vec<Problem> {
    let names = || playbooks.iter().map(|playbook| playbook.name.as_str());
    let unknown = |(of, name, span): (&Playbook, &String, &Range<usize>)| {
        let problem =
            Problem::error(&of.source, "HAC-E043", span.clone(), format!("no playbook is named {name:?}"));
        problem.help(match nearest(name, names()) {
            Some(near) => format!("did you mean \"{near}\"?"),
            None => format!("there are {}", names().collect::<Vec<_>>().join(", ")),
        })
    };
    let needs = playbooks
        .iter()
        .flat_map(|of| of.needs.iter().zip(&of.need_places).map(move |(name, place)| (of, name, place)));
    needs.filter(|(_, name, _)| !names().any(|known| known == *name)).map(unknown).collect()
}
