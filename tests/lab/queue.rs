//! The queue from which parallel labs take their drills.

use std::sync::{Mutex, PoisonError};

use crate::fixture::StartState;
use crate::runner::Drill;

/// The drills that have not started yet, in the order of preference.
pub struct Queue(Mutex<Vec<Drill>>);

impl Queue {
    pub fn new(drills: Vec<Drill>) -> Self {
        Self(Mutex::new(drills))
    }

    /// Returns the next drill for a lab whose hosts are in `state`. A drill that can use those hosts and leaves
    /// them unchanged comes first, because it needs no preparation.
    pub fn take(&self, state: Option<StartState>) -> Option<Drill> {
        let mut drills = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_free = |drill: &Drill| Some(drill.start_state) == state && !drill.modifies_hosts;
        let index = drills.iter().position(is_free).unwrap_or(0);
        (index < drills.len()).then(|| drills.remove(index))
    }
}
