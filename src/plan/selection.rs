//! Resolves the patterns of `--target`, `--exclude` and `--on` against the cluster's hosts and
//! resources.

use std::collections::BTreeSet;

use crate::base::wildcard;
use crate::inventory::{Host, nearest};
use crate::playbook::expand::Resource;

/// The selection patterns from the command line. An empty list imposes no restriction.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Selector {
    pub target: Vec<String>,
    pub exclude: Vec<String>,
    pub on: Vec<String>,
}

/// The error for a pattern that matches nothing, with a suggested correction.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct UnmatchedPattern {
    pub message: String,
    pub hint: String,
}

/// The scope of a run: a [`Selector`] with its hosts resolved, or the changes of a saved plan.
#[derive(Debug, Clone, Default)]
pub struct Selection {
    selector: Selector,
    /// The hosts selected with `--on`, or `None` for all hosts.
    hosts: Option<BTreeSet<String>>,
    /// The resource ids of a saved plan. If they are set, no other resource is selected.
    saved: Option<BTreeSet<String>>,
}

impl Selection {
    /// Resolves the `--on` patterns and fails if one matches no host. [`Self::check`] validates the
    /// other patterns.
    pub fn new(selector: Selector, hosts: &[Host]) -> Result<Self, UnmatchedPattern> {
        let mut on = BTreeSet::new();
        for pattern in &selector.on {
            on.extend(matching_hosts(pattern, hosts)?);
        }
        let hosts = (!selector.on.is_empty()).then_some(on);
        Ok(Self { selector, hosts, saved: None })
    }

    /// Checks that every `--target` and `--exclude` pattern matches one of `resources`, which must
    /// include the orphaned resources from the ledgers.
    pub fn check(&self, resources: &[Resource]) -> Result<(), UnmatchedPattern> {
        for (flag, patterns) in [("--target", &self.selector.target), ("--exclude", &self.selector.exclude)] {
            let has_match =
                |pattern: &&String| resources.iter().any(|resource| matches_resource(pattern, resource));
            if let Some(pattern) = patterns.iter().find(|pattern| !has_match(pattern)) {
                return Err(unmatched_pattern_error(flag, pattern, resources));
            }
        }
        Ok(())
    }

    /// Selects exactly the changes of a saved plan.
    pub fn saved(ids: impl IntoIterator<Item = String>) -> Self {
        Self { saved: Some(ids.into_iter().collect()), ..Self::default() }
    }

    /// Returns whether everything is selected, as it is when no flag is given.
    pub fn is_everything(&self) -> bool {
        self.selector == Selector::default() && self.saved.is_none()
    }

    /// Returns whether `--on` selects `host`.
    pub fn includes_host(&self, host: &str) -> bool {
        self.hosts.as_ref().is_none_or(|hosts| hosts.contains(host))
    }

    /// Formats the selection as command-line flags, or as "the saved plan".
    pub fn description(&self) -> String {
        let selector = &self.selector;
        let flags =
            [("--target", &selector.target), ("--exclude", &selector.exclude), ("--on", &selector.on)];
        let used_flags = flags.into_iter().filter(|(_, patterns)| !patterns.is_empty());
        let args: Vec<String> =
            used_flags.map(|(flag, patterns)| format!("{flag} {}", patterns.join(","))).collect();
        if self.saved.is_some() { "the saved plan".to_owned() } else { args.join(" ") }
    }

    /// Returns whether `resource` on `host` is selected directly, without considering dependencies.
    pub fn covers(&self, resource: &Resource, host: &str) -> bool {
        self.is_targeted(resource) && self.exclusion_reason(resource, host).is_none()
    }

    /// Returns whether any selected resource may run on `host`.
    pub fn affects_host(&self, host: &str, resources: &[Resource]) -> bool {
        let is_on_host = |resource: &&Resource| resource.hosts.iter().any(|other| other == host);
        self.is_everything()
            || resources.iter().filter(is_on_host).any(|resource| self.covers(resource, host))
    }

    pub(super) fn is_targeted(&self, resource: &Resource) -> bool {
        self.selector.target.is_empty()
            || self.selector.target.iter().any(|pattern| matches_resource(pattern, resource))
    }

    /// Returns the reason why `resource` must not change on `host`, even if a selected change
    /// depends on it.
    pub fn exclusion_reason(&self, resource: &Resource, host: &str) -> Option<String> {
        if !self.includes_host(host) {
            return Some(format!("{host} was not selected with --on"));
        }
        if self.saved.as_ref().is_some_and(|saved| !saved.contains(&*resource.id)) {
            return Some("not in the saved plan".to_owned());
        }
        let pattern = self.selector.exclude.iter().find(|pattern| matches_resource(pattern, resource))?;
        Some(format!("excluded by --exclude {pattern}"))
    }
}

/// Returns the names by which a pattern can match a resource: its id, its id without the host, its
/// playbook, and `PLAYBOOK/STEP`.
fn resource_names(resource: &Resource) -> [String; 4] {
    let label = resource.id.split_once('/').map_or("", |(_, label)| label);
    let step = format!("{}/{}", resource.playbook, resource.step);
    [resource.id.to_string(), label.to_owned(), resource.playbook.to_string(), step]
}

/// Returns true if a `--target` or `--exclude` pattern matches `resource`.
pub fn matches_resource(pattern: &str, resource: &Resource) -> bool {
    match pattern.strip_prefix("scope:") {
        Some(pattern) => resource.scope().is_some_and(|scope| wildcard::matches(pattern, scope)),
        None => resource_names(resource).iter().any(|name| wildcard::matches(pattern, name)),
    }
}

fn unmatched_pattern_error(flag: &str, pattern: &str, resources: &[Resource]) -> UnmatchedPattern {
    let message = format!("{flag} {pattern}: no resource, step or playbook matches");
    let known: BTreeSet<String> = resources.iter().flat_map(resource_names).collect();
    let playbooks: BTreeSet<&str> =
        resources.iter().map(|r| r.playbook.as_str()).filter(|name| !name.is_empty()).collect();
    let playbooks = playbooks.into_iter().collect::<Vec<_>>().join(", ");
    let forms = || {
        format!(
            "use a resource id as shown by plan (NODE/KIND:NAME), KIND:NAME, PLAYBOOK/STEP, or a playbook \
             ({playbooks}); * and ? are wildcards"
        )
    };
    let near = nearest(pattern, known.iter().map(String::as_str));
    let hint = near.map_or_else(forms, |near| format!("did you mean {near}?"));
    UnmatchedPattern { message, hint }
}

/// Returns the hosts that match an `--on` pattern: a host name, a wildcard pattern or `@role`.
fn matching_hosts(pattern: &str, hosts: &[Host]) -> Result<Vec<String>, UnmatchedPattern> {
    let is_match = |host: &&Host| match pattern.strip_prefix('@') {
        Some(role_name) => host.belongs(role_name),
        None => wildcard::matches(pattern, &host.name),
    };
    let found: Vec<String> = hosts.iter().filter(is_match).map(|host| host.name.clone()).collect();
    if !found.is_empty() {
        return Ok(found);
    }
    let (what, known): (String, Vec<&str>) = match pattern.strip_prefix('@') {
        Some(role) => {
            let mut known: Vec<&str> = Vec::new();
            for role in hosts.iter().flat_map(|host| &host.roles) {
                known.extend(Some(*role).filter(|role| !known.contains(role)));
            }
            (format!("no node has the role {role}"), known)
        }
        None => (format!("no node matches {pattern}"), hosts.iter().map(|h| h.name.as_str()).collect()),
    };
    let hint = match nearest(pattern.trim_start_matches('@'), known.iter().copied()) {
        Some(near) => format!("did you mean {near}? Valid values: {}", known.join(", ")),
        None => format!("valid values: {}", known.join(", ")),
    };
    Err(UnmatchedPattern { message: format!("--on {pattern}: {what}"), hint })
}
