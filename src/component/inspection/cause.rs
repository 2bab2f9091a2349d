//! Selects the likely cause of an incident. A cause is named only if an event supports it.

use serde::Serialize;

use super::availability::WatcherState;
use super::event::{EventKind, NodeEvent};
use super::timeline::Timeline;

/// The tolerance for a cause that is logged after its effect.
pub(super) const LOG_DELAY: f64 = 10.0;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Cause {
    #[serde(rename = "cause")]
    pub name: &'static str,
    pub summary: String,
    pub is_planned: bool,
}

impl Cause {
    fn fault(name: &'static str, summary: impl Into<String>) -> Self {
        Self { name, summary: summary.into(), is_planned: false }
    }

    fn planned(name: &'static str, summary: impl Into<String>) -> Self {
        Self { name, summary: summary.into(), is_planned: true }
    }

    fn partition(node: &str) -> Self {
        Self::fault("partition", format!("{node} was cut off from the other nodes"))
    }

    /// Returns the cause of an event that is an incident even without downtime.
    pub(super) fn of_fault(timeline: &Timeline, event: &NodeEvent) -> Option<Self> {
        if event.kind != EventKind::Crash {
            return Self::of_event(event);
        }
        let (start, primary) = (event.time, Some(event.node.as_str()));
        Interruption { timeline, horizon: start - LOG_DELAY, start, end: start + LOG_DELAY, primary }
            .node_fault()
    }

    /// Returns the cause that an event implies by itself.
    pub(super) fn of_event(event: &NodeEvent) -> Option<Self> {
        let NodeEvent { node, subject, text, .. } = event;
        Some(match event.kind {
            EventKind::PowerLoss => Self::fault("power_loss", format!("{node} lost power or was reset")),
            EventKind::Frozen => Self::fault("frozen", format!("{node} was frozen")),
            EventKind::DiskFull => Self::fault("disk_full", format!("a disk of {node} was full")),
            EventKind::IoError => {
                Self::fault("io_error", format!("the disk {subject} of {node} had I/O errors"))
            }
            EventKind::OomKill => Self::fault("oom_kill", format!("a process on {node} ran out of memory")),
            EventKind::Crash => {
                Self::fault("crash", format!("PostgreSQL on {node} crashed with signal {subject}"))
            }
            EventKind::QuorumLost => Self::fault("quorum_lost", "etcd lost its quorum"),
            EventKind::EtcdAlarm => Self::fault("etcd_alarm", text),
            EventKind::ClientsRefused => {
                Self::fault("clients_refused", format!("new clients could not connect to PostgreSQL: {text}"))
            }
            EventKind::PoolerRefused => {
                Self::fault("clients_refused", format!("new clients could not connect to the pooler: {text}"))
            }
            EventKind::PoolerPaused => Self::fault(
                "pooler_paused",
                "PgBouncer made its clients wait for a switchover that did not begin",
            ),
            EventKind::ReleaseFailed => Self::fault("bad_release", text),
            EventKind::ArchiveFailed if event.end() - event.time > 60.0 => {
                Self::fault("archive_gap", format!("{node} could not archive WAL"))
            }
            EventKind::Alert => Self::fault("alert", text),
            _ => return None,
        })
    }
}

/// A period without writes, or a promotion.
pub(super) struct Interruption<'a> {
    pub timeline: &'a Timeline,
    /// The earliest time of an event that can be the cause.
    pub horizon: f64,
    pub start: f64,
    pub end: f64,
    pub primary: Option<&'a str>,
}

impl Interruption<'_> {
    pub(super) fn cause(&self) -> Cause {
        let mut cause = self.first_cause();
        let is_other_halt = |event: &&NodeEvent| {
            let is_primary = Some(event.node.as_str()) == self.primary;
            event.time >= self.start - LOG_DELAY
                && match event.kind {
                    EventKind::PowerLoss => !(is_primary && cause.name == "power_loss"),
                    // A disk that hangs stops the recorder too.
                    EventKind::Frozen => !(is_primary && matches!(cause.name, "frozen" | "cannot_commit")),
                    _ => false,
                }
        };
        let others = self.timeline.between(self.start, self.end).filter(is_other_halt);
        let others: Vec<_> = others.filter_map(Cause::of_event).map(|other| other.summary).collect();
        cause.summary = [cause.summary].into_iter().chain(others).collect::<Vec<_>>().join(", and ");
        if let Some(alarm) =
            self.find(EventKind::EtcdAlarm, self.end).filter(|alarm| alarm.end() > self.start)
        {
            cause.summary = format!("{}, and {}", cause.summary, alarm.text);
        }
        cause
    }

    fn first_cause(&self) -> Cause {
        let refusal = || self.find(EventKind::ClientsRefused, self.end).and_then(Cause::of_event);
        let cause = self
            .commit_failure()
            .or_else(|| self.node_fault())
            .or_else(|| self.missing_vip())
            .or_else(|| self.operation())
            .or_else(|| self.fence())
            .or_else(|| self.lost_contact());
        cause.or_else(|| self.stop()).or_else(|| self.failed_service()).or_else(refusal).unwrap_or_else(
            || match self.primary {
                Some(node) if !self.timeline.is_reachable(node) => Cause::fault(
                    "unknown",
                    format!("{node} stopped responding; the cause is unknown while it is unreachable"),
                ),
                Some(node) if !self.timeline.has_journal(node, self.start) => Cause::fault(
                    "unknown",
                    format!("the cause is unknown, because the journal of {node} begins later"),
                ),
                _ => Cause::fault("unknown", "the cause is unknown"),
            },
        )
    }

    /// Finds an event of the primary, or of the whole cluster, that began by `latest`.
    fn find(&self, kind: EventKind, latest: f64) -> Option<&NodeEvent> {
        let is_related = |node: &str| node.is_empty() || Some(node) == self.primary;
        self.timeline
            .between(self.horizon, latest)
            .rfind(|event| event.kind == kind && is_related(&event.node))
    }

    fn at_start(&self, kind: EventKind) -> Option<&NodeEvent> {
        self.find(kind, (self.start + LOG_DELAY).min(self.end + 1.0))
    }

    fn commit_failure(&self) -> Option<Cause> {
        let NodeEvent { node, subject, .. } =
            self.find(EventKind::CannotCommit, self.start + 2.0).filter(|event| event.end() > self.start)?;
        Some(if subject.contains("disk is full") {
            Cause::fault("disk_full", format!("a disk of {node} was full"))
        } else {
            Cause::fault("cannot_commit", format!("the primary on {node} could not commit: {subject}"))
        })
    }

    fn missing_vip(&self) -> Option<Cause> {
        let NodeEvent { node, subject, .. } = self.find(EventKind::VipHandover, self.end)?;
        Some(Cause::fault("vip_lost", format!("{node} could not hold the VIP, and handed over to {subject}")))
    }

    /// Finds a failure of a service without which the primary loses the VIP.
    fn failed_service(&self) -> Option<Cause> {
        let units = ["keepalived.service", "hacluster-checker.service", "patroni.service"];
        let NodeEvent { node, subject, .. } =
            self.timeline.between(self.start - 2.0, self.end).find(|event| {
                event.kind == EventKind::UnitFailed
                    && Some(event.node.as_str()) == self.primary
                    && units.contains(&event.subject.as_str())
            })?;
        Some(Cause::fault("service_failed", format!("{subject} on {node} failed")))
    }

    fn node_fault(&self) -> Option<Cause> {
        use EventKind::{Crash, DiskFull, Frozen, IoError, NotRunning, OomCounter, OomKill, PowerLoss};
        let halt = [PowerLoss, Frozen]
            .into_iter()
            .filter_map(|kind| self.at_start(kind))
            .find(|event| event.end() > self.start);
        if let Some(event) = halt {
            return Cause::of_event(event);
        }
        let crash = self.at_start(Crash).or_else(|| self.at_start(NotRunning))?;
        let is_kill = crash.kind == NotRunning || crash.subject == "9";
        if is_kill && self.at_start(OomKill).or_else(|| self.at_start(OomCounter)).is_some() {
            return Some(Cause::fault("oom_kill", format!("a process on {} ran out of memory", crash.node)));
        }
        Cause::of_event(self.at_start(DiskFull).or_else(|| self.at_start(IoError)).unwrap_or(crash))
    }

    /// Returns the command that held the lock when the interruption began.
    pub(super) fn command(&self) -> Option<&str> {
        self.timeline.between(self.start - 2.0, self.start + 1.0).rev().find_map(|event| Some(event.run()?.1))
    }

    fn operation(&self) -> Option<Cause> {
        let is_requested = self.command().is_some_and(|command| command.starts_with("switchover"));
        if is_requested || self.at_start(EventKind::Switchover).is_some() {
            if let Some(event) =
                self.find(EventKind::HandBack, self.end + LOG_DELAY).filter(|event| event.time > self.start)
            {
                return Some(Cause::planned(
                    "hand_back",
                    format!("{} handed the primary role back to {}", event.node, event.subject),
                ));
            }
            let origin = self.command().map_or_default(|command| format!(" by the command `{command}`"));
            return Some(Cause::planned("switchover", format!("a planned switchover{origin}")));
        }
        match self.command()? {
            "restore" => Some(Cause::planned("restore", "a restore from a backup")),
            command
                if ["upgrade", "restart", "drill", "dr "].iter().any(|name| command.starts_with(name)) =>
            {
                Some(Cause::planned("operation", format!("a run of the command `{command}`")))
            }
            _ => None,
        }
    }

    /// Recognizes a partition that ended before the primary missed etcd. Its journal must rule out a power loss.
    fn fence(&self) -> Option<Cause> {
        let Self { timeline, start, .. } = *self;
        let node =
            self.primary.filter(|node| timeline.is_reachable(node) && timeline.has_journal(node, start))?;
        let mut events = timeline.between(start - 1.0, self.end + 1.0);
        let release = events.find(|event| event.kind == EventKind::Fenced && event.subject == node)?;
        let is_halt = |event: &NodeEvent| {
            event.node == node && matches!(event.kind, EventKind::PowerLoss | EventKind::Frozen)
        };
        (!timeline.between(release.time, release.time).any(is_halt)).then(|| Cause::partition(node))
    }

    fn lost_contact(&self) -> Option<Cause> {
        let Some(demotion) = self.find(EventKind::DcsLost, self.end) else {
            // The standbys can lose the primary a moment before a commit waits for them.
            let blocked = |time| self.timeline.node_in_state(WatcherState::Blocked, time);
            let node = blocked(self.start).or_else(|| blocked(self.start + 2.0))?;
            return Some(Cause::fault(
                "standby_lost",
                format!("commits on {node} waited for a synchronous standby"),
            ));
        };
        let NodeEvent { time, node, .. } = demotion;
        // Patroni logs the demotion again when it is complete, by which time the quorum can be back.
        let began = time.min(self.start);
        if let Some(loss) = self.find(EventKind::QuorumLost, *time).filter(|loss| loss.end() >= began) {
            return Cause::of_event(loss);
        }
        // The other members lost the primary while it still reached itself, or its etcd lost the other members.
        let is_cut_off = self.timeline.node_in_state(WatcherState::Primary, self.start + 2.0)
            == Some(node.as_str())
            || self.find(EventKind::EtcdLeaderLost, *time).is_some();
        Some(if is_cut_off {
            Cause::partition(node)
        } else {
            Cause::fault("lock_lost", format!("{node} could not renew its leader lock"))
        })
    }

    fn stop(&self) -> Option<Cause> {
        if let Some(NodeEvent { node, time, .. }) = self.at_start(EventKind::PatroniStopped) {
            return Some(match self.find(EventKind::Shutdown, time + 120.0) {
                Some(_) => Cause::planned("shutdown", format!("{node} was shut down")),
                None => Cause::planned("stopped", format!("Patroni was stopped on {node}")),
            });
        }
        let exit = || {
            Some(Cause::fault(
                "crash",
                format!("PostgreSQL on {} exited", self.at_start(EventKind::NotRunning)?.node),
            ))
        };
        self.at_start(EventKind::DiskFull).and_then(Cause::of_event).or_else(exit)
    }
}
