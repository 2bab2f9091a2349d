//! Converts a plan into a `PlanReport`, with a reason and a diff for each change. Secrets are
//! redacted here, before the report is rendered.

use std::collections::BTreeMap;
use std::time::Duration;

use super::blame::Blame;
use super::ownership::{self, destroyed, kept, other_clusters, takes_over};
use super::reading::{Contents, Reading};
use super::shown::shown;
use super::world::World;
use crate::plan::{AFTER, Assessment, Foreign};
use crate::report::diff;
use crate::report::plan::{Action, Deferred, PlanReport, Selected, Sign, Waiting};
use crate::resource::{Block, Change, Field, Kind, owed, owed_for, sealed};
use crate::veil::veil;

/// Builds the report for a plan from the workspace and the observed state of the hosts.
#[derive(Debug)]
pub(super) struct Describe<'a> {
    world: &'a World,
    reading: &'a Reading,
    blame: Blame<'a>,
    verbose: bool,
}

impl<'a> Describe<'a> {
    pub(super) fn new(world: &'a World, reading: &'a Reading, verbose: bool) -> Self {
        Self { world, reading, blame: Blame::new(world, &reading.observed), verbose }
    }

    pub(super) fn report(&self, took: Duration) -> PlanReport {
        let systems = self.world.systems(&self.reading.observed).remarks();
        let remarks = self.world.own_playbooks().into_iter().chain(systems);
        let remarks = remarks
            .chain(kept(&self.reading.plan))
            .chain(other_clusters(self.world.name(), &self.reading.observed));
        let others =
            ownership::others(self.world, &self.reading.observed).into_iter().map(|(index, _, path)| {
                format!(
                    "{}: overridden by {path}, which hacluster does not manage: {}",
                    self.world.resources[index].id,
                    ownership::way_out(&path)
                )
            });
        let remarks = remarks.chain(others);
        let lost =
            destroyed(self.reading.chosen()).into_iter().map(|data| format!("permanently deleted: {data}"));
        PlanReport {
            cluster: self.world.name().to_owned(),
            actions: self.reading.chosen().map(|assessment| self.action(assessment)).collect(),
            components: self.world.components(|_| true),
            effects: self.reading.effects.iter().cloned().chain(lost).collect(),
            remarks: remarks.collect(),
            selection: self.selection(),
            deferred: self.deferred(),
            hosts: self.hosts(),
            refusals: self.refusals(),
            seconds: took.as_secs_f64(),
        }
    }

    /// Returns all reasons why `apply` would refuse the plan. `apply` itself stops at the first
    /// kind that it finds.
    fn refusals(&self) -> Vec<String> {
        let foreign = ownership::refuse(self.reading.chosen()).err().map(|failure| failure.message);
        foreign.into_iter().chain(self.reading.refusals.iter().cloned()).collect()
    }

    /// Returns the selection flags and the steps that they defer, or `None` if the whole plan is
    /// selected.
    fn selection(&self) -> Option<Selected> {
        let waits = |(index, why): (&usize, &String)| Waiting {
            id: self.world.resources[*index].id.to_string(),
            why: why.clone(),
        };
        let words = Some(self.reading.words.clone()).filter(|words| !words.is_empty());
        words.map(|words| Selected { words, waiting: self.reading.left_out.iter().map(waits).collect() })
    }

    /// Returns the reachable hosts in inventory order.
    fn hosts(&self) -> Vec<String> {
        let names = self.world.hosts.iter().map(|host| &host.name);
        names.filter(|name| self.reading.observed.facts.contains_key(*name)).cloned().collect()
    }

    fn action(&self, assessment: &Assessment) -> Action {
        let resource = &self.world.resources[assessment.index];
        let sign = sign(assessment);
        let text = assessment.kind.text().map(|(_, text)| text.expose());
        let fields = assessment.change.fields().iter();
        Action {
            id: assessment.id.to_string(),
            host: assessment.host.to_string(),
            label: assessment.id.split_once('/').map_or("", |(_, label)| label).to_owned(),
            playbook: resource.playbook.to_string(),
            sign,
            reason: self.reason(assessment, sign),
            fields: fields.filter(|field| field.name != "content").map(|field| self.field(field)).collect(),
            lines: text.filter(|_| sign == Sign::Add).map(|text| text.lines().count()),
            diff: self.diff(assessment, sign),
        }
    }

    /// Returns the field as it is displayed. A password is replaced by a description, so that its
    /// hash is never shown.
    fn field(&self, field: &Field) -> Field {
        if !sealed(&field.name) {
            return shown(self.world, field);
        }
        let from = if field.from.is_empty() { "" } else { "a different value" };
        Field { name: field.name.clone(), from: from.to_owned(), to: "the value in the secrets file".to_owned() }
    }

    fn reason(&self, assessment: &Assessment, sign: Sign) -> String {
        if let Change::Forget(why) = &assessment.change {
            return why.clone();
        }
        if let Some(why) = assessment.change.held() {
            return why.to_owned();
        }
        if let Some(owes) = assessment.debt().filter(|_| matches!(sign, Sign::Restart | Sign::Reload)) {
            return owes.to.strip_prefix(AFTER).map_or_else(
                || {
                    owed_for(&owes.from)
                        .unwrap_or("its configuration changed after it started")
                        .to_owned()
                },
                |from| format!("because {} changes", from.split_once('/').map_or(from, |(_, label)| label)),
            );
        }
        if assessment.foreign != Foreign::No {
            return takes_over(assessment, changed_text(self.world, &self.reading.contents, assessment));
        }
        self.blame.reason(assessment, self.reading.observed.ledger(&assessment.host))
    }

    fn diff(&self, assessment: &Assessment, sign: Sign) -> Option<String> {
        match assessment.kind.text() {
            Some((_, new)) if sign == Sign::Add => {
                self.verbose.then(|| diff::added(&veil(&self.world.masked(new.expose()))))
            }
            _ => changed_text(self.world, &self.reading.contents, assessment),
        }
    }

    fn deferred(&self) -> Vec<Deferred> {
        let mut by_host: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        let unreachable = &self.reading.observed.unreachable;
        for host in unreachable.keys() {
            by_host.insert(host, Vec::new());
        }
        for id in self.reading.plan.deferred.keys() {
            let resource = self.world.resources.iter().find(|resource| &resource.id == id);
            let host = resource.and_then(|r| r.hosts.iter().find(|host| unreachable.contains_key(*host)));
            if let Some(steps) = host.and_then(|host| by_host.get_mut(host.as_str())) {
                steps.push(id.clone());
            }
        }
        let deferred = |(host, steps): (&str, Vec<String>)| {
            let away = unreachable.get(host)?;
            Some(Deferred { host: host.to_owned(), kind: away.kind, why: away.why.clone(), steps })
        };
        by_host.into_iter().filter_map(deferred).collect()
    }
}

/// Returns the redacted diff of a resource, or `None` if its current content was not fetched or the
/// new content cannot be rendered yet.
pub(super) fn changed_text(world: &World, contents: &Contents, assessment: &Assessment) -> Option<String> {
    let Some((path, new)) = assessment.kind.text().map(|(path, text)| (path, text.expose())) else {
        return changed_parts(world, contents, assessment);
    };
    let masked = world.masked(new);
    let old = contents.get(&(assessment.host.to_string(), path.to_owned()))?;
    let lines = matches!(assessment.kind, Kind::Block(_)).then(|| Block::lines(old).unwrap_or_default());
    let old = lines.as_ref().unwrap_or(old);
    let old = diff::hide_alike(&world.masked(old), new, &masked);
    Some(diff::changes(path, &veil(&old), &veil(&masked)))
}

/// Returns the redacted diff of a resource that is not a file, from the output of its dry run.
fn changed_parts(world: &World, contents: &Contents, assessment: &Assessment) -> Option<String> {
    let manage = assessment.kind.manage();
    let said = contents.get(&(assessment.host.to_string(), manage.dry_run()?.0))?;
    let mut lines = Vec::new();
    for part in manage.parts(said) {
        lines.push(world.masked(&part.title));
        lines.extend(part.fields.iter().map(|field| changed_field(world, field)));
    }
    (!lines.is_empty()).then(|| diff::shorten(&lines.join("\n")))
}

/// Returns the redacted diff of one field of an object.
pub(super) fn changed_field(world: &World, Field { name, from, to }: &Field) -> String {
    let new = world.masked(to);
    let old = diff::hide_alike(&world.masked(from), to, &new);
    if old.contains('\n') || new.contains('\n') {
        return format!("{name}:\n{}", diff::unified(&veil(&old), &veil(&new)));
    }
    let lines = [('-', old), ('+', new)].into_iter().filter(|(_, value)| !value.is_empty());
    let lines: Vec<String> = lines.map(|(sign, value)| veil(&format!("{sign}{name}: {value}"))).collect();
    lines.join("\n")
}

fn sign(assessment: &Assessment) -> Sign {
    let changes = |name: &str| assessment.change.to(name).is_some();
    match &assessment.change {
        _ if assessment.foreign == Foreign::InTheWay => Sign::InTheWay,
        Change::Create(_) if changes("replaces") => Sign::Replace,
        Change::Create(_) => Sign::Add,
        Change::Update(_) if changes("type") => Sign::Replace,
        Change::Update(_) if changes("removes") => Sign::Remove,
        Change::Update(fields) => match assessment.debt().and_then(|field| owed(&field.from)) {
            Some("restart") if fields.len() == 1 => Sign::Restart,
            Some("reload") if fields.len() == 1 => Sign::Reload,
            _ => Sign::Change,
        },
        Change::Remove => Sign::Remove,
        Change::Forget(_) => Sign::Forget,
        Change::Late(_) => Sign::Later,
        Change::Refused(_) => Sign::Refused,
        Change::Unreadable(_) | Change::None => Sign::Unreadable,
    }
}
