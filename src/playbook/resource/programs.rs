//! The `programs` resource: the Python package for the nodes, and a link to it for each program of the node.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::change::{ActualState, Change, Fields, fields};
use super::{Prerequisite, Removable, RemovalPolicy, RemovalStage, ResourceKind, Script};
use crate::base::node_package::{FILES, HASH, LIBRARY};
use crate::base::shell::{quote, words};
use crate::facts::{Fact, Facts, Needs, View};

const PRINT_HASH: &str = include_str!("programs.pl");
const VERSION: &str = "version";

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Programs {
    /// The directory that holds each package under its hash.
    #[serde(default = "library")]
    pub path: String,
    /// The names of the links that the node's launchers use.
    #[serde(skip)]
    pub links: BTreeSet<String>,
}

fn library() -> String {
    LIBRARY.to_owned()
}

impl Programs {
    /// Returns the fields, given the hash of the package and the target of each link.
    fn fields<'a>(&self, hash: &str, target: impl Fn(&str) -> Option<&'a str>) -> Fields {
        let is_current = |link: &&String| target(link).and_then(|to| to.strip_prefix("../")) == Some(&HASH);
        let programs: Vec<&str> =
            self.links.iter().filter(is_current).filter_map(|link| link.split('-').next()).collect();
        fields([(VERSION, hash), ("programs", &programs.join(" "))])
    }

    fn link_path(&self, link: &str) -> String {
        format!("{}/programs/{link}", self.path)
    }
}

impl ResourceKind for Programs {
    fn name(&self) -> String {
        self.path.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.path]
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.add_perl_query(PRINT_HASH, &[format!("{}/{}", self.path, *HASH)]);
        needs.add_path(&self.path);
        self.links.iter().for_each(|link| needs.add_path(&self.link_path(link)));
    }

    fn desired_state(&self) -> Option<Fields> {
        let target = format!("../{}", *HASH);
        Some(self.fields(&HASH, |_| Some(&target)))
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        let target = |link: &str| host.paths.get(&self.link_path(link))?.present()?.target.as_deref();
        ActualState::of(&host.paths, &self.path, |_| match host.query_outputs.get(PRINT_HASH) {
            Some(Fact::Present(sum)) => {
                ActualState::Fields(self.fields(sum.get(..HASH.len()).unwrap_or("another"), target))
            }
            _ => ActualState::Unreadable(format!("{} could not be read", self.path)),
        })
    }

    fn apply_script(&self, change: &Change) -> Script {
        if matches!(change, Change::Remove) {
            return Script::new(format!(
                "cd {} && rm -rf programs {} && cd / && hac_rmdir {0}",
                quote(&self.path),
                "[0-9a-f]".repeat(HASH.len())
            ));
        }
        let mut files = String::from(":");
        if change.new_value(VERSION).is_some() {
            let directories: BTreeMap<_, _> = FILES.keys().filter_map(|path| path.rsplit_once('/')).collect();
            files = format!("mkdir -p {}", words(directories.into_keys()));
            files.extend(FILES.iter().map(|(path, text)| format!("\nprintf %s {} >{path}", quote(text))));
        }
        let arguments = words([&*self.path, &*HASH].into_iter().chain(self.links.iter().map(String::as_str)));
        Script::new(format!(
            "write_files() {{\n{files}\n}}\nset -- {arguments}\n{}",
            include_str!("programs.sh")
        ))
    }

    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        vec![("package:python3".to_owned(), "Python compiles the modules")]
    }
}

impl Removable for Programs {
    /// The commands that remove other resources may run the programs, which must go no later than Python.
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::InStage(RemovalStage::Packages)
    }
}
