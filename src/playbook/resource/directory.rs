//! The `directory` resource: a directory with a given mode and owner.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::change::{ActualState, Change, Fields, fields};
use super::ownership::Ownership;
use super::paths::{owner_prerequisites, parent_prerequisites};
use super::removable::{absent_if_other_type, summarize_names};
use super::{Prerequisite, Removable, RemovalPolicy, RemovalStage, ResourceKind, Script, file};
use crate::base::shell::{quote, words};
use crate::facts::{Fact, Facts, Needs, PathType, View};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Directory {
    pub path: String,
    #[serde(default = "file::root")]
    pub owner: String,
    #[serde(default = "file::root")]
    pub group: String,
    #[serde(default = "mode")]
    pub mode: String,
    /// Whether the directory holds data that cannot be recreated. If so, it is removed only if data
    /// loss is allowed.
    #[serde(default)]
    pub data: bool,
    /// Whether the user allowed hacluster to take over existing data in the directory.
    #[serde(skip)]
    pub adopted: bool,
}

impl Directory {
    /// Returns whether the directory has entries or could not be listed. `lost+found` is ignored
    /// because a new file system contains it.
    pub fn may_hold_data(&self, host: &Facts) -> bool {
        match host.entries.get(&self.path) {
            Some(Fact::Present(names)) => names.lines().any(|name| !matches!(name, "" | "lost+found")),
            Some(Fact::Absent) => false,
            Some(Fact::Unreadable(_)) | None => true,
        }
    }
}

fn mode() -> String {
    "0755".to_owned()
}

impl ResourceKind for Directory {
    fn name(&self) -> String {
        self.path.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.path]
    }

    fn add_needs(&self, needs: &mut Needs) {
        Ownership(&self.owner, &self.group).add_needs(needs);
        needs.add_path(&self.path);
        if self.data {
            needs.entries.insert(self.path.clone());
        }
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([
            ("group", &self.group),
            ("mode", &file::normalize_mode(&self.mode)),
            ("owner", &self.owner),
            ("type", "directory"),
        ]))
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        ActualState::of(&host.paths, &self.path, |path| {
            let kind = if path.kind == PathType::Directory { "directory" } else { "something else" };
            let wanted = Ownership(&self.owner, &self.group);
            ActualState::Fields(fields([
                ("group", wanted.actual_group(path, host)),
                ("mode", &path.mode),
                ("owner", wanted.actual_owner(path, host)),
                ("type", kind),
            ]))
        })
    }

    fn apply_script(&self, change: &Change) -> Script {
        let path = quote(&self.path);
        if matches!(change, Change::Remove) {
            let remove = if self.data { "hac_erase" } else { "hac_rmdir" };
            return Script::new(format!("{remove} {path}"));
        }
        if change.new_value("type").is_some() && matches!(change, Change::Update(_)) {
            return Script::new(format!(
                "echo {path} exists and is not a directory: move or remove it first >&2\nexit 1"
            ));
        }
        // Use five digits, because with four `chmod` preserves a directory's setgid bit.
        let mode = format!("{:0>5}", self.mode);
        let arguments = words([&*self.path, &mode, &self.owner, &self.group]);
        Script::new(format!("hac_folder {arguments}"))
    }

    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        parent_prerequisites(&self.path)
            .into_iter()
            .chain(owner_prerequisites(&self.owner, &self.group))
            .collect()
    }
}

impl Removable for Directory {
    fn removal_policy(&self) -> RemovalPolicy {
        if !self.data {
            return RemovalPolicy::InStage(RemovalStage::Directories);
        }
        let lost = self.path.clone();
        RemovalPolicy::WithData { stage: RemovalStage::Directories, why: "it is a data directory", lost }
    }

    fn state_to_remove(&self, host: &Facts, _cluster: &View) -> Option<ActualState> {
        absent_if_other_type(host, &self.path, PathType::Directory)
    }

    fn cascades_to(&self) -> Option<&str> {
        Some(&self.path)
    }

    fn add_removal_needs(&self, needs: &mut Needs) {
        if !self.data {
            needs.entries.insert(self.path.clone());
        }
    }

    /// Blocks the removal if the directory has entries that are not also due for removal.
    fn removal_blocker(
        &self,
        also_removed: &BTreeSet<String>,
        host: &Facts,
    ) -> Result<Option<String>, String> {
        if self.data {
            return Ok(None);
        }
        let names = match host.entries.get(&self.path) {
            Some(Fact::Present(names)) => names,
            Some(Fact::Absent) => return Ok(None),
            Some(Fact::Unreadable(why)) => return Err(why.clone()),
            None => return Err(format!("the contents of {} were not probed", self.path)),
        };
        let remaining: Vec<&str> =
            names.lines().filter(|name| !name.is_empty() && !also_removed.contains(*name)).collect();
        Ok((!remaining.is_empty()).then(|| format!("it is not empty: {}", summarize_names(&remaining))))
    }
}
