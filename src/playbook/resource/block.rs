//! The `block` resource: managed lines between two markers in a file that is otherwise unmanaged.

use serde::{Deserialize, Serialize};

use super::change::{ActualState, Change, Fields, fields};
use super::paths::parent_prerequisites;
use super::{
    Prerequisite, Removable, RemovalPolicy, RemovalStage, ResolveError, Resolver, ResourceKind, Script,
    sha256,
};
use crate::base::shell::quote;
use crate::facts::{Fact, Facts, Needs, View};
use crate::secrets::secret::Secret;

/// The start marker. Both markers must match those that `hac_block` writes.
const BEGIN: &str = "# BEGIN hacluster";
const END: &str = "# END hacluster";

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Block {
    pub path: String,
    #[serde(default)]
    pub template: Option<String>,
    /// The literal lines of the block.
    #[serde(default)]
    pub content: Option<String>,
    #[serde(skip)]
    pub text: Option<Secret>,
}

impl Block {
    /// Returns the lines between the markers in `text`, or `None` if there is no start marker.
    pub fn managed_lines(text: &str) -> Option<String> {
        let managed = text.lines().skip_while(|line| *line != BEGIN).skip(1).take_while(|line| *line != END);
        text.lines().any(|line| line == BEGIN).then(|| managed.map(|line| format!("{line}\n")).collect())
    }

    /// Returns whether a marker lacks its counterpart, so that the extent of the block is unknown.
    fn has_unbalanced_markers(text: &str) -> bool {
        let count = |marker: &str| text.lines().filter(|line| *line == marker).count();
        count(BEGIN) != count(END)
    }
}

impl ResourceKind for Block {
    fn name(&self) -> String {
        self.path.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.path]
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.contents.insert(self.path.clone());
    }

    fn desired_state(&self) -> Option<Fields> {
        let digest = self.text.as_ref().map(|text| sha256(text.expose()));
        Some(digest.map_or_default(|digest| fields([("content", &digest)])))
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        let path = &self.path;
        match host.contents.get(path) {
            None => ActualState::Unreadable(format!("{path} was not probed")),
            Some(Fact::Unreadable(why)) => ActualState::Unreadable(why.clone()),
            Some(Fact::Absent) => ActualState::Absent,
            Some(Fact::Present(text)) if Self::has_unbalanced_markers(text) => ActualState::Unreadable(
                format!("{path} has an unmatched `{BEGIN}` or `{END}` marker: fix the file on the node"),
            ),
            Some(Fact::Present(text)) => match Self::managed_lines(text) {
                Some(lines) => ActualState::Fields(fields([("content", &sha256(&lines))])),
                None => ActualState::Absent,
            },
        }
    }

    fn apply_script(&self, change: &Change) -> Script {
        let path = quote(&self.path);
        if matches!(change, Change::Remove) {
            return Script::new(format!("hac_block {path} </dev/null"));
        }
        let text = self.text.as_ref().map_or("", Secret::expose);
        Script::new(format!("printf %s {} | hac_block {path}", quote(text)))
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        let mut text = match (&self.template, &self.content) {
            (Some(name), _) => resolver.template(name)?,
            (None, content) => content.clone().unwrap_or_default(),
        };
        // The end marker must start on its own line.
        if !text.ends_with('\n') {
            text.push('\n');
        }
        self.text = Some(Secret::new(text));
        Ok(())
    }

    fn templates(&self) -> Vec<&str> {
        self.template.as_deref().into_iter().collect()
    }

    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        parent_prerequisites(&self.path)
    }
}

impl Removable for Block {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::InStage(RemovalStage::Objects)
    }
}
