//! Orphaned resources, which are in a host's ledger but no longer in the configuration.

use std::collections::BTreeSet;

use super::change::{ActualState, Change, Fields};
use super::{Kind, Removable, RemovalPolicy, ResolveError, Resolver, ResourceKind, Script};
use crate::facts::{Facts, Needs, View};

/// The action to take for an orphaned resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OrphanAction {
    /// Remove the resource. `also_removed` names the objects that may be removed with it: directory
    /// entries, dependent packages or a user's databases.
    Remove { also_removed: BTreeSet<String> },
    /// Leave the resource on the host and stop managing it, for the given reason.
    Forget(String),
    /// Leave the resource on the host and in the ledger until its removal is allowed. The string is the
    /// reason for keeping it.
    Keep(String),
}

/// A resource that is no longer configured, and the action to take for it.
#[derive(Debug, Clone)]
pub struct Orphan {
    pub kind: Kind,
    /// The reason why the resource is no longer configured.
    pub reason: String,
    pub action: OrphanAction,
}

impl Orphan {
    /// Returns the reason why the resource is kept instead of removed. The reason depends only on
    /// facts, so it is known before a run.
    pub fn kept_reason(&self, host: &Facts) -> Option<String> {
        match &self.action {
            OrphanAction::Keep(why) => Some(why.clone()),
            OrphanAction::Remove { also_removed: with } => {
                self.kind.manage().removal_blocker(with, host).ok()?
            }
            OrphanAction::Forget(_) => None,
        }
    }

    /// Returns an error message if a fact that the removal depends on is unavailable.
    fn missing_fact_error(&self, host: &Facts) -> Option<String> {
        let OrphanAction::Remove { also_removed: with } = &self.action else { return None };
        self.kind.manage().removal_blocker(with, host).err()
    }
}

impl ResourceKind for Orphan {
    fn name(&self) -> String {
        self.kind.manage().name()
    }

    fn paths(&self) -> Vec<&str> {
        self.kind.manage().paths()
    }

    fn add_needs(&self, needs: &mut Needs) {
        self.kind.manage().add_needs(needs);
        if matches!(self.action, OrphanAction::Remove { .. }) {
            self.kind.manage().add_removal_needs(needs);
        }
    }

    fn desired_state(&self) -> Option<Fields> {
        None
    }

    fn actual_state(&self, host: &Facts, cluster: &View) -> ActualState {
        let kind = self.kind.manage();
        kind.state_to_remove(host, cluster).unwrap_or_else(|| kind.actual_state(host, cluster))
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        match (self.actual_state(host, cluster), &self.action) {
            (ActualState::Absent, _) | (_, OrphanAction::Keep(_)) => Change::None,
            (ActualState::Unreadable(why), _) => Change::Unreadable(why),
            (ActualState::Deferred(_) | ActualState::Fields(_), OrphanAction::Forget(why)) => {
                Change::Forget(why.clone())
            }
            (ActualState::Deferred(why), _) => Change::Late(why),
            (ActualState::Fields(_), OrphanAction::Remove { .. }) => match self.missing_fact_error(host) {
                Some(why) => Change::Unreadable(why),
                None if self.kept_reason(host).is_some() => Change::None,
                None => Change::Remove,
            },
        }
    }

    fn apply_script(&self, change: &Change) -> Script {
        let OrphanAction::Remove { also_removed: with } = &self.action else { return Script::new(":") };
        let kind = self.kind.manage();
        kind.custom_removal_script(with).unwrap_or_else(|| kind.apply_script(change))
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        let must_resolve =
            matches!(self.action, OrphanAction::Remove { .. }) && self.kind.manage().deregisters();
        if must_resolve { self.kind.manage_mut().resolve(resolver) } else { Ok(()) }
    }
}

impl Removable for Orphan {
    fn shared_store(&self) -> Option<&'static str> {
        self.kind.manage().shared_store()
    }

    fn removal_policy(&self) -> RemovalPolicy {
        self.kind.manage().removal_policy()
    }
}
