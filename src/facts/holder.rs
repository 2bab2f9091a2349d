//! Describes the holder of a host's lock and the detached batch that is running on the host.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A batch of steps that runs in its own systemd unit, detached from the SSH session.
///
/// The host records it in `/run/hacluster/running`: the unit's name on the first line, and this
/// struct as JSON on the second.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunningBatch {
    pub unit: String,
    pub run: String,
    /// The random token that marks hacluster's own lines in the batch's output.
    pub nonce: String,
    /// The ids of the resources that each step applies.
    pub steps: Vec<Vec<String>>,
}

impl RunningBatch {
    /// Parses the JSON line that the probe and the lock script print.
    pub fn parse(line: &str) -> Option<Self> {
        serde_json::from_str(line).ok()
    }
}

impl fmt::Display for RunningBatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut ids = self.steps.iter().flatten();
        f.write_str(ids.next().map_or(&*self.unit, String::as_str))?;
        match ids.count() {
            0 => Ok(()),
            more => write!(f, " and {more} more"),
        }
    }
}

/// The run that holds a host's lock.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LockHolder {
    /// A description of the holder: its user, machine, command, run and process.
    pub description: String,
    /// The number of seconds for which the lock has been held, by the host's clock.
    pub seconds: u64,
    pub running: Option<RunningBatch>,
}

impl fmt::Display for LockHolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, for {} s", self.description, self.seconds)?;
        self.running.as_ref().map_or(Ok(()), |running| write!(f, ", currently applying {running}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lock_holder_is_displayed_with_its_running_batch() {
        let steps =
            vec![vec!["n1/package:a".to_owned(), "n1/package:b".to_owned()], vec!["n1/file:/c".to_owned()]];
        let running = RunningBatch { unit: "u".into(), steps, ..RunningBatch::default() };
        let line = serde_json::to_string(&running).unwrap();
        assert_eq!(RunningBatch::parse(&line).as_ref(), Some(&running));
        let holder = LockHolder { description: "eve on laptop".into(), seconds: 40, running: Some(running) };
        assert_eq!(holder.to_string(), "eve on laptop, for 40 s, currently applying n1/package:a and 2 more");
        assert_eq!(RunningBatch::default().to_string(), "");
    }
}
