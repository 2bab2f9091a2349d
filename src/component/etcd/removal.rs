//! Removal of an etcd member: it leaves the cluster, its unit stops, and its data is deleted.

use crate::base::shell::quote;
use crate::component::etcd::member::EtcdMember;
use crate::facts::{Facts, View};
use crate::playbook::resource::change::{ActualState, fields};
use crate::playbook::resource::{Removable, RemovalPolicy, RemovalStage, ResourceKind, Script};

impl EtcdMember {
    /// Returns the script that removes the member. The member leaves the cluster first, unless the
    /// whole cluster is being removed. Its unit may already be stopped and deleted while its data
    /// remains.
    pub(crate) fn removal_script(&self) -> Script {
        let deregister = || format!("{}etcd_leave {}\n", self.login_script(), quote(&self.name));
        let deregister = if self.last { String::new() } else { deregister() };
        let (unit, data) = (quote(&self.unit), quote(&self.data));
        let is_inactive = format!("[ \"$(systemctl show -p ActiveState --value {unit})\" = inactive ]");
        Script::new(format!("{deregister}{is_inactive} || systemctl stop {unit}\nhac_erase {data}/member"))
    }
}

impl Removable for EtcdMember {
    fn removal_policy(&self) -> RemovalPolicy {
        let lost = format!("etcd member {}", self.name);
        RemovalPolicy::WithData { stage: RemovalStage::Members, why: "it holds data", lost }
    }

    /// Returns the state that is left of the member: its data, or its entry in the member list.
    fn state_to_remove(&self, host: &Facts, cluster: &View) -> Option<ActualState> {
        Some(match self.actual_state(host, cluster) {
            ActualState::Absent if self.row(&cluster.services.etcd).is_some() => {
                ActualState::Fields(fields([("member", "has a vote")]))
            }
            other => other,
        })
    }

    fn prepare_removal(&mut self, last: bool) {
        self.last = last;
    }

    fn deregisters(&self) -> bool {
        true
    }
}
