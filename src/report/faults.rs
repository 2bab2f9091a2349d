//! Renders `explain faults` as text and JSON.

use serde_json::{Value, json};

use super::domain_loss::{DomainLoss, domain_table};
use super::table::format_table;
use super::ui::OutputStyle;
use crate::inventory::{Loss, Votes};

/// The effects of host losses on one component that depends on a quorum.
#[derive(Debug, Clone)]
pub struct QuorumLosses {
    /// The name of the component's table in the inventory.
    pub component: &'static str,
    pub title: &'static str,
    pub votes: Votes,
    /// Each way to lose some of the component's votes, with the outcome of that loss.
    pub rows: Vec<(Loss, &'static str)>,
    /// A description of how long a failover takes, in one or more lines.
    pub timing_text: String,
    /// The failover timings of `timing_text`, in seconds, for the JSON output.
    pub seconds: Value,
    /// For each row, the number of remaining hosts that could become the leader.
    pub candidates: Vec<usize>,
}

impl QuorumLosses {
    /// Builds the table of losses. `outcome` receives each loss and whether the remaining votes
    /// form a quorum.
    pub fn new(
        component: &'static str,
        title: &'static str,
        votes: Votes,
        outcome: impl Fn(Loss, bool) -> &'static str,
    ) -> Self {
        let row = |loss: Loss| (loss, outcome(loss, votes.left(loss) >= votes.quorum()));
        let rows: Vec<_> = votes.partial_losses().into_iter().map(row).collect();
        let candidates = rows.iter().map(|(loss, _)| votes.left(*loss) as usize).collect();
        Self { component, title, votes, rows, timing_text: String::new(), seconds: Value::Null, candidates }
    }

    fn json(&self) -> Vec<Value> {
        let votes = &self.votes;
        let row = |((loss, outcome), candidates): (&(Loss, &str), &usize)| {
            let left = votes.left(*loss);
            json!({
                "type": "loss", "component": self.component, "lost": votes.describe_loss(*loss),
                "remaining_votes": left, "has_quorum": left >= votes.quorum(), "outcome": outcome, "candidates": candidates,
            })
        };
        let summary = json!({
            "type": "losses", "component": self.component, "votes": votes.layout(), "voters": votes.hosts,
            "total": votes.total(), "quorum": votes.quorum(), "margin": votes.margin(), "seconds": self.seconds,
        });
        self.rows.iter().zip(&self.candidates).map(row).chain([summary]).collect()
    }

    fn text(&self, paint: OutputStyle) -> String {
        let votes = &self.votes;
        let row = |(loss, outcome): &(Loss, &str)| {
            vec![
                votes.describe_loss(*loss),
                format!("{} of {}", votes.left(*loss), votes.total()),
                (*outcome).to_owned(),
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
                format_table(&["HOSTS LOST", "VOTES LEFT", "IMPACT"], &rows)
            },
            self.timing_text,
        )
    }
}

#[derive(Debug, Clone)]
pub struct FaultsReport {
    pub cluster: String,
    pub components: Vec<QuorumLosses>,
    pub services: Vec<ServicePlacement>,
    pub domains: Vec<DomainLoss>,
}

/// The effect of a host loss on one component, for cases in which the votes and the placement of its services
/// do not determine the effect.
#[derive(Debug, Clone)]
pub struct LossOutcome {
    pub component: &'static str,
    pub description: String,
}

/// The placement of a service that has no quorum of its own.
#[derive(Debug, Clone)]
pub struct ServicePlacement {
    pub component: String,
    /// The hosts that run the service. The list is empty if the service runs in Kubernetes pods.
    pub hosts: Vec<String>,
    pub is_in_pods: bool,
    /// The outcome if one of the hosts is lost.
    pub outcome: String,
}

impl ServicePlacement {
    /// Describes where the service runs.
    fn location_text(&self) -> String {
        if self.is_in_pods { "Kubernetes".to_owned() } else { self.hosts.join(", ") }
    }
}

impl FaultsReport {
    pub fn json(&self) -> Vec<Value> {
        // The summary repeats the database's quorum, for scripts written before the JSON output had a
        // `losses` record.
        let database = self.components.iter().find(|losses| losses.component == "postgres");
        let votes = database.map(|losses| &losses.votes);
        let summary = json!({
            "type": "faults_summary", "cluster": self.cluster,
            "votes": votes.map(Votes::layout), "voters": votes.map(|votes| &votes.hosts),
            "total": votes.map(Votes::total),
            "quorum": votes.map(Votes::quorum), "margin": votes.map(Votes::margin),
            "failover_seconds": database.map(|losses| &losses.seconds),
        });
        let service = |placement: &ServicePlacement| {
            let ServicePlacement { component, outcome: then, .. } = placement;
            json!({ "type": "service", "component": component, "hosts": placement.location_text(), "outcome": then })
        };
        let services = self.services.iter().map(service);
        let quorums = self.components.iter().flat_map(QuorumLosses::json);
        quorums.chain(services).chain(self.domains.iter().map(DomainLoss::json)).chain([summary]).collect()
    }

    /// Returns the cells of the table of services: component, location and outcome.
    pub(super) fn service_rows(&self) -> Vec<Vec<String>> {
        let row = |placement: &ServicePlacement| {
            vec![placement.component.clone(), placement.location_text(), placement.outcome.clone()]
        };
        self.services.iter().map(row).collect()
    }

    fn services_text(&self) -> String {
        let rows = self.service_rows();
        if rows.is_empty() {
            return String::new();
        }
        format!("\n{}", format_table(&["SERVICE", "RUNS ON", "IF ONE HOST IS LOST"], &rows))
    }

    pub fn text(&self, paint: OutputStyle) -> String {
        if self.components.is_empty() {
            let domains = domain_table(&self.domains);
            return format!(
                "{}: no component uses a quorum, so there is no failover.\n{domains}",
                self.cluster
            );
        }
        let components: String = self.components.iter().map(|losses| losses.text(paint)).collect();
        let services = self.services_text() + &domain_table(&self.domains);
        format!(
            "{}: impact of node failures\n{components}{services}\n\
             Quorum is always a simple majority of the votes. Successive failures add up,\n\
             because a failed member still counts as a voter until it is removed.\n",
            self.cluster,
        )
    }
}
