//! Evaluates a drill and reports the result as text, JSON or an HTML page.
//!
//! A [`DrillTimeline`] reconstructs the members' states and the acknowledged writes from the hosts'
//! output. A [`DrillReport`] combines the timeline with the injected fault and the rows that
//! survived, and derives the downtime, the lost rows and the duration of any split brain. `page`
//! draws the timeline as a chart.
//!
//! All times are in seconds on the listener's clock. The output shows them relative to the fault.

mod course;
mod page;

pub use course::Course;
pub use page::page;

use std::collections::HashSet;

use serde_json::{Value, json};

use super::page::count;
use super::ui::Paint;

/// The time that a frozen leader may take, after it resumes, to notice the new leader. A split
/// brain of this length or longer fails the drill.
const WAKES: f64 = 5.0;

/// The result of an additional check that a drill makes besides measuring writes.
#[derive(Debug, Clone)]
pub struct Proof {
    pub holds: bool,
    /// A sentence that describes the result.
    pub says: String,
}

#[derive(Debug)]
pub struct Drill {
    pub cluster: String,
    /// The name of the fault, as given on the command line.
    pub fault: String,
    /// The hosts on which the fault was injected.
    pub hit: Vec<String>,
    /// The time of the fault, in seconds on the timeline.
    pub at: f64,
    /// Whether all members were healthy again at the end.
    pub whole: bool,
    pub course: Course,
    /// The numbers of the rows that exist at the end.
    pub rows: HashSet<u64>,
    /// The maximum expected downtime in seconds, or `None` if it cannot be predicted.
    pub expected: Option<u32>,
    /// Whether replication is synchronous, so that every acknowledged row is on two members.
    pub synchronous: bool,
    pub proof: Option<Proof>,
}

impl Drill {
    /// Returns the longest time without an acknowledged write, in seconds, or `None` if writes
    /// never resumed.
    pub fn without_a_write(&self) -> Option<f64> {
        // Check every member instead of comparing counts, because the fault may also affect hosts
        // without PostgreSQL.
        let all = self.course.members.keys().all(|member| self.hit.contains(member));
        self.course.gap(self.at, if all { &[] } else { &self.hit }).map(|(from, to)| to - from)
    }

    fn lost(&self) -> usize {
        self.course.lost(&self.rows)
    }

    /// Returns whether the cluster behaved as its inventory promises.
    pub fn passed(&self) -> bool {
        let soon = |gap: f64| self.expected.is_none_or(|expected| gap <= f64::from(expected));
        self.whole
            && self.without_a_write().is_some_and(soon)
            && !(self.synchronous && self.lost() > 0)
            && self.course.two_leaders() < WAKES
            && self.proof.as_ref().is_none_or(|proof| proof.holds)
    }

    pub fn json(&self) -> Vec<Value> {
        let change = |(at, host, state): (f64, &str, course::State)| json!({ "type": "change", "seconds": tenth(at - self.at), "host": host, "state": state });
        let summary = json!({
            "type": "drill", "cluster": self.cluster, "fault": self.fault, "hit": self.hit,
            "without_a_write_seconds": self.without_a_write().map(tenth), "expected_seconds": self.expected,
            "acknowledged": self.course.acknowledged(), "lost": self.lost(),
            "two_leaders_seconds": tenth(self.course.two_leaders()), "whole": self.whole, "passed": self.passed(),
            "proof": self.proof.as_ref().map(|proof| &proof.says),
        });
        self.course.changes(self.at).into_iter().map(change).chain([summary]).collect()
    }

    pub fn text(&self, paint: Paint) -> String {
        let line = |at: f64, what: String| format!("{:>6.1} s  {what}\n", at - self.at);
        let changes = self.course.changes(self.at);
        let changes: String = changes
            .into_iter()
            .map(|(at, host, state)| line(at, format!("{host} {}", state.words())))
            .collect();
        let verdict = if self.passed() { paint.green("Drill passed.") } else { paint.red("Drill failed.") };
        format!("{changes}\n{}\n{verdict}\n", self.findings().join("\n"))
    }

    /// Returns the results of the drill, one sentence each.
    fn findings(&self) -> Vec<String> {
        let expected =
            self.expected.map_or_else(String::new, |most| format!(" (expected: at most {most} s)"));
        let gap = self.without_a_write().map_or_else(
            || "Writes never resumed.".to_owned(),
            |gap| format!("Write downtime: {gap:.1} s{expected}."),
        );
        let lost = match (self.lost(), self.synchronous) {
            (0, _) => "none".to_owned(),
            (lost, true) => format!("{lost}, despite synchronous = true"),
            (lost, false) => {
                format!("{lost}. Synchronous replication prevents this while a replica is available")
            }
        };
        let rows = format!("{} acknowledged, lost: {lost}.", count(self.course.acknowledged(), "row"));
        let two = self.course.two_leaders();
        let two = (two >= 0.1).then(|| format!("Split brain: two servers acted as primary for {two:.1} s."));
        let ill = "Not all members have recovered. Run `hacluster status` for details.";
        let proof = self.proof.iter().map(|proof| proof.says.clone());
        proof.chain([gap, rows]).chain(two).chain((!self.whole).then(|| ill.to_owned())).collect()
    }
}

fn tenth(seconds: f64) -> f64 {
    (seconds * 10.0).round() / 10.0
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exec::Said;

    /// Returns a drill in which node1 is the leader until 10 s and node2 from 30 s, with one write
    /// per second.
    fn drill(synchronous: bool, expected: Option<u32>) -> Drill {
        let mut said = Vec::new();
        for tick in (0..100_u32).chain(300..400) {
            let (at, number) = (f64::from(tick) / 10.0, u64::from(tick));
            let mut say = |host: &str, line: String| said.push(Said { host: host.to_owned(), at, line });
            say("node2", if tick < 100 { "S" } else { "L" }.to_owned());
            if tick < 100 {
                say("node1", "L".to_owned());
            }
            if tick % 10 == 0 {
                say("node2", format!("W {number}"));
            }
        }
        Drill {
            cluster: "shop".into(),
            fault: "kill-leader".into(),
            hit: vec!["node1".into()],
            at: 9.8,
            whole: true,
            course: Course::of(&said, 40.0),
            rows: (0..400).filter(|number| *number != 90).collect(),
            expected,
            synchronous,
            proof: None,
        }
    }

    #[test]
    fn it_says_how_long_nobody_could_write_and_what_is_lost() {
        insta::assert_snapshot!(drill(false, Some(31)).text(Paint::default()), @r"
           0.1 s  node1 is unreachable
           0.1 s  node2 is unreachable
          20.2 s  node2 is the primary

        Write downtime: 21.0 s (expected: at most 31 s).
        20 rows acknowledged, lost: 1. Synchronous replication prevents this while a replica is available.
        Drill passed.
        ");
        assert!(drill(false, Some(31)).passed() && drill(false, None).passed());
        assert!(!drill(false, Some(20)).passed(), "it took 21 s");
        assert!(!drill(true, Some(31)).passed(), "a row is lost that two members had");
        let every = ["node1", "node2", "witness"].map(str::to_owned).to_vec();
        assert!(Drill { hit: every, ..drill(false, Some(31)) }.passed(), "all members were hit, and write");
        let ill = Drill { whole: false, ..drill(false, Some(31)) };
        assert!(!ill.passed() && ill.text(Paint::default()).contains("Not all members"), "one stayed away");
        let proof = Some(Proof { holds: false, says: "Nothing came back.".into() });
        let unproved = Drill { proof, ..drill(false, Some(31)) };
        assert!(!unproved.passed() && unproved.text(Paint::default()).contains("\nNothing came back.\n"));
        let summary = drill(true, None).json().pop().unwrap();
        assert_eq!((&summary["lost"], &summary["without_a_write_seconds"]), (&json!(1), &json!(21.0)));
    }

    #[test]
    fn its_page_needs_no_network() {
        let page = page(&[drill(false, Some(31)), drill(true, None)], "today").unwrap();
        assert!(page.starts_with(crate::report::markup::START));
        assert!(!page.replace("http://www.w3.org/2000/svg", "").contains("://"));
        assert_eq!(page.matches("class=\"leads\"").count(), 6, "two bars and the legend, twice");
    }
}
