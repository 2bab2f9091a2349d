//! Renders a plan as a self-contained HTML page that needs no network access.

use minijinja::Error;
use serde::Serialize;

use super::markup::{filled, hash};
use super::page::count;
use super::picture::{Picture, Shape, hint};
use super::plan::{Action, PlanReport, Sign};
use super::plan_entry::{Entry, HOST, sign, verb};
use super::ui::Paint;
use crate::graph::Component;

const PAGE: &str = include_str!("markup/plan.html");
const STYLE: &str = concat!(
    include_str!("markup/page.css"),
    include_str!("markup/plan.css"),
    include_str!("markup/picture.css")
);
const SCRIPT: &str = include_str!("markup/plan.js");

#[derive(Serialize)]
struct Page<'a> {
    cluster: &'a str,
    made: &'a str,
    summary: String,
    refusals: &'a [String],
    deferred: Vec<Away<'a>>,
    effects: &'a [String],
    remarks: &'a [String],
    shares: Vec<Vec<String>>,
    picture: String,
    hosts: &'a [String],
    /// Whether any entry contains [`HOST_PLACEHOLDER`].
    general: bool,
    parts: Vec<Part<'a>>,
    style: &'static str,
    script: &'static str,
    style_hash: String,
    script_hash: String,
}

#[derive(Serialize)]
struct Away<'a> {
    head: String,
    why: &'a str,
}

/// The section of the page that lists one component's changes.
#[derive(Serialize)]
struct Part<'a> {
    id: String,
    name: &'a str,
    title: &'a str,
    entries: Vec<Row<'a>>,
}

/// One change, with all hosts on which it is identical.
#[derive(Serialize)]
struct Row<'a> {
    sign: String,
    look: Sign,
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
    pub fn page(&self, made: &str, verbose: bool) -> Result<String, Error> {
        let playbooks = self.by_playbook().into_iter();
        let parts: Vec<Part<'_>> =
            playbooks.map(|(name, actions)| self.part(name, &actions, verbose)).collect();
        let general = |row: &Row<'_>| row.label.contains(HOST) || row.reason.contains(HOST);
        let page = Page {
            cluster: &self.cluster,
            made,
            summary: self.counted(Paint::default()),
            refusals: &self.refusals,
            deferred: self.deferred.iter().map(|away| Away { head: away.head(), why: &away.why }).collect(),
            effects: &self.effects,
            remarks: &self.remarks,
            shares: self.shares(),
            picture: self.picture().drawn("")?,
            hosts: &self.hosts,
            general: parts.iter().flat_map(|part| &part.entries).any(general),
            parts,
            style: STYLE,
            script: SCRIPT,
            style_hash: hash(STYLE),
            script_hash: hash(SCRIPT),
        };
        filled(PAGE, &page)
    }

    fn part<'a>(&'a self, name: &'a str, actions: &[&'a Action], verbose: bool) -> Part<'a> {
        let entries = Entry::all(actions.iter().copied(), verbose);
        Part {
            id: self.id(name),
            name,
            title: self.title(name),
            entries: entries.into_iter().map(|entry| self.row(entry)).collect(),
        }
    }

    fn row<'a>(&self, entry: Entry<'a>) -> Row<'a> {
        let action = entry.action;
        let line = |line: &'a str| match line.as_bytes().first() {
            Some(b'+') => ("add", line),
            Some(b'-') => ("gone", line),
            Some(b'@') => ("place", line),
            _ => ("", line),
        };
        Row {
            sign: sign(action.sign, Paint::default()),
            look: action.sign,
            label: entry.label(),
            verb: verb(action.sign),
            on: format!("{}on {}", if action.is_once() { "once, " } else { "" }, self.on(&entry.hosts)),
            reason: entry.reason(),
            diff: action.diff.iter().flat_map(|diff| diff.lines()).map(line).collect(),
            hosts: entry.hosts,
            fields: entry.fields,
        }
    }

    /// Returns the HTML anchor of a component. The anchor uses the component's index, because a
    /// name may contain any character.
    fn id(&self, name: &str) -> String {
        let place = self.components.iter().position(|component| component.name == name);
        place.map_or_else(String::new, |place| format!("component-{place}"))
    }

    /// Returns the diagram of all components, with the changing ones highlighted.
    fn picture(&self) -> Picture {
        Picture::of(&self.components, |component: &Component| {
            let of = |action: &&Action| action.playbook == component.name;
            let actions: Vec<&Action> = self.actions.iter().filter(of).collect();
            let halts = actions.iter().any(|action| action.halts());
            let (note, look) = match actions.len() {
                0 => ("no change".to_owned(), "idle"),
                some => (count(some, "change"), if halts { "halts" } else { "some" }),
            };
            Shape {
                name: component.name.clone(),
                note,
                hint: hint(component),
                look,
                link: (!actions.is_empty()).then(|| self.id(&component.name)),
            }
        })
    }
}
