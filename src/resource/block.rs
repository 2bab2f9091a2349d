//! The `block` resource: managed lines between two markers in a file that is otherwise unmanaged.

use serde::{Deserialize, Serialize};

use super::change::{Change, Fields, Have, fields};
use super::paths::parents;
use super::{Manage, Prerequisite, Removal, ResolveError, Resolver, Retire, Script, Turn, sha256};
use crate::facts::{Fact, Facts, Needs, View};
use crate::secret::Secret;
use crate::shell::quote;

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
    pub fn lines(text: &str) -> Option<String> {
        let own = text.lines().skip_while(|line| *line != BEGIN).skip(1).take_while(|line| *line != END);
        text.lines().any(|line| line == BEGIN).then(|| own.map(|line| format!("{line}\n")).collect())
    }

    /// Returns whether a marker lacks its counterpart, so that the extent of the block is unknown.
    fn is_torn(text: &str) -> bool {
        let count = |mark: &str| text.lines().filter(|line| *line == mark).count();
        count(BEGIN) != count(END)
    }
}

impl Manage for Block {
    fn name(&self) -> String {
        self.path.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.path]
    }

    fn needs(&self, needs: &mut Needs) {
        needs.contents.insert(self.path.clone());
    }

    fn want(&self) -> Option<Fields> {
        let digest = self.text.as_ref().map(|text| sha256(text.expose()));
        Some(digest.map(|digest| fields([("content", &digest)])).unwrap_or_default())
    }

    fn have(&self, host: &Facts, _cluster: &View) -> Have {
        let path = &self.path;
        match host.contents.get(path) {
            None => Have::Unreadable(format!("{path} was not probed")),
            Some(Fact::Unreadable(why)) => Have::Unreadable(why.clone()),
            Some(Fact::Absent) => Have::Absent,
            Some(Fact::Present(text)) if Self::is_torn(text) => Have::Unreadable(format!(
                "{path} has an unmatched `{BEGIN}` or `{END}` marker: fix the file on the host"
            )),
            Some(Fact::Present(text)) => match Self::lines(text) {
                Some(lines) => Have::Fields(fields([("content", &sha256(&lines))])),
                None => Have::Absent,
            },
        }
    }

    fn apply(&self, change: &Change) -> Script {
        let path = quote(&self.path);
        if matches!(change, Change::Remove) {
            return Script::new(format!("hac_block {path} </dev/null"));
        }
        let text = self.text.as_ref().map_or("", Secret::expose);
        Script::new(format!("printf %s {} | hac_block {path}", quote(text)))
    }

    fn resolve(&mut self, with: &dyn Resolver) -> Result<(), ResolveError> {
        let mut text = match (&self.template, &self.content) {
            (Some(name), _) => with.template(name)?,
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

    fn after(&self) -> Vec<Prerequisite> {
        parents(&self.path)
    }
}

impl Retire for Block {
    fn removal(&self) -> Removal {
        Removal::In(Turn::Things)
    }
}
