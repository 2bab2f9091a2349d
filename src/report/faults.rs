//! Renders `explain faults` as text and JSON.

use serde_json::{Value, json};

use super::table::aligned;
use super::ui::Paint;
use crate::inventory::{Loss, Votes};

/// The effects of host losses on one component that depends on a quorum.
#[derive(Debug, Clone)]
pub struct Losses {
    /// The name of the component's table in the inventory.
    pub component: &'static str,
    pub title: &'static str,
    pub votes: Votes,
    /// Each partial loss of votes, with its outcome.
    pub rows: Vec<(Loss, &'static str)>,
    /// A description of how long a failover takes, in one or more lines.
    pub times: String,
    /// The same timings for the JSON output.
    pub seconds: Value,
    /// For each row, the number of remaining hosts that could become the leader.
    pub candidates: Vec<usize>,
}

impl Losses {
    /// Builds the table of losses. `outcome` receives each loss and whether the remaining votes
    /// form a quorum.
    pub fn new(
        component: &'static str,
        title: &'static str,
        votes: Votes,
        then: impl Fn(Loss, bool) -> &'static str,
    ) -> Self {
        let row = |loss: Loss| (loss, then(loss, votes.left(loss) >= votes.quorum()));
        let rows: Vec<_> = votes.partial_losses().into_iter().map(row).collect();
        let candidates = rows.iter().map(|(loss, _)| votes.left(*loss) as usize).collect();
        Self { component, title, votes, rows, times: String::new(), seconds: Value::Null, candidates }
    }

    fn json(&self) -> Vec<Value> {
        let votes = &self.votes;
        let row = |((loss, then), candidates): (&(Loss, &str), &usize)| {
            let left = votes.left(*loss);
            json!({
                "type": "loss", "component": self.component, "lost": votes.words(*loss),
                "left": left, "decides": left >= votes.quorum(), "then": then, "candidates": candidates,
            })
        };
        let summary = json!({
            "type": "losses", "component": self.component, "votes": votes.layout(),
            "total": votes.total(), "quorum": votes.quorum(), "margin": votes.margin(), "seconds": self.seconds,
        });
        self.rows.iter().zip(&self.candidates).map(row).chain([summary]).collect()
    }

    fn text(&self, paint: Paint) -> String {
        let votes = &self.votes;
        let row = |(loss, then): &(Loss, &str)| {
            vec![
                votes.words(*loss),
                format!("{} of {}", votes.left(*loss), votes.total()),
                (*then).to_owned(),
            ]
        };
        let rows: Vec<Vec<String>> = self.rows.iter().map(row).collect();
        format!(
            "\n{} quorum is {} of {} (votes per host: {}); {} can be lost.\n{}{}\n",
            paint.bold(&format!("{}:", self.title)),
            votes.quorum(),
            votes.total(),
            votes.layout(),
            votes.margin(),
            if rows.is_empty() {
                String::new()
            } else {
                aligned(&["HOSTS LOST", "VOTES LEFT", "IMPACT"], &rows)
            },
            self.times,
        )
    }
}

#[derive(Debug, Clone)]
pub struct Faults {
    pub cluster: String,
    pub components: Vec<Losses>,
    pub services: Vec<Place>,
}

/// The effect of a loss on one component, where votes and placement alone do not determine it.
#[derive(Debug, Clone)]
pub struct Outcome {
    pub component: &'static str,
    pub then: String,
}

/// The placement of a service that has no quorum of its own.
#[derive(Debug, Clone)]
pub struct Place {
    pub component: String,
    /// The hosts that run the service. The list is empty if the service runs in Kubernetes pods.
    pub hosts: Vec<String>,
    pub is_in_pods: bool,
    /// The outcome if one of the hosts is lost.
    pub then: String,
}

impl Place {
    /// Describes where the service runs.
    pub(super) fn on(&self) -> String {
        if self.is_in_pods { "Kubernetes".to_owned() } else { self.hosts.join(", ") }
    }
}

impl Faults {
    pub fn json(&self) -> Vec<Value> {
        // The summary repeats the database's quorum, for scripts that predate the `losses` record.
        let database = self.components.iter().find(|losses| losses.component == "postgres");
        let votes = database.map(|losses| &losses.votes);
        let summary = json!({
            "type": "faults_summary", "cluster": self.cluster,
            "votes": votes.map(Votes::layout), "total": votes.map(Votes::total),
            "quorum": votes.map(Votes::quorum), "margin": votes.map(Votes::margin),
            "failover_seconds": database.map(|losses| &losses.seconds),
        });
        let service = |place: &Place| {
            let Place { component, then, .. } = place;
            json!({ "type": "service", "component": component, "hosts": place.on(), "then": then })
        };
        let services = self.services.iter().map(service);
        self.components.iter().flat_map(Losses::json).chain(services).chain([summary]).collect()
    }

    fn services(&self) -> String {
        let row = |place: &Place| vec![place.component.clone(), place.on(), place.then.clone()];
        let rows: Vec<Vec<String>> = self.services.iter().map(row).collect();
        if rows.is_empty() {
            return String::new();
        }
        format!("\n{}", aligned(&["SERVICE", "RUNS ON", "IF ONE HOST IS LOST"], &rows))
    }

    pub fn text(&self, paint: Paint) -> String {
        if self.components.is_empty() {
            return format!("{}: no component uses a quorum, so there is no failover.\n", self.cluster);
        }
        let components: String = self.components.iter().map(|losses| losses.text(paint)).collect();
        let services = self.services();
        format!(
            "{}: impact of host failures\n{components}{services}\n\
             Quorum is always a simple majority of the votes. Successive failures add up,\n\
             because a failed member still counts as a voter until it is removed.\n",
            self.cluster,
        )
    }
}
