//! The short form of a plan: one row for each component and each set of hosts with identical
//! changes.

use super::clean::clean_line;
use super::plan::{Action, PlanReport, Sign, counts};
use super::plan_entry::{general, sign};
use super::table::aligned;
use super::ui::Paint;
use crate::resource::owed;

/// The maximum number of changes that a row lists by name. More changes are only counted.
const NAMED: usize = 2;
const UNIT: &str = "unit:";

/// The changes of one component on a set of hosts that all get the same changes.
pub(super) struct Share<'a> {
    component: &'a str,
    hosts: Vec<&'a str>,
    actions: Vec<&'a Action>,
}

impl<'a> Share<'a> {
    /// Groups the actions of one component into rows, so that each host is in exactly one row.
    ///
    /// A run-once action is added to the row of the host that runs it, and does not separate that
    /// host from otherwise identical hosts.
    fn all(component: &'a str, actions: &[&'a Action]) -> Vec<Self> {
        let (once, each): (Vec<&Action>, Vec<&Action>) =
            actions.iter().copied().partition(|action| action.is_once());
        let mut of_hosts: Vec<Self> = Vec::new();
        for action in each {
            match of_hosts.iter_mut().find(|share| share.hosts == [&action.host]) {
                Some(share) => share.actions.push(action),
                None => of_hosts.push(Self { component, hosts: vec![&action.host], actions: vec![action] }),
            }
        }
        let mut shares: Vec<Self> = Vec::new();
        for share in of_hosts {
            match shares.iter_mut().find(|other| other.names() == share.names()) {
                Some(other) => {
                    other.hosts.extend(share.hosts);
                    other.actions.extend(share.actions);
                }
                None => shares.push(share),
            }
        }
        for action in once {
            match shares.iter_mut().find(|share| share.hosts.contains(&&*action.host)) {
                Some(share) => share.actions.push(action),
                None => shares.push(Self { component, hosts: vec![&action.host], actions: vec![action] }),
            }
        }
        shares
    }

    /// Returns the distinct changes, with host names replaced by a placeholder.
    fn names(&self) -> Vec<(Sign, String)> {
        let mut names: Vec<(Sign, String)> =
            self.actions.iter().map(|action| (action.sign, general(&action.label, &action.host))).collect();
        names.sort();
        names.dedup();
        names
    }

    /// Lists the changes by name if there are few, and counts them otherwise.
    fn changes(&self) -> String {
        let mut names = self.names();
        names.retain(|(sign, _)| !matches!(sign, Sign::Restart | Sign::Reload));
        if (1..=NAMED).contains(&names.len()) {
            let name = |(of, name): &(Sign, String)| format!("{} {name}", sign(*of, Paint::default()));
            return names.iter().map(name).collect::<Vec<_>>().join(", ");
        }
        let words = ["to add", "to change", "to remove", "known after apply", "to forget"];
        let counted = counts(self.actions.iter().copied()).into_iter().zip(words);
        let said = counted.filter(|(count, _)| *count > 0).map(|(count, what)| format!("{count} {what}"));
        said.collect::<Vec<_>>().join(", ")
    }

    /// Lists the services that restart, reload or stop.
    fn services(&self) -> String {
        let mut said: Vec<String> = self.actions.iter().filter_map(|action| action.interruption()).collect();
        said.sort();
        said.dedup();
        if said.is_empty() { "-".to_owned() } else { said.join(", ") }
    }
}

impl Action {
    /// Returns the verb for the action's effect on its service: "restarts", "reloads" or "stops".
    fn meanwhile(&self) -> Option<&'static str> {
        let owes = |word: &str| self.fields.iter().any(|field| owed(&field.from) == Some(word));
        match self.sign {
            Sign::Restart => Some("restarts"),
            Sign::Reload => Some("reloads"),
            Sign::Change if owes("restart") => Some("restarts"),
            Sign::Change if owes("reload") => Some("reloads"),
            Sign::Remove if self.label.starts_with(UNIT) => Some("stops"),
            _ => None,
        }
    }

    /// Returns whether the action takes its service down, briefly or permanently.
    pub(super) fn halts(&self) -> bool {
        self.meanwhile().is_some_and(|word| word != "reloads")
    }

    /// Describes the effect on the service, such as `a.service restarts`. A resource that is not a
    /// unit is described by its name alone, such as `restart for settings`.
    fn interruption(&self) -> Option<String> {
        let word = self.meanwhile()?;
        match self.label.strip_prefix(UNIT) {
            Some(unit) => Some(format!("{} {word}", general(unit, &self.host))),
            None => self.label.split_once(':').map(|(_, name)| name.to_owned()),
        }
    }
}

impl PlanReport {
    /// Returns the overview table's rows, with cells for the component, hosts, services and
    /// changes.
    pub(super) fn shares(&self) -> Vec<Vec<String>> {
        let shares = self.by_playbook().into_iter().flat_map(|(name, actions)| Share::all(name, &actions));
        let row = |share: Share<'_>| {
            vec![share.component.to_owned(), self.on(&share.hosts), share.services(), share.changes()]
        };
        shares.map(row).collect()
    }

    /// Renders the short form of the plan: the overview table, the unreachable hosts, the effects
    /// on the cluster and the summary.
    pub fn short(&self, paint: Paint) -> String {
        let rows = self.shares();
        let mut text = String::new();
        if !rows.is_empty() {
            text = format!("\n{}", aligned(&["COMPONENT", "NODES", "SERVICES", "CHANGES"], &rows));
        }
        for away in &self.deferred {
            text += &format!("\n{} {} {}\n", paint.yellow("!"), clean_line(&away.host), away.kind.words());
        }
        text += &self.effects_text(paint);
        if !text.is_empty() {
            text.push('\n');
        }
        text + &self.summary(paint)
    }
}
