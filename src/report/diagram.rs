//! Draws the dependency diagram of a cluster's components in DOT, Mermaid or SVG format.

use std::fmt::Write as _;

use minijinja::Error;
use serde_json::{Value, json};

use super::layout::{BOX_SIZE, DiagramLayout, Point, compute_layout};
use super::markup::render_markup;
use super::sanitize::sanitize_line;
use super::text::pluralize;
use crate::plan::graph::ComponentSummary;

/// The light and dark styles of the boxes. A page that embeds the diagram must include them.
pub(super) const STYLE: &str = include_str!("markup/picture.css");
const TEMPLATE: &str = include_str!("markup/picture.svg");
/// The maximum number of characters that fit in a box.
const MAX_NAME_CHARS: usize = 17;

/// The content of one box in the diagram.
#[derive(Debug)]
pub(super) struct DiagramBox {
    pub(super) name: String,
    pub(super) note: String,
    /// The tooltip text.
    pub(super) hint: String,
    /// The CSS class of the box.
    pub(super) look: &'static str,
    /// The anchor on the same page to which the box links.
    pub(super) link: Option<String>,
}

#[derive(Debug)]
pub struct ComponentDiagram {
    shapes: Vec<DiagramBox>,
    /// The dependencies of each box, by index.
    needs: Vec<Vec<usize>>,
}

impl ComponentDiagram {
    /// Creates the diagram of the components that have steps.
    pub fn new(components: &[ComponentSummary]) -> Self {
        Self::with_boxes(components, |component| DiagramBox {
            name: component.name.clone(),
            note: format!(
                "{}, {}",
                pluralize(component.hosts.len(), "node"),
                pluralize(component.steps, "step")
            ),
            hint: component_tooltip(component),
            look: "plain",
            link: None,
        })
    }

    pub(super) fn with_boxes(
        components: &[ComponentSummary],
        shape: impl Fn(&ComponentSummary) -> DiagramBox,
    ) -> Self {
        let active: Vec<&ComponentSummary> =
            components.iter().filter(|component| component.steps > 0).collect();
        let index_of = |name: &String| active.iter().position(|component| &component.name == name);
        Self {
            shapes: active.iter().map(|component| shape(component)).collect(),
            needs: active
                .iter()
                .map(|component| component.needs.iter().filter_map(index_of).collect())
                .collect(),
        }
    }

    /// Returns each edge as the index of a dependency and the index of its dependent.
    fn edges(&self) -> impl Iterator<Item = (usize, usize)> {
        self.needs.iter().enumerate().flat_map(|(to, needs)| needs.iter().map(move |from| (*from, to)))
    }

    pub fn dot(&self) -> String {
        let mut text = "digraph {\n    rankdir=\"LR\"\n    node [ shape=box ]\n".to_owned();
        for (at, shape) in self.shapes.iter().enumerate() {
            let label = format!("{}\n{}", sanitize_line(&shape.name), sanitize_line(&shape.note));
            let _ = writeln!(text, "    {at} [ label={label:?} ]");
        }
        for (from, to) in self.edges() {
            let _ = writeln!(text, "    {from} -> {to}");
        }
        text + "}\n"
    }

    pub fn mermaid(&self) -> String {
        let mut text = String::from("flowchart LR\n");
        for (at, shape) in self.shapes.iter().enumerate() {
            let [name, note] =
                [&shape.name, &shape.note].map(|label| sanitize_line(label).replace('"', "#quot;"));
            let _ = writeln!(text, "  n{at}[\"{name}<br>{note}\"]");
        }
        for (from, to) in self.edges() {
            let _ = writeln!(text, "  n{from} --> n{to}");
        }
        text
    }

    /// Renders the diagram as a standalone SVG file.
    pub fn svg(&self) -> Result<String, Error> {
        self.svg_element(STYLE)
    }

    /// Renders the SVG element. `style` is embedded in it and may be empty if the enclosing page
    /// provides the styles.
    pub(super) fn svg_element(&self, style: &str) -> Result<String, Error> {
        let DiagramLayout { boxes, lines, size: (width, height) } = compute_layout(&self.needs);
        let positioned_box = |(shape, (x, y)): (&DiagramBox, Point)| {
            let DiagramBox { name, note, hint, look, link } = shape;
            json!({
                "name": truncate_name(name), "note": note, "hint": hint, "look": look, "link": link,
                "left": x - BOX_SIZE.0 / 2.0, "middle": x, "top": y,
                "width": BOX_SIZE.0, "height": BOX_SIZE.1,
            })
        };
        let boxes: Vec<Value> = self.shapes.iter().zip(boxes).map(positioned_box).collect();
        let lines: Vec<String> = lines.iter().map(|line| edge_path(line)).collect();
        let values =
            json!({ "width": width, "height": height, "style": style, "lines": lines, "boxes": boxes });
        render_markup(TEMPLATE, &values)
    }
}

/// Returns the tooltip of a component: its title and its hosts.
pub(super) fn component_tooltip(component: &ComponentSummary) -> String {
    format!("{}, on {}", component.title, component.hosts.join(", "))
}

/// Returns the SVG path of an edge, which curves between rows and runs vertically through them.
fn edge_path(line: &[Point]) -> String {
    let mut text = String::new();
    for pair in line.windows(2) {
        let ((x, top), (to, end)) = (pair[0], pair[1]);
        let start = top + BOX_SIZE.1;
        let middle = f64::midpoint(start, end);
        let _ = write!(
            text,
            "M{x:.0} {top:.0}V{start:.0}C{x:.0} {middle:.0} {to:.0} {middle:.0} {to:.0} {end:.0}"
        );
    }
    text
}

fn truncate_name(name: &str) -> String {
    if name.chars().count() <= MAX_NAME_CHARS {
        return name.to_owned();
    }
    name.chars().take(MAX_NAME_CHARS - 1).chain(['…']).collect()
}
