//! The `file` resource: a regular file with a given content, mode and owner.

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

/// The directory from which systemd reads units that do not belong to a package.
const UNITS: &str = "/etc/systemd/system/";
/// The maximum size of a file in a bulk operation. Its content appears in the batch twice, and the
/// host keeps the batch in memory.
const SMALL: usize = 16 << 10;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct File {
    pub path: String,
    /// The name of a template, which may read secrets and `host.facts`.
    #[serde(default)]
    pub template: Option<String>,
    /// The literal content, for a file of a line or two.
    #[serde(default)]
    pub content: Option<String>,
    #[serde(default = "root")]
    pub owner: String,
    #[serde(default = "root")]
    pub group: String,
    #[serde(default = "mode")]
    pub mode: String,
    /// The service's own validation command, in which `%s` is the path of the new content.
    #[serde(default)]
    pub validate: Option<String>,
    /// The built-in check for the content's format.
    #[serde(default)]
    pub lint: Option<Lint>,
    /// The values, by dotted name, that parsing the content must yield, whatever characters they
    /// contain.
    #[serde(default)]
    pub holds: BTreeMap<String, String>,
    #[serde(default)]
    pub absent: bool,
    /// Whether to take over an existing file that hacluster does not manage.
    #[serde(default)]
    pub replaces: bool,
    /// Whether the file is written only if it is missing. Its service maintains the content
    /// afterwards, so only the owner and mode are compared.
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
    /// Creates a file resource with the given content, owned by root and with mode 0644.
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

/// Pads a mode to four digits, as the probe reports it: `644` becomes `0644`.
pub(super) fn octal(mode: &str) -> String {
    format!("{mode:0>4}")
}

/// Returns the SHA-256 of `text` in lower-case hex.
pub(crate) fn sha256(text: &str) -> String {
    data_encoding::HEXLOWER.encode(&Sha256::digest(text.as_bytes()))
}

/// Returns the actual state of `path`, with the fields of a file.
pub(super) fn found(path: &str, host: &Facts) -> Have {
    match host.paths.get(path) {
        None => Have::Unreadable(format!("{path} was not probed")),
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

/// Returns the desired fields of a file, except for its content.
pub(super) fn attributes(group: &str, mode: &str, owner: &str) -> Fields {
    fields([("group", group), ("mode", &octal(mode)), ("owner", owner), ("type", "file")])
}

/// Returns a script that sets a file's owner and mode without changing its content.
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
