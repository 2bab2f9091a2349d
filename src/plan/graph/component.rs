//! A summary of the dependency graph for display, with one entry per component.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::playbook::Playbook;
use crate::playbook::expand::Resource;

/// A playbook with its hosts, its number of steps and its direct dependencies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ComponentSummary {
    pub name: String,
    pub title: String,
    pub hosts: Vec<String>,
    pub steps: usize,
    /// The playbooks that this playbook depends on directly. A dependency is omitted if another dependency
    /// already implies it.
    pub needs: Vec<String>,
}

impl ComponentSummary {
    /// Summarizes each playbook, in the order of `playbooks`. A playbook without resources has no
    /// hosts.
    pub fn all<'a>(playbooks: &[&Playbook], resources: impl IntoIterator<Item = &'a Resource>) -> Vec<Self> {
        let mut found: BTreeMap<&str, (usize, Vec<String>)> = BTreeMap::new();
        for resource in resources {
            let (steps, hosts) = found.entry(&resource.playbook).or_default();
            *steps += 1;
            for host in &resource.hosts {
                if !hosts.contains(host) {
                    hosts.push(host.clone());
                }
            }
        }
        let mut needs: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for playbook in playbooks {
            let present = playbook.needs.iter().map(String::as_str).filter(|name| found.contains_key(name));
            needs.insert(&playbook.name, present.collect());
        }
        let component = |playbook: &&Playbook| {
            let (steps, hosts) = found.get(&*playbook.name).cloned().unwrap_or_default();
            Self {
                name: playbook.name.to_string(),
                title: playbook.title.clone(),
                hosts,
                steps,
                needs: direct_dependencies(&playbook.name, &needs),
            }
        };
        playbooks.iter().map(component).collect()
    }
}

/// Returns the dependencies of `name` that none of its other dependencies implies (the transitive
/// reduction).
fn direct_dependencies(name: &str, needs: &BTreeMap<&str, Vec<&str>>) -> Vec<String> {
    let all = needs.get(name).map_or_default(Vec::as_slice);
    let transitive_needs = |other: &&str| {
        let mut below = BTreeSet::new();
        let mut open = needs.get(other).cloned().unwrap_or_default();
        while let Some(next) = open.pop() {
            if below.insert(next) {
                open.extend(needs.get(next).into_iter().flatten());
            }
        }
        below
    };
    let others: Vec<(&str, BTreeSet<&str>)> =
        all.iter().map(|other| (*other, transitive_needs(other))).collect();
    let is_implied =
        |name: &&&str| others.iter().any(|(other, below)| other != *name && below.contains(**name));
    all.iter().filter(|name| !is_implied(name)).map(|name| (*name).to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transitive_dependencies_are_omitted() {
        let needs: BTreeMap<&str, Vec<&str>> =
            [("a", vec![]), ("b", vec!["a"]), ("c", vec!["a", "b"]), ("x", vec!["y"]), ("y", vec!["x"])]
                .into();
        assert_eq!(direct_dependencies("c", &needs), ["b"]);
        assert_eq!(direct_dependencies("b", &needs), ["a"]);
        assert_eq!(direct_dependencies("x", &needs), ["y"], "a circle has an end");
    }
}
