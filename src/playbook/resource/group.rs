//! The `group` resource: a system group. Membership is managed by the `user` resource.

use serde::{Deserialize, Serialize};

use super::change::{ActualState, Change, Fields, fields};
use super::{Removable, RemovalPolicy, RemovalStage, ResourceKind, Script};
use crate::base::shell::quote;
use crate::facts::{Facts, Needs, View};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Group {
    pub name: String,
}

impl ResourceKind for Group {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.groups.insert(self.name.clone());
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([("exists", "yes")]))
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        ActualState::of(&host.groups, &self.name, |_| ActualState::Fields(fields([("exists", "yes")])))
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
