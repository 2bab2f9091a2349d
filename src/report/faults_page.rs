//! Renders `explain faults` as an HTML page.

use minijinja::Error;
use serde_json::{Value, json};

use super::domain_loss::domain_rows;
use super::faults::{FaultsReport, QuorumLosses};
use super::markup::{render_markup, render_page};
use crate::inventory::Loss;

const TEMPLATE: &str = include_str!("markup/faults.html");
const STYLE: &str = include_str!("markup/page.css");

impl FaultsReport {
    /// Renders the HTML page. `created_at` is the timestamp shown on it.
    pub fn html(&self, created_at: &str) -> Result<String, Error> {
        let values = json!({
            "cluster": self.cluster,
            "made": created_at,
            "components": self.components.iter().map(quorum_table).collect::<Value>(),
            "services": self.service_rows(),
            "domains": domain_rows(&self.domains),
        });
        let body = render_markup(TEMPLATE, &values)?;
        render_page(&format!("Fault tolerance of {}", self.cluster), STYLE, None, &body)
    }
}

fn quorum_table(losses: &QuorumLosses) -> Value {
    let votes = &losses.votes;
    let row = |(loss, outcome): &(Loss, &str)| {
        let (description, left) = (votes.describe_loss(*loss), votes.left(*loss));
        json!({ "lost": description, "left": left, "survived": left >= votes.quorum(), "then": outcome })
    };
    json!({
        "title": losses.title,
        "layout": votes.layout(),
        "quorum": votes.quorum(),
        "total": votes.total(),
        "margin": votes.margin(),
        "rows": losses.rows.iter().map(row).collect::<Value>(),
        "times": losses.timing_text,
    })
}
