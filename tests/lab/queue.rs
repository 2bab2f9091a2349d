//! The queue from which parallel labs take their drills.

use std::sync::{Mutex, PoisonError};

use crate::command::{Result, ensure};
use crate::drills::is_heavy;
use crate::fixture::StartState;
use crate::runner::Drill;

/// The drills that have not started yet, in the order of preference.
pub struct Queue(Mutex<Vec<Drill>>);

impl Queue {
    pub fn new(drills: Vec<Drill>) -> Self {
        Self(Mutex::new(drills))
    }

    /// Returns the next drill for a lab whose hosts are in `state`, or all phases of a fixture without a snapshot.
    ///
    /// Only the first lab takes the heavy drills, so that no two of them run at the same time. It starts with
    /// them, so that the other labs do not finish early.
    pub fn take(&self, state: Option<StartState>, is_first_lab: bool) -> Option<Vec<Drill>> {
        let mut drills = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let allowed = drills.iter().filter(|drill| is_first_lab || !is_heavy(drill));
        let next = *allowed.min_by_key(|drill| (Some(drill.start_state) != state, !is_heavy(drill)))?;
        let has_same_fixture =
            |drill: &Drill| drill.start_state == next.start_state && next.start_state.fixture().is_some();
        if next.start_state.has_phases() {
            let mut phases: Vec<Drill> = drills.extract_if(.., |drill| has_same_fixture(drill)).collect();
            phases.sort_by_key(|drill| drill.modifies_hosts);
            return Some(phases);
        }
        // A drill that leaves the fixture unchanged saves the next one a restore.
        let harmless = drills.iter().position(|drill| has_same_fixture(drill) && !drill.modifies_hosts);
        let index = harmless.or_else(|| drills.iter().position(|drill| drill.name == next.name))?;
        Some(vec![drills.remove(index)])
    }
}

/// Checks which drills each lab takes, and that no fixture without a snapshot has to be built twice.
pub fn self_test(all: &[Drill]) -> Result {
    let names =
        "growth monitoring-runbooks dumps import-under-load drift-file monitoring-healthy import-faults";
    let find = |name| all.iter().find(|drill| drill.name == name).copied();
    let queue = Queue::new(names.split(' ').filter_map(find).collect());
    for (state, is_first_lab, expected) in [
        (Some(StartState::Applied), false, "drift-file"),
        (Some(StartState::Applied), true, "dumps"),
        (None, false, "growth"),
        (None, false, "import-faults import-under-load"),
        (None, false, ""),
        (None, true, "monitoring-healthy monitoring-runbooks"),
    ] {
        let taken: Vec<_> =
            queue.take(state, is_first_lab).iter().flatten().map(|drill| drill.name).collect();
        ensure!(taken.join(" ") == expected, "the queue returns {taken:?} instead of {expected:?}");
    }
    let last_phases = all.iter().filter(|drill| drill.start_state.has_phases() && drill.modifies_hosts);
    for last in last_phases.clone() {
        let count = last_phases.clone().filter(|drill| drill.start_state == last.start_state).count();
        ensure!(count == 1, "{count} phases modify the fixture {:?}", last.start_state);
    }
    Ok(())
}
