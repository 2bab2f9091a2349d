//! The `sysctl` resource: the runtime value of one kernel setting.
//!
//! A `file` resource from the same step makes the value persist across reboots.

use serde::{Deserialize, Serialize};

use super::change::{ActualState, Change, Fields, fields};
use super::{Removable, RemovalPolicy, RemovalStage, ResourceKind, Script};
use crate::base::shell::quote;
use crate::facts::{Fact, Facts, Needs, View};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sysctl {
    pub key: String,
    pub value: String,
}

impl Sysctl {
    /// Returns the value with its whitespace collapsed, as the probe reports it.
    fn normalized_value(&self) -> String {
        self.value.split_whitespace().collect::<Vec<_>>().join(" ")
    }
}

impl ResourceKind for Sysctl {
    fn name(&self) -> String {
        self.key.clone()
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.sysctls.insert(self.key.clone());
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([("value", &self.normalized_value())]))
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        match host.sysctls.get(&self.key) {
            // A container shares its host's kernel and can set only `net.*`, so other keys count as
            // converged.
            _ if host.identity.container && !self.key.starts_with("net.") => {
                ActualState::Fields(fields([("value", &self.normalized_value())]))
            }
            None => ActualState::Unreadable(format!("{} was not probed", self.key)),
            Some(Fact::Unreadable(why)) => ActualState::Unreadable(why.clone()),
            Some(Fact::Absent) => ActualState::Unreadable(format!("this kernel has no sysctl {}", self.key)),
            Some(Fact::Present(value)) => ActualState::Fields(fields([("value", value)])),
        }
    }

    fn apply_script(&self, _change: &Change) -> Script {
        // Dots and slashes are swapped as in sysctl(8): `net.ipv4.conf.eth0/100.rp_filter` refers
        // to the interface eth0.100.
        let swap = |c| match c {
            '.' => '/',
            '/' => '.',
            c => c,
        };
        let path = format!("/proc/sys/{}", self.key.chars().map(swap).collect::<String>());
        Script::new(format!("printf '%s\\n' {} >{}", quote(&self.value), quote(&path)))
    }
}

impl Removable for Sysctl {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::InStage(RemovalStage::Objects)
    }

    /// Returns `Absent` once the original value is restored. For an orphaned sysctl, `value` holds
    /// that original value.
    fn state_to_remove(&self, host: &Facts, cluster: &View) -> Option<ActualState> {
        let is_restored = matches!(self.actual_state(host, cluster), ActualState::Fields(have) if Some(&have) == self.desired_state().as_ref());
        is_restored.then_some(ActualState::Absent)
    }
}
