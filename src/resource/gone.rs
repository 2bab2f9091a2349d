//! Orphaned resources, which are in a host's ledger but no longer in the configuration.

use std::collections::BTreeSet;

use super::change::{Change, Fields, Have};
use super::{Kind, Manage, Removal, ResolveError, Resolver, Retire, Script};
use crate::facts::{Facts, Needs, View};

/// The action to take for an orphaned resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fate {
    /// Remove the resource. `also_removed` names the objects that may be removed with it: directory
    /// entries, dependent packages or a user's databases.
    Removed { with: BTreeSet<String> },
    /// Leave the resource on the host and stop managing it, for the given reason.
    Forgotten(String),
    /// Leave the resource on the host and in the ledger until its removal is allowed, for the given
    /// reason.
    Kept(String),
}

/// A resource that is no longer configured, and the action to take for it.
#[derive(Debug, Clone)]
pub struct Gone {
    pub kind: Kind,
    /// The reason why the resource is no longer configured.
    pub reason: String,
    pub fate: Fate,
}

impl Gone {
    /// Returns the reason why the resource is kept instead of removed. The reason depends only on
    /// facts, so it is known before a run.
    pub fn stays(&self, host: &Facts) -> Option<String> {
        match &self.fate {
            Fate::Kept(why) => Some(why.clone()),
            Fate::Removed { with } => self.kind.manage().kept_by(with, host).ok()?,
            Fate::Forgotten(_) => None,
        }
    }

    /// Returns an error message if a fact that the removal depends on is unavailable.
    fn unknown(&self, host: &Facts) -> Option<String> {
        let Fate::Removed { with } = &self.fate else { return None };
        self.kind.manage().kept_by(with, host).err()
    }
}

impl Manage for Gone {
    fn name(&self) -> String {
        self.kind.manage().name()
    }

    fn paths(&self) -> Vec<&str> {
        self.kind.manage().paths()
    }

    fn needs(&self, needs: &mut Needs) {
        self.kind.manage().needs(needs);
        if matches!(self.fate, Fate::Removed { .. }) {
            self.kind.manage().ask(needs);
        }
    }

    fn want(&self) -> Option<Fields> {
        None
    }

    fn have(&self, host: &Facts, cluster: &View) -> Have {
        let kind = self.kind.manage();
        kind.left(host, cluster).unwrap_or_else(|| kind.have(host, cluster))
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        match (self.have(host, cluster), &self.fate) {
            (Have::Absent, _) | (_, Fate::Kept(_)) => Change::None,
            (Have::Unreadable(why), _) => Change::Unreadable(why),
            (Have::Late(_) | Have::Fields(_), Fate::Forgotten(why)) => Change::Forget(why.clone()),
            (Have::Late(why), _) => Change::Late(why),
            (Have::Fields(_), Fate::Removed { .. }) => match self.unknown(host) {
                Some(why) => Change::Unreadable(why),
                None if self.stays(host).is_some() => Change::None,
                None => Change::Remove,
            },
        }
    }

    fn apply(&self, change: &Change) -> Script {
        let Fate::Removed { with } = &self.fate else { return Script::new(":") };
        let kind = self.kind.manage();
        kind.remove(with).unwrap_or_else(|| kind.apply(change))
    }

    fn resolve(&mut self, with: &dyn Resolver) -> Result<(), ResolveError> {
        let goes = matches!(self.fate, Fate::Removed { .. }) && self.kind.manage().says_goodbye();
        if goes { self.kind.manage_mut().resolve(with) } else { Ok(()) }
    }
}

impl Retire for Gone {
    fn shared_in(&self) -> Option<&'static str> {
        self.kind.manage().shared_in()
    }

    fn removal(&self) -> Removal {
        self.kind.manage().removal()
    }
}
