//! The state that the cluster should be in, and the choice of the next step.

use std::collections::{BTreeMap, BTreeSet};

use rand::rngs::Xoshiro256PlusPlus;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};

use super::notifications::{Alert, FAILOVER, FAILOVER_LOOP};
use crate::command::Result;
use crate::lab::HOSTS;

const TAGS: [&str; 3] = ["1.0", "1.1", "1.2"];
const SECRETS: [&str; 6] = [
    "postgres-shop",
    "redis",
    "postgres.replication",
    "postgres.superuser",
    "etcd.root",
    "monitoring-password",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    ToggleFeature,
    Switchover,
    Release,
    Rotate,
    Kill,
    Boot,
    Interrupt,
    Patch,
    Replace,
    Restore,
    StopRepository,
    RepairRepository,
}

#[derive(Debug, Clone)]
pub enum Step {
    AddFeature(String),
    RemoveFeature(String),
    Switchover(&'static str),
    Release(&'static str),
    Rotate(&'static str),
    /// Cuts a host's power. It stays off during the following steps, until `Boot` or `Replace`.
    Kill(&'static str),
    Boot(&'static str),
    /// Kills a rolling restart after this many of its steps have started, and applies again.
    Interrupt(usize),
    Patch(&'static str),
    /// Reinstalls a host.
    Replace(&'static str),
    Restore,
    /// Stops the backup repository. It stays stopped until an `apply` or a reboot of the NAS.
    StopRepository,
    RepairRepository,
}

/// The facts about a step that its notifications are compared with.
#[derive(Default)]
pub struct StepEffects {
    /// The number of notifications that were delivered before the step.
    pub earlier_notifications: usize,
    pub earlier_faults: BTreeSet<Alert>,
    /// The primary that the step has taken down, if its failover must be reported.
    pub failed_primary: Option<String>,
    pub is_patch: bool,
}

pub struct Model {
    random: Xoshiro256PlusPlus,
    /// The kinds of the remaining steps.
    deck: Vec<Kind>,
    /// The inventory text of each optional feature.
    pub features: BTreeMap<String, String>,
    pub enabled: BTreeSet<String>,
    pub tag: &'static str,
    pub max_connections: u32,
    pub down: Option<&'static str>,
    pub is_repository_stopped: bool,
    /// The alerts that the faults so far justify. Any other notification is a false alarm.
    pub justified: BTreeSet<Alert>,
    failovers: usize,
    pub last_step: StepEffects,
    /// The number of rows that the database had after the last step.
    pub rows: u64,
    /// The value of a counter in Redis, which each step increments.
    pub counter: u64,
}

impl Model {
    pub fn new(seed: u64, kinds: &[Kind]) -> Result<Self> {
        let mut random = Xoshiro256PlusPlus::seed_from_u64(seed);
        let mut deck = kinds.to_vec();
        deck.shuffle(&mut random);
        Ok(Self {
            random,
            deck,
            features: toml::from_str(include_str!("features.toml")).map_err(|error| error.to_string())?,
            enabled: BTreeSet::new(),
            tag: TAGS[0],
            max_connections: 100,
            down: None,
            is_repository_stopped: false,
            justified: BTreeSet::new(),
            last_step: StepEffects::default(),
            failovers: 0,
            rows: 0,
            counter: 0,
        })
    }

    /// Returns every step with every argument, whether or not it is possible now.
    pub fn all_steps(&self) -> Vec<Step> {
        let on_host = [Step::Switchover, Step::Kill, Step::Boot, Step::Patch, Step::Replace];
        let mut steps = vec![Step::Restore, Step::StopRepository, Step::RepairRepository];
        steps.extend(on_host.into_iter().flat_map(|step| HOSTS.map(step)));
        steps.extend(self.features.keys().map(|name| self.toggle(name.clone())));
        steps.extend(TAGS.map(Step::Release));
        steps.extend(SECRETS.map(Step::Rotate));
        steps.extend((1..=HOSTS.len()).map(Step::Interrupt));
        steps
    }

    fn toggle(&self, feature: String) -> Step {
        if self.enabled.contains(&feature) { Step::RemoveFeature(feature) } else { Step::AddFeature(feature) }
    }

    pub fn running_hosts(&self) -> Vec<&'static str> {
        HOSTS.into_iter().filter(|host| self.down != Some(host)).collect()
    }

    pub fn has_repository(&self) -> bool {
        !self.is_repository_stopped && self.down != Some("nas")
    }

    pub fn add_failover(&mut self) {
        self.failovers += 1;
        self.justified.insert(Alert::new(FAILOVER, ""));
        if self.failovers >= 3 {
            self.justified.insert(Alert::new(FAILOVER_LOOP, ""));
        }
    }

    /// Returns the alerts that must be firing.
    pub fn faults(&self) -> BTreeSet<Alert> {
        let repository = self.is_repository_stopped.then(|| Alert::new("BackupRepositoryDown", "nas"));
        self.down.map(|host| Alert::new("NodeDown", host)).into_iter().chain(repository).collect()
    }

    /// Returns the first remaining step that is possible now. A repair whose fault has already ended becomes a
    /// switchover, so that the number of steps is fixed.
    pub fn draw(&mut self, primary: &str) -> Option<Step> {
        let kind = match self.deck.iter().position(|kind| self.is_possible(*kind)) {
            Some(index) => self.deck.remove(index),
            None if self.deck.is_empty() => return None,
            None if self.down.is_some() => Kind::Boot,
            None if self.is_repository_stopped => Kind::RepairRepository,
            None => self.deck.pop().map(|_| Kind::Switchover)?,
        };
        self.choose_arguments(kind, primary)
    }

    /// Returns a step of one of `kinds` that depends only on `seed`, and not on the earlier draws.
    pub fn sample(&mut self, seed: u64, kinds: &[Kind], primary: &str) -> Option<Step> {
        self.random = Xoshiro256PlusPlus::seed_from_u64(seed);
        self.deck.push(*kinds.choose(&mut self.random)?);
        self.draw(primary)
    }

    /// With a host down, a change that restarts a member of a quorum is refused by design.
    fn is_possible(&self, kind: Kind) -> bool {
        let is_whole = self.down.is_none();
        match kind {
            Kind::Switchover | Kind::Replace => true,
            Kind::Boot => !is_whole,
            Kind::StopRepository => self.has_repository(),
            Kind::RepairRepository => is_whole && self.is_repository_stopped,
            Kind::Restore | Kind::Patch => is_whole && self.has_repository(),
            Kind::ToggleFeature | Kind::Release | Kind::Rotate | Kind::Kill | Kind::Interrupt => is_whole,
        }
    }

    fn choose_arguments(&mut self, kind: Kind, primary: &str) -> Option<Step> {
        let replicas: Vec<_> = self.running_hosts().into_iter().filter(|host| *host != primary).collect();
        // Half of the faults hit the primary.
        let replica = *replicas.choose(&mut self.random)?;
        let victim = if self.random.random_bool(0.5) {
            HOSTS.into_iter().find(|host| *host == primary)?
        } else {
            replica
        };
        Some(match kind {
            Kind::ToggleFeature => {
                let name = (*self.features.keys().collect::<Vec<_>>().choose(&mut self.random)?).clone();
                self.toggle(name)
            }
            // With quorum commit, the NAS cannot be the primary.
            Kind::Switchover => {
                Step::Switchover([replica].into_iter().chain(replicas).find(|host| *host != "nas")?)
            }
            Kind::Release => {
                let others: Vec<_> = TAGS.into_iter().filter(|tag| *tag != self.tag).collect();
                Step::Release(others.choose(&mut self.random)?)
            }
            Kind::Rotate => Step::Rotate(SECRETS.choose(&mut self.random)?),
            Kind::Kill => Step::Kill(victim),
            Kind::Boot => Step::Boot(self.down?),
            Kind::Interrupt => Step::Interrupt(self.random.random_range(1..=HOSTS.len())),
            Kind::Patch => Step::Patch(victim),
            Kind::Replace => Step::Replace(self.down.unwrap_or(victim)),
            Kind::Restore => Step::Restore,
            Kind::StopRepository => Step::StopRepository,
            Kind::RepairRepository => Step::RepairRepository,
        })
    }
}
