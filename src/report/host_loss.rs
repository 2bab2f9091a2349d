//! Reports what happens to each component if a given set of hosts is lost.

use serde_json::{Value, json};

use super::domain_loss::{ComponentImpact, DomainLoss};
use super::faults::{FaultsReport, LossOutcome, QuorumLosses, ServicePlacement};
use super::table::format_table;
use crate::inventory::{FailureDomain, Loss};

const UNAFFECTED: &str = "nothing changes";

#[derive(Debug)]
pub struct HostLossReport<'f> {
    pub faults: &'f FaultsReport,
    pub hosts: Vec<&'f str>,
    /// Component-specific outcomes, which override those derived from votes and placement.
    pub outcomes: Vec<LossOutcome>,
}

impl FaultsReport {
    /// Returns the impact of losing each of `domains`. `outcomes_without` returns the component-specific
    /// outcomes of losing a set of hosts.
    pub fn domain_losses(
        &self,
        domains: Vec<FailureDomain>,
        outcomes_without: impl Fn(&[&str]) -> Vec<LossOutcome>,
    ) -> Vec<DomainLoss> {
        let loss = |domain: FailureDomain| {
            let hosts = domain.host_names();
            let rows = HostLossReport { faults: self, outcomes: outcomes_without(&hosts), hosts }.rows();
            let affected = rows.into_iter().filter(|[_, outcome]| outcome != UNAFFECTED);
            let impacts =
                affected.map(|[component, outcome]| ComponentImpact { component, outcome }).collect();
            DomainLoss { domain, impacts }
        };
        domains.into_iter().map(loss).collect()
    }
}

impl HostLossReport<'_> {
    fn is_lost(&self, host: &str) -> bool {
        self.hosts.contains(&host)
    }

    /// Returns the outcome for a component that depends on a quorum.
    fn quorum_outcome(&self, losses: &QuorumLosses) -> &'static str {
        let lost_voters = || losses.votes.hosts.iter().filter(|host| self.is_lost(&host.host));
        let loss = Loss {
            nodes: lost_voters().filter(|host| !host.is_nas).count(),
            nas: lost_voters().any(|host| host.is_nas),
        };
        match losses.rows.iter().find(|(row, _)| *row == loss) {
            Some((_, outcome)) => outcome,
            None if lost_voters().next().is_none() => UNAFFECTED,
            None => "unavailable until the nodes return; if their disks are lost, restore a backup",
        }
    }

    fn service_outcome(&self, placement: &ServicePlacement) -> String {
        let (lost, remaining): (Vec<&str>, Vec<&str>) =
            placement.hosts.iter().map(String::as_str).partition(|host| self.is_lost(host));
        match lost.len() {
            0 if placement.is_in_pods => {
                let pods = self.faults.components.iter().find(|losses| losses.component == "k3s");
                pods.map_or(UNAFFECTED, |pods| self.quorum_outcome(pods)).to_owned()
            }
            0 => UNAFFECTED.to_owned(),
            _ if remaining.is_empty() => format!("unavailable until {} returns", lost.join(" or ")),
            _ => format!("runs on {}", remaining.join(", ")),
        }
    }

    /// Returns each component with the effect on it.
    pub fn rows(&self) -> Vec<[String; 2]> {
        let outcome_for = |component: &str, default: String| {
            let specific = self.outcomes.iter().find(|outcome| outcome.component == component);
            specific.map_or(default, |outcome| outcome.description.clone())
        };
        let quorum_row = |losses: &QuorumLosses| {
            [losses.title.to_owned(), outcome_for(losses.component, self.quorum_outcome(losses).to_owned())]
        };
        let service_row = |placement: &ServicePlacement| {
            [placement.component.clone(), outcome_for(&placement.component, self.service_outcome(placement))]
        };
        let FaultsReport { components, services, .. } = self.faults;
        let has_no_quorum = |service: &&ServicePlacement| {
            components.iter().all(|losses| losses.component != service.component)
        };
        components
            .iter()
            .map(quorum_row)
            .chain(services.iter().filter(has_no_quorum).map(service_row))
            .collect()
    }

    pub fn json(&self) -> Vec<Value> {
        let row = |[what, then]: [String; 2]| json!({ "type": "lost", "hosts": self.hosts, "subject": what, "outcome": then });
        self.rows().into_iter().map(row).collect()
    }

    pub fn text(&self) -> String {
        let rows: Vec<Vec<String>> = self.rows().into_iter().map(Vec::from).collect();
        format!(
            "{} without {}:\n\n{}",
            self.faults.cluster,
            self.hosts.join(", "),
            format_table(&["COMPONENT", "IMPACT"], &rows)
        )
    }
}
