//! Renders a plan as a self-contained HTML page that needs no network access.

use minijinja::Error;
use serde::Serialize;
use serde_json::{Value, json};

use super::diagram::{ComponentDiagram, DiagramBox, component_tooltip};
use super::markup::{render_markup, render_page};
use super::plan::{ActionKind, DeferredHost, PlanReport, PlannedAction};
use super::plan_entry::{HOST_PLACEHOLDER, PlanEntry, action_phrase, action_symbol};
use super::text::pluralize;
use super::ui::OutputStyle;
use crate::plan::graph::ComponentSummary;

const PAGE: &str = include_str!("markup/plan.html");
const STYLE: &str = concat!(
    include_str!("markup/page.css"),
    include_str!("markup/plan.css"),
    include_str!("markup/picture.css")
);
const SCRIPT: &str = include_str!("markup/plan.js");

/// The section of the page that lists one component's changes.
#[derive(Serialize)]
struct ComponentSection<'a> {
    id: String,
    name: &'a str,
    title: &'a str,
    entries: Vec<ChangeRow<'a>>,
}

/// One change, with all hosts on which it is identical.
#[derive(Serialize)]
struct ChangeRow<'a> {
    sign: String,
    look: ActionKind,
    label: String,
    verb: &'static str,
    hosts: Vec<&'a str>,
    on: String,
    reason: String,
    fields: Vec<String>,
    diff: Vec<(&'static str, &'a str)>,
}

impl PlanReport {
    /// Renders the HTML page. `created_at` is the timestamp shown on it.
    pub fn html(&self, created_at: &str, verbose: bool) -> Result<String, Error> {
        let playbooks = self.by_playbook().into_iter();
        let parts: Vec<ComponentSection<'_>> =
            playbooks.map(|(name, actions)| self.component_section(name, &actions, verbose)).collect();
        let has_placeholder = |row: &ChangeRow<'_>| {
            row.label.contains(HOST_PLACEHOLDER) || row.reason.contains(HOST_PLACEHOLDER)
        };
        let notice = |host: &DeferredHost| json!({ "head": host.heading(), "why": host.why });
        let picture = self.diagram().svg_element("")?;
        let values = json!({
            "cluster": self.cluster,
            "made": created_at,
            "summary": self.totals_text(OutputStyle::default()),
            "refusals": self.refusals,
            "deferred": self.deferred.iter().map(notice).collect::<Value>(),
            "effects": self.effects,
            "remarks": self.remarks,
            "shares": self.overview_rows(),
            "picture": picture,
            "hosts": self.hosts,
            "has_placeholder": parts.iter().flat_map(|part| &part.entries).any(has_placeholder),
            "parts": parts,
            "script": SCRIPT,
        });
        render_page(
            &format!("Plan for {}", self.cluster),
            STYLE,
            Some(SCRIPT),
            &render_markup(PAGE, &values)?,
        )
    }

    fn component_section<'a>(
        &'a self,
        name: &'a str,
        actions: &[&'a PlannedAction],
        verbose: bool,
    ) -> ComponentSection<'a> {
        let entries = PlanEntry::merge_actions(actions.iter().copied(), verbose);
        ComponentSection {
            id: self.anchor_id(name),
            name,
            title: self.title(name),
            entries: entries.into_iter().map(|entry| self.change_row(entry)).collect(),
        }
    }

    fn change_row<'a>(&self, entry: PlanEntry<'a>) -> ChangeRow<'a> {
        let action = entry.action;
        let line = |line: &'a str| match line.as_bytes().first() {
            Some(b'+') => ("add", line),
            Some(b'-') => ("gone", line),
            Some(b'@') => ("place", line),
            _ => ("", line),
        };
        ChangeRow {
            sign: action_symbol(action.sign, OutputStyle::default()),
            look: action.sign,
            label: entry.label(),
            verb: action_phrase(action.sign),
            on: format!(
                "{}on {}",
                if action.is_run_once() { "once, " } else { "" },
                self.format_hosts(&entry.hosts)
            ),
            reason: entry.reason(),
            diff: action.diff.iter().flat_map(|diff| diff.lines()).map(line).collect(),
            hosts: entry.hosts,
            fields: entry.fields,
        }
    }

    /// Returns the HTML anchor of a component. The anchor uses the component's index, because a
    /// name may contain any character.
    fn anchor_id(&self, name: &str) -> String {
        let index = self.components.iter().position(|component| component.name == name);
        index.map_or_else(String::new, |position| format!("component-{position}"))
    }

    /// Returns the diagram of all components, with the changing ones highlighted.
    fn diagram(&self) -> ComponentDiagram {
        ComponentDiagram::with_boxes(&self.components, |component: &ComponentSummary| {
            let is_in_component = |action: &&PlannedAction| action.playbook == component.name;
            let actions: Vec<&PlannedAction> = self.actions.iter().filter(is_in_component).collect();
            let has_downtime = actions.iter().any(|action| action.causes_downtime());
            let (note, look) = match actions.len() {
                0 => ("no change".to_owned(), "idle"),
                some => (pluralize(some, "change"), if has_downtime { "halts" } else { "some" }),
            };
            DiagramBox {
                name: component.name.clone(),
                note,
                hint: component_tooltip(component),
                look,
                link: (!actions.is_empty()).then(|| self.anchor_id(&component.name)),
            }
        })
    }
}
