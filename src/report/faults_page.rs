//! Renders `explain faults` as an HTML page.

use minijinja::Error;
use serde::Serialize;

use super::domain_loss::domain_rows;
use super::faults::{FaultsReport, QuorumLosses};
use super::markup::{csp_hash, render_markup};

const TEMPLATE: &str = include_str!("markup/faults.html");
const STYLE: &str = include_str!("markup/page.css");

#[derive(Serialize)]
struct FaultsPage<'a> {
    cluster: &'a str,
    made: &'a str,
    components: Vec<QuorumTable<'a>>,
    services: Vec<[String; 3]>,
    domains: Vec<Vec<String>>,
    style: &'static str,
    style_hash: String,
}

#[derive(Serialize)]
struct QuorumTable<'a> {
    title: &'a str,
    layout: String,
    quorum: u32,
    total: u32,
    margin: u32,
    rows: Vec<LossRow>,
    times: &'a str,
}

#[derive(Serialize)]
struct LossRow {
    lost: String,
    left: u32,
    survived: bool,
    then: &'static str,
}

impl FaultsReport {
    /// Renders the HTML page. `created_at` is the timestamp shown on it.
    pub fn html(&self, created_at: &str) -> Result<String, Error> {
        let page = FaultsPage {
            cluster: &self.cluster,
            made: created_at,
            components: self.components.iter().map(quorum_table).collect(),
            services: self
                .services
                .iter()
                .map(|placement| {
                    [placement.component.clone(), placement.location_text(), placement.outcome.clone()]
                })
                .collect(),
            domains: domain_rows(&self.domains),
            style: STYLE,
            style_hash: csp_hash(STYLE),
        };
        render_markup(TEMPLATE, &page)
    }
}

fn quorum_table(losses: &QuorumLosses) -> QuorumTable<'_> {
    let votes = &losses.votes;
    let row = |(loss, then): &(_, &'static str)| LossRow {
        lost: votes.describe_loss(*loss),
        left: votes.left(*loss),
        survived: votes.left(*loss) >= votes.quorum(),
        then,
    };
    QuorumTable {
        title: losses.title,
        layout: votes.layout(),
        quorum: votes.quorum(),
        total: votes.total(),
        margin: votes.margin(),
        rows: losses.rows.iter().map(row).collect(),
        times: &losses.timing_text,
    }
}
