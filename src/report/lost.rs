//! Reports what happens to each component if a given set of hosts is lost.

use serde_json::{Value, json};

use super::faults::{Faults, Losses, Outcome, Place};
use super::table::aligned;
use crate::inventory::Loss;

#[derive(Debug)]
pub struct Lost<'f> {
    pub faults: &'f Faults,
    pub hosts: Vec<&'f str>,
    /// Component-specific outcomes, which override those derived from votes and placement.
    pub outcomes: Vec<Outcome>,
}

impl Lost<'_> {
    fn is(&self, host: &str) -> bool {
        self.hosts.contains(&host)
    }

    /// Returns the outcome for a component that depends on a quorum.
    fn voted(&self, losses: &Losses) -> &'static str {
        let away = || losses.votes.hosts.iter().filter(|host| self.is(&host.host));
        let loss =
            Loss { nodes: away().filter(|host| !host.is_nas).count(), nas: away().any(|host| host.is_nas) };
        match losses.rows.iter().find(|(row, _)| *row == loss) {
            Some((_, then)) => then,
            None if away().next().is_none() => "nothing changes",
            None => "unavailable until the hosts return; if their disks are lost, restore a backup",
        }
    }

    fn served(&self, place: &Place) -> String {
        let (away, left): (Vec<&str>, Vec<&str>) =
            place.hosts.iter().map(String::as_str).partition(|host| self.is(host));
        match away.len() {
            0 if place.is_in_pods => {
                let pods = self.faults.components.iter().find(|losses| losses.component == "k3s");
                pods.map_or("nothing changes", |pods| self.voted(pods)).to_owned()
            }
            0 => "nothing changes".to_owned(),
            _ if left.is_empty() => format!("unavailable until {} returns", away.join(" or ")),
            _ => format!("runs on {}", left.join(", ")),
        }
    }

    fn rows(&self) -> Vec<[String; 2]> {
        let then = |component: &str, default: String| {
            let specific = self.outcomes.iter().find(|outcome| outcome.component == component);
            specific.map_or(default, |outcome| outcome.then.clone())
        };
        let voted = |losses: &Losses| {
            [losses.title.to_owned(), then(losses.component, self.voted(losses).to_owned())]
        };
        let served = |place: &Place| [place.component.clone(), then(&place.component, self.served(place))];
        self.faults.components.iter().map(voted).chain(self.faults.services.iter().map(served)).collect()
    }

    pub fn json(&self) -> Vec<Value> {
        let row = |[what, then]: [String; 2]| json!({ "type": "lost", "hosts": self.hosts, "what": what, "then": then });
        self.rows().into_iter().map(row).collect()
    }

    pub fn text(&self) -> String {
        let rows: Vec<Vec<String>> = self.rows().into_iter().map(Vec::from).collect();
        format!(
            "{} without {}:\n\n{}",
            self.faults.cluster,
            self.hosts.join(", "),
            aligned(&["COMPONENT", "IMPACT"], &rows)
        )
    }
}
