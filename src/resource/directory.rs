//! The `directory` resource: a directory with a given mode and owner.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::change::{Change, Fields, Have, fields};
use super::paths::{owners, parents};
use super::retire::{other_type, some};
use super::{Joint, Manage, Prerequisite, Removal, Retire, Script, Turn, file};
use crate::facts::{Fact, Facts, Needs, PathType, View};
use crate::shell::{quote, words};

#[derive(Debug, Clone, Serialize, Deserialize)]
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

impl Manage for Directory {
    fn name(&self) -> String {
        self.path.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.path]
    }

    fn needs(&self, needs: &mut Needs) {
        needs.path(&self.path);
        if self.data {
            needs.entries.insert(self.path.clone());
        }
    }

    fn want(&self) -> Option<Fields> {
        Some(fields([
            ("group", &self.group),
            ("mode", &file::octal(&self.mode)),
            ("owner", &self.owner),
            ("type", "directory"),
        ]))
    }

    fn have(&self, host: &Facts, _cluster: &View) -> Have {
        match host.paths.get(&self.path) {
            None => Have::Unreadable(format!("{} was not probed", self.path)),
            Some(Fact::Unreadable(why)) => Have::Unreadable(why.clone()),
            Some(Fact::Absent) => Have::Absent,
            Some(Fact::Present(path)) => {
                let kind = if path.kind == PathType::Directory { "directory" } else { "something else" };
                Have::Fields(fields([
                    ("group", &path.group),
                    ("mode", &path.mode),
                    ("owner", &path.owner),
                    ("type", kind),
                ]))
            }
        }
    }

    fn apply(&self, change: &Change) -> Script {
        let path = quote(&self.path);
        if matches!(change, Change::Remove) {
            let remove = if self.data { "hac_erase" } else { "hac_rmdir" };
            return Script::new(format!("{remove} {path}"));
        }
        if change.to("type").is_some() && matches!(change, Change::Update(_)) {
            return Script::new(format!(
                "echo {path} exists and is not a directory: move or remove it first >&2\nexit 1"
            ));
        }
        // Use five digits, because with four `chmod` preserves a directory's setgid bit.
        let mode = format!("{:0>5}", self.mode);
        let arguments = words([&*self.path, &mode, &self.owner, &self.group]);
        Script::new(format!("hac_folder {arguments}"))
    }

    fn joint(&self, change: &Change) -> Option<Joint<'_>> {
        let place = [&*self.path, &self.mode, &self.owner, &self.group];
        matches!(change, Change::Create(_)).then_some(Joint::Create(place, None))
    }

    fn after(&self) -> Vec<Prerequisite> {
        parents(&self.path).into_iter().chain(owners(&self.owner, &self.group)).collect()
    }
}

impl Retire for Directory {
    fn removal(&self) -> Removal {
        if !self.data {
            return Removal::In(Turn::Directories);
        }
        let lost = self.path.clone();
        Removal::WithData { turn: Turn::Directories, why: "it holds data", lost }
    }

    fn left(&self, host: &Facts, _cluster: &View) -> Option<Have> {
        other_type(host, &self.path, PathType::Directory)
    }

    fn takes_along(&self) -> Option<&str> {
        Some(&self.path)
    }

    fn ask(&self, needs: &mut Needs) {
        if !self.data {
            needs.entries.insert(self.path.clone());
        }
    }

    /// Blocks the removal if the directory has entries that are not removed with it.
    fn kept_by(&self, with: &BTreeSet<String>, host: &Facts) -> Result<Option<String>, String> {
        if self.data {
            return Ok(None);
        }
        let names = match host.entries.get(&self.path) {
            Some(Fact::Present(names)) => names,
            Some(Fact::Absent) => return Ok(None),
            Some(Fact::Unreadable(why)) => return Err(why.clone()),
            None => return Err(format!("the contents of {} were not probed", self.path)),
        };
        let left: Vec<&str> =
            names.lines().filter(|name| !name.is_empty() && !with.contains(*name)).collect();
        Ok((!left.is_empty()).then(|| format!("it is not empty: {}", some(&left))))
    }
}
