//! The `assert` resource: a read-only precondition that must hold on a host before dependent steps
//! run.

use serde::{Deserialize, Serialize};

use super::change::{ActualState, Change, Fields, fields};
use super::command::check_result;
use super::{Removable, RemovalPolicy, ResourceKind, Script};
use crate::facts::{Check, Facts, Needs, View};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Assert {
    #[serde(default)]
    pub name: String,
    /// A read-only check that succeeds if the precondition holds.
    pub check: Check,
    /// The message shown if the check fails, which states the problem and its fix.
    pub message: String,
    /// Whether a failure prevents all changes on all hosts.
    #[serde(default)]
    pub fatal: bool,
    /// Whether the check only reads files, so that `drift-check` can trust its result from the
    /// sandbox.
    #[serde(default)]
    pub sandboxed: Option<bool>,
}

impl ResourceKind for Assert {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn set_step_name(&mut self, step: &str) {
        if self.name.is_empty() {
            step.clone_into(&mut self.name);
        }
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.add_check(&self.check);
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([("holds", "yes")]))
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        match check_result(&self.check, host) {
            Ok(holds) => ActualState::Fields(fields([("holds", if holds { "yes" } else { "no" })])),
            Err(why) => ActualState::Unreadable(why),
        }
    }

    fn diff(&self, host: &Facts, _cluster: &View) -> Change {
        match check_result(&self.check, host) {
            Ok(true) => Change::None,
            Ok(false) => Change::Refused(self.message.clone()),
            Err(why) => Change::Unreadable(why),
        }
    }

    fn apply_script(&self, _change: &Change) -> Script {
        Script::new("false")
    }

    fn guard(&self) -> Option<(&Check, Option<bool>)> {
        Some((&self.check, self.sandboxed))
    }
}

impl Removable for Assert {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::Never
    }
}
