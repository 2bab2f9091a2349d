//! Draws the dependency diagram of a cluster's components in DOT, Mermaid or SVG format.

use std::fmt::Write as _;

use minijinja::Error;
use serde::Serialize;

use super::clean::clean_line;
use super::layout::{BOX, Layout, Point, layout};
use super::markup::filled;
use super::page::count;
use crate::graph::Component;

/// The light and dark styles of the boxes. A page that embeds the diagram must include them.
pub(super) const STYLE: &str = include_str!("markup/picture.css");
const TEMPLATE: &str = include_str!("markup/picture.svg");
/// The maximum number of characters that fit in a box.
const NAME: usize = 17;

/// The content of one box in the diagram.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Shape {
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
pub struct Picture {
    shapes: Vec<Shape>,
    /// The dependencies of each box, by index.
    needs: Vec<Vec<usize>>,
}

impl Picture {
    /// Creates the diagram of the components that have steps.
    pub fn new(components: &[Component]) -> Self {
        Self::of(components, |component| Shape {
            name: component.name.clone(),
            note: format!("{}, {}", count(component.hosts.len(), "node"), count(component.steps, "step")),
            hint: hint(component),
            look: "plain",
            link: None,
        })
    }

    pub(super) fn of(components: &[Component], shape: impl Fn(&Component) -> Shape) -> Self {
        let there: Vec<&Component> = components.iter().filter(|component| component.steps > 0).collect();
        let place = |name: &String| there.iter().position(|component| &component.name == name);
        Self {
            shapes: there.iter().map(|component| shape(component)).collect(),
            needs: there.iter().map(|component| component.needs.iter().filter_map(place).collect()).collect(),
        }
    }

    /// Returns each edge as the index of a dependency and the index of its dependent.
    fn lines(&self) -> impl Iterator<Item = (usize, usize)> {
        self.needs.iter().enumerate().flat_map(|(to, needs)| needs.iter().map(move |from| (*from, to)))
    }

    pub fn dot(&self) -> String {
        let mut text = "digraph {\n    rankdir=\"LR\"\n    node [ shape=box ]\n".to_owned();
        for (at, shape) in self.shapes.iter().enumerate() {
            let label = format!("{}\n{}", clean_line(&shape.name), clean_line(&shape.note));
            let _ = writeln!(text, "    {at} [ label={label:?} ]");
        }
        for (from, to) in self.lines() {
            let _ = writeln!(text, "    {from} -> {to}");
        }
        text + "}\n"
    }

    pub fn mermaid(&self) -> String {
        let mut text = String::from("flowchart LR\n");
        for (at, shape) in self.shapes.iter().enumerate() {
            let [name, note] = [&shape.name, &shape.note].map(|said| clean_line(said).replace('"', "#quot;"));
            let _ = writeln!(text, "  n{at}[\"{name}<br>{note}\"]");
        }
        for (from, to) in self.lines() {
            let _ = writeln!(text, "  n{from} --> n{to}");
        }
        text
    }

    /// Renders the diagram as a standalone SVG file.
    pub fn svg(&self) -> Result<String, Error> {
        self.drawn(STYLE)
    }

    /// Renders the SVG element. `style` is embedded in it and may be empty if the enclosing page
    /// provides the styles.
    pub(super) fn drawn(&self, style: &str) -> Result<String, Error> {
        let Layout { boxes, lines, size: (width, height) } = layout(&self.needs);
        let boxes = self.shapes.iter().zip(boxes).map(|(shape, (x, y))| Drawn {
            shape: Shape { name: fitting(&shape.name), ..shape.clone() },
            left: x - BOX.0 / 2.0,
            middle: x,
            top: y,
            width: BOX.0,
            height: BOX.1,
        });
        let lines = lines.iter().map(|line| path(line)).collect();
        filled(TEMPLATE, &Svg { width, height, style, lines, boxes: boxes.collect() })
    }
}

#[derive(Serialize)]
struct Svg<'a> {
    width: f64,
    height: f64,
    style: &'a str,
    lines: Vec<String>,
    boxes: Vec<Drawn>,
}

/// A box with its position and size.
#[derive(Serialize)]
struct Drawn {
    #[serde(flatten)]
    shape: Shape,
    left: f64,
    middle: f64,
    top: f64,
    width: f64,
    height: f64,
}

/// Returns the tooltip of a component: its title and its hosts.
pub(super) fn hint(component: &Component) -> String {
    format!("{}, on {}", component.title, component.hosts.join(", "))
}

/// Returns the SVG path of an edge, which curves between rows and runs vertically through them.
fn path(line: &[Point]) -> String {
    let mut text = String::new();
    for pair in line.windows(2) {
        let ((x, top), (to, end)) = (pair[0], pair[1]);
        let start = top + BOX.1;
        let middle = f64::midpoint(start, end);
        let _ = write!(
            text,
            "M{x:.0} {top:.0}V{start:.0}C{x:.0} {middle:.0} {to:.0} {middle:.0} {to:.0} {end:.0}"
        );
    }
    text
}

fn fitting(name: &str) -> String {
    if name.chars().count() <= NAME {
        return name.to_owned();
    }
    name.chars().take(NAME - 1).chain(['…']).collect()
}
