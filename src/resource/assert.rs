//! The `assert` resource: a read-only precondition that must hold on a host before dependent steps
//! run.

use serde::{Deserialize, Serialize};

use super::change::{Change, Fields, Have, fields};
use super::command::passed;
use super::{Manage, Removal, Retire, Script};
use crate::facts::{Facts, Needs, View};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Assert {
    #[serde(default)]
    pub name: String,
    /// A read-only check that succeeds if the precondition holds.
    pub check: String,
    /// The message shown if the check fails, which states the problem and its fix.
    pub says: String,
    /// Whether a failure prevents all changes on all hosts.
    #[serde(default)]
    pub stops_all: bool,
    /// Whether the check only reads files, as for the guard of a `command`.
    #[serde(default)]
    pub confined: Option<bool>,
}

impl Manage for Assert {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn belongs_to(&mut self, step: &str) {
        step.clone_into(&mut self.name);
    }

    fn paths(&self) -> Vec<&str> {
        Vec::new()
    }

    fn needs(&self, needs: &mut Needs) {
        needs.checks.insert(self.check.clone());
    }

    fn want(&self) -> Option<Fields> {
        Some(fields([("holds", "yes")]))
    }

    fn have(&self, host: &Facts, _cluster: &View) -> Have {
        match passed(&self.check, host) {
            Ok(holds) => Have::Fields(fields([("holds", if holds { "yes" } else { "no" })])),
            Err(why) => Have::Unreadable(why),
        }
    }

    fn diff(&self, host: &Facts, _cluster: &View) -> Change {
        match passed(&self.check, host) {
            Ok(true) => Change::None,
            Ok(false) => Change::Refused(self.says.clone()),
            Err(why) => Change::Unreadable(why),
        }
    }

    fn apply(&self, _change: &Change) -> Script {
        Script::new("false")
    }

    fn guard(&self) -> Option<(&str, Option<bool>)> {
        Some((&self.check, self.confined))
    }
}

impl Retire for Assert {
    fn removal(&self) -> Removal {
        Removal::Never
    }
}
