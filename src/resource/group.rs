//! The `group` resource: a system group. Membership is managed by the `user` resource.

use serde::{Deserialize, Serialize};

use super::change::{Change, Fields, Have, fields};
use super::{Manage, Removal, Retire, Script, Turn};
use crate::facts::{Fact, Facts, Needs, View};
use crate::shell::quote;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Group {
    pub name: String,
}

impl Manage for Group {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn paths(&self) -> Vec<&str> {
        Vec::new()
    }

    fn needs(&self, needs: &mut Needs) {
        needs.groups.insert(self.name.clone());
    }

    fn want(&self) -> Option<Fields> {
        Some(fields([("exists", "yes")]))
    }

    fn have(&self, host: &Facts, _cluster: &View) -> Have {
        match host.groups.get(&self.name) {
            None => Have::Unreadable(format!("{} was not probed", self.name)),
            Some(Fact::Unreadable(why)) => Have::Unreadable(why.clone()),
            Some(Fact::Absent) => Have::Absent,
            Some(Fact::Present(_)) => Have::Fields(fields([("exists", "yes")])),
        }
    }

    fn apply(&self, change: &Change) -> Script {
        if matches!(change, Change::Remove) {
            // `userdel` may already have removed the group together with the user of the same name.
            let name = quote(&self.name);
            return Script::new(format!("if getent group {name} >/dev/null; then groupdel {name}; fi"));
        }
        Script::new(format!("groupadd --system {}", quote(&self.name)))
    }
}

impl Retire for Group {
    fn removal(&self) -> Removal {
        Removal::In(Turn::Groups)
    }
}
