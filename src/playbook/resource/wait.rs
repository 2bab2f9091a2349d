//! The `wait` resource: a read-only health check that must pass several times in a row before
//! dependent steps run.

use serde::{Deserialize, Serialize};

use super::change::{ActualState, Change, Fields, fields};
use super::{Removable, RemovalPolicy, ResourceKind, Script};
use crate::base::shell::quote;
use crate::facts::{Check, Fact, Facts, Needs, View};

/// The timeout of a single check, so that a hung check cannot block the wait indefinitely.
const CHECK_SECONDS: u32 = 10;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Wait {
    #[serde(default)]
    pub name: String,
    /// A read-only check that succeeds if the service is healthy.
    pub run: Check,
    /// Whether the check only reads files, so that `drift-check` can trust its result from the
    /// sandbox.
    #[serde(default)]
    pub sandboxed: Option<bool>,
    /// The number of consecutive times that the check must pass, half a second apart.
    #[serde(default = "success_threshold")]
    pub success_threshold: u32,
    /// The number of seconds after which the step fails.
    #[serde(default = "timeout", deserialize_with = "crate::base::duration::seconds")]
    pub timeout: u32,
}

fn success_threshold() -> u32 {
    2
}

fn timeout() -> u32 {
    60
}

impl Wait {
    /// Returns the script that polls `check`. The health checks between the steps of a rolling
    /// update (gates) use the same script.
    pub fn script(check: &str, times: u32, seconds: u32) -> Script {
        let check_seconds = seconds.clamp(1, CHECK_SECONDS);
        Script::new(format!("hac_wait {} {times} {seconds} {check_seconds}", quote(check)))
    }
}

impl ResourceKind for Wait {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn set_step_name(&mut self, step: &str) {
        if self.name.is_empty() {
            step.clone_into(&mut self.name);
        }
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.add_check(&self.run);
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([("healthy", "yes")]))
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        match host.checks.get(&*self.run) {
            None => ActualState::Unreadable("the health check was not run".to_owned()),
            Some(Fact::Unreadable(why)) => ActualState::Unreadable(why.clone()),
            Some(Fact::Present(0)) => ActualState::Fields(fields([("healthy", "yes")])),
            Some(Fact::Present(_) | Fact::Absent) => ActualState::Fields(fields([("healthy", "no")])),
        }
    }

    fn apply_script(&self, _change: &Change) -> Script {
        Self::script(&self.run, self.success_threshold, self.timeout)
    }

    fn guard(&self) -> Option<(&Check, Option<bool>)> {
        Some((&self.run, self.sandboxed))
    }

    fn is_diff_deferred(&self) -> bool {
        true
    }
}

impl Removable for Wait {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::Never
    }
}
