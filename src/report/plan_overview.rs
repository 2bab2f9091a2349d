//! The short form of a plan: one row for each component and each set of hosts with identical
//! changes.

use super::plan::{ActionKind, PlanReport, PlannedAction, count_actions};
use super::plan_entry::{action_symbol, replace_host_name};
use super::sanitize::sanitize_line;
use super::table::format_table;
use super::text::group_in_order;
use super::ui::OutputStyle;
use crate::playbook::resource::{PendingAction, ServiceAction};

/// The maximum number of changes that a row lists by name. More changes are only counted.
const MAX_NAMED_CHANGES: usize = 2;
const UNIT_PREFIX: &str = "unit:";

/// The changes of one component on a set of hosts that all get the same changes.
pub(super) struct OverviewRow<'a> {
    component: &'a str,
    hosts: Vec<&'a str>,
    actions: Vec<&'a PlannedAction>,
}

impl<'a> OverviewRow<'a> {
    /// Groups the actions of one component into rows, so that each host is in exactly one row.
    ///
    /// An action that runs once for the whole cluster is added to the row of the host that runs it. That host
    /// still shares its row with hosts whose other changes are identical.
    fn group_by_hosts(component: &'a str, actions: &[&'a PlannedAction]) -> Vec<Self> {
        let (once, each): (Vec<&PlannedAction>, Vec<&PlannedAction>) =
            actions.iter().copied().partition(|action| action.is_run_once());
        let mut rows: Vec<Self> = Vec::new();
        for (host, actions) in group_in_order(each, |action| action.host.as_str()) {
            let share = Self { component, hosts: vec![host], actions };
            match rows.iter_mut().find(|other| other.distinct_changes() == share.distinct_changes()) {
                Some(other) => {
                    other.hosts.extend(share.hosts);
                    other.actions.extend(share.actions);
                }
                None => rows.push(share),
            }
        }
        for action in once {
            match rows.iter_mut().find(|share| share.hosts.contains(&&*action.host)) {
                Some(share) => share.actions.push(action),
                None => rows.push(Self { component, hosts: vec![&action.host], actions: vec![action] }),
            }
        }
        rows
    }

    /// Returns the distinct changes, with host names replaced by a placeholder.
    fn distinct_changes(&self) -> Vec<(ActionKind, String)> {
        let mut names: Vec<(ActionKind, String)> = self
            .actions
            .iter()
            .map(|action| (action.sign, replace_host_name(&action.label, &action.host)))
            .collect();
        names.sort();
        names.dedup();
        names
    }

    /// Lists the changes by name if there are few, and counts them otherwise.
    fn describe_changes(&self) -> String {
        let mut names = self.distinct_changes();
        names.retain(|(sign, _)| !matches!(sign, ActionKind::Restart | ActionKind::Reload));
        if (1..=MAX_NAMED_CHANGES).contains(&names.len()) {
            let name = |(kind, name): &(ActionKind, String)| {
                format!("{} {name}", action_symbol(*kind, OutputStyle::default()))
            };
            return names.iter().map(name).collect::<Vec<_>>().join(", ");
        }
        let labels = ["to add", "to change", "to remove", "known after apply", "to forget"];
        let counted = count_actions(self.actions.iter().copied()).into_iter().zip(labels);
        let parts = counted.filter(|(count, _)| *count > 0).map(|(count, what)| format!("{count} {what}"));
        parts.collect::<Vec<_>>().join(", ")
    }

    /// Lists the services that restart, reload or stop.
    fn describe_services(&self) -> String {
        let mut interruptions: Vec<String> =
            self.actions.iter().filter_map(|action| action.interruption()).collect();
        interruptions.sort();
        interruptions.dedup();
        if interruptions.is_empty() { "-".to_owned() } else { interruptions.join(", ") }
    }
}

impl PlannedAction {
    /// Returns the verb for the action's effect on its service: "restarts", "reloads" or "stops".
    fn service_effect(&self) -> Option<&'static str> {
        let is_pending =
            |action| PendingAction::among(&self.fields).is_some_and(|pending| pending.action == action);
        match self.sign {
            ActionKind::Restart => Some("restarts"),
            ActionKind::Reload => Some("reloads"),
            ActionKind::Change if is_pending(ServiceAction::Restart) => Some("restarts"),
            ActionKind::Change if is_pending(ServiceAction::Reload) => Some("reloads"),
            ActionKind::Remove if self.label.starts_with(UNIT_PREFIX) => Some("stops"),
            _ => None,
        }
    }

    /// Returns whether the action takes its service down, briefly or permanently.
    pub(super) fn causes_downtime(&self) -> bool {
        self.service_effect().is_some_and(|effect| effect != "reloads")
    }

    /// Describes the effect on the service, such as `a.service restarts`. A resource that is not a
    /// unit is described by its name alone, such as `restart for settings`.
    fn interruption(&self) -> Option<String> {
        let effect = self.service_effect()?;
        match self.label.strip_prefix(UNIT_PREFIX) {
            Some(unit) => Some(format!("{} {effect}", replace_host_name(unit, &self.host))),
            None => self.label.split_once(':').map(|(_, name)| name.to_owned()),
        }
    }
}

impl PlanReport {
    /// Returns the overview table's rows, with cells for the component, hosts, services and
    /// changes.
    pub(super) fn overview_rows(&self) -> Vec<Vec<String>> {
        let groups = self
            .by_playbook()
            .into_iter()
            .flat_map(|(name, actions)| OverviewRow::group_by_hosts(name, &actions));
        let row = |share: OverviewRow<'_>| {
            vec![
                share.component.to_owned(),
                self.format_hosts(&share.hosts),
                share.describe_services(),
                share.describe_changes(),
            ]
        };
        groups.map(row).collect()
    }

    /// Renders the short form of the plan: the effects on the cluster, the overview table, the
    /// unreachable hosts and the summary.
    pub fn short_text(&self, paint: OutputStyle) -> String {
        let rows = self.overview_rows();
        let mut text = self.effects_text(paint);
        if !rows.is_empty() {
            text += &format!("\n{}", format_table(&["COMPONENT", "NODES", "SERVICES", "CHANGES"], &rows));
        }
        for deferred in &self.deferred {
            text += &format!(
                "\n{} {} {}\n",
                paint.yellow("!"),
                sanitize_line(&deferred.host),
                deferred.kind.singular_phrase()
            );
        }
        if !text.is_empty() {
            text.push('\n');
        }
        text + &self.summary(paint)
    }
}
