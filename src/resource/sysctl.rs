//! The `sysctl` resource: the runtime value of one kernel setting.
//!
//! A `file` resource from the same step makes the value persist across reboots.

use serde::{Deserialize, Serialize};

use super::change::{Change, Fields, Have, fields};
use super::{Manage, Removal, Retire, Script, Turn};
use crate::facts::{Fact, Facts, Needs, View};
use crate::shell::quote;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sysctl {
    pub key: String,
    pub value: String,
}

impl Sysctl {
    /// Returns the value with its whitespace collapsed, as the probe reports it.
    fn plain(&self) -> String {
        self.value.split_whitespace().collect::<Vec<_>>().join(" ")
    }
}

impl Manage for Sysctl {
    fn name(&self) -> String {
        self.key.clone()
    }

    fn paths(&self) -> Vec<&str> {
        Vec::new()
    }

    fn needs(&self, needs: &mut Needs) {
        needs.sysctls.insert(self.key.clone());
    }

    fn want(&self) -> Option<Fields> {
        Some(fields([("value", &self.plain())]))
    }

    fn have(&self, host: &Facts, _cluster: &View) -> Have {
        match host.sysctls.get(&self.key) {
            // A container shares its host's kernel and can set only `net.*`, so other keys count as
            // converged.
            _ if host.identity.container && !self.key.starts_with("net.") => {
                Have::Fields(fields([("value", &self.plain())]))
            }
            None => Have::Unreadable(format!("{} was not probed", self.key)),
            Some(Fact::Unreadable(why)) => Have::Unreadable(why.clone()),
            Some(Fact::Absent) => Have::Unreadable(format!("this kernel has no sysctl {}", self.key)),
            Some(Fact::Present(value)) => Have::Fields(fields([("value", value)])),
        }
    }

    fn apply(&self, _change: &Change) -> Script {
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

impl Retire for Sysctl {
    fn removal(&self) -> Removal {
        Removal::In(Turn::Things)
    }

    /// Returns `Absent` once the original value is restored. For an orphaned sysctl, `value` holds
    /// that original value.
    fn left(&self, host: &Facts, cluster: &View) -> Option<Have> {
        let back =
            matches!(self.have(host, cluster), Have::Fields(have) if Some(&have) == self.want().as_ref());
        back.then_some(Have::Absent)
    }
}
