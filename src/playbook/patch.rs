//! Patches: files that add, replace or disable single steps of another playbook, or add outputs to it.

use std::ops::Range;
use std::sync::{Arc, LazyLock};

use serde::Deserialize;
use toml::Spanned;
use toml::de::DeTable;

use super::check::{check_steps, suggest};
use super::model::{Body, Playbook, ReadBody, Step};
use super::output::OutputDeclaration;
use super::read::{RawStep, read_step};
use super::step_tables::{ComponentResources, deserialize_with_steps};
use super::unit_files::add_file_steps;
use crate::base::problem::{Problem, Problems};
use crate::base::span::{Source, SourceLocation};
use crate::inventory::alias::Scope;
use crate::inventory::document;

const CODE: &str = "HAC-E150";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Document {
    patch: Header,
    #[serde(default)]
    step: Vec<Spanned<RawStep>>,
    #[serde(default)]
    replace: Vec<Spanned<RawStep>>,
    #[serde(default)]
    output: Vec<OutputDeclaration>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Header {
    playbook: Spanned<String>,
    #[serde(default)]
    disable: Vec<Spanned<String>>,
}

/// Returns whether a file has a `[patch]` table, even if it has syntax errors elsewhere.
pub(super) fn is_patch(source: &Source) -> bool {
    !source.is_built_in && DeTable::parse_recoverable(&source.text).0.get_ref().contains_key("patch")
}

/// Applies the patch in `source` to the playbook that it names.
pub(super) fn apply(source: &Arc<Source>, playbooks: &mut [Playbook]) -> Result<(), Problems> {
    let mut document = document(source)?;
    add_file_steps(document.get_mut(), "step", source)?;
    let unit_files = add_file_steps(document.get_mut(), "replace", source)?;
    let (document, resources) = deserialize_with_steps::<Document>(document, &["step", "replace"], source)?;
    let target = &document.patch.playbook;
    let Some(index) = playbooks.iter().position(|playbook| playbook.name == *target.get_ref()) else {
        let message = format!("cannot patch {:?}: no playbook has that name", target.get_ref());
        let hint = suggest(target.get_ref(), "names", playbooks.iter().map(|one| one.name.as_str()));
        return Err(Problem::error(source, CODE, target.span(), message).help(hint).into());
    };
    let playbook = &mut playbooks[index];
    let mut editor = Editor { playbook, source, steps: playbook.steps().to_vec(), problems: Vec::new() };
    for replacement in editor.read_steps(document.replace, &resources) {
        editor.replace_or_add(replacement, &unit_files);
    }
    for name in &document.patch.disable {
        editor.disable(name);
    }
    for added in editor.read_steps(document.step, &resources) {
        editor.add(added);
    }
    let Editor { steps, problems, .. } = editor;
    Problems::check(problems)?;
    Problems::check(check_steps(&steps))?;
    let added = document.output.into_iter().map(|output| (output, Arc::clone(source)));
    let outputs = playbook.outputs().iter().cloned().chain(added).collect();
    let body = Body { steps, outputs, ..Body::clone(&playbook.body) };
    playbook.body = Arc::new(LazyLock::new(Box::new(|| body) as ReadBody));
    playbook.patches.push(Arc::clone(source));
    Ok(())
}

/// The steps of a playbook while one patch is being applied.
struct Editor<'a> {
    playbook: &'a Playbook,
    source: &'a Arc<Source>,
    steps: Vec<Step>,
    problems: Vec<Problem>,
}

impl Editor<'_> {
    /// Replaces a step. A step that stands for a unit's file, at one of the spans `unit_files`, may also be new.
    fn replace_or_add(&mut self, step: Step, unit_files: &[std::ops::Range<usize>]) {
        if unit_files.contains(&step.location.span) && self.steps.iter().all(|own| own.name != step.name) {
            self.add(step);
        } else {
            self.replace(step);
        }
    }

    fn read_steps(&mut self, raw: Vec<Spanned<RawStep>>, resources: &ComponentResources) -> Vec<Step> {
        let read =
            raw.into_iter().map(|raw| read_step(raw, resources, self.playbook.each.is_some(), self.source));
        let mut steps: Vec<Step> =
            read.filter_map(|step| step.map_err(|problem| self.problems.push(problem)).ok()).collect();
        for step in &mut steps {
            let references = [&mut step.after, &mut step.after_all, &mut step.needs, &mut step.notify];
            for name in references.into_iter().flatten().map(Spanned::get_mut) {
                *name = self.current_name(name);
            }
        }
        steps
    }

    /// Translates the former name of a renamed step.
    fn current_name(&self, name: &str) -> String {
        let qualified = format!("{}/{name}", self.playbook.name);
        self.playbook.body.aliases.replacement(Scope::Step, &qualified).unwrap_or(name).to_owned()
    }

    fn add(&mut self, step: Step) {
        if self.steps.iter().any(|other| other.name == step.name) {
            let message = format!("playbook {} already has a step {:?}", self.playbook.name, step.name);
            let hint = "rename the step to add it, or write [[replace]] instead of [[step]] to replace it";
            return self.refuse(step.location.span.clone(), message, hint);
        }
        self.steps.push(step);
    }

    fn replace(&mut self, mut step: Step) {
        step.name = self.current_name(&step.name).into();
        if let Some(index) = self.find("replace", &step.name, step.location.span.clone()) {
            self.steps[index] = step;
        }
    }

    /// Removes a step, and the references that the original steps have to it.
    fn disable(&mut self, name: &Spanned<String>) {
        let Some(index) = self.find("disable", &self.current_name(name.get_ref()), name.span()) else {
            return;
        };
        let removed = self.steps.remove(index);
        let is_original = |step: &&mut Step| Arc::ptr_eq(&step.location.source, &self.playbook.source);
        for step in self.steps.iter_mut().filter(is_original) {
            // A step that waited for the removed step still waits for that step's predecessors.
            if step.after.iter().chain(&step.needs).any(|other| *other.get_ref() == *removed.name) {
                step.after.extend(removed.after.iter().cloned());
                step.needs.extend(removed.needs.iter().cloned());
            }
            for references in [&mut step.after, &mut step.after_all, &mut step.needs, &mut step.notify] {
                references.retain(|other| *other.get_ref() != *removed.name);
            }
        }
    }

    /// Returns the index of an original step that no patch has changed yet.
    fn find(&mut self, action: &str, name: &str, span: Range<usize>) -> Option<usize> {
        let Some(index) = self.steps.iter().position(|step| step.name == name) else {
            let message =
                format!("cannot {action} {name:?}: playbook {} has no such step", self.playbook.name);
            let hint = suggest(name, "names", self.steps.iter().map(|step| step.name.as_str()));
            self.refuse(span, message, &hint);
            return None;
        };
        let location: &SourceLocation = &self.steps[index].location;
        if Arc::ptr_eq(&location.source, &self.playbook.source) {
            return Some(index);
        }
        let message = format!("cannot {action} {name:?}: the patch at {location} already defines that step");
        self.refuse(span, message, "keep only one of the two changes to that step");
        None
    }

    fn refuse(&mut self, span: Range<usize>, message: String, hint: &str) {
        self.problems.push(Problem::error(self.source, CODE, span, message).help(hint));
    }
}
