//! Selects the next piece of work: which steps can share a batch, and in which order the members of
//! a group are changed.

use std::collections::{BTreeMap, BTreeSet};

use petgraph::graph::NodeIndex;

use super::schedule::Schedule;
use super::task::{State, Work};
use crate::facts::View;
use crate::graph::Node;
use crate::group::GroupId;
use crate::resource::Kind;

impl Schedule<'_> {
    /// Returns the group that orders and gates the resource, or `None` if it is scheduled as an
    /// ordinary step.
    pub(super) fn rolls(&self, index: usize, view: &View) -> Option<GroupId> {
        let resource = &self.resources[index];
        let group = resource.group.filter(|_| resource.rolling)?;
        if resource.guest {
            // A guest only follows the group's order, and its first start interrupts nothing.
            let disturbs = self.tasks.get(&index).is_some_and(|task| task.disturbs);
            return (disturbs && group.formed(view)).then_some(group);
        }
        (matches!(resource.kind, Kind::Unit(_)) || group.formed(view)).then_some(group)
    }

    /// Returns the next work that can start now, and marks it as running.
    pub(super) fn next(&mut self, view: &View) -> Option<Work> {
        let room = self.busy.len() < self.parallelism.hosts;
        let work = self
            .gate()
            .or_else(|| room.then(|| self.batch(view))?)
            .or_else(|| room.then(|| self.late(view))?)
            .or_else(|| self.form(view))
            .or_else(|| room.then(|| self.roll(view))?)?;
        match &work {
            Work::Batch { host, steps } => {
                self.busy.insert(host.clone());
                self.run(steps.iter().map(|(index, _)| *index));
            }
            Work::Late { host, steps } => {
                self.busy.insert(host.clone());
                for step in steps {
                    self.tasks.entry(*step).and_modify(|task| task.host.clone_from(host));
                }
                self.run(steps.iter().copied());
            }
            Work::Form { steps, .. } => {
                self.rolling = true;
                let hosts: Vec<String> = steps.iter().map(|step| self.tasks[step].host.clone()).collect();
                self.busy.extend(hosts);
                self.run(steps.iter().copied());
            }
            Work::Roll { step, .. } => {
                self.rolling = true;
                self.busy.insert(self.tasks[step].host.clone());
                self.run([*step]);
            }
            Work::Gate { node, .. } => self.states[*node] = State::Running,
        }
        Some(work)
    }

    fn run(&mut self, indices: impl IntoIterator<Item = usize>) {
        let indices: BTreeSet<usize> = indices.into_iter().collect();
        let nodes: Vec<NodeIndex> = self
            .resource_nodes()
            .filter(|(_, index)| indices.contains(index))
            .map(|(node, _)| node)
            .collect();
        for node in nodes {
            self.states[node.index()] = State::Running;
        }
    }

    fn gate(&self) -> Option<Work> {
        let mut nodes = self.graph.order.iter();
        nodes.find_map(|node| match self.graph.dag[*node] {
            Node::Gate(group) if self.ready(*node) => Some(Work::Gate { group, node: node.index() }),
            _ => None,
        })
    }

    /// Returns the name and the value of the resource's named limit, if a value is configured.
    fn cap(&self, index: usize) -> Option<(&str, usize)> {
        let name = self.resources[index].limit.as_deref()?;
        Some((name, *self.parallelism.named.get(name)?))
    }

    /// Returns whether the maximum number of hosts are already running steps with this resource's
    /// named limit.
    fn full(&self, index: usize) -> bool {
        let Some((name, most)) = self.cap(index) else { return false };
        let at_it = self.resource_nodes().filter(|(node, other)| {
            *self.state(*node) == State::Running && self.resources[*other].limit.as_deref() == Some(name)
        });
        let hosts: BTreeSet<&str> = at_it.map(|(_, other)| self.tasks[&other].host.as_str()).collect();
        hosts.len() >= most
    }

    /// Returns a batch for an idle host. It contains every step whose dependencies have finished or
    /// come earlier in the same batch.
    fn batch(&self, view: &View) -> Option<Work> {
        let waiting = self.resource_nodes().filter(|(node, _)| *self.state(*node) == State::Waiting);
        let hosts: BTreeSet<&String> =
            waiting.filter_map(|(_, index)| Some(&self.tasks.get(&index)?.host)).collect();
        // Leaders go last, so that a change that fails elsewhere does not reach them.
        let leaders = GroupId::serving(view);
        let (last, first): (Vec<&String>, Vec<&String>) =
            hosts.into_iter().partition(|host| leaders.contains(host));
        first.into_iter().chain(last).filter(|host| !self.busy.contains(*host)).find_map(|host| {
            let steps = self.collect(host, view);
            (!steps.is_empty()).then(|| Work::Batch { host: host.clone(), steps })
        })
    }

    fn collect(&self, host: &str, view: &View) -> Vec<(usize, Vec<usize>)> {
        let mut steps: Vec<(usize, Vec<usize>)> = Vec::new();
        // Maps each node that this batch satisfies to the steps that its dependents must require.
        let mut within: BTreeMap<NodeIndex, BTreeSet<usize>> = BTreeMap::new();
        for node in &self.graph.order {
            if *self.state(*node) != State::Waiting {
                continue;
            }
            let mut stands_on = BTreeSet::new();
            let satisfied = self.graph.predecessors(*node).all(|(from, edge)| {
                if let Some(on) = within.get(&from) {
                    // A soft edge only sets the order, which the script already preserves.
                    stands_on.extend(on.iter().copied().filter(|_| !edge.soft));
                    return true;
                }
                self.passed(from, edge, *node)
            });
            if !satisfied {
                continue;
            }
            match self.graph.dag[*node] {
                Node::Gate(_) => {}
                Node::Resource(index) if !self.needs_no_work(*node) => {
                    let first = steps.first().map(|(first, _)| *first);
                    if self.fits(index, host, first, view) {
                        steps.push((index, stands_on.into_iter().collect()));
                        // A limited or serial step is not followed by its dependents, so that other
                        // hosts get their turn sooner.
                        if self.cap(index).is_none() && !self.ends_turn(index) {
                            within.insert(*node, [index].into());
                        }
                    }
                }
                _ => drop(within.insert(*node, stands_on)),
            }
        }
        steps
    }

    /// Returns whether the resource can run on `host` now, in a batch that starts with `first`.
    fn fits(&self, index: usize, host: &str, first: Option<usize>, view: &View) -> bool {
        // Changes that need confirmation get their own batch, because their revert timer is short.
        let alike = |first: usize| self.resources[first].confirm == self.resources[index].confirm;
        self.tasks.get(&index).is_some_and(|task| task.host == host)
            && first.is_none_or(alike)
            && !self.reads_first(index)
            && self.rolls(index, view).is_none()
            && !self.full(index)
            && !self.taken(index, view)
            && !self.too_early(index)
    }

    /// Returns whether the resource must be probed and assessed again before it is applied, because
    /// its facts depend on earlier steps or were unavailable.
    fn reads_first(&self, index: usize) -> bool {
        let resource = &self.resources[index];
        // The host of a run-once step may have changed since planning, so it is probed there.
        resource.once.is_some()
            || resource.kind.manage().is_late()
            || self.tasks.get(&index).is_some_and(|task| task.unknown)
    }

    fn late(&self, view: &View) -> Option<Work> {
        let late: Vec<usize> = self
            .resource_nodes()
            .filter(|(node, index)| self.ready(*node) && self.reads_first(*index))
            .map(|(_, index)| index)
            .filter(|index| self.rolls(*index, view).is_none())
            .filter(|index| !self.full(*index) && !self.taken(*index, view))
            .filter(|index| !self.busy.contains(self.place(*index, view)))
            .collect();
        let host = self.place(*late.first()?, view).to_owned();
        let steps = late.into_iter().filter(|index| self.place(*index, view) == host).collect();
        Some(Work::Late { host, steps })
    }

    /// Returns the host that the resource runs on, which is the current leader for a step that runs
    /// once on the leader.
    fn place(&self, index: usize, view: &View) -> &str {
        let leader = self.resources[index].leader(view);
        leader.unwrap_or(&self.tasks[&index].host)
    }

    /// Returns the next change to a member of a formed group. The leader's host normally goes last.
    fn roll(&self, view: &View) -> Option<Work> {
        if self.rolling || self.disrupted() {
            return None;
        }
        GroupId::ALL.into_iter().filter(|group| group.formed(view) && !self.rests(*group, view)).find_map(
            |group| {
                let open: Vec<(NodeIndex, usize)> = self
                    .resource_nodes()
                    .filter(|(node, _)| !self.state(*node).ended() && !self.needs_no_work(*node))
                    .filter(|(_, index)| self.rolls(*index, view) == Some(group))
                    .collect();
                // Steps that create members run before steps that only restart them.
                let makes = |index: usize| self.resources[index].makes_member();
                let making = open.iter().any(|(_, index)| makes(*index));
                let open = || open.iter().filter(|(_, index)| makes(*index) == making);
                let host = |index: &usize| &self.tasks[index].host;
                let ready: Vec<usize> =
                    open().filter(|(node, _)| self.ready(*node)).map(|(_, i)| *i).collect();
                let free = ready.iter().filter(|index| !self.busy.contains(host(index)));
                let first =
                    group.order(free.map(|index| host(index).clone()).collect(), view).into_iter().next()?;
                // The leader also waits for members that are not ready yet. Departing members are
                // excluded, because they wait for all remaining members, including the leader.
                let leaves = |index: &usize| matches!(self.resources[*index].kind, Kind::Gone(_));
                let before = |other: &String| *other != first && !group.waits_for_leader(other, view);
                let others = || open().filter(|(_, index)| before(host(index)) && !leaves(index));
                let leader = group.leader_host(view);
                let leads = |host: &String| leader.as_ref() == Some(host);
                let waits = group.waits_for_leader(&first, view);
                // An unhealthy member is repaired before any healthy member is interrupted.
                let well = |host: &String| group.member_healthy(host, None, view);
                let sooner = |other| {
                    group.goes_last(&first, view) || (waits && leads(other)) || (well(&first) && !well(other))
                };
                if others().any(|(_, index)| sooner(host(index))) {
                    return None;
                }
                let step = *ready.iter().find(|index| *host(index) == first)?;
                Some(Work::Roll { group, step })
            },
        )
    }
}
