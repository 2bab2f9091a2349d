//! Simulates package installation with apt, to find blockers before the first change is made.

use std::collections::{BTreeMap, BTreeSet};

use crate::base::shell::words;
use crate::facts::{Fact, Facts};

const DRY_RUN_SCRIPT: &str = include_str!("apt_dry_run.sh");

const HELD_HEADING: &str = "The following held packages will be changed:";
const UNMET_HEADING: &str = "The following packages have unmet dependencies:";
const UNREADABLE_SOURCES: &str = "E: The list of sources could not be read.";

pub(crate) fn dry_run_query(packages: &[&str]) -> String {
    format!("set -- {}\n{DRY_RUN_SCRIPT}", words(packages.iter().copied()))
}

/// Returns a message for each problem in apt's output that would make every `apply` fail.
pub(crate) fn install_blockers(host: &str, packages: &[&str], facts: &Facts) -> Vec<String> {
    let Some(output) = facts.query_outputs.get(&dry_run_query(packages)).and_then(Fact::present) else {
        return Vec::new();
    };
    let mut blockers = Vec::new();
    if output.contains(UNREADABLE_SOURCES) {
        let first = output.lines().find_map(|line| line.strip_prefix("E: ")).unwrap_or_default();
        blockers.push(format!("{host}: apt cannot read its sources: {first}. Correct or remove that entry"));
    }
    let unmet = lines_under_heading(output, UNMET_HEADING);
    let names = |lines: &[&str]| -> BTreeSet<String> {
        lines.iter().flat_map(|line| line.split([' ', ':', ','])).map(str::to_owned).collect()
    };
    let (changed, unmet_names) = (names(&lines_under_heading(output, HELD_HEADING)), names(&unmet));
    let held = output.lines().filter_map(|line| line.strip_prefix("held "));
    let held: Vec<&str> =
        held.filter(|name| changed.contains(*name) || unmet_names.contains(*name)).collect();
    let first_unmet = unmet.first().map_or_default(|line| line.trim());
    if !held.is_empty() {
        let held = held.join(" ");
        let why = if first_unmet.is_empty() { String::new() } else { format!(" ({first_unmet})") };
        blockers.push(format!(
            "{host}: apt must change held packages: {held}{why}; run `apt-mark unhold {held}` on that node"
        ));
    } else if output.contains("--fix-broken install") {
        blockers.push(format!(
            "{host}: apt cannot install packages because of unmet dependencies ({first_unmet}); run `apt-get --fix-broken install` on that node"
        ));
    }
    blockers
}

/// The packages that apt removes from each host in order to install the planned packages.
#[derive(Debug, Default)]
pub(crate) struct ImpliedRemovals<'a> {
    /// The hosts on which apt removes a list of packages, by that list.
    removed: BTreeMap<String, Vec<&'a str>>,
    /// The hosts without a complete simulation, by the reason.
    unknown: BTreeMap<&'static str, Vec<&'a str>>,
}

impl<'a> ImpliedRemovals<'a> {
    /// Records the simulation of installing `packages` on `host`. `facts` is `None` if the probe failed.
    pub(crate) fn add(&mut self, host: &'a str, packages: &[&str], facts: Option<&Facts>) {
        if packages.is_empty() {
            return;
        }
        let output = facts.and_then(|facts| facts.query_outputs.get(&dry_run_query(packages))?.present());
        let Some(output) = output else {
            self.unknown.entry("apt's simulation did not finish").or_default().push(host);
            return;
        };
        if output.lines().any(|line| line.starts_with("unlisted ")) {
            self.unknown.entry("apt's package lists are incomplete").or_default().push(host);
        }
        let removed = output.lines().filter_map(|line| line.strip_prefix("Remv ")?.split(' ').next());
        let removed: Vec<&str> = removed.collect::<BTreeSet<_>>().into_iter().collect();
        if !removed.is_empty() {
            self.removed.entry(removed.join(", ")).or_default().push(host);
        }
    }

    /// Returns the sentences for the plan.
    pub(crate) fn remarks(&self) -> Vec<String> {
        let removed = self.removed.iter().map(|(packages, hosts)| {
            format!("apt removes conflicting packages on {}: {packages}", hosts.join(", "))
        });
        let unknown = self.unknown.iter().map(|(reason, hosts)| {
            format!("it is unknown whether apt removes packages on {}, because {reason}", hosts.join(", "))
        });
        removed.chain(unknown).collect()
    }
}

/// Returns the indented lines that follow `heading` in apt's output.
fn lines_under_heading<'s>(output: &'s str, heading: &str) -> Vec<&'s str> {
    let rest = output.lines().skip_while(|line| *line != heading).skip(1);
    rest.take_while(|line| line.starts_with(' ')).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn implied_removals_are_listed_or_reported_as_unknown() {
        let facts = |answer: Fact<String>| Facts {
            query_outputs: [(dry_run_query(&["chrony"]), answer)].into(),
            ..Facts::default()
        };
        let output = |text: &str| facts(Fact::Present(text.to_owned()));
        let conflict = output("Remv systemd-timesyncd [257.13-1]\nInst chrony (4.6.1-3)\n");
        let mut removals = ImpliedRemovals::default();
        removals.add("idle", &[], None);
        removals.add("clean", &["chrony"], Some(&output("Inst chrony (4.6.1-3)\n")));
        removals.add("a", &["chrony"], Some(&conflict));
        removals.add("b", &["chrony"], Some(&conflict));
        removals.add("new", &["chrony"], Some(&output("unlisted chrony\n")));
        removals.add("slow", &["chrony"], Some(&facts(Fact::Unreadable("status 124".to_owned()))));
        removals.add("lost", &["chrony"], None);
        let expected = [
            "apt removes conflicting packages on a, b: systemd-timesyncd",
            "it is unknown whether apt removes packages on new, because apt's package lists are incomplete",
            "it is unknown whether apt removes packages on slow, lost, because apt's simulation did not finish",
        ];
        assert_eq!(removals.remarks(), expected);
    }

    /// The sample texts in this test are output of apt 3.0 on Debian 13.
    #[test]
    fn apt_blockers_are_reported_with_a_fix() {
        let blockers = |output: &str| {
            let answer = Fact::Present(output.to_owned());
            let facts = Facts {
                query_outputs: [(dry_run_query(&["etcd-server"]), answer)].into(),
                ..Facts::default()
            };
            super::install_blockers("node1", &["etcd-server"], &facts).join("\n")
        };
        let fine = "held linux-image-amd64\nThe following NEW packages will be installed:\n  etcd-server\n\
                    0 upgraded, 1 newly installed, 0 to remove and 0 not upgraded.\n1 not fully installed or removed.\n";
        assert_eq!(blockers(fine), "");
        let later = "Reading package lists...\nE: Unable to locate package etcd-server\n";
        assert_eq!(blockers(later), "", "a later step adds its repository");
        insta::assert_snapshot!(blockers(
            "held etcd-server\nThe following NEW packages will be installed:\n  etcd-server patroni\n\
             The following held packages will be changed:\n  etcd-server\n0 upgraded, 1 newly installed\n"
        ), @"node1: apt must change held packages: etcd-server; run `apt-mark unhold etcd-server` on that node");
        insta::assert_snapshot!(blockers(
            "held libpq5\nThe following packages have unmet dependencies:\n postgresql-17 : Depends: libpq5 (>= 17) but 15.8 is to be installed\n\
             E: Unable to correct problems, you have held broken packages.\n"
        ), @"node1: apt must change held packages: libpq5 (postgresql-17 : Depends: libpq5 (>= 17) but 15.8 is to be installed); run `apt-mark unhold libpq5` on that node");
        insta::assert_snapshot!(blockers(
            "E: Malformed entry 1 in list file /etc/apt/sources.list.d/bad.list (Component)\nE: The list of sources could not be read.\n"
        ), @"node1: apt cannot read its sources: Malformed entry 1 in list file /etc/apt/sources.list.d/bad.list (Component). Correct or remove that entry");
        insta::assert_snapshot!(blockers(
            "You might want to run 'apt --fix-broken install' to correct these.\nThe following packages have unmet dependencies:\n \
             oddneeds : Depends: nosuchthing but it is not installable\n\
             E: Unmet dependencies. Try 'apt --fix-broken install' with no packages (or specify a solution).\n"
        ), @"node1: apt cannot install packages because of unmet dependencies (oddneeds : Depends: nosuchthing but it is not installable); run `apt-get --fix-broken install` on that node");
    }
}
