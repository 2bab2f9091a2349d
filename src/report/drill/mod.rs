//! Evaluates a drill and reports the result as text, JSON or an HTML page.
//!
//! A [`DrillTimeline`] reconstructs the members' states and the acknowledged writes from the hosts' output. A
//! [`DrillReport`] combines the timeline with the injected fault and the rows that survived, and derives the
//! downtime, the lost rows and the duration of any split brain. `page` draws the timeline as a chart.
//!
//! All times are in seconds since the drill started to monitor the hosts. The output shows them relative to
//! the fault.

mod timeline;
mod page;

pub use page::render_drill_page;
pub use timeline::DrillTimeline;

use std::collections::HashSet;

use serde_json::{Value, json};

use super::text::pluralize;
use super::ui::OutputStyle;
use crate::base::printed_command::{HACLUSTER, static_message};

/// The time that a frozen leader may take, after it resumes, to notice the new leader. A split
/// brain of this length or longer fails the drill.
const MAX_SPLIT_BRAIN_SECONDS: f64 = 5.0;

/// The result of an additional check that a drill makes besides measuring writes.
#[derive(Debug, Clone)]
pub struct DrillCheck {
    pub has_passed: bool,
    /// A sentence that describes the result.
    pub message: String,
}

/// Whether the monitoring reported the fault. The times count from the fault.
#[derive(Debug, Clone)]
pub enum DrillAlert {
    /// A receiver accepted the notification of the alert `name`.
    Sent {
        name: String,
        seconds: f64,
    },
    Missing {
        seconds: f64,
    },
}

impl DrillAlert {
    fn json(&self) -> Value {
        match self {
            Self::Sent { name, seconds } => json!({ "name": name, "seconds": seconds.round() }),
            Self::Missing { .. } => json!({ "name": null, "seconds": null }),
        }
    }

    fn text(&self) -> String {
        match self {
            Self::Sent { name, seconds } => format!("Alert: {name} was delivered within {seconds:.0} s."),
            Self::Missing { seconds } => {
                format!("No alert was delivered within {seconds:.0} s. Check `{HACLUSTER} alerts test`.")
            }
        }
    }
}

#[derive(Debug)]
pub struct DrillReport {
    pub cluster: String,
    /// The name of the fault, as given on the command line.
    pub fault: String,
    /// The hosts on which the fault was injected.
    pub affected_hosts: Vec<String>,
    /// The time of the fault, in seconds since the start of the drill's timeline.
    pub fault_time: f64,
    /// Whether all members were healthy again at the end.
    pub has_recovered: bool,
    pub timeline: DrillTimeline,
    /// The sequence numbers of the test rows that exist at the end of the drill.
    pub rows: HashSet<u64>,
    /// The maximum expected downtime in seconds, or `None` if it cannot be predicted.
    pub expected_downtime: Option<u32>,
    /// Whether replication is synchronous, so that every acknowledged row is on two members.
    pub is_synchronous: bool,
    /// With fast failover, the seconds for which a fenced primary may keep running beside its successor.
    pub max_fenced_seconds: Option<u32>,
    pub check: Option<DrillCheck>,
    /// The alert, if the cluster is monitored and the fault must cause one.
    pub alert: Option<DrillAlert>,
}

impl DrillReport {
    /// Returns the fault's name in JSON output, which stays the same when the fault is renamed.
    fn fault_id(&self) -> &str {
        if self.fault == "isolate-sequentially" { "isolate-in-turn" } else { &self.fault }
    }

    /// Returns the longest time without an acknowledged write, in seconds, or `None` if writes
    /// never resumed.
    pub fn downtime(&self) -> Option<f64> {
        // Test whether the fault affected every PostgreSQL member. Comparing host counts would be wrong,
        // because a fault may also affect hosts without PostgreSQL.
        let are_all_affected =
            self.timeline.members.keys().all(|member| self.affected_hosts.contains(member));
        self.timeline
            .longest_write_gap(self.fault_time, if are_all_affected { &[] } else { &self.affected_hosts })
            .map(|(from, to)| to - from)
    }

    fn lost_rows(&self) -> usize {
        self.timeline.lost_count(&self.rows)
    }

    /// Returns whether the drill passed: the cluster tolerated the fault as its configuration should.
    pub fn has_passed(&self) -> bool {
        let is_within_limit =
            |gap: f64| self.expected_downtime.is_none_or(|expected| gap <= f64::from(expected));
        self.has_recovered
            && self.downtime().is_some_and(is_within_limit)
            && !(self.is_synchronous && self.lost_rows() > 0)
            && self.timeline.split_brain_seconds()
                < self.max_fenced_seconds.map_or(MAX_SPLIT_BRAIN_SECONDS, f64::from)
            && self.check.as_ref().is_none_or(|proof| proof.has_passed)
            && !matches!(self.alert, Some(DrillAlert::Missing { .. }))
    }

    pub fn json(&self) -> Vec<Value> {
        let change = |(at, host, state): (f64, &str, timeline::DrillState)| json!({ "type": "change", "seconds": round_to_tenth(at - self.fault_time), "host": host, "status": state });
        let summary = json!({
            "type": "drill", "cluster": self.cluster, "fault": self.fault_id(), "affected_hosts": self.affected_hosts,
            "downtime_seconds": self.downtime().map(round_to_tenth), "expected_seconds": self.expected_downtime,
            "acknowledged": self.timeline.acknowledged_count(), "lost": self.lost_rows(),
            "split_brain_seconds": round_to_tenth(self.timeline.split_brain_seconds()), "recovered": self.has_recovered, "passed": self.has_passed(),
            "check": self.check.as_ref().map(|proof| &proof.message), "alert": self.alert.as_ref().map(DrillAlert::json),
        });
        self.timeline.changes(self.fault_time).into_iter().map(change).chain([summary]).collect()
    }

    pub fn text(&self, paint: OutputStyle) -> String {
        let line = |at: f64, what: String| format!("{:>6.1} s  {what}\n", at - self.fault_time);
        let changes = self.timeline.changes(self.fault_time);
        let changes: String = changes
            .into_iter()
            .map(|(at, host, state)| line(at, format!("{host} {}", state.phrase())))
            .collect();
        let verdict =
            if self.has_passed() { paint.green("Drill passed.") } else { paint.red("Drill failed.") };
        format!("{changes}\n{}\n{verdict}\n", self.findings().join("\n"))
    }

    /// Returns the results of the drill, one sentence each.
    fn findings(&self) -> Vec<String> {
        let expected =
            self.expected_downtime.map_or_else(String::new, |most| format!(" (expected: at most {most} s)"));
        let gap = self.downtime().map_or_else(
            || "Writes never resumed.".to_owned(),
            |gap| format!("Write downtime: {gap:.1} s{expected}."),
        );
        let lost = match (self.lost_rows(), self.is_synchronous) {
            (0, _) => "none".to_owned(),
            (lost, true) => format!("{lost}, despite synchronous = true"),
            (lost, false) => {
                format!("{lost}. Synchronous replication prevents such losses while a replica is available")
            }
        };
        let rows =
            format!("{} acknowledged, lost: {lost}.", pluralize(self.timeline.acknowledged_count(), "row"));
        let split_brain_seconds = self.timeline.split_brain_seconds();
        let split_brain = (split_brain_seconds >= 0.1).then(|| {
            if self.max_fenced_seconds.is_some() && self.lost_rows() == 0 {
                format!(
                    "The former primary kept running for {split_brain_seconds:.1} s, but could not commit."
                )
            } else {
                format!("Split brain: two servers acted as primary for {split_brain_seconds:.1} s.")
            }
        });
        let unhealthy =
            static_message!("Not all members have recovered. Run `{HACLUSTER} status` for details.");
        let proof = self.check.iter().map(|proof| proof.message.clone());
        proof
            .chain([gap, rows])
            .chain(split_brain)
            .chain(self.alert.as_ref().map(DrillAlert::text))
            .chain((!self.has_recovered).then(|| unhealthy.to_owned()))
            .collect()
    }
}

fn round_to_tenth(seconds: f64) -> f64 {
    (seconds * 10.0).round() / 10.0
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exec::ReceivedLine;

    /// Returns a drill in which node1 is the leader until 10 s and node2 from 30 s, with one write
    /// per second.
    fn drill(synchronous: bool, expected: Option<u32>) -> DrillReport {
        let mut lines = Vec::new();
        for tick in (0..100_u32).chain(300..400) {
            let (at, number) = (f64::from(tick) / 10.0, u64::from(tick));
            let mut emit =
                |host: &str, line: String| lines.push(ReceivedLine { host: host.to_owned(), at, line });
            emit("node2", if tick < 100 { "S" } else { "L" }.to_owned());
            if tick < 100 {
                emit("node1", "L".to_owned());
            }
            if tick % 10 == 0 {
                emit("node2", format!("W {number}"));
            }
        }
        DrillReport {
            cluster: "shop".into(),
            fault: "kill-leader".into(),
            affected_hosts: vec!["node1".into()],
            fault_time: 9.8,
            has_recovered: true,
            timeline: DrillTimeline::from_lines(&lines, 40.0),
            rows: (0..400).filter(|number| *number != 90).collect(),
            expected_downtime: expected,
            is_synchronous: synchronous,
            max_fenced_seconds: None,
            check: None,
            alert: None,
        }
    }

    #[test]
    fn reports_downtime_and_lost_rows() {
        insta::assert_snapshot!(drill(false, Some(31)).text(OutputStyle::default()), @r"
           0.1 s  node1 is unreachable
           0.1 s  node2 is unreachable
          20.2 s  node2 is the primary

        Write downtime: 21.0 s (expected: at most 31 s).
        20 rows acknowledged, lost: 1. Synchronous replication prevents such losses while a replica is available.
        Drill passed.
        ");
        assert!(drill(false, Some(31)).has_passed() && drill(false, None).has_passed());
        assert!(!drill(false, Some(20)).has_passed(), "it took 21 s");
        assert!(!drill(true, Some(31)).has_passed(), "a row is lost that two members had");
        let every = ["node1", "node2", "witness"].map(str::to_owned).to_vec();
        assert!(
            DrillReport { affected_hosts: every, ..drill(false, Some(31)) }.has_passed(),
            "all members were hit, and write"
        );
        let unrecovered = DrillReport { has_recovered: false, ..drill(false, Some(31)) };
        assert!(
            !unrecovered.has_passed() && unrecovered.text(OutputStyle::default()).contains("Not all members"),
            "one stayed away"
        );
        let proof = Some(DrillCheck { has_passed: false, message: "Nothing came back.".into() });
        let failed_check = DrillReport { check: proof, ..drill(false, Some(31)) };
        assert!(
            !failed_check.has_passed()
                && failed_check.text(OutputStyle::default()).contains("\nNothing came back.\n")
        );
        let summary = drill(true, None).json().pop().unwrap();
        assert_eq!((&summary["lost"], &summary["downtime_seconds"]), (&json!(1), &json!(21.0)));
    }

    #[test]
    fn a_missing_alert_fails_the_drill() {
        let with = |alert| DrillReport { alert: Some(alert), ..drill(false, Some(31)) };
        let sent = with(DrillAlert::Sent { name: "NodeDown".into(), seconds: 70.2 });
        assert!(sent.has_passed());
        assert_eq!(sent.json().pop().unwrap()["alert"], json!({ "name": "NodeDown", "seconds": 70.0 }));
        assert!(!with(DrillAlert::Missing { seconds: 240.0 }).has_passed());
    }

    #[test]
    fn html_page_is_self_contained() {
        let page = render_drill_page(&[drill(false, Some(31)), drill(true, None)], "today").unwrap();
        assert!(page.starts_with(crate::report::markup::PAGE_PREFIX));
        assert!(!page.replace("http://www.w3.org/2000/svg", "").contains("://"));
        assert_eq!(page.matches("class=\"primary\"").count(), 6, "two bars and the legend, twice");
    }
}
