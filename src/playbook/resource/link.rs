//! The `link` resource: a symbolic link with a given target.

use serde::{Deserialize, Serialize};

use super::change::{ActualState, Change, Fields, fields};
use super::paths::parent_prerequisites;
use super::removable::absent_if_other_type;
use super::{Prerequisite, Removable, RemovalPolicy, RemovalStage, ResourceKind, Script};
use crate::base::shell::quote;
use crate::facts::{Facts, Needs, PathType, View};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Link {
    pub path: String,
    pub target: String,
    /// Whether to take over an existing link that hacluster does not manage.
    #[serde(default)]
    pub overwrite: bool,
}

impl ResourceKind for Link {
    fn name(&self) -> String {
        self.path.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.path]
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.add_path(&self.path);
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([("target", &self.target)]))
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        ActualState::of(&host.paths, &self.path, |path| {
            ActualState::Fields(fields([("target", path.target.as_deref().unwrap_or("no link"))]))
        })
    }

    fn apply_script(&self, change: &Change) -> Script {
        let (path, target) = (quote(&self.path), quote(&self.target));
        if matches!(change, Change::Remove) {
            return Script::new(format!("hac_drop {path}"));
        }
        Script::new(format!("hac_link {path} {target}"))
    }

    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        parent_prerequisites(&self.path)
    }
}

impl Removable for Link {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::InStage(RemovalStage::Objects)
    }

    fn state_to_remove(&self, host: &Facts, _cluster: &View) -> Option<ActualState> {
        absent_if_other_type(host, &self.path, PathType::Link)
    }
}
