//! Resolves the patterns of `--target`, `--exclude` and `--on` against the cluster's hosts and
//! resources.

use std::collections::BTreeSet;

use crate::expand::Resource;
use crate::inventory::{Host, nearest};
use crate::wildcard;

/// The selection patterns from the command line. An empty list imposes no restriction.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Wish {
    pub target: Vec<String>,
    pub exclude: Vec<String>,
    pub on: Vec<String>,
}

/// The error for a pattern that matches nothing, with a suggested correction.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Unknown {
    pub message: String,
    pub hint: String,
}

/// The scope of a run: a [`Selector`] with its hosts resolved, or the changes of a saved plan.
#[derive(Debug, Clone, Default)]
pub struct Selection {
    wish: Wish,
    /// The hosts selected with `--on`, or `None` for all hosts.
    hosts: Option<BTreeSet<String>>,
    /// The resource ids of a saved plan. If they are set, no other resource is selected.
    saved: Option<BTreeSet<String>>,
}

impl Selection {
    /// Resolves the `--on` patterns and fails if one matches no host. [`Self::check`] validates the
    /// other patterns.
    pub fn new(wish: Wish, hosts: &[Host]) -> Result<Self, Unknown> {
        let mut on = BTreeSet::new();
        for pattern in &wish.on {
            on.extend(hosts_of(pattern, hosts)?);
        }
        let hosts = (!wish.on.is_empty()).then_some(on);
        Ok(Self { wish, hosts, saved: None })
    }

    /// Checks that every `--target` and `--exclude` pattern matches one of `resources`, which must
    /// include the orphaned resources from the ledgers.
    pub fn check(&self, resources: &[Resource]) -> Result<(), Unknown> {
        for (flag, patterns) in [("--target", &self.wish.target), ("--exclude", &self.wish.exclude)] {
            let means = |pattern: &&String| resources.iter().any(|resource| means(pattern, resource));
            if let Some(pattern) = patterns.iter().find(|pattern| !means(pattern)) {
                return Err(unknown(flag, pattern, resources));
            }
        }
        Ok(())
    }

    /// Selects exactly the changes of a saved plan.
    pub fn saved(ids: impl IntoIterator<Item = String>) -> Self {
        Self { saved: Some(ids.into_iter().collect()), ..Self::default() }
    }

    /// Returns whether everything is selected, as it is when no flag is given.
    pub fn is_whole(&self) -> bool {
        self.wish == Wish::default() && self.saved.is_none()
    }

    /// Returns whether `--on` selects `host`.
    pub fn includes(&self, host: &str) -> bool {
        self.hosts.as_ref().is_none_or(|hosts| hosts.contains(host))
    }

    /// Formats the selection as command-line flags, or as "the saved plan".
    pub fn words(&self) -> String {
        let wish = &self.wish;
        let flags = [("--target", &wish.target), ("--exclude", &wish.exclude), ("--on", &wish.on)];
        let said = flags.into_iter().filter(|(_, patterns)| !patterns.is_empty());
        let said: Vec<String> =
            said.map(|(flag, patterns)| format!("{flag} {}", patterns.join(","))).collect();
        if self.saved.is_some() { "the saved plan".to_owned() } else { said.join(" ") }
    }

    /// Returns whether `resource` on `host` is selected directly, without considering dependencies.
    pub fn covers(&self, resource: &Resource, host: &str) -> bool {
        self.wants(resource) && self.refuses(resource, host).is_none()
    }

    /// Returns whether any selected resource may run on `host`.
    pub fn concerns(&self, host: &str, resources: &[Resource]) -> bool {
        let here = |resource: &&Resource| resource.hosts.iter().any(|other| other == host);
        self.is_whole() || resources.iter().filter(here).any(|resource| self.covers(resource, host))
    }

    pub(super) fn wants(&self, resource: &Resource) -> bool {
        self.wish.target.is_empty() || self.wish.target.iter().any(|pattern| means(pattern, resource))
    }

    /// Returns the reason why `resource` must not change on `host`, even if a selected change
    /// depends on it.
    pub fn refuses(&self, resource: &Resource, host: &str) -> Option<String> {
        if self.hosts.as_ref().is_some_and(|hosts| !hosts.contains(host)) {
            return Some(format!("{host} was not selected with --on"));
        }
        if self.saved.as_ref().is_some_and(|saved| !saved.contains(&*resource.id)) {
            return Some("not in the saved plan".to_owned());
        }
        let pattern = self.wish.exclude.iter().find(|pattern| means(pattern, resource))?;
        Some(format!("excluded by --exclude {pattern}"))
    }
}

/// Returns the names by which a pattern can match a resource: its id, its id without the host, its
/// playbook, and `PLAYBOOK/STEP`.
fn names(resource: &Resource) -> [String; 4] {
    let label = resource.id.split_once('/').map_or("", |(_, label)| label);
    let step = format!("{}/{}", resource.playbook, resource.step);
    [resource.id.to_string(), label.to_owned(), resource.playbook.to_string(), step]
}

fn means(pattern: &str, resource: &Resource) -> bool {
    names(resource).iter().any(|name| wildcard::matches(pattern, name))
}

fn unknown(flag: &str, pattern: &str, resources: &[Resource]) -> Unknown {
    let message = format!("{flag} {pattern}: no resource, step or playbook matches");
    let known: BTreeSet<String> = resources.iter().flat_map(names).collect();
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
    Unknown { message, hint }
}

/// Returns the hosts that match an `--on` pattern: a host name, a wildcard pattern or `@role`.
fn hosts_of(pattern: &str, hosts: &[Host]) -> Result<Vec<String>, Unknown> {
    let means = |host: &&Host| match pattern.strip_prefix('@') {
        Some(word) => host.belongs(word),
        None => wildcard::matches(pattern, &host.name),
    };
    let found: Vec<String> = hosts.iter().filter(means).map(|host| host.name.clone()).collect();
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
    Err(Unknown { message: format!("--on {pattern}: {what}"), hint })
}
