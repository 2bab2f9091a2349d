//! The parsed form of a playbook, before its templates and expressions are evaluated.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, LazyLock};

use arcstr::ArcStr;
use serde::Deserialize;
use toml::Spanned;

use super::data::DataDeclaration;
use super::monitoring::Monitoring;
use super::output::OutputDeclaration;
use crate::base::problem::Problem;
use crate::base::shared::Shared;
use crate::base::span::{Source, SourceLocation};
use crate::facts::group_member::GroupCommands;
use crate::facts::release::{RELEASES, SystemSet};
use crate::inventory::alias::{Aliases, Scope};
use crate::playbook::group::GroupId;
use crate::playbook::resource::Kind;

/// The steps of one component.
#[derive(Debug, Clone)]
pub struct Playbook {
    pub name: ArcStr,
    pub title: String,
    /// The role of the nodes on which the playbook runs.
    pub on: String,
    pub on_span: Range<usize>,
    /// The playbooks that run first, from both `needs` and `after`.
    pub needs: Vec<String>,
    /// The entries of `needs` that only set an order.
    pub(super) after: Vec<String>,
    /// The span of each entry of `needs`.
    pub need_spans: Vec<Range<usize>>,
    /// Whether dependent playbooks wait until this playbook has been attempted on all nodes.
    pub barrier: bool,
    pub when: Option<Spanned<String>>,
    pub group: Option<GroupId>,
    pub group_span: Range<usize>,
    pub each: Option<Spanned<String>>,
    /// A template for the scopes of each item's resources.
    pub scope: Option<Spanned<String>>,
    /// A template with instructions for the operator, which `explain` prints.
    pub manual_steps: Option<Spanned<String>>,
    pub experimental: Option<Experimental>,
    pub source: Arc<Source>,
    pub span: Range<usize>,
    /// The patch files that were applied to its steps.
    pub patches: Vec<Arc<Source>>,
    pub(super) body: Arc<LazyLock<Body, ReadBody>>,
}

/// A program with whose current version the playbook has not been tested.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Experimental {
    pub name: String,
    /// The condition under which the playbook uses the program.
    pub when: Option<Spanned<String>>,
}

/// The parts of a playbook outside its header. For a built-in playbook, they are parsed on first use.
#[derive(Debug, Clone)]
pub(super) struct Body {
    pub(super) steps: Vec<Step>,
    pub(super) group: Option<Spanned<GroupCommands>>,
    pub(super) diagnoses: Vec<Diagnosis>,
    /// Each output, with the playbook or patch that declares it.
    pub(super) outputs: Vec<(OutputDeclaration, Arc<Source>)>,
    pub(super) data: Vec<Spanned<DataDeclaration>>,
    pub(super) monitoring: Monitoring,
    pub(super) aliases: Aliases,
}

pub(super) type ReadBody = Box<dyn FnOnce() -> Body + Send>;

impl Playbook {
    pub fn steps(&self) -> &[Step] {
        &self.body.steps
    }

    /// Returns the name that `step` had before any rename. A path that is derived from it never changes.
    pub fn original_name<'a>(&'a self, step: &'a str) -> &'a str {
        let steps = self.body.aliases.former_names(Scope::Step, &format!("{}/", self.name), step);
        steps.first().copied().unwrap_or(step)
    }

    /// Returns the `[group]` table, if the playbook declares a group.
    pub fn group_commands(&self) -> Option<&Spanned<GroupCommands>> {
        self.body.group.as_ref()
    }

    pub fn diagnoses(&self) -> &[Diagnosis] {
        &self.body.diagnoses
    }

    pub fn outputs(&self) -> &[(OutputDeclaration, Arc<Source>)] {
        &self.body.outputs
    }

    pub fn data(&self) -> &[Spanned<DataDeclaration>] {
        &self.body.data
    }

    pub fn monitoring(&self) -> &Monitoring {
        &self.body.monitoring
    }
}

/// A known error message and its likely cause, which `apply` shows if a step fails with that message.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Diagnosis {
    /// The substring to find in the output of a failed step, ignoring case.
    #[serde(rename = "match")]
    pub pattern: String,
    pub cause: String,
}

#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct Step {
    pub name: ArcStr,
    pub phase: Phase,
    /// The steps that run before this step. A run-once step of a group proceeds even if they failed on some
    /// members.
    pub after: Vec<Spanned<String>>,
    /// The steps that must have succeeded on this node, and have been attempted on all others.
    pub after_all: Vec<Spanned<String>>,
    /// The steps that must succeed before this step runs. A run-once step requires their success on every
    /// node.
    pub needs: Vec<Spanned<String>>,
    pub notify: Vec<Spanned<String>>,
    pub when: Option<Spanned<String>>,
    pub rolling: bool,
    pub once: Option<Once>,
    /// Whether the node rolls the change back unless a new SSH connection succeeds.
    pub confirm: bool,
    /// Whether the step runs on one node at a time and stops at the first failure.
    pub serial: bool,
    /// The groups whose members a serial step or a package update can take down, or `None` for all groups.
    pub disrupts: Option<Shared<Vec<GroupId>>>,
    /// The entry of `[limits]` that caps how many nodes run steps with this limit at the same time.
    pub limit: Option<ArcStr>,
    /// An expression for the list of items, which overrides the playbook's `each`.
    pub each: Option<Spanned<String>>,
    /// A template for the scopes of the step's resources, which overrides the playbook's `scope`.
    pub scope: Option<Spanned<String>>,
    /// Whether the step runs once per item, because an `each` applies and the step refers to `it`.
    pub uses_item: bool,
    pub kind: StepKind,
    pub location: Shared<SourceLocation>,
}

impl Step {
    /// Returns an error that points at this step.
    pub(super) fn problem(&self, code: &'static str, message: String) -> Problem {
        Problem::error(&self.location.source, code, self.location.span.clone(), message)
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    Prepare,
    Packages,
    #[default]
    Configure,
}

/// The node on which a run-once step runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Once {
    /// The step runs on the group's leader.
    Leader,
    /// The step runs on any reachable node.
    Any,
    /// The step runs on the first node of the role, and is deferred while that node is unreachable.
    First,
}

/// The packages of a step: one list, or one list per operating system.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
pub enum PackageList {
    Same(Vec<String>),
    ByOs(BTreeMap<String, Vec<String>>),
}

/// The key of the list for all operating systems that have no list of their own.
const DEFAULT: &str = "default";

impl PackageList {
    /// Returns the package names of all lists, without duplicates.
    pub fn names(&self) -> Vec<&str> {
        let lists: Vec<&Vec<String>> = match self {
            Self::Same(names) => vec![names],
            Self::ByOs(lists) => lists.values().collect(),
        };
        let mut names: Vec<&str> = Vec::new();
        for name in lists.into_iter().flatten() {
            if !names.contains(&name.as_str()) {
                names.push(name);
            }
        }
        names
    }

    /// Returns the operating systems on which the package `name` is installed.
    pub fn systems(&self, name: &str) -> SystemSet {
        let Self::ByOs(lists) = self else { return SystemSet::default() };
        let has = |names: &Vec<String>| names.iter().any(|other| other == name);
        let in_default = lists.get(DEFAULT).is_some_and(has);
        let others = lists.iter().filter(|(system, names)| *system != DEFAULT && has(names) != in_default);
        let others = others.map(|(system, _)| system.clone()).collect();
        if in_default { SystemSet::Except(others) } else { SystemSet::Only(others) }
    }

    /// Returns the keys that do not name a supported operating system.
    pub fn unknown_systems(&self) -> impl Iterator<Item = &str> {
        let lists = if let Self::ByOs(lists) = self { Some(lists) } else { None };
        let known = |name: &&str| *name == DEFAULT || RELEASES.iter().any(|release| release.system == *name);
        lists.into_iter().flat_map(BTreeMap::keys).map(String::as_str).filter(move |name| !known(name))
    }
}

/// The resources that a step manages, with their strings still unrendered.
#[derive(Debug, Clone)]
pub enum StepKind {
    One(Kind),
    Packages(PackageList),
    Sysctls(BTreeMap<String, String>),
}

impl StepKind {
    /// Returns whether any string contains an expression that starts with the variable `it`.
    pub(super) fn uses_item(&self) -> bool {
        let json = match self {
            Self::One(kind) => serde_json::to_string(kind),
            Self::Sysctls(all) => serde_json::to_string(all),
            Self::Packages(list) => serde_json::to_string(&list.names()),
        };
        let ends_name = |after: &str| !after.starts_with(|next: char| next.is_alphanumeric() || next == '_');
        json.is_ok_and(|text| text.split("{{ it").skip(1).any(ends_name))
    }
}
