//! The `[[dashboard]]` tables of a playbook.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use toml::Spanned;

use crate::base::problem::Problem;
use crate::base::span::Source;

/// The code of all errors in a `[[dashboard]]` table.
pub const DASHBOARD_CODE: &str = "HAC-E239";

/// Grafana limits a UID to 40 characters, and the UID is the name with the prefix `hacluster-`.
const MAX_NAME_LENGTH: usize = 30;

/// A dashboard, which consists of either panels or a template.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Dashboard {
    pub name: Spanned<String>,
    pub title: Option<String>,
    /// The name of the template that renders the dashboard's JSON model.
    pub template: Option<String>,
    #[serde(default, rename = "panel")]
    pub panels: Vec<Panel>,
    pub when: Option<Spanned<String>>,
}

/// A panel that shows the result of one Prometheus query.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Panel {
    title: String,
    expr: String,
    #[serde(default, rename = "type")]
    display: PanelType,
    #[serde(default)]
    legend: String,
    #[serde(default)]
    unit: String,
    #[serde(skip_serializing)]
    pub when: Option<Spanned<String>>,
}

#[derive(Debug, Clone, Copy, Default, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
enum PanelType {
    #[default]
    Graph,
    Number,
    /// The legend of each current series, without its value.
    Text,
    /// A timeline in which 1 is healthy and 0 is unhealthy.
    Status,
}

impl Dashboard {
    /// Returns the first error that can be found without an inventory.
    pub(super) fn check(&self, source: &Arc<Source>) -> Option<Problem> {
        let name = self.name.get_ref();
        let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        let (message, help) = if !(1..=MAX_NAME_LENGTH).contains(&name.len()) || !name.chars().all(is_allowed)
        {
            (
                format!("{name:?} is not a valid dashboard name"),
                format!("use at most {MAX_NAME_LENGTH} lower-case letters, digits and dashes"),
            )
        } else if self.template.is_some() != self.panels.is_empty() {
            (
                format!("the dashboard {name} needs either panels or a `template`"),
                "add [[dashboard.panel]] tables, or set `template`, but not both".to_owned(),
            )
        } else if self.template.is_some() && self.title.is_some() {
            (format!("the dashboard {name} takes its title from its `template`"), "remove `title`".to_owned())
        } else {
            return None;
        };
        Some(Problem::error(source, DASHBOARD_CODE, self.name.span(), message).help(help))
    }
}
