//! The `group` resource: a system group. Membership is managed by the `user` resource.

use serde::{Deserialize, Serialize};

use super::change::{ActualState, Change, Fields, fields};
use super::{Removable, RemovalPolicy, RemovalStage, ResourceKind, Script};
use crate::base::shell::quote;
use crate::facts::{Fact, Facts, Needs, View};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Group {
    pub name: String,
}

impl ResourceKind for Group {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn paths(&self) -> Vec<&str> {
        Vec::new()
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.groups.insert(self.name.clone());
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([("exists", "yes")]))
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        match host.groups.get(&self.name) {
            None => ActualState::Unreadable(format!("{} was not probed", self.name)),
            Some(Fact::Unreadable(why)) => ActualState::Unreadable(why.clone()),
            Some(Fact::Absent) => ActualState::Absent,
            Some(Fact::Present(_)) => ActualState::Fields(fields([("exists", "yes")])),
        }
    }

    fn apply_script(&self, change: &Change) -> Script {
        if matches!(change, Change::Remove) {
            // `userdel` may already have removed the group together with the user of the same name.
            let name = quote(&self.name);
            return Script::new(format!("if getent group {name} >/dev/null; then groupdel {name}; fi"));
        }
        Script::new(format!("groupadd --system {}", quote(&self.name)))
    }
}

impl Removable for Group {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::InStage(RemovalStage::Groups)
    }
}
