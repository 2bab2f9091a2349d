//! Checks of the references between steps, and of the roles and playbooks that a playbook names.

use std::ops::Range;

use super::model::{Playbook, Step, StepKind};
use crate::base::problem::Problem;
use crate::inventory::{Catalog, nearest};
use crate::playbook::group::GroupId;
use crate::playbook::resource::Kind;

/// The maximum number of steps in one playbook.
const MAX_STEPS: usize = 500;

/// Checks that step names are unique, and that `after`, `needs` and `notify` name steps of the same
/// playbook.
pub(super) fn check_steps(steps: &[Step]) -> Vec<Problem> {
    let mut problems = Vec::new();
    if let Some(step) = steps.get(MAX_STEPS) {
        let message = format!("the playbook exceeds the limit of {MAX_STEPS} steps");
        return vec![step.problem("HAC-E005", message).help("split the steps into several playbooks")];
    }
    for (index, step) in steps.iter().enumerate() {
        let source = &step.location.source;
        if let Some(first) = steps[..index].iter().find(|s| s.name == step.name) {
            problems.push(
                step.problem("HAC-E085", format!("two steps are named {:?}", step.name))
                    .also(first.location.span.clone(), "first defined here")
                    .help("give each step of a playbook a unique name"),
            );
        }
        for reference in step.after.iter().chain(&step.after_all).chain(&step.needs).chain(&step.notify) {
            let name = reference.get_ref();
            if !steps.iter().any(|s| &s.name == name) {
                let help = suggest(name, "steps", steps.iter().map(|s| s.name.as_str()));
                let message = format!("no step is named {name:?}");
                problems.push(Problem::error(source, "HAC-E043", reference.span(), message).help(help));
            }
        }
        for reference in &step.notify {
            let name = reference.get_ref();
            if steps.iter().any(|s| &s.name == name && !matches!(s.kind, StepKind::One(Kind::Unit(_)))) {
                let message = format!("cannot notify step {name:?}: it is not a unit");
                let help = "notify a `unit` step; its `on_change` selects a restart or a reload";
                problems.push(Problem::error(source, "HAC-E086", reference.span(), message).help(help));
            }
        }
    }
    problems.extend(steps.iter().filter(|step| step.rolling && step.limit.is_some()).map(rolling_with_limit));
    problems
}

/// Returns the hint for an unknown name: the nearest of the `known` names, or else all of them.
pub(super) fn suggest<'a>(name: &str, plural: &str, known: impl Iterator<Item = &'a str> + Clone) -> String {
    match nearest(name, known.clone()) {
        Some(near) => format!("did you mean \"{near}\"?"),
        None => format!("available {plural}: {}", known.collect::<Vec<_>>().join(", ")),
    }
}

/// Checks that each playbook runs on a known role, because its steps would otherwise never run. A
/// playbook without `on` defines a role with its own name.
pub(super) fn check_roles(playbooks: &[Playbook]) -> Vec<Problem> {
    let declared = playbooks.iter().filter(|playbook| playbook.on == playbook.name);
    let declared = declared.map(|playbook| playbook.on.as_str());
    // Check the roles that are already known first, because loading the built-in catalog takes a millisecond.
    let is_known = |role: &str| Catalog::is_fixed_role(role) || declared.clone().any(|name| name == role);
    if playbooks.iter().all(|playbook| is_known(&playbook.on)) {
        return Vec::new();
    }
    let mut known: Vec<&str> = Catalog::built_in().roles().collect();
    known.extend(declared);
    let unknown = playbooks.iter().filter(|playbook| !known.contains(&playbook.on.as_str()));
    let problem = |playbook: &Playbook| {
        let message = format!("the playbook runs on the unknown role {:?}", playbook.on);
        let problem = Problem::error(&playbook.source, "HAC-E043", playbook.on_span.clone(), message);
        problem.help(suggest(&playbook.on, "roles", known.iter().copied()))
    };
    unknown.map(problem).collect()
}

/// Reports a `limit` on a rolling step. A group already changes one member at a time, and must start
/// its initial members together.
fn rolling_with_limit(step: &Step) -> Problem {
    let message = format!("step {:?} cannot have both `rolling` and `limit`", step.name);
    step.problem("HAC-E095", message)
        .help("remove the concurrency limit, because a replicated group always changes one member at a time")
}

/// Checks that the playbooks named in `needs` and `after` exist.
pub(super) fn check_references(playbooks: &[Playbook]) -> Vec<Problem> {
    let names = || playbooks.iter().map(|playbook| playbook.name.as_str());
    let unknown = |(playbook, name, span): (&Playbook, &String, &Range<usize>)| {
        let message = format!("no playbook is named {name:?}");
        let problem = Problem::error(&playbook.source, "HAC-E043", span.clone(), message);
        problem.help(suggest(name, "playbooks", names()))
    };
    let needs = playbooks.iter().flat_map(|playbook| {
        playbook.needs.iter().zip(&playbook.need_spans).map(move |(name, span)| (playbook, name, span))
    });
    needs.filter(|(_, name, _)| !names().any(|known| known == *name)).map(unknown).collect()
}

/// Checks the groups that the user's playbooks declare or refer to.
pub(super) fn check_groups(playbooks: &[Playbook]) -> Vec<Problem> {
    let unknown_group = |playbook: &Playbook, group: &GroupId, span: &Range<usize>| {
        let name = (!group.is_built_in()).then(|| group.name())?;
        let declaring =
            playbooks.iter().filter(|other| other.group.is_some() && other.group_commands().is_some());
        let mut known = GroupId::built_in().iter().map(|group| group.name()).collect::<Vec<_>>();
        known.extend(declaring.map(|other| other.name.as_str()));
        (!known.contains(&name)).then(|| {
            Problem::error(&playbook.source, "HAC-E082", span.clone(), format!("no group is named {name:?}"))
                .help(format!("use one of {}, or declare the group in a [group] table", known.join(", ")))
        })
    };
    let mut problems = Vec::new();
    for playbook in playbooks.iter().filter(|playbook| !playbook.source.is_built_in) {
        problems.extend(match playbook.group_commands() {
            Some(table) => group_declaration_error(playbook).map(|(message, help)| {
                Problem::error(&playbook.source, "HAC-E082", table.span(), message).help(help)
            }),
            None => playbook.group.and_then(|group| unknown_group(playbook, &group, &playbook.group_span)),
        });
        for step in playbook.steps() {
            let groups = step.disrupts.iter().flat_map(|groups| groups.iter());
            problems.extend(groups.filter_map(|group| unknown_group(playbook, group, &step.location.span)));
        }
    }
    problems
}

/// Returns the message and the hint of an error in a playbook that has a `[group]` table.
fn group_declaration_error(playbook: &Playbook) -> Option<(&'static str, String)> {
    let commands = playbook.group_commands()?.get_ref();
    let is_member = |step: &&Step| step.rolling && matches!(step.kind, StepKind::One(Kind::Unit(_)));
    let members: Vec<&Step> = playbook.steps().iter().filter(is_member).collect();
    let own = GroupId::named(&playbook.name);
    if own.is_built_in() {
        Some(("a built-in group cannot be declared again", "remove the [group] table".to_owned()))
    } else if playbook.group != Some(own) {
        Some((
            "a declared group has the name of its playbook",
            format!("set group = \"{own:?}\" in [playbook]"),
        ))
    } else if !matches!(members[..], [step] if !step.uses_item && step.once.is_none()) {
        let help = "set `rolling = true` on exactly one `unit` step, without `each` or `once`";
        Some(("a group needs one unit that runs its member on each node", help.to_owned()))
    } else if commands.transfer.is_some() && commands.leader.is_none() {
        Some(("`transfer` requires `leader`", "add a `leader` command, or remove `transfer`".to_owned()))
    } else {
        None
    }
}
