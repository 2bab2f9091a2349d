//! The scheduler's data types: node states, kinds of work, tasks and parallelism limits.

use std::collections::BTreeMap;

use crate::exec::event::Outcome;
use crate::playbook::group::GroupId;

/// The progress of one node of the dependency graph during a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum NodeState {
    Waiting,
    Running,
    Ended(Outcome),
}

impl NodeState {
    pub(crate) fn has_succeeded(&self) -> bool {
        matches!(self, Self::Ended(Outcome::Changed | Outcome::Unchanged))
    }

    pub(crate) fn has_ended(&self) -> bool {
        matches!(self, Self::Ended(_))
    }
}

/// A piece of work that can run concurrently with others. Steps are indices into the resources.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Work {
    /// Ordinary changes on one host, each with the steps of the same batch that it requires.
    Batch { host: String, steps: Vec<(usize, Vec<usize>)> },
    /// Steps that must be probed and assessed again before they run, because their facts depend on
    /// earlier steps.
    Late { host: String, steps: Vec<usize> },
    /// The coordinated start of a group's members on all hosts.
    Form { group: GroupId, steps: Vec<usize> },
    /// A change to one member of a formed group.
    Roll { group: GroupId, step: usize },
    /// A wait for a group to be healthy. `node` is the gate's index in the graph.
    Gate { group: GroupId, node: usize },
}

/// The properties of a resource that the scheduler needs.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(crate) struct Task {
    pub(crate) host: String,
    /// Whether the resource has a change, or may turn out to have one.
    pub(crate) has_change: bool,
    /// Whether the change is unknown until the resource is probed again.
    pub(crate) is_unknown: bool,
    /// Whether the step runs on one host at a time. Merely starting a unit is not serial.
    pub(crate) is_serial: bool,
    /// Whether the step starts a unit that is stopped.
    pub(crate) starts_unit: bool,
    /// Whether the step briefly interrupts a running service.
    pub(crate) interrupts_service: bool,
    /// Whether the step may take down the services of its host. Once a group is formed, such steps
    /// never run on two hosts at once.
    pub(crate) disrupts_host: bool,
}

/// The cluster-wide limits on concurrent work.
#[derive(Debug, Clone)]
pub struct Parallelism {
    /// The maximum number of busy hosts. The formation of a group may exceed it, because the first
    /// members need each other to start.
    pub hosts: usize,
    /// For each name, the maximum number of hosts that run steps with `limit = "NAME"` at once.
    pub named: BTreeMap<String, usize>,
}

impl Default for Parallelism {
    fn default() -> Self {
        Self { hosts: 64, named: BTreeMap::new() }
    }
}
