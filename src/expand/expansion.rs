//! Owns the walk: which step runs on which host for which item, and what two
//! steps may not both say. Must not know what a step's strings become.

use std::collections::HashMap;
use std::sync::Arc;

use arcstr::ArcStr;
use minijinja::context;
use minijinja::value::{Serde, Value};
use serde_json::Value as Json;

use super::Resource;
use crate::playbook::{Playbook, Step, StepKind};
use crate::problem::{Problem, Problems};
use crate::render::Renderer;
use crate::resource::paths::path_error;
use crate::resource::{Kind, OnChange};
use crate::shared::Shared;
use crate::span::{Source, SourceLocation};

/// Most items that a step is done for on one host.
const ITEMS: usize = 10_000;

pub(super) struct Expansion<'a> {
    /// The inventory's values: one copy that all resources of all hosts share.
    context: Value,
    pub(super) renderer: &'a Renderer,
    pub(super) resources: Vec<Resource>,
    /// The members of the playbook's group are those of another one.
    pub(super) guest: bool,
    /// Where each id stands.
    seen: HashMap<ArcStr, usize>,
    /// One playbook's kinds by step and filled strings; by null where nothing is filled in.
    pub(super) known: HashMap<(ArcStr, Json), Kind>,
}

/// One step on one host, for one item.
pub(super) struct Spot<'a> {
    pub(super) playbook: &'a Playbook,
    pub(super) step: &'a Step,
    host: &'a str,
    /// The same as a list, which all its resources share.
    hosts: &'a Shared<Vec<String>>,
    item: Option<&'a Json>,
    pub(super) context: Shared<Value>,
}

impl<'a> Expansion<'a> {
    pub(super) fn new(context: &Json, renderer: &'a Renderer) -> Self {
        Self {
            context: Value::from(Serde(context)),
            renderer,
            resources: Vec::new(),
            guest: false,
            seen: HashMap::new(),
            known: HashMap::new(),
        }
    }

    pub(super) fn playbook(&mut self, playbook: &Playbook, host: &Json) -> Result<(), Problems> {
        let has_role = host["roles"].as_array().is_some_and(|roles| roles.iter().any(|r| r == &playbook.on));
        let Some(name) = host["name"].as_str().filter(|_| has_role) else { return Ok(()) };
        let context = Shared::from(context! { host => Value::from(Serde(host)), ..self.context.clone() });
        if !self.holds(playbook.when.as_ref(), &playbook.source, &context)? {
            return Ok(());
        }
        let all = self.list(playbook.each.as_ref(), &playbook.source, &context)?;
        let hosts = &Shared::from(vec![name.to_owned()]);
        for step in playbook.steps() {
            let spot = |item, context| Spot { playbook, step, host: name, hosts, item, context };
            if step.uses_item {
                let own = step.each.as_ref().map(|each| self.list(Some(each), &step.place.source, &context));
                for item in own.transpose()?.as_ref().unwrap_or(&all) {
                    self.step(&spot(Some(item), with_item(item, &context).into()))?;
                }
            } else {
                self.step(&spot(None, context.clone()))?;
            }
        }
        Ok(())
    }

    fn holds(
        &self,
        when: Option<&(String, std::ops::Range<usize>)>,
        source: &Arc<Source>,
        context: &Value,
    ) -> Result<bool, Problems> {
        let Some((text, span)) = when else { return Ok(true) };
        let value = self.renderer.expression(text, &place(source, span), context)?;
        Ok(value.is_true())
    }

    fn list(
        &self,
        each: Option<&(String, std::ops::Range<usize>)>,
        source: &Arc<Source>,
        context: &Value,
    ) -> Result<Vec<Json>, Problems> {
        each.map_or(Ok(Vec::new()), |(text, span)| self.items(text, &place(source, span), context))
    }

    fn items(&self, text: &str, at: &SourceLocation, context: &Value) -> Result<Vec<Json>, Problems> {
        let value = self.renderer.expression(text, at, context)?;
        if let Some(count) = value.len().filter(|count| *count > ITEMS) {
            let message = format!("this list has {count} items, and {ITEMS} are the most");
            return Err(Problem::error(&at.source, "HAC-E081", at.span.clone(), message).into());
        }
        let json = serde_json::to_value(&value).unwrap_or_default();
        Ok(if let Json::Array(items) = json { items } else { Vec::new() })
    }

    fn step(&mut self, spot: &Spot<'_>) -> Result<(), Problems> {
        if !self.holds(spot.step.when.as_ref(), &spot.step.place.source, &spot.context)? {
            return Ok(());
        }
        let kinds = self.kinds(spot)?;
        let notifies = self.notifies(spot)?;
        for kind in kinds {
            check_paths(spot.step, &kind)?;
            self.add(spot, kind, notifies.clone())?;
        }
        Ok(())
    }

    fn add(
        &mut self,
        spot: &Spot<'_>,
        kind: Kind,
        notifies: Vec<(String, OnChange)>,
    ) -> Result<(), Problems> {
        let once = spot.step.once;
        // Items of a step's own list are nothing to the other steps' items.
        let item = spot.item.filter(|_| spot.step.each.is_none());
        let item = item.map(|item| item["name"].as_str().map_or_else(|| item.to_string(), str::to_owned));
        let owner = if once.is_some() { "cluster" } else { spot.host };
        let suffix = item.as_ref().filter(|i| !kind.label().contains(*i)).map(|i| format!("@{i}"));
        let id = ArcStr::from(format!("{owner}/{}{}", kind.label(), suffix.unwrap_or_default()));
        if let Some(first) = self.seen.get(&id) {
            return self.again(spot, &kind, *first);
        }
        self.seen.insert(id.clone(), self.resources.len());
        self.resources.push(Resource {
            id,
            hosts: spot.hosts.clone(),
            once,
            kind,
            playbook: spot.playbook.name.clone(),
            step: spot.step.name.clone(),
            item,
            phase: spot.step.phase,
            rolling: spot.step.rolling,
            confirm: spot.step.confirm,
            serial: spot.step.serial,
            group: spot.playbook.group,
            guest: self.guest,
            limit: spot.step.limit.clone(),
            notifies,
            place: spot.step.place.clone(),
            context: spot.context.clone(),
        });
        Ok(())
    }

    /// The same id again: one more host for a step that runs once, a package
    /// two playbooks want; anything else is a contradiction.
    fn again(&mut self, spot: &Spot<'_>, kind: &Kind, first: usize) -> Result<(), Problems> {
        let first = &mut self.resources[first];
        if first.once.is_some() && first.step == spot.step.name && first.playbook == spot.playbook.name {
            first.hosts.push(spot.host.to_owned());
            return Ok(());
        }
        if let (Kind::Package(first), Kind::Package(other)) = (&mut first.kind, kind) {
            first.on = first.on.union(&other.on);
            return Ok(());
        }
        let place = &spot.step.place;
        Err(Problem::error(
            &place.source,
            "HAC-E087",
            place.span.clone(),
            format!("{} is already set by another step", first.id),
        )
        .help(format!("step {:?} of playbook {} sets it; keep one of them", first.step, first.playbook))
        .into())
    }

    fn notifies(&self, spot: &Spot<'_>) -> Result<Vec<(String, OnChange)>, Problems> {
        let mut found = Vec::new();
        for (name, _) in &spot.step.notify {
            let Some(target) = spot.playbook.steps().iter().find(|s| &s.name == name) else { continue };
            let StepKind::One(Kind::Unit(unit)) = &target.kind else { continue };
            // A unit that this host does not have owes nothing.
            if !target.uses_item && !self.holds(target.when.as_ref(), &target.place.source, &spot.context)? {
                continue;
            }
            if target.uses_item && spot.item.is_none() {
                // A step of the whole host notifies the unit of every item.
                for item in self.list(spot.playbook.each.as_ref(), &spot.playbook.source, &spot.context)? {
                    let context = with_item(&item, &spot.context);
                    found.push((self.fill(unit, &target.place, &context)?.full_name(), unit.on_change));
                }
            } else {
                found.push((self.fill(unit, &target.place, &spot.context)?.full_name(), unit.on_change));
            }
        }
        Ok(found)
    }
}

/// A path that is written in a way that hides where it leads.
fn check_paths(step: &Step, kind: &Kind) -> Result<(), Problems> {
    let SourceLocation { source, span } = &*step.place;
    let written = source.text.get(span.clone()).unwrap_or_default();
    let bad = kind
        .manage()
        .paths()
        .into_iter()
        .find_map(|path| Some((path, path_error(path, written.contains("{{"))?)));
    let Some((path, why)) = bad else { return Ok(()) };
    let place = written.find(&format!("\"{path}\"")).map(|at| span.start + at);
    let place = place.map_or(span.clone(), |at| at..at + path.len() + 2);
    let message = format!("step {:?} has the path {path:?}: {why}", step.name);
    let help = "write it from the root, each folder once: \"/etc/app/app.conf\"";
    Err(Problem::error(source, "HAC-E034", place, message).help(help).into())
}

fn with_item(item: &Json, context: &Value) -> Value {
    context! { it => Value::from(Serde(item)), ..context.clone() }
}

fn place(source: &Arc<Source>, span: &std::ops::Range<usize>) -> SourceLocation {
    SourceLocation { source: Arc::clone(source), span: span.clone() }
}
