//! Scheduling rules for steps that run on one host at a time, and for cancelling work after a
//! failure.

use petgraph::graph::NodeIndex;

use super::Schedule;
use super::task::{NodeState, Work};
use crate::exec::event::Outcome;
use crate::expand::Resource;
use crate::facts::View;
use crate::group::GroupId;
use crate::plan::Assessment;
use crate::resource::{Change, Kind};

/// Returns whether the change must run on one host at a time. A `serial` step is exempt if it
/// changes a unit's state, as a start does.
pub(crate) fn is_serial_change(step: &Resource, assessment: &Assessment) -> bool {
    step.confirm || (step.serial && assessment.change.new_value("state").is_none())
}

/// Returns whether the change may take down the services of its host. This applies to serial
/// changes and to package updates, which may be faulty.
pub(crate) fn is_disruptive_change(step: &Resource, assessment: &Assessment) -> bool {
    let update = matches!((&assessment.kind, &assessment.change), (Kind::Package(_), Change::Update(_)));
    update || is_serial_change(step, assessment)
}

impl Schedule<'_> {
    /// Returns whether the step has to wait for another host.
    ///
    /// A serial step waits for running serial steps of the same playbook. If any group is formed, a
    /// disruptive step also waits for all other work that may take down a member.
    pub(crate) fn must_wait_for_other_host(&self, index: usize, view: &View) -> bool {
        let formed = || GroupId::ALL.into_iter().any(|group| group.is_formed(view));
        let is_peer_running = self.serial_peers(index).any(|node| *self.state(node) == NodeState::Running);
        is_peer_running
            || (self.is_disruptive(index) && (self.is_rolling || self.is_disruption_running()) && formed())
    }

    /// Returns whether a step that may take down the members on its host is running.
    pub(crate) fn is_disruption_running(&self) -> bool {
        let mut nodes = self.resource_nodes();
        nodes.any(|(node, index)| *self.state(node) == NodeState::Running && self.is_disruptive(index))
    }

    fn is_disruptive(&self, index: usize) -> bool {
        self.tasks.get(&index).is_some_and(|task| task.disrupts_host && task.has_change)
    }

    /// If a serial step failed, cancels the waiting serial steps of its playbook.
    pub(crate) fn cancel_serial_steps(&mut self, outcomes: &[(usize, Outcome)]) {
        let failed = |(_, outcome): &&(usize, Outcome)| matches!(outcome, Outcome::Failed { .. });
        let Some((index, _)) = outcomes.iter().filter(failed).find(|(index, _)| self.is_serial(*index))
        else {
            return;
        };
        let waiting = |node: &NodeIndex| *self.state(*node) == NodeState::Waiting;
        let nodes: Vec<NodeIndex> = self.serial_peers(*index).filter(waiting).collect();
        for node in nodes {
            self.cancelled.insert(node, self.resources[*index].id.to_string());
        }
    }

    /// If a member's step failed, cancels the waiting rolling changes of its group.
    pub(crate) fn cancel_rolling_steps(&mut self, group: GroupId, outcomes: &[(usize, Outcome)]) {
        let failed = outcomes.iter().find(|(_, outcome)| matches!(outcome, Outcome::Failed { .. }));
        let Some((index, _)) = failed else { return };
        let because = self.resources[*index].id.clone();
        let waiting = |node: &NodeIndex, other: usize| {
            let resource = &self.resources[other];
            resource.rolling
                && resource.group == Some(group)
                && *self.state(*node) == NodeState::Waiting
                && self.tasks.get(&other).is_some_and(|task| task.has_change)
        };
        let nodes: Vec<NodeIndex> = self
            .resource_nodes()
            .filter(|(node, other)| waiting(node, *other))
            .map(|(node, _)| node)
            .collect();
        for node in nodes {
            self.cancelled.insert(node, because.to_string());
        }
    }

    /// Halts the run if a step or gate failed and `--fail-fast` is set.
    pub(crate) fn halt_on_failure(&mut self, work: &Work, outcomes: &[(usize, Outcome)]) {
        let failed = outcomes.iter().find(|(_, outcome)| matches!(outcome, Outcome::Failed { .. }));
        let Some((index, _)) = failed.filter(|_| self.fail_fast) else { return };
        let failed_id = match work {
            Work::Gate { group, .. } => format!("cluster/gate:{}", group.name()),
            _ => self.resources[*index].id.to_string(),
        };
        self.halted_by.get_or_insert(failed_id);
    }

    fn is_serial(&self, index: usize) -> bool {
        self.tasks.get(&index).is_some_and(|task| task.is_serial && task.has_change)
    }

    /// Returns the serial steps of the same playbook, or nothing if this step is not serial.
    fn serial_peers(&self, index: usize) -> impl Iterator<Item = NodeIndex> {
        let playbook = &self.resources[index].playbook;
        let is_peer =
            move |other: usize| self.is_serial(other) && self.resources[other].playbook == *playbook;
        let serial = self.is_serial(index);
        self.resource_nodes().filter(move |(_, other)| serial && is_peer(*other)).map(|(node, _)| node)
    }
}
