//! The clauses that `drift-check` prints about one resource.

use super::shown::shown;
use super::world::World;
use crate::ledger::Ledger;
use crate::plan::{Assessment, moved};
use crate::resource::{
    Change, Field, Fields, IN_FORCE, Kind, READ, differences, owed, runs_otherwise, sealed,
};
use crate::veil::veil;

/// Describes how the resource on the host differs from the last apply.
pub(super) fn drifted(world: &World, assessment: &Assessment, ledger: Option<&Ledger>) -> Vec<String> {
    match &assessment.change {
        Change::Create(_) if assessment.have.is_none() => return vec!["is missing".to_owned()],
        Change::Remove => return vec!["exists again after it was removed".to_owned()],
        Change::Refused(why) => return vec![veil(&world.masked(why))],
        _ => {}
    }
    let say = |field: &Field| match (field.name.as_str(), field.to.as_str()) {
        ("content", _) => "content was modified".to_owned(),
        ("password", to) if !to.is_empty() => "password was changed".to_owned(),
        (name, "") => format!("{name} is missing"),
        (name, to) => format!("{name} is {to}, but was applied as {}", field.from),
    };
    let moved = ledger.map(|ledger| moved(assessment, ledger)).unwrap_or_default();
    // Fields that exist on the host but were never applied.
    let last = ledger.and_then(|ledger| ledger.resources.get(&*assessment.id));
    let applied = |field: &&Field| last.is_some_and(|last| last.contains_key(&field.name));
    let added = assessment.change.fields().iter().filter(|field| field.to.is_empty() && !applied(field));
    let added = added.map(|field| shown(world, field));
    let added = added.map(|field| format!("{} is {}, which hacluster did not set", field.name, field.from));
    let live = assessment.have.iter().flat_map(|have| runs(world, have, &assessment.kind));
    let setup = |field: &&Field| !runs_otherwise(field);
    moved.iter().filter(setup).map(|field| say(&shown(world, field))).chain(live).chain(added).collect()
}

/// Describes what an apply would do to the resource.
pub(super) fn wanted(world: &World, assessment: &Assessment) -> Vec<String> {
    let say = |field: &Field| match field.name.as_str() {
        READ => format!("{READ} {}", field.from),
        IN_FORCE => differences(&field.from, &field.to).join("; "),
        name if sealed(name) => format!("{name} would change"),
        name => format!("{name} would change to {}", field.to),
    };
    match &assessment.change {
        Change::Update(fields) => {
            let debt = |field: &&Field| fields.len() > 1 && owed(&field.from).is_some();
            fields.iter().filter(|field| !debt(field)).map(|field| say(&shown(world, field))).collect()
        }
        Change::Remove => vec!["would be removed".to_owned()],
        Change::Forget(why) => vec![format!("would no longer be managed: {why}")],
        Change::Refused(why) => vec![format!("cannot be applied now: {}", veil(&world.masked(why)))],
        _ => vec!["would be added".to_owned()],
    }
}

/// Describes how a running unit differs from its desired state.
fn runs(world: &World, have: &Fields, kind: &Kind) -> Vec<String> {
    let want = kind.manage().want().unwrap_or_default();
    let differs = |(name, from): (&String, &String)| {
        let to = want.get(name).filter(|to| *to != from)?;
        let field = Field { name: name.clone(), from: from.clone(), to: to.clone() };
        let Field { from, to, .. } = shown(world, &field);
        match name.as_str() {
            IN_FORCE => Some(differences(&from, &to)),
            READ => Some(vec![format!("{READ} {from}")]),
            _ => None,
        }
    };
    have.iter().filter_map(differs).flatten().collect()
}
