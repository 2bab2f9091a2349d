//! Owns the form of a playbook as written. Must not know where it runs.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, LazyLock};

use arcstr::ArcStr;
use serde::Deserialize;

use crate::alias::{Aliases, Scope};
use crate::group::GroupId;
use crate::release::{RELEASES, SystemSet};
use crate::resource::Kind;
use crate::shared::Shared;
use crate::span::{Source, SourceLocation};

/// The steps of one component.
#[derive(Debug, Clone)]
pub struct Playbook {
    pub name: ArcStr,
    pub title: String,
    /// The role that hosts must have.
    pub on: String,
    pub on_place: Range<usize>,
    pub needs: Vec<String>,
    /// Where each of them stands.
    pub need_places: Vec<Range<usize>>,
    /// What needs it waits until it was done, or tried, on all hosts.
    pub everywhere: bool,
    pub when: Option<(String, Range<usize>)>,
    pub group: Option<GroupId>,
    pub each: Option<(String, Range<usize>)>,
    /// What people do themselves, as a template.
    pub by_hand: Option<(String, Range<usize>)>,
    pub source: Arc<Source>,
    pub span: Range<usize>,
    /// The patch files that were applied to its steps.
    pub patches: Vec<Arc<Source>>,
    pub(super) body: Arc<LazyLock<Body, ReadBody>>,
}

/// Most of a playbook's text. A built-in one has it read when somebody first asks.
#[derive(Debug)]
pub(super) struct Body {
    pub(super) steps: Vec<Step>,
    pub(super) causes: Vec<Cause>,
    pub(super) aliases: Aliases,
}

pub(super) type ReadBody = Box<dyn FnOnce() -> Body + Send>;

impl Playbook {
    pub fn steps(&self) -> &[Step] {
        &self.body.steps
    }

    /// Returns the first names that this playbook and one of its steps ever had. A path that is
    /// derived from these names does not change in a rename.
    pub fn original_names<'a>(&'a self, step: &'a str) -> (&'a str, &'a str) {
        let playbooks = Aliases::built_in().former_names(Scope::Playbook, "", &self.name);
        let steps = self.body.aliases.former_names(Scope::Step, &format!("{}/", self.name), step);
        (playbooks.first().copied().unwrap_or(&self.name), steps.first().copied().unwrap_or(step))
    }

    pub fn causes(&self) -> &[Cause] {
        &self.body.causes
    }
}

/// What it probably means, for people, that something failed with these words.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Cause {
    pub said: String,
    pub means: String,
}

#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "each is a property of its own")]
pub struct Step {
    pub name: ArcStr,
    pub phase: Phase,
    /// Steps whose end of any kind it waits for.
    pub after: Vec<(String, Range<usize>)>,
    /// Steps that must have succeeded wherever they run.
    pub needs: Vec<(String, Range<usize>)>,
    pub notify: Vec<(String, Range<usize>)>,
    pub when: Option<(String, Range<usize>)>,
    pub rolling: bool,
    pub once: Option<Once>,
    /// It may lock us out: its host takes it back unless a fresh connection works.
    pub confirm: bool,
    /// One host at a time, and none after one that failed.
    pub serial: bool,
    /// Name of a limit in `[limits]`: at most that many hosts are at such steps.
    pub limit: Option<ArcStr>,
    /// A list of its own, in place of the playbook's.
    pub each: Option<(String, Range<usize>)>,
    /// It has a list and speaks of `it`, and so runs once per item.
    pub uses_item: bool,
    pub kind: StepKind,
    pub place: Shared<SourceLocation>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    Prepare,
    Packages,
    #[default]
    Configure,
}

/// Where a step runs that runs once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Once {
    /// On the group's leader.
    Leader,
    /// On whichever host answers.
    Any,
    /// On the first host of the role.
    First,
}

/// A list of packages, by operating system where names differ.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
pub enum PackageList {
    Same(Vec<String>),
    ByOs(BTreeMap<String, Vec<String>>),
}

/// The list for every system that has none of its own.
const DEFAULT: &str = "default";

impl PackageList {
    /// Every name once, in the order of writing.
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

    /// The systems on which `name` is wanted.
    pub fn systems(&self, name: &str) -> SystemSet {
        let Self::ByOs(lists) = self else { return SystemSet::default() };
        let has = |names: &Vec<String>| names.iter().any(|other| other == name);
        let usual = lists.get(DEFAULT).is_some_and(has);
        let others = lists.iter().filter(|(system, names)| *system != DEFAULT && has(names) != usual);
        let others = others.map(|(system, _)| system.clone()).collect();
        if usual { SystemSet::Except(others) } else { SystemSet::Only(others) }
    }

    /// Systems it speaks of that are not known.
    pub fn unknown(&self) -> impl Iterator<Item = &str> {
        let lists = if let Self::ByOs(lists) = self { Some(lists) } else { None };
        let known = |name: &&str| *name == DEFAULT || RELEASES.iter().any(|release| release.system == *name);
        lists.into_iter().flat_map(BTreeMap::keys).map(String::as_str).filter(move |name| !known(name))
    }
}

/// What a step makes, with its strings as written.
#[derive(Debug, Clone)]
pub enum StepKind {
    One(Kind),
    Packages(PackageList),
    Sysctls(BTreeMap<String, String>),
}

impl StepKind {
    /// A step that speaks of `it` runs once per item.
    pub(super) fn uses_item(&self) -> bool {
        let json = match self {
            Self::One(kind) => serde_json::to_string(kind),
            Self::Sysctls(all) => serde_json::to_string(all),
            Self::Packages(_) => return false,
        };
        let whole = |after: &str| !after.starts_with(|next: char| next.is_alphanumeric() || next == '_');
        json.is_ok_and(|text| text.split("{{ it").skip(1).any(whole))
    }
}
