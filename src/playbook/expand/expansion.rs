//! Iteration over nodes, steps and items, and detection of steps that declare the same resource.

use std::collections::HashMap;
use std::sync::Arc;

use arcstr::ArcStr;
use minijinja::context;
use minijinja::value::{Serde, Value, ValueKind};
use serde_json::Value as Json;
use toml::Spanned;

use super::Resource;
use crate::base::problem::{Problem, Problems};
use crate::base::shared::Shared;
use crate::base::span::{Source, SourceLocation};
use crate::inventory::template_variables;
use crate::playbook::render::Renderer;
use crate::playbook::resource::paths::path_error;
use crate::playbook::resource::{Kind, OnChange, Unit};
use crate::playbook::{Playbook, Step, StepKind};

/// The maximum length of an `each` list on one node.
const MAX_ITEMS: usize = 10_000;

pub(super) struct Expansion<'a> {
    /// The inventory's template variables, shared by all resources.
    context: Value,
    /// The variable `host` of each node, by name.
    hosts: HashMap<String, Value>,
    pub(super) renderer: &'a Renderer,
    pub(super) resources: Vec<Resource>,
    /// Whether another playbook creates the members of the current playbook's group, as Patroni's playbook
    /// does for keepalived's.
    pub(super) guest: bool,
    /// The playbooks that run after the current one.
    pub(super) dependents: Vec<ArcStr>,
    /// The index in `resources` of each id.
    index_by_id: HashMap<ArcStr, usize>,
    /// A cache of the current playbook's resource kinds, by step name and rendered table. A step without
    /// template expressions is stored under `Json::Null`.
    pub(super) kind_cache: HashMap<(ArcStr, Json), Kind>,
}

/// One evaluation of a playbook step: for one node and, if the step has `each`, for one item.
pub(super) struct StepInstance<'a> {
    pub(super) playbook: &'a Playbook,
    pub(super) step: &'a Step,
    host: &'a str,
    /// `host` as a one-element list, shared by the node's resources.
    hosts: &'a Shared<Vec<String>>,
    item: Option<&'a Value>,
    /// The playbook's item and its variables, if `item` comes from a list inside that item.
    outer: Option<&'a (Shared<Value>, Value)>,
    pub(super) context: Shared<Value>,
}

impl<'a> Expansion<'a> {
    pub(super) fn new(context: &Json, renderer: &'a Renderer) -> Self {
        let context = template_variables(&renderer.local.extend_context(context));
        let hosts = context.get_attr("hosts").and_then(|hosts| hosts.try_iter()).into_iter().flatten();
        Self {
            hosts: hosts.map(|host| (host.get_attr("name").unwrap_or_default().to_string(), host)).collect(),
            context,
            renderer,
            resources: Vec::new(),
            guest: false,
            dependents: Vec::new(),
            index_by_id: HashMap::new(),
            kind_cache: HashMap::new(),
        }
    }

    /// Adds the fields of `more` to the template variable `computed`.
    pub(super) fn extend_computed(&mut self, more: Value) {
        let computed = self.context.get_attr("computed").unwrap_or_default();
        let computed = context! { ..more, ..computed };
        self.context = context! { computed => computed, ..self.context.clone() };
    }

    pub(super) fn expand_playbook(&mut self, playbook: &Playbook, host: &Json) -> Result<(), Problems> {
        let Some((name, context)) = host["name"].as_str().zip(self.host_context(playbook, host)?) else {
            return Ok(());
        };
        let context = Shared::from(context);
        let with_contexts = |items: Vec<Value>| -> Vec<(Shared<Value>, Value)> {
            items.into_iter().map(|item| (with_item(&item, &context).into(), item)).collect()
        };
        let all = with_contexts(self.each_items(playbook.each.as_ref(), &playbook.source, &context)?);
        let hosts = &Shared::from(vec![name.to_owned()]);
        for step in playbook.steps() {
            let instance = |item, context| StepInstance {
                playbook,
                step,
                host: name,
                hosts,
                item,
                outer: None,
                context,
            };
            if has_inner_list(playbook, step) {
                for outer in &all {
                    self.expand_inner_list(&StepInstance {
                        outer: Some(outer),
                        ..instance(None, outer.0.clone())
                    })?;
                }
            } else if step.uses_item {
                let own = step
                    .each
                    .as_ref()
                    .map(|each| self.each_items(Some(each), &step.location.source, &context));
                for (context, item) in own.transpose()?.map(with_contexts).as_ref().unwrap_or(&all) {
                    self.expand_step(&instance(Some(item), context.clone()))?;
                }
            } else {
                self.expand_step(&instance(None, context.clone()))?;
            }
        }
        Ok(())
    }

    /// Expands a step for each item of a list that is inside the playbook's current item.
    fn expand_inner_list(&mut self, instance: &StepInstance<'_>) -> Result<(), Problems> {
        let StepInstance { step, context, .. } = instance;
        let outer = context.get_attr("it").unwrap_or_default();
        for item in self.each_items(step.each.as_ref(), &step.location.source, context)? {
            let context = context! { outer => outer.clone(), ..with_item(&item, context) }.into();
            self.expand_step(&StepInstance { item: Some(&item), context, ..*instance })?;
        }
        Ok(())
    }

    /// Returns the template variables of `playbook` on `host`, or `None` if the playbook does not run there.
    pub(super) fn host_context(&self, playbook: &Playbook, host: &Json) -> Result<Option<Value>, Problems> {
        if !host["roles"].as_array().is_some_and(|roles| roles.iter().any(|r| r == &playbook.on)) {
            return Ok(None);
        }
        let host = host["name"].as_str().and_then(|name| self.hosts.get(name)).cloned().unwrap_or_default();
        let context = context! { host => host, ..self.context.clone() };
        Ok(self.is_enabled(playbook.when.as_ref(), &playbook.source, &context)?.then_some(context))
    }

    pub(super) fn is_enabled(
        &self,
        when: Option<&Spanned<String>>,
        source: &Arc<Source>,
        context: &Value,
    ) -> Result<bool, Problems> {
        let Some(when) = when else { return Ok(true) };
        let value = self.renderer.expression(when.get_ref(), &location(source, when), context)?;
        Ok(value.is_true())
    }

    /// Returns the template variables for each item of `each`, or only `context` if there is no `each`.
    pub(super) fn item_contexts(
        &self,
        each: Option<&Spanned<String>>,
        source: &Arc<Source>,
        context: &Value,
    ) -> Result<Vec<Value>, Problems> {
        if each.is_none() {
            return Ok(vec![context.clone()]);
        }
        Ok(self.each_items(each, source, context)?.iter().map(|item| with_item(item, context)).collect())
    }

    fn each_items(
        &self,
        each: Option<&Spanned<String>>,
        source: &Arc<Source>,
        context: &Value,
    ) -> Result<Vec<Value>, Problems> {
        let Some(each) = each else { return Ok(Vec::new()) };
        let value = self.renderer.expression(each.get_ref(), &location(source, each), context)?;
        if let Some(count) = value.len().filter(|count| *count > MAX_ITEMS) {
            let message = format!("the list has {count} items, but the limit is {MAX_ITEMS}");
            return Err(Problem::error(source, "HAC-E081", each.span(), message).into());
        }
        let is_list = matches!(value.kind(), ValueKind::Seq | ValueKind::Iterable);
        let items = value.try_iter().into_iter().filter(|_| is_list).flatten();
        // An item is plain JSON data, with sorted string keys and `none` for undefined values. The tables in
        // built-in lists already are, and stay shared between the nodes.
        let as_data = |item: Value| match item.kind() {
            ValueKind::Map if source.is_built_in => item,
            _ => Value::from(Serde(serde_json::to_value(&item).unwrap_or_default())),
        };
        Ok(items.map(as_data).collect())
    }

    fn expand_step(&mut self, instance: &StepInstance<'_>) -> Result<(), Problems> {
        if !self.is_enabled(instance.step.when.as_ref(), &instance.step.location.source, &instance.context)? {
            return Ok(());
        }
        let kinds = self.kinds(instance)?;
        let units = self.notified_units(instance)?;
        for kind in kinds {
            check_paths(instance.step, &kind)?;
            let action = |unit: &Unit| (unit.full_name(), unit.action_for(&kind.manage().paths()));
            let notifies = units.iter().map(action).collect();
            self.add_resource(instance, kind, notifies)?;
        }
        Ok(())
    }

    fn add_resource(
        &mut self,
        instance: &StepInstance<'_>,
        kind: Kind,
        notifies: Vec<(String, OnChange)>,
    ) -> Result<(), Problems> {
        let once = instance.step.once;
        // Record the item only if it comes from the playbook's `each` list. A step's own `each` list is
        // unrelated to that list, unless it is inside an item.
        let item = instance.item.filter(|_| instance.step.each.is_none());
        let item = item.or(instance.outer.map(|(_, outer)| outer)).map(item_name);
        let owner = if once.is_some() { "cluster" } else { instance.host };
        let suffix = item.as_ref().filter(|i| !kind.label().contains(*i)).map(|i| format!("@{i}"));
        let id = ArcStr::from(format!("{owner}/{}{}", kind.label(), suffix.unwrap_or_default()));
        if let Some(first) = self.index_by_id.get(&id) {
            return self.merge_duplicate(instance, &kind, *first);
        }
        self.index_by_id.insert(id.clone(), self.resources.len());
        self.resources.push(Resource {
            id,
            hosts: instance.hosts.clone(),
            once,
            kind,
            playbook: instance.playbook.name.clone(),
            step: instance.step.name.clone(),
            item,
            scopes: self.scopes(instance)?.into(),
            phase: instance.step.phase,
            rolling: instance.step.rolling,
            confirm: instance.step.confirm,
            serial: instance.step.serial,
            disrupts: instance.step.disrupts.clone(),
            group: instance.playbook.group,
            guest: self.guest,
            limit: instance.step.limit.clone(),
            notifies,
            location: instance.step.location.clone(),
            context: instance.context.clone(),
        });
        Ok(())
    }

    fn scopes(&self, instance: &StepInstance<'_>) -> Result<String, Problems> {
        let StepInstance { playbook, step, item, outer, context, .. } = instance;
        let (scope, source, context) = match (&step.scope, &playbook.scope, outer) {
            (Some(scope), ..) => (scope, &step.location.source, context),
            (_, Some(scope), Some((context, _))) => (scope, &playbook.source, context),
            (_, Some(scope), None) if item.is_some() && step.each.is_none() => {
                (scope, &playbook.source, context)
            }
            _ => return Ok(String::new()),
        };
        self.renderer.line(scope.get_ref(), &location(source, scope), context)
    }

    /// Handles a duplicate id. A run-once step gains a candidate node, and a package or repository that
    /// two playbooks require is merged. So is a directory that a playbook shares with one that it runs after.
    /// Any other duplicate is an error.
    fn merge_duplicate(
        &mut self,
        instance: &StepInstance<'_>,
        kind: &Kind,
        first: usize,
    ) -> Result<(), Problems> {
        let first = &mut self.resources[first];
        if first.once.is_some()
            && first.step == instance.step.name
            && first.playbook == instance.playbook.name
        {
            first.hosts.push(instance.host.to_owned());
            return Ok(());
        }
        if let (Kind::Package(package), Kind::Package(other)) = (&mut first.kind, kind) {
            package.on = package.on.union(&other.on);
            // The package belongs to the step that requires it earliest.
            if instance.step.phase < first.phase {
                (first.playbook, first.group) = (instance.playbook.name.clone(), instance.playbook.group);
                (first.step, first.phase) = (instance.step.name.clone(), instance.step.phase);
                first.location = instance.step.location.clone();
            }
            return Ok(());
        }
        if let (Kind::AptRepository(first), Kind::AptRepository(other)) = (&mut first.kind, kind)
            && first.merge(other)
        {
            return Ok(());
        }
        if share_directory(first, instance, kind, &self.dependents) {
            return Ok(());
        }
        let problem =
            instance.step.problem("HAC-E087", format!("{} is already managed by another step", first.id));
        let help = format!(
            "step {:?} of playbook {} also manages it; remove one of the steps",
            first.step, first.playbook
        );
        Err(problem.help(help).into())
    }

    fn notified_units(&self, instance: &StepInstance<'_>) -> Result<Vec<Unit>, Problems> {
        let mut found = Vec::new();
        for name in instance.step.notify.iter().map(Spanned::get_ref) {
            let Some(target) = instance.playbook.steps().iter().find(|s| &s.name == name) else { continue };
            let StepKind::One(Kind::Unit(unit)) = &target.kind else { continue };
            let contexts = if target.uses_item && instance.item.is_none() {
                // If the unit is declared once per `each` item and the notifying step is not, notify the
                // units of all items.
                let playbook = instance.playbook;
                let items = self.each_items(playbook.each.as_ref(), &playbook.source, &instance.context)?;
                items.iter().map(|item| with_item(item, &instance.context)).collect()
            } else {
                vec![Value::clone(instance.outer.map_or(&instance.context, |(context, _)| context))]
            };
            for context in contexts {
                // Skip a unit whose `when` condition excludes this node or item.
                if self.is_enabled(target.when.as_ref(), &target.location.source, &context)? {
                    found.push(self.fill::<Unit>(unit, &target.location, &context)?);
                }
            }
        }
        Ok(found)
    }
}

/// Returns whether the step's `each` list is inside the items of the playbook's list.
fn has_inner_list(playbook: &Playbook, step: &Step) -> bool {
    playbook.each.is_some() && step.each.as_ref().is_some_and(|each| each.get_ref().starts_with("it."))
}

/// Returns whether `first` and `kind` are the same directory in two playbooks of which one runs after the other.
/// The directory then belongs to the playbook that runs first.
fn share_directory(
    first: &mut Resource,
    instance: &StepInstance<'_>,
    kind: &Kind,
    dependents: &[ArcStr],
) -> bool {
    if !matches!((&first.kind, kind), (Kind::Directory(one), Kind::Directory(other)) if **one == **other) {
        return false;
    }
    if dependents.contains(&first.playbook) {
        (first.playbook, first.group) = (instance.playbook.name.clone(), instance.playbook.group);
        (first.step, first.location) = (instance.step.name.clone(), instance.step.location.clone());
        return true;
    }
    instance.playbook.needs.iter().any(|name| *name == first.playbook)
}

/// Rejects a path that is not absolute and normalized, because its target would not be obvious.
fn check_paths(step: &Step, kind: &Kind) -> Result<(), Problems> {
    let SourceLocation { source, span } = &*step.location;
    let written = source.text.get(span.clone()).unwrap_or_default();
    let invalid = kind
        .manage()
        .paths()
        .into_iter()
        .find_map(|path| Some((path, path_error(path, written.contains("{{"))?)));
    let Some((path, reason)) = invalid else { return Ok(()) };
    let offset = written.find(&format!("\"{path}\"")).map(|at| span.start + at);
    let location = offset.map_or(span.clone(), |at| at..at + path.len() + 2);
    let message = format!("step {:?} cannot use {path:?}: {reason}", step.name);
    let help = "use an absolute, normalized path such as \"/etc/app/app.conf\"";
    Err(Problem::error(source, "HAC-E034", location, message).help(help).into())
}

/// Returns the `name` of an item, or else the item as JSON.
fn item_name(item: &Value) -> String {
    let name = item.get_attr("name").unwrap_or_default();
    name.as_str().map_or_else(|| serde_json::to_value(item).unwrap_or_default().to_string(), str::to_owned)
}

fn with_item(item: &Value, context: &Value) -> Value {
    context! { it => item.clone(), ..context.clone() }
}

pub(super) fn location<T>(source: &Arc<Source>, value: &Spanned<T>) -> SourceLocation {
    SourceLocation { source: Arc::clone(source), span: value.span() }
}
