//! Renders a plan as text. A change that is identical on several hosts is printed once.

use super::domain_loss::domain_table;
use super::plan::{DeferredHost, PlanReport, PlannedAction, count_actions};
use super::plan_entry::{HOST_PLACEHOLDER, PlanEntry};
use super::plan_new_resources::{new_resources_text, split_new_resources};
use super::sanitize::sanitize_line;
use super::text::{group_in_order, indented, pluralize, push_line};
use super::ui::OutputStyle;

/// The maximum number of hosts that are listed by name. The rest are counted.
const MAX_NAMED_HOSTS: usize = 6;

impl PlanReport {
    /// Renders the full plan, starting with its impact on the cluster.
    pub fn text(&self, paint: OutputStyle, verbose: bool) -> String {
        let mut text = self.effects_text(paint);
        for (playbook, actions) in self.by_playbook() {
            let title = sanitize_line(self.title(playbook));
            push_line(&mut text, &format!("\n{} {title}", paint.bold(&format!("{playbook}:"))));
            text.push_str(&self.playbook_text(&actions, paint, verbose));
        }
        if text.contains(HOST_PLACEHOLDER) {
            push_line(&mut text, &format!("\n{HOST_PLACEHOLDER} stands for the name of each node."));
        }
        if !verbose && self.actions.iter().any(|action| action.is_built_in_script && action.diff.is_some()) {
            push_line(&mut text, "\nThe diffs of built-in scripts are hidden; --verbose shows them.");
        }
        text.push_str(&paint.wrap(&self.deferred_text(paint)));
        text.push_str(&domain_table(&self.domains));
        if verbose {
            text.push_str(&self.unselected_text());
        }
        if !text.is_empty() {
            text.push('\n');
        }
        for remark in &self.remarks {
            push_line(&mut text, &paint.wrap(&format!("{}.", sanitize_line(remark))));
        }
        if !self.remarks.is_empty() {
            text.push('\n');
        }
        text + &self.summary(paint)
    }

    pub(super) fn effects_text(&self, paint: OutputStyle) -> String {
        if self.effects.is_empty() {
            return String::new();
        }
        let lines: String =
            self.effects.iter().map(|effect| format!("  {}.\n", sanitize_line(effect))).collect();
        format!("\n{}\n{}", paint.bold("Impact on the cluster:"), paint.wrap(&lines))
    }

    /// Lists the changes that were not selected, each with its reason.
    fn unselected_text(&self) -> String {
        let unselected = self.selection.iter().flat_map(|selection| &selection.unselected);
        let lines: String =
            unselected.map(|w| format!("  {} ({})\n", sanitize_line(&w.id), sanitize_line(&w.why))).collect();
        if lines.is_empty() { lines } else { format!("\nDeferred (not selected):\n{lines}") }
    }

    /// Returns a line such as `3 of 9 changes selected (--on node1), 6 deferred.`, or an empty
    /// string if there is no selection.
    fn selection_line(&self) -> String {
        let Some(selection) = &self.selection else { return String::new() };
        let (selected, unselected) = (self.actions.len(), selection.unselected.len());
        let all = selected + unselected;
        format!(
            "{selected} of {} selected ({}), {unselected} deferred.\n",
            pluralize(all, "change"),
            sanitize_line(&selection.description)
        )
    }

    /// Renders the end of the plan: how much was selected, the totals, and any refusals.
    pub fn summary(&self, paint: OutputStyle) -> String {
        self.totals_text(paint) + &self.refusals_text(paint)
    }

    pub(super) fn totals_text(&self, paint: OutputStyle) -> String {
        self.selection_line() + &self.totals_line(paint)
    }

    /// Lists the reasons why `apply` will refuse the plan. They are printed last.
    fn refusals_text(&self, paint: OutputStyle) -> String {
        let line = |why: &String| format!("{} {}\n", paint.red("Apply is blocked:"), sanitize_line(why));
        paint.wrap(&self.refusals.iter().map(line).collect::<String>())
    }

    fn totals_line(&self, paint: OutputStyle) -> String {
        let took = format!("({:.1} s, {})", self.seconds, pluralize(self.hosts.len(), "node"));
        if self.actions.is_empty() {
            let has_unselected =
                self.selection.as_ref().is_some_and(|selection| !selection.unselected.is_empty());
            let what = match (has_unselected, self.deferred.is_empty()) {
                (true, _) => "Nothing to do for the selected resources.",
                (false, true) => "The cluster matches the configuration.",
                (false, false) => "Nothing to do on the reachable nodes.",
            };
            return format!("{} {what} {}\n", paint.bold(&paint.green("No changes.")), paint.dim(&took));
        }
        let [add, change, remove, later, forget] = count_actions(&self.actions);
        let more =
            |count: usize, what: &str| if count > 0 { format!(" {count} {what}.") } else { String::new() };
        let later = more(later, "known after apply") + &more(forget, "to forget");
        let plan = paint.bold("Plan:");
        format!("{plan} {add} to add, {change} to change, {remove} to remove.{later} {}\n", paint.dim(&took))
    }

    /// Returns the title of `playbook`, or an empty string if the playbook is unknown.
    pub(super) fn title(&self, playbook: &str) -> &str {
        let known = self.components.iter().find(|component| component.name == playbook);
        known.map_or("", |component| &component.title)
    }

    /// Groups the actions by playbook, in dependency order.
    pub(super) fn by_playbook(&self) -> Vec<(&str, Vec<&PlannedAction>)> {
        let mut playbooks = group_in_order(&self.actions, |action| action.playbook.as_str());
        let position_of = |name: &str| self.components.iter().position(|component| component.name == name);
        playbooks.sort_by_key(|(name, _)| position_of(name));
        playbooks
    }

    /// Renders the changes of one playbook, starting with the new resources that need no
    /// explanation.
    fn playbook_text(&self, actions: &[&PlannedAction], paint: OutputStyle, verbose: bool) -> String {
        let entries = PlanEntry::merge_actions(actions.iter().copied(), verbose);
        let (new_resources, rest) =
            if verbose { (Vec::new(), entries) } else { split_new_resources(entries) };
        let entry = |entry: &PlanEntry<'_>| entry.text(&self.format_hosts(&entry.hosts), paint);
        new_resources_text(&new_resources, |hosts| self.format_hosts(hosts), paint)
            + &rest.iter().map(entry).collect::<String>()
    }

    pub(super) fn format_hosts(&self, hosts: &[&str]) -> String {
        let mut hosts = hosts.to_vec();
        hosts.sort_by_key(|name| self.hosts.iter().position(|host| host == name));
        if hosts.len() > 2 && hosts.len() == self.hosts.len() {
            return format!("all {} nodes", hosts.len());
        }
        if hosts.len() > MAX_NAMED_HOSTS {
            return format!(
                "{} and {} more",
                hosts[..MAX_NAMED_HOSTS].join(", "),
                hosts.len() - MAX_NAMED_HOSTS
            );
        }
        hosts.join(", ")
    }

    fn deferred_text(&self, paint: OutputStyle) -> String {
        let mut text = String::new();
        for deferred in &self.deferred {
            push_line(&mut text, &format!("\n{} {}", paint.yellow("!"), deferred.heading()));
            text.push_str(&indented(&deferred.why));
        }
        text
    }
}

impl DeferredHost {
    /// Returns a heading such as `node1 does not answer: 4 steps deferred`.
    pub(super) fn heading(&self) -> String {
        let steps = pluralize(self.steps.len(), "step");
        format!("{} {}: {steps} deferred", sanitize_line(&self.host), self.kind.singular_phrase())
    }
}
