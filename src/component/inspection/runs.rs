//! The runs of all operators, from the journals of the nodes that they locked.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::Serialize;

use super::probe::{Gap, Probe};
use crate::exec::{Operation, PastRun, own_holder};
use crate::report::error::Failure;
use crate::workspace::Workspace;

/// The time by which the lock of an operation can precede or follow its record.
const MARGIN_SECONDS: u64 = 60;

#[derive(Debug, Serialize)]
pub(crate) struct NodeRun {
    pub run: String,
    pub user: String,
    pub machine: String,
    pub command: String,
    /// The duration, or `None` if no node has recorded the end.
    pub seconds: Option<u64>,
}

impl NodeRun {
    pub(crate) async fn read_all(workspace: &Workspace) -> Result<(Vec<Self>, Vec<Gap>), Failure> {
        let probe = Probe { program: "runs", since: 0.0, instance: None };
        let responses = probe.run::<BTreeMap<String, Option<u64>>>(workspace).await?;
        let mut longest = BTreeMap::<_, Option<u64>>::new();
        for (holder, seconds) in responses.by_node.into_values().flatten() {
            longest.entry(holder).and_modify(|known| *known = seconds.max(*known)).or_insert(seconds);
        }
        let mut runs: Vec<_> =
            longest.iter().filter_map(|(holder, seconds)| Self::parse(holder, *seconds)).collect();
        runs.sort_by(|one, other| one.run.cmp(&other.run));
        Ok((runs, responses.gaps))
    }

    fn parse(holder: &str, seconds: Option<u64>) -> Option<Self> {
        let (operator, rest) = holder.split_once(", hacluster ")?;
        let ((user, machine), (command, rest)) = (operator.rsplit_once(" on ")?, rest.rsplit_once(", run ")?);
        let [run, user, machine, command] =
            [rest.split(',').next()?, user, machine, command].map(str::to_owned);
        Some(Self { run, user, machine, command, seconds })
    }

    /// Returns whether this machine has its own record of the run. The lock of an operation has another id than its record.
    pub(crate) fn is_among(&self, applies: &[PastRun], operations: &[Operation]) -> bool {
        let time = self
            .run
            .split_once('Z')
            .and_then(|(time, _)| Timestamp::strptime("%Y%m%dT%H%M%S%z", format!("{time}+0000")).ok());
        let is_same = |operation: &Operation| {
            let end = operation.started + operation.seconds.unwrap_or_default() + MARGIN_SECONDS;
            let period = operation.started.saturating_sub(MARGIN_SECONDS)..=end;
            time.is_some_and(|time| period.contains(&time.as_second().unsigned_abs()))
                && operation.command.split(' ').next() == self.command.split(' ').next()
        };
        applies.iter().any(|apply| apply.run == self.run)
            || (format!("{} on {}", self.user, self.machine) == own_holder()
                && operations.iter().any(is_same))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_this_machines_runs_match_its_operations() {
        let record =
            r#"{"run":"r","command":"patch (a, b)","started":1800000000,"seconds":90,"outcome":"failed"}"#;
        let operations = [serde_json::from_str(record).unwrap()];
        let is_known = |operator: &str, command: &str, time: &str| {
            let holder = format!("{operator}, hacluster {command}, run 20270115T{time}Z-00ff, process 7");
            NodeRun::parse(&holder, None).unwrap().is_among(&[], &operations)
        };
        assert!(is_known(&own_holder(), "patch", "075959"));
        assert!(!is_known(&own_holder(), "patch", "090000"));
        assert!(!is_known(&own_holder(), "app stop web", "080000"));
        assert!(!is_known("eve on laptop", "patch", "080000"));
    }
}
