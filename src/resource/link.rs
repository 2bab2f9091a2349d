//! The `link` resource: a symbolic link with a given target.

use serde::{Deserialize, Serialize};

use super::change::{Change, Fields, Have, fields};
use super::paths::parents;
use super::retire::other_type;
use super::{Manage, Prerequisite, Removal, Retire, Script, Turn};
use crate::facts::{Fact, Facts, Needs, PathType, View};
use crate::shell::quote;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Link {
    pub path: String,
    pub target: String,
    /// Whether to take over an existing link that hacluster does not manage.
    #[serde(default)]
    pub replaces: bool,
}

impl Manage for Link {
    fn name(&self) -> String {
        self.path.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.path]
    }

    fn needs(&self, needs: &mut Needs) {
        needs.path(&self.path);
    }

    fn want(&self) -> Option<Fields> {
        Some(fields([("target", &self.target)]))
    }

    fn have(&self, host: &Facts, _cluster: &View) -> Have {
        match host.paths.get(&self.path) {
            None => Have::Unreadable(format!("{} was not probed", self.path)),
            Some(Fact::Unreadable(why)) => Have::Unreadable(why.clone()),
            Some(Fact::Absent) => Have::Absent,
            Some(Fact::Present(path)) => {
                Have::Fields(fields([("target", path.target.as_deref().unwrap_or("no link"))]))
            }
        }
    }

    fn apply(&self, change: &Change) -> Script {
        let (path, target) = (quote(&self.path), quote(&self.target));
        if matches!(change, Change::Remove) {
            return Script::new(format!("hac_drop {path}"));
        }
        Script::new(format!("hac_link {path} {target}"))
    }

    fn after(&self) -> Vec<Prerequisite> {
        parents(&self.path)
    }
}

impl Retire for Link {
    fn removal(&self) -> Removal {
        Removal::In(Turn::Things)
    }

    fn left(&self, host: &Facts, _cluster: &View) -> Option<Have> {
        other_type(host, &self.path, PathType::Link)
    }
}
