//! Selects the next piece of work: which steps can share a batch, when the members of a group start
//! together, and in which order they are changed.
//!
//! A change that could lock hacluster out, and so must be confirmed over a new SSH connection, stays in the
//! same batch as the units that it restarts or reloads.

use std::collections::{BTreeMap, BTreeSet};

use petgraph::algo::has_path_connecting;
use petgraph::graph::NodeIndex;

use super::Schedule;
use super::task::{NodeState, Work};
use crate::facts::View;
use crate::plan::graph::GraphNode;
use crate::playbook::expand::Resource;
use crate::playbook::group::GroupId;
use crate::playbook::resource::Kind;

impl Schedule<'_> {
    /// Returns the group whose rolling order and health checks apply to the resource, or `None` if it is
    /// scheduled as an ordinary step.
    pub(crate) fn rolling_group(&self, index: usize, view: &View) -> Option<GroupId> {
        let resource = &self.resources[index];
        let group = resource.group.filter(|_| resource.rolling)?;
        if resource.guest {
            // A guest resource, such as keepalived in the Patroni group, follows a group's rolling order
            // without being a member. Its first start interrupts nothing, so it needs no ordering.
            let interrupts_service = self.tasks.get(&index).is_some_and(|task| task.interrupts_service);
            return (interrupts_service && group.is_formed(view)).then_some(group);
        }
        (matches!(resource.kind, Kind::Unit(_)) || group.is_formed(view)).then_some(group)
    }

    /// Returns the next work that can start now, and marks it as running.
    pub(crate) fn start_next(&mut self, view: &View) -> Option<Work> {
        let has_capacity = self.busy_hosts.len() < self.parallelism.hosts;
        let work = self
            .next_gate()
            .or_else(|| has_capacity.then(|| self.next_batch(view))?)
            .or_else(|| has_capacity.then(|| self.next_late_steps(view))?)
            .or_else(|| self.next_formation(view))
            .or_else(|| has_capacity.then(|| self.next_rolling_step(view))?)?;
        match &work {
            Work::Batch { host, steps } => {
                self.busy_hosts.insert(host.clone());
                self.mark_running(steps.iter().map(|(index, _)| *index));
            }
            Work::Late { host, steps } => {
                self.busy_hosts.insert(host.clone());
                for step in steps {
                    self.tasks.entry(*step).and_modify(|task| task.host.clone_from(host));
                }
                self.mark_running(steps.iter().copied());
            }
            Work::Form { steps, .. } => {
                self.is_rolling = true;
                let hosts: Vec<String> = steps.iter().map(|step| self.tasks[step].host.clone()).collect();
                self.busy_hosts.extend(hosts);
                self.mark_running(steps.iter().copied());
            }
            Work::Roll { step, .. } => {
                self.is_rolling = true;
                self.busy_hosts.insert(self.tasks[step].host.clone());
                self.mark_running([*step]);
            }
            Work::Gate { node, .. } => self.states[*node] = NodeState::Running,
        }
        Some(work)
    }

    fn mark_running(&mut self, indices: impl IntoIterator<Item = usize>) {
        let indices: BTreeSet<usize> = indices.into_iter().collect();
        let nodes: Vec<NodeIndex> = self
            .resource_nodes()
            .filter(|(_, index)| indices.contains(index))
            .map(|(node, _)| node)
            .collect();
        for node in nodes {
            self.states[node.index()] = NodeState::Running;
        }
    }

    fn next_gate(&self) -> Option<Work> {
        let mut nodes = self.graph.order.iter();
        nodes.find_map(|node| match self.graph.dag[*node] {
            GraphNode::Gate(group) if self.is_ready(*node) => Some(Work::Gate { group, node: node.index() }),
            _ => None,
        })
    }

    /// Returns the name and the value of the concurrency limit in `[limits]` that applies to the resource,
    /// if a value is configured.
    fn named_limit(&self, index: usize) -> Option<(&str, usize)> {
        let name = self.resources[index].limit.as_deref()?;
        Some((name, *self.parallelism.named.get(name)?))
    }

    /// Returns whether the maximum number of hosts are already running steps that share this resource's
    /// concurrency limit.
    fn is_limit_reached(&self, index: usize) -> bool {
        let Some((name, max_hosts)) = self.named_limit(index) else { return false };
        let running = self.resource_nodes().filter(|(node, other)| {
            *self.state(*node) == NodeState::Running && self.resources[*other].limit.as_deref() == Some(name)
        });
        let hosts: BTreeSet<&str> = running.map(|(_, other)| self.tasks[&other].host.as_str()).collect();
        hosts.len() >= max_hosts
    }

    /// Returns a batch for an idle host. It contains every step whose dependencies have finished or
    /// come earlier in the same batch.
    fn next_batch(&self, view: &View) -> Option<Work> {
        let waiting = self.resource_nodes().filter(|(node, _)| *self.state(*node) == NodeState::Waiting);
        let hosts: BTreeSet<&String> =
            waiting.filter_map(|(_, index)| Some(&self.tasks.get(&index)?.host)).collect();
        // Leaders go last, so that a change that fails elsewhere does not reach them.
        let leaders = GroupId::client_facing_leaders(view);
        let (last, first): (Vec<&String>, Vec<&String>) =
            hosts.into_iter().partition(|host| leaders.contains(host));
        first.into_iter().chain(last).filter(|host| !self.busy_hosts.contains(*host)).find_map(|host| {
            let steps = self.batch_steps(host, view);
            (!steps.is_empty()).then(|| Work::Batch { host: host.clone(), steps })
        })
    }

    fn batch_steps(&self, host: &str, view: &View) -> Vec<(usize, Vec<usize>)> {
        let mut steps: Vec<(usize, Vec<usize>)> = Vec::new();
        // Maps each graph node that this batch satisfies to the steps that its dependents must require.
        let mut in_batch: BTreeMap<NodeIndex, BTreeSet<usize>> = BTreeMap::new();
        for node in &self.graph.order {
            if *self.state(*node) != NodeState::Waiting {
                continue;
            }
            let mut requires = BTreeSet::new();
            let satisfied = self.graph.predecessors(*node).all(|(from, edge)| {
                if let Some(inherited) = in_batch.get(&from) {
                    // A soft dependency requires order but not success, and the batch script already
                    // preserves the order.
                    requires.extend(inherited.iter().copied().filter(|_| !edge.is_soft));
                    return true;
                }
                self.is_satisfied(from, edge, *node)
            });
            if !satisfied {
                continue;
            }
            match self.graph.dag[*node] {
                GraphNode::Gate(_) => {}
                GraphNode::Resource(index) if !self.needs_no_work(*node) => {
                    let first = steps.first().map(|(first, _)| *first);
                    if self.can_join_batch(index, host, first, view) {
                        steps.push((index, requires.into_iter().collect()));
                        // The dependents of a serial step, or of a step with a concurrency limit, go into a
                        // later batch. Other hosts can then run the step sooner.
                        if self.named_limit(index).is_none() && !self.ends_batch(index) {
                            in_batch.insert(*node, [index].into());
                        }
                    }
                }
                _ => drop(in_batch.insert(*node, requires)),
            }
        }
        steps
    }

    /// Returns whether the resource can run on `host` now, in a batch that starts with `first`.
    fn can_join_batch(&self, index: usize, host: &str, first: Option<usize>, view: &View) -> bool {
        // A change that must be confirmed over a new SSH connection gets its own batch, because the host
        // reverts the change unless the confirmation follows quickly.
        let same_confirm_mode = |first: usize| self.resources[first].confirm == self.resources[index].confirm;
        self.tasks.get(&index).is_some_and(|task| task.host == host)
            && first.is_none_or(same_confirm_mode)
            && !self.needs_reprobe(index)
            && self.rolling_group(index, view).is_none()
            && !self.is_limit_reached(index)
            && !self.must_wait_for_other_host(index, view)
            && !self.must_wait_for_notified_unit(index)
    }

    /// Returns whether the resource must be probed and assessed again before it is applied, because
    /// its facts depend on earlier steps or were unavailable.
    fn needs_reprobe(&self, index: usize) -> bool {
        let resource = &self.resources[index];
        // The host of a run-once step may have changed since planning, so the step is always probed
        // again.
        resource.once.is_some()
            || resource.kind.manage().is_diff_deferred()
            || self.tasks.get(&index).is_some_and(|task| task.is_unknown)
    }

    fn next_late_steps(&self, view: &View) -> Option<Work> {
        let late: Vec<usize> = self
            .resource_nodes()
            .filter(|(node, index)| self.is_ready(*node) && self.needs_reprobe(*index))
            .map(|(_, index)| index)
            .filter(|index| self.rolling_group(*index, view).is_none())
            .filter(|index| !self.is_limit_reached(*index) && !self.must_wait_for_other_host(*index, view))
            .filter(|index| !self.busy_hosts.contains(self.target_host(*index, view)))
            .collect();
        let host = self.target_host(*late.first()?, view).to_owned();
        let steps = late.into_iter().filter(|index| self.target_host(*index, view) == host).collect();
        Some(Work::Late { host, steps })
    }

    /// Returns the host that the resource runs on, which is the current leader for a step that runs
    /// once on the leader.
    fn target_host(&self, index: usize, view: &View) -> &str {
        let leader = self.resources[index].leader(view);
        leader.unwrap_or(&self.tasks[&index].host)
    }

    /// Returns the next change to a member of an already bootstrapped group. The leader's host normally
    /// goes last.
    fn next_rolling_step(&self, view: &View) -> Option<Work> {
        if self.is_rolling || self.is_disruption_running() {
            return None;
        }
        GroupId::all(view)
            .into_iter()
            .filter(|group| group.is_formed(view) && !self.is_group_stopped(*group, view))
            .find_map(|group| {
                let pending = self.pending_rolling_steps(group, view);
                // Steps that create members run before steps that only restart them.
                let creates_member = |index: usize| self.resources[index].makes_member();
                let is_creating = pending.iter().any(|(_, index)| creates_member(*index));
                let pending = || pending.iter().filter(|(_, index)| creates_member(*index) == is_creating);
                let host = |index: &usize| &self.tasks[index].host;
                let ready: Vec<usize> =
                    pending().filter(|(node, _)| self.is_ready(*node)).map(|(_, i)| *i).collect();
                let free = ready.iter().filter(|index| !self.busy_hosts.contains(host(index)));
                let first = group
                    .rolling_order(free.map(|index| host(index).clone()).collect(), view)
                    .into_iter()
                    .next()?;
                // The leader also waits for members whose steps are not ready yet. It does not wait
                // for members that are being removed, because their removal waits for the leader.
                let is_leaving = |index: &usize| matches!(self.resources[*index].kind, Kind::Gone(_));
                let can_precede = |other: &String| *other != first && !group.waits_for_leader(other, view);
                let others = || pending().filter(|(_, index)| can_precede(host(index)) && !is_leaving(index));
                let leader = group.leader_host(view);
                let is_leader = |host: &String| leader.as_ref() == Some(host);
                let waits_for_leader = group.waits_for_leader(&first, view);
                // An unhealthy member is repaired before any healthy member is interrupted.
                let is_healthy = |host: &String| group.is_member_healthy(host, None, view);
                let must_precede = |other| {
                    group.is_disrupted_last(&first, view)
                        || (waits_for_leader && is_leader(other))
                        || (is_healthy(&first) && !is_healthy(other))
                };
                if others().any(|(_, index)| must_precede(host(index))) {
                    return None;
                }
                let step = *ready.iter().find(|index| *host(index) == first)?;
                Some(Work::Roll { group, step })
            })
    }

    /// Returns the unfinished steps in the rolling update of `group`, as graph node and resource index.
    fn pending_rolling_steps(&self, group: GroupId, view: &View) -> Vec<(NodeIndex, usize)> {
        self.resource_nodes()
            .filter(|(node, _)| !self.state(*node).has_ended() && !self.needs_no_work(*node))
            .filter(|(_, index)| self.rolling_group(*index, view) == Some(group))
            .collect()
    }

    /// Returns the work that starts a group's members, once the step of every member is ready or
    /// can no longer run.
    pub(crate) fn next_formation(&self, view: &View) -> Option<Work> {
        GroupId::all(view).into_iter().find_map(|group| {
            if self.is_rolling || (group.is_formed(view) && !self.is_group_stopped(group, view)) {
                return None;
            }
            let is_member_unit = |index: usize| {
                matches!(self.resources[index].kind, Kind::Unit(_))
                    && !self.resources[index].guest
                    && self.rolling_group(index, view) == Some(group)
            };
            let members: Vec<(NodeIndex, usize)> =
                self.resource_nodes().filter(|(_, index)| is_member_unit(*index)).collect();
            let settled =
                members.iter().all(|(node, _)| self.is_ready(*node) || self.state(*node).has_ended());
            let steps: Vec<usize> =
                members.iter().filter(|(node, _)| self.is_ready(*node)).map(|(_, index)| *index).collect();
            let free = steps.iter().all(|step| !self.busy_hosts.contains(&self.tasks[step].host));
            (settled && free && !steps.is_empty()).then_some(Work::Form { group, steps })
        })
    }

    /// Returns whether the group has data but all of its members are stopped, with no other member
    /// changes pending. The members must then start together, because a single member would wait
    /// for the others.
    pub(crate) fn is_group_stopped(&self, group: GroupId, view: &View) -> bool {
        if !group.is_formed(view) || group.is_healthy(view) {
            return false;
        }
        let is_member = |resource: &Resource| {
            resource.group == Some(group) && resource.rolling && resource.makes_member()
        };
        let steps = self.resource_nodes().filter(|(_, index)| is_member(&self.resources[*index]));
        let (units, others): (Vec<_>, Vec<_>) =
            steps.partition(|(_, index)| matches!(self.resources[*index].kind, Kind::Unit(_)));
        let is_stopped = |(node, index): &(NodeIndex, usize)| {
            self.tasks.get(index).is_some_and(|task| task.starts_unit) && !self.state(*node).has_succeeded()
        };
        units.iter().any(is_stopped)
            && units.iter().all(|unit| is_stopped(unit) || !self.tasks.contains_key(&unit.1))
            && others.iter().all(|(_, index)| self.tasks.get(index).is_none_or(|task| !task.has_change))
    }

    /// Returns whether a change that must be confirmed over a new SSH connection has to wait, because a
    /// unit that it restarts or reloads cannot join the batch yet.
    ///
    /// The unit must load the change before the confirmation. Otherwise a power failure would
    /// activate an untested change after its revert timer was cancelled.
    pub(crate) fn must_wait_for_notified_unit(&self, index: usize) -> bool {
        self.resources[index].confirm
            && self.resource_nodes().find(|(_, other)| *other == index).is_some_and(|(node, _)| {
                let mut units = self.notified_units(index);
                units.any(|unit| self.is_blocked(unit, node))
            })
    }

    /// Returns whether the step's dependents must go into a later batch, which is the case for
    /// serial steps. A step that needs confirmation is exempt, because the units that it notifies
    /// must run in the same batch.
    pub(crate) fn ends_batch(&self, index: usize) -> bool {
        self.tasks.get(&index).is_some_and(|task| task.is_serial) && !self.resources[index].confirm
    }

    /// Returns the waiting units on the same host that the step notifies.
    fn notified_units(&self, index: usize) -> impl Iterator<Item = NodeIndex> {
        let step = &self.resources[index];
        let is_notified = |other: usize| match &self.resources[other].kind {
            Kind::Unit(unit) if self.resources[other].hosts == step.hosts => {
                let name = unit.full_name();
                step.notifies.iter().any(|(notified, _)| *notified == name)
            }
            _ => false,
        };
        self.resource_nodes()
            .filter(move |(node, other)| {
                is_notified(*other) && *self.state(*node) == NodeState::Waiting && !self.needs_no_work(*node)
            })
            .map(|(node, _)| node)
    }

    /// Returns whether `unit` has an unfinished dependency that neither depends on `change` nor can
    /// join its batch.
    fn is_blocked(&self, unit: NodeIndex, change: NodeIndex) -> bool {
        let (mut stack, mut seen) = (vec![unit], BTreeSet::new());
        while let Some(node) = stack.pop() {
            for (from, edge) in self.graph.predecessors(node) {
                let depends_on_change = || has_path_connecting(&self.graph.dag, change, from, None);
                if self.is_satisfied(from, edge, node) || !seen.insert(from) || depends_on_change() {
                    continue;
                }
                if !self.needs_no_work(from) && !self.needs_confirmation(from) {
                    return true;
                }
                stack.push(from);
            }
        }
        false
    }

    fn needs_confirmation(&self, node: NodeIndex) -> bool {
        matches!(self.graph.dag[node], GraphNode::Resource(index) if self.resources[index].confirm)
    }
}
