//! Renders `explain faults` as an HTML page.

use minijinja::Error;
use serde::Serialize;

use super::faults::{Faults, Losses};
use super::markup::{filled, hash};

const TEMPLATE: &str = include_str!("markup/faults.html");
const STYLE: &str = include_str!("markup/page.css");

#[derive(Serialize)]
struct Page<'a> {
    cluster: &'a str,
    made: &'a str,
    components: Vec<Component<'a>>,
    services: Vec<[String; 3]>,
    style: &'static str,
    style_hash: String,
}

#[derive(Serialize)]
struct Component<'a> {
    title: &'a str,
    layout: String,
    quorum: u32,
    total: u32,
    margin: u32,
    rows: Vec<Row>,
    times: &'a str,
}

#[derive(Serialize)]
struct Row {
    lost: String,
    left: u32,
    survived: bool,
    then: &'static str,
}

impl Faults {
    /// Renders the HTML page. `created_at` is the timestamp shown on it.
    pub fn page(&self, made: &str) -> Result<String, Error> {
        let page = Page {
            cluster: &self.cluster,
            made,
            components: self.components.iter().map(component).collect(),
            services: self
                .services
                .iter()
                .map(|at| [at.component.clone(), at.on(), at.then.clone()])
                .collect(),
            style: STYLE,
            style_hash: hash(STYLE),
        };
        filled(TEMPLATE, &page)
    }
}

fn component(losses: &Losses) -> Component<'_> {
    let votes = &losses.votes;
    let row = |(loss, then): &(_, &'static str)| Row {
        lost: votes.words(*loss),
        left: votes.left(*loss),
        survived: votes.left(*loss) >= votes.quorum(),
        then,
    };
    Component {
        title: losses.title,
        layout: votes.layout(),
        quorum: votes.quorum(),
        total: votes.total(),
        margin: votes.margin(),
        rows: losses.rows.iter().map(row).collect(),
        times: &losses.times,
    }
}
