//! Renders a plan as text. A change that is identical on several hosts is printed once.

use super::clean::clean_line;
use super::page::{count, indented, put};
use super::plan::{Action, Deferred, PlanReport, counts};
use super::plan_entry::{Entry, HOST};
use super::plan_first::First;
use super::ui::Paint;

/// The maximum number of hosts that are listed by name. The rest are counted.
const NAMED: usize = 6;

impl PlanReport {
    /// Renders the full plan.
    pub fn text(&self, paint: Paint, verbose: bool) -> String {
        let mut text = String::new();
        for (playbook, actions) in self.by_playbook() {
            let title = clean_line(self.title(playbook));
            put(&mut text, &format!("\n{} {title}", paint.bold(&format!("{playbook}:"))));
            text.push_str(&self.playbook(&actions, paint, verbose));
        }
        if text.contains(HOST) {
            put(&mut text, &format!("\n{HOST} stands for the name of each node."));
        }
        text.push_str(&self.deferred_text(paint));
        text.push_str(&self.effects_text(paint));
        if verbose {
            text.push_str(&self.waiting());
        }
        if !text.is_empty() {
            text.push('\n');
        }
        for remark in &self.remarks {
            put(&mut text, &format!("{}.", clean_line(remark)));
        }
        if !self.remarks.is_empty() {
            text.push('\n');
        }
        text + &self.summary(paint)
    }

    pub(super) fn effects_text(&self, paint: Paint) -> String {
        if self.effects.is_empty() {
            return String::new();
        }
        let said: String = self.effects.iter().map(|effect| format!("  {}.\n", clean_line(effect))).collect();
        format!("\n{}\n{said}", paint.bold("Impact on the cluster:"))
    }

    /// Lists the changes that were not selected, each with its reason.
    fn waiting(&self) -> String {
        let waiting: Vec<_> = self.selection.iter().flat_map(|selection| &selection.waiting).collect();
        let lines: String =
            waiting.iter().map(|w| format!("  {} ({})\n", clean_line(&w.id), clean_line(&w.why))).collect();
        if lines.is_empty() { lines } else { format!("\nDeferred (not selected):\n{lines}") }
    }

    /// Returns a line such as `3 of 9 changes selected (--on node1), 6 deferred.`, or an empty
    /// string if there is no selection.
    fn selected(&self) -> String {
        let Some(selection) = &self.selection else { return String::new() };
        let (chosen, waiting) = (self.actions.len(), selection.waiting.len());
        let all = chosen + waiting;
        format!(
            "{chosen} of {} selected ({}), {waiting} deferred.\n",
            count(all, "change"),
            clean_line(&selection.words)
        )
    }

    /// Renders the end of the plan: how much was selected, the totals, and any refusals.
    pub fn summary(&self, paint: Paint) -> String {
        self.counted(paint) + &self.refused(paint)
    }

    pub(super) fn counted(&self, paint: Paint) -> String {
        self.selected() + &self.last(paint)
    }

    /// Lists the reasons why `apply` will refuse the plan. They are printed last.
    fn refused(&self, paint: Paint) -> String {
        let line = |why: &String| format!("{} {}\n", paint.red("Apply is blocked:"), clean_line(why));
        self.refusals.iter().map(line).collect()
    }

    fn last(&self, paint: Paint) -> String {
        let took = format!("({:.1} s, {})", self.seconds, count(self.hosts.len(), "node"));
        if self.actions.is_empty() {
            let waiting = self.selection.as_ref().is_some_and(|selection| !selection.waiting.is_empty());
            let what = match (waiting, self.deferred.is_empty()) {
                (true, _) => "Nothing to do for the selected resources.",
                (false, true) => "The cluster matches the configuration.",
                (false, false) => "Nothing to do on the reachable nodes.",
            };
            return format!("{} {what} {}\n", paint.bold(&paint.green("No changes.")), paint.dim(&took));
        }
        let [add, change, remove, later, forget] = counts(&self.actions);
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
    pub(super) fn by_playbook(&self) -> Vec<(&str, Vec<&Action>)> {
        let mut playbooks: Vec<(&str, Vec<&Action>)> = Vec::new();
        for action in &self.actions {
            match playbooks.iter_mut().find(|(name, _)| *name == action.playbook) {
                Some((_, actions)) => actions.push(action),
                None => playbooks.push((&action.playbook, vec![action])),
            }
        }
        let place = |name: &str| self.components.iter().position(|component| component.name == name);
        playbooks.sort_by_key(|(name, _)| place(name));
        playbooks
    }

    /// Renders the changes of one playbook, starting with the new resources that need no
    /// explanation.
    fn playbook(&self, actions: &[&Action], paint: Paint, verbose: bool) -> String {
        let entries = Entry::all(actions.iter().copied(), verbose);
        let (first, rest) = if verbose { (First::default(), entries) } else { First::split(entries) };
        let entry = |entry: &Entry<'_>| entry.text(&self.on(&entry.hosts), paint);
        first.text(|hosts| self.on(hosts), paint) + &rest.iter().map(entry).collect::<String>()
    }

    pub(super) fn on(&self, hosts: &[&str]) -> String {
        let mut hosts = hosts.to_vec();
        hosts.sort_by_key(|name| self.hosts.iter().position(|host| host == name));
        if hosts.len() > 2 && hosts.len() == self.hosts.len() {
            return format!("all {} nodes", hosts.len());
        }
        if hosts.len() > NAMED {
            return format!("{} and {} more", hosts[..NAMED].join(", "), hosts.len() - NAMED);
        }
        hosts.join(", ")
    }

    fn deferred_text(&self, paint: Paint) -> String {
        let mut text = String::new();
        for deferred in &self.deferred {
            put(&mut text, &format!("\n{} {}", paint.yellow("!"), deferred.head()));
            text.push_str(&indented(&deferred.why));
        }
        text
    }
}

impl Deferred {
    /// Returns a heading such as `node1 does not answer: 4 steps deferred`.
    pub(super) fn head(&self) -> String {
        let steps = count(self.steps.len(), "step");
        format!("{} {}: {steps} deferred", clean_line(&self.host), self.kind.words())
    }
}
