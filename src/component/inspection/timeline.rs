//! The events and the recorded states of all nodes on one clock.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use super::availability::{Availability, StateChange, WatcherState, on_local_clock, state_at};
use super::event::{EventKind, NodeEvent};

/// An etcd without a leader for a shorter time is only holding an election.
const ELECTION_SECONDS: f64 = 12.0;

#[derive(Debug, Default, Deserialize)]
pub(crate) struct NodeHistory {
    pub events: Vec<NodeEvent>,
    pub states: Vec<StateChange>,
}

#[derive(Debug, Default)]
pub(crate) struct Timeline {
    pub now: f64,
    /// The nodes that run Patroni.
    pub members: Vec<String>,
    /// The nodes that run etcd.
    pub voters: Vec<String>,
    /// The longest time between a failure of the primary and the promotion of a replica.
    pub failover_seconds: f64,
    pub events: Vec<NodeEvent>,
    /// The states of every node that responded.
    pub states: BTreeMap<String, Vec<StateChange>>,
}

impl Timeline {
    pub(crate) fn fill(&mut self, histories: BTreeMap<String, NodeHistory>, offsets: &BTreeMap<String, f64>) {
        for (node, history) in histories {
            let offset = offsets.get(&node).copied().unwrap_or_default();
            self.events.extend(history.events.into_iter().map(|event| NodeEvent {
                time: event.time - offset,
                until: event.until.map(|until| until - offset),
                node: node.clone(),
                text: event.describe(),
                ..event
            }));
            self.states.insert(node, on_local_clock(history.states, offset));
        }
        self.events.sort_by(|one, other| one.time.total_cmp(&other.time));
        self.merge_cluster_events();
        self.merge_alarms();
        self.end_commit_failures();
        self.events.extend(self.unlogged_promotions());
        self.events.extend(self.quorum_losses());
        self.events.sort_by(|one, other| one.time.total_cmp(&other.time));
    }

    /// Keeps one event for each run, alert and refusal, which several nodes record.
    fn merge_cluster_events(&mut self) {
        let mut latest = BTreeMap::<String, usize>::new();
        for event in std::mem::take(&mut self.events) {
            let is_run = matches!(event.kind, EventKind::Run | EventKind::RunEnded);
            if !is_run
                && !matches!(
                    event.kind,
                    EventKind::Alert | EventKind::ClientsRefused | EventKind::PoolerRefused
                )
            {
                self.events.push(event);
                continue;
            }
            match latest.get(&event.subject).map(|index| &mut self.events[*index]) {
                Some(first) if is_run || event.time <= first.end() + 30.0 => {
                    first.until = Some(first.end().max(event.end()));
                }
                _ => {
                    latest.insert(event.subject.clone(), self.events.len());
                    self.events.push(NodeEvent { node: String::new(), ..event });
                }
            }
        }
    }

    /// Turns the members' messages into one period for each etcd alarm.
    fn merge_alarms(&mut self) {
        let mut active = BTreeMap::<String, usize>::new();
        for event in std::mem::take(&mut self.events) {
            match event.kind {
                EventKind::EtcdAlarm if active.contains_key(&event.subject) => {}
                EventKind::EtcdAlarm => {
                    active.insert(event.subject.clone(), self.events.len());
                    self.events.push(NodeEvent { node: String::new(), until: Some(self.now), ..event });
                }
                EventKind::EtcdAlarmEnded => {
                    if let Some(index) = active.remove(&event.subject) {
                        self.events[index].until = Some(event.time);
                    }
                }
                _ => self.events.push(event),
            }
        }
    }

    /// Ends each period in which a primary could not commit. A check that was killed has not logged the end.
    fn end_commit_failures(&mut self) {
        let mut active = Vec::<usize>::new();
        for index in 0..self.events.len() {
            let NodeEvent { kind, node, time, .. } = self.events[index].clone();
            active.retain(|failure| {
                let is_own = self.events[*failure].node == node;
                let has_ended = kind == EventKind::Promoted
                    || (is_own
                        && matches!(
                            kind,
                            EventKind::CannotCommitEnded | EventKind::PowerLoss | EventKind::Shutdown
                        ));
                self.events[*failure].until = Some(if has_ended { time } else { self.now });
                !has_ended
            });
            if kind == EventKind::CannotCommit {
                self.events[index].until = Some(self.now);
                active.push(index);
            }
        }
        self.events.retain(|event| event.kind != EventKind::CannotCommitEnded);
    }

    /// Returns the promotions that only replicas logged, because the promoted node is unreachable or was reinstalled.
    fn unlogged_promotions(&self) -> Vec<NodeEvent> {
        let of_kind = |kind| self.events.iter().filter(move |event| event.kind == kind);
        let mut known: BTreeSet<&String> = of_kind(EventKind::Promoted).map(|event| &event.subject).collect();
        let infer = |switch: &NodeEvent| {
            let is_next = |event: &&NodeEvent| {
                event.node == switch.node && event.overlaps(switch.time, switch.time + 30.0)
            };
            let node = of_kind(EventKind::Following).find(is_next)?.subject.clone();
            let text = format!("became the primary, according to {}", switch.node);
            // A replica switches a moment after the promotion.
            let outage = self.availability(switch.time - ELECTION_SECONDS, switch.time).outages.pop();
            let time = outage.map_or(switch.time, |(_, end)| end - 0.1);
            (!self.has_journal(&node, time)).then(|| NodeEvent {
                time,
                node,
                text,
                kind: EventKind::Promoted,
                ..switch.clone()
            })
        };
        of_kind(EventKind::NewTimeline)
            .filter(|switch| known.insert(&switch.subject))
            .filter_map(infer)
            .collect()
    }

    pub(super) fn has_journal(&self, node: &str, time: f64) -> bool {
        let is_start = |event: &NodeEvent| event.kind == EventKind::JournalStart && event.node == node;
        self.is_reachable(node) && !self.between(time, f64::MAX).any(is_start)
    }

    /// Returns the periods in which no reachable etcd member had a leader.
    fn quorum_losses(&self) -> Vec<NodeEvent> {
        use EventKind::{EtcdLeader, EtcdLeaderLost, EtcdStopped, Frozen, PowerLoss, Shutdown};
        let mut with_leader: BTreeSet<&String> =
            self.voters.iter().filter(|node| self.has_journal(node, f64::MIN)).collect();
        let mut losses = Vec::<NodeEvent>::new();
        for event in self.events.iter().filter(|event| self.voters.contains(&event.node)) {
            if matches!(event.kind, EtcdLeader | EventKind::JournalStart) {
                with_leader.insert(&event.node);
                if let Some(loss) = losses.last_mut() {
                    loss.until = Some(loss.end().min(event.time));
                }
            } else if matches!(event.kind, EtcdLeaderLost | EtcdStopped | Frozen | PowerLoss | Shutdown)
                && with_leader.remove(&event.node)
                && with_leader.is_empty()
                // A member that resumes under the same leader logs nothing.
                && event.kind != Frozen
            {
                let (kind, text) = (EventKind::QuorumLost, "no etcd member had a leader".to_owned());
                losses.push(NodeEvent {
                    time: event.time,
                    until: Some(self.now),
                    kind,
                    text,
                    ..NodeEvent::default()
                });
            }
        }
        losses.retain(|loss| loss.end() - loss.time > ELECTION_SECONDS);
        losses
    }

    pub(crate) fn is_reachable(&self, node: &str) -> bool {
        self.states.contains_key(node)
    }

    pub(crate) fn availability(&self, since: f64, until: f64) -> Availability {
        let states = |node| self.states.get(node).map_or(&[][..], Vec::as_slice);
        let failures = self.events.iter().filter(|event| event.kind == EventKind::CannotCommit);
        let failures: Vec<_> = failures.map(|event| (event.time, event.end())).collect();
        Availability::measure(&self.members.iter().map(states).collect::<Vec<_>>(), &failures, since, until)
    }

    pub(super) fn between(&self, from: f64, to: f64) -> impl DoubleEndedIterator<Item = &NodeEvent> + Clone {
        self.events.iter().filter(move |event| event.overlaps(from, to))
    }

    pub(super) fn node_in_state(&self, state: WatcherState, time: f64) -> Option<&str> {
        self.states
            .iter()
            .find(|(_, changes)| state_at(changes, time).0 == state)
            .map(|(node, _)| node.as_str())
    }

    /// Returns the last node that was known as the primary before `time`.
    pub(super) fn primary_before(&self, time: f64) -> Option<&str> {
        let mut earlier = self.events.iter().rev().filter(|event| event.time < time);
        self.node_in_state(WatcherState::Primary, time - 1.0).or_else(|| {
            earlier.find_map(|event| match event.kind {
                EventKind::Following => Some(event.subject.as_str()),
                EventKind::Promoted => Some(event.node.as_str()),
                _ => None,
            })
        })
    }

    /// Returns the value of `synchronous_standby_names` before `time`, in the latest record of any member. Only the
    /// primary records that it has dropped its last standby.
    pub(super) fn standby_names_before(&self, time: f64) -> &str {
        use WatcherState::{Blocked, Primary, Up};
        let earlier = self
            .states
            .values()
            .flatten()
            .filter(|change| change.time < time - 2.0 && matches!(change.state, Up | Primary | Blocked));
        let last = earlier.max_by(|one, other| one.time.total_cmp(&other.time));
        last.map_or("", |change| &change.standbys)
    }
}
