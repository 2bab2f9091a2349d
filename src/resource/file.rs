//! Owns the kind `file`: content, mode, owner. Must not know what the content
//! means.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::change::{Change, Fields, Have, fields};
use super::paths::{owners, parents};
use super::retire::other_type;
use super::{Joint, Manage, Prerequisite, Removal, ResolveError, Resolver, Retire, Script, Turn};
use crate::facts::{Fact, Facts, Needs, PathType, View};
use crate::lint::Lint;
use crate::secret::Secret;
use crate::shell::{quote, words};

/// Where systemd reads units that are no package's.
const UNITS: &str = "/etc/systemd/system/";
/// Bytes of a content that may stand in a batch twice: a batch lies in its host's memory.
const SMALL: usize = 16 << 10;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct File {
    pub path: String,
    /// Name of a template; it may read secrets and `host.facts`.
    #[serde(default)]
    pub template: Option<String>,
    /// The content itself, for a file of a line or two.
    #[serde(default)]
    pub content: Option<String>,
    #[serde(default = "root")]
    pub owner: String,
    #[serde(default = "root")]
    pub group: String,
    #[serde(default = "mode")]
    pub mode: String,
    /// The service's own checker; `%s` is the path of the new content.
    #[serde(default)]
    pub validate: Option<String>,
    /// Our own check of the content, by its format.
    #[serde(default)]
    pub lint: Option<Lint>,
    /// What its reader must read, by dotted name, whatever the values hold.
    #[serde(default)]
    pub holds: BTreeMap<String, String>,
    #[serde(default)]
    pub absent: bool,
    /// Takes over a file that is there and is not hacluster's.
    #[serde(default)]
    pub replaces: bool,
    /// Written where there is none. From then on its service writes it: only owner and
    /// mode are compared.
    #[serde(default)]
    pub seeded: bool,
    #[serde(skip)]
    pub text: Option<Secret>,
}

pub(super) fn root() -> String {
    "root".to_owned()
}

fn mode() -> String {
    "0644".to_owned()
}

impl File {
    /// A root-owned 0644 file with this content.
    pub fn literal(path: &str, content: &str) -> Self {
        Self {
            path: path.to_owned(),
            template: None,
            content: Some(content.to_owned()),
            owner: root(),
            group: root(),
            mode: mode(),
            validate: None,
            lint: None,
            holds: BTreeMap::new(),
            absent: false,
            replaces: false,
            seeded: false,
            text: None,
        }
    }
}

/// A mode as `stat` prints it: `644` is `0644`.
pub(super) fn octal(mode: &str) -> String {
    format!("{mode:0>4}")
}

/// Lower-case hex SHA-256.
pub(crate) fn sha256(text: &str) -> String {
    data_encoding::HEXLOWER.encode(&Sha256::digest(text.as_bytes()))
}

/// What lies at `path`, by the fields of a file.
pub(super) fn found(path: &str, host: &Facts) -> Have {
    match host.paths.get(path) {
        None => Have::Unreadable(format!("{path} was not asked for")),
        Some(Fact::Unreadable(why)) => Have::Unreadable(why.clone()),
        Some(Fact::Absent) => Have::Absent,
        Some(Fact::Present(there)) => {
            let kind = if there.kind == PathType::File { "file" } else { "something else" };
            let mut have = fields([
                ("group", &there.group),
                ("mode", &there.mode),
                ("owner", &there.owner),
                ("type", kind),
            ]);
            match host.hashes.get(path) {
                Some(Fact::Present(hash)) => have.insert("content".to_owned(), hash.clone()),
                Some(Fact::Unreadable(why)) => return Have::Unreadable(why.clone()),
                _ => None,
            };
            Have::Fields(have)
        }
    }
}

/// The fields of a wanted file besides its content.
pub(super) fn attributes(group: &str, mode: &str, owner: &str) -> Fields {
    fields([("group", group), ("mode", &octal(mode)), ("owner", owner), ("type", "file")])
}

/// Gives a file that stays as it is another owner and mode.
pub(super) fn own(path: &str, mode: &str, owner: &str, group: &str) -> Script {
    Script::new(format!("hac_own {}", words([path, mode, owner, group])))
}

impl Manage for File {
    fn name(&self) -> String {
        self.path.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.path]
    }

    fn needs(&self, needs: &mut Needs) {
        needs.file(&self.path);
    }

    fn want(&self) -> Option<Fields> {
        if self.absent {
            return None;
        }
        let mut want = attributes(&self.group, &self.mode, &self.owner);
        if self.seeded {
            return Some(want);
        }
        want.extend(self.text.as_ref().map(|text| ("content".to_owned(), sha256(text.expose()))));
        Some(want)
    }

    fn have(&self, host: &Facts, _cluster: &View) -> Have {
        match found(&self.path, host) {
            Have::Fields(mut fields) if self.seeded => {
                fields.remove("content");
                Have::Fields(fields)
            }
            have => have,
        }
    }

    fn apply(&self, change: &Change) -> Script {
        let path = quote(&self.path);
        if matches!(change, Change::Remove) {
            let reload = if self.path.starts_with(UNITS) { "\nsystemctl daemon-reload" } else { "" };
            return Script::new(format!("hac_drop {path}{reload}"));
        }
        if self.seeded && matches!(change, Change::Update(_)) {
            return own(&self.path, &self.mode, &self.owner, &self.group);
        }
        let text = self.text.as_ref().map_or("", Secret::expose);
        let arguments = words([&*self.path, &self.mode, &self.owner, &self.group]);
        let validate = self.validate.as_deref().map(quote).unwrap_or_default();
        Script::new(format!("printf %s {} | hac_put {arguments} {validate}", quote(text)))
    }

    fn joint(&self, change: &Change) -> Option<Joint<'_>> {
        let plain = self.validate.is_none() && !self.path.starts_with(UNITS);
        let content = self.text.as_ref().filter(|text| plain && text.expose().len() <= SMALL)?;
        let place = [&*self.path, &self.mode, &self.owner, &self.group];
        matches!(change, Change::Create(_)).then_some(Joint::Create(place, Some(content)))
    }

    fn resolve(&mut self, with: &dyn Resolver) -> Result<(), ResolveError> {
        let text = match (&self.template, &self.content) {
            (Some(name), _) => with.template(name)?,
            (None, Some(content)) => content.clone(),
            (None, None) => String::new(),
        };
        self.text = (!self.absent).then(|| Secret::new(text));
        Ok(())
    }

    fn templates(&self) -> Vec<&str> {
        self.template.as_deref().into_iter().collect()
    }

    fn after(&self) -> Vec<Prerequisite> {
        parents(&self.path).into_iter().chain(owners(&self.owner, &self.group)).collect()
    }
}

impl Retire for File {
    fn removal(&self) -> Removal {
        Removal::In(Turn::Things)
    }

    fn left(&self, host: &Facts, _cluster: &View) -> Option<Have> {
        other_type(host, &self.path, PathType::File)
    }
}
