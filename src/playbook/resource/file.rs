//! The `file` resource: a regular file with a given content, mode and owner.

use std::collections::{BTreeMap, BTreeSet};

use data_encoding::{BASE64, HEXLOWER};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::change::{ActualState, Change, Fields, fields};
use super::comments::{differ_only_in_comments, has_line_comments, prints_in_comments};
use super::ownership::Ownership;
use super::paths::{owner_prerequisites, parent_prerequisites};
use super::removable::absent_if_other_type;
use super::{
    Prerequisite, Removable, RemovalPolicy, RemovalStage, ResolveError, Resolver, ResourceKind, Script,
};
use crate::base::node_package::{has_module, module_name};
use crate::base::shell::{quote, words};
use crate::facts::{Fact, Facts, Needs, PathType, View};
use crate::playbook::lint::Lint;
use crate::secrets::secret::Secret;

/// The directory from which systemd reads units that do not belong to a package.
const SYSTEMD_UNIT_DIR: &str = "/etc/systemd/system/";

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct File {
    pub path: String,
    /// The name of a template, which may read secrets and `host.facts`.
    #[serde(default)]
    pub template: Option<String>,
    /// The literal content, for a file of a line or two.
    #[serde(default)]
    pub content: Option<String>,
    /// The program of the node package that this file launches.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program: Option<String>,
    #[serde(default = "root")]
    pub owner: String,
    #[serde(default = "root")]
    pub group: String,
    #[serde(default = "mode")]
    pub mode: String,
    /// The service's own validation command, in which `%s` is the path of the new content.
    #[serde(default)]
    pub validate: Option<String>,
    /// The command that runs before the file is removed because its step is gone. The host then keeps no copy of
    /// the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_remove: Option<String>,
    /// Whether the file stays on the host when its step is gone.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep: bool,
    /// The built-in check for the content's format.
    #[serde(default)]
    pub lint: Option<Lint>,
    /// The values, by dotted name, that parsing the content must yield, whatever characters they
    /// contain.
    #[serde(default)]
    pub expect: BTreeMap<String, String>,
    #[serde(default)]
    pub absent: bool,
    /// Whether to take over an existing file that hacluster does not manage.
    #[serde(default)]
    pub overwrite: bool,
    /// Whether the file is written only if it is missing. Its service maintains the content
    /// afterwards, so only the owner and mode are compared.
    #[serde(default)]
    pub create_only: bool,
    /// Whether the content is Base64, which the node decodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub base64: bool,
    /// The name of a value from another node, which the template reads as `observed`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed: Option<String>,
    #[serde(skip)]
    pub text: Option<Secret>,
    /// Whether the planned change affects only comments, so that no unit is notified.
    #[serde(skip)]
    pub changes_only_comments: bool,
}

pub(super) fn root() -> String {
    "root".to_owned()
}

fn mode() -> String {
    "0644".to_owned()
}

impl File {
    fn removal_commands(&self) -> String {
        let reload = if self.path.starts_with(SYSTEMD_UNIT_DIR) { "\nsystemctl daemon-reload" } else { "" };
        format!("hac_drop {}{reload}", quote(&self.path))
    }

    /// Creates a file resource with the given content, owned by root and with mode 0644.
    pub fn literal(path: &str, content: &str) -> Self {
        Self {
            path: path.to_owned(),
            template: None,
            content: Some(content.to_owned()),
            program: None,
            owner: root(),
            group: root(),
            mode: mode(),
            validate: None,
            on_remove: None,
            keep: false,
            lint: None,
            expect: BTreeMap::new(),
            absent: false,
            overwrite: false,
            create_only: false,
            base64: false,
            observed: None,
            text: None,
            changes_only_comments: false,
        }
    }

    /// If the file is a launcher, lets the probe run its program.
    pub(crate) fn add_launcher(&self, needs: &mut Needs) {
        needs
            .launchers
            .extend(self.program.as_deref().map(|program| (self.path.clone(), module_name(program))));
    }

    pub fn can_have_comments(&self) -> bool {
        self.template.is_some() && !self.create_only && !self.base64 && has_line_comments(&self.path)
    }

    /// Returns the SHA-256 of the file that the node writes for `text`.
    fn content_hash(&self, text: &str) -> String {
        if !self.base64 {
            return sha256(text);
        }
        // `resolve` has checked the encoding.
        HEXLOWER.encode(&Sha256::digest(BASE64.decode(text.as_bytes()).unwrap_or_default()))
    }

    /// Sets `changes_only_comments`. `template` is the source of the file's template, and `is_literal` returns
    /// whether any template has a line verbatim.
    pub fn classify_change(
        &mut self,
        change: &Change,
        host: &Facts,
        template: &str,
        is_literal: impl Fn(&str) -> bool,
    ) {
        let (Change::Update(fields), Some(Fact::Present(old)), Some(new)) =
            (change, host.contents.get(&self.path), &self.text)
        else {
            return;
        };
        // The hash shows that the content is complete, and from the latest probe.
        self.changes_only_comments = self.can_have_comments()
            && !prints_in_comments(template)
            && matches!(&fields[..], [field] if field.name == "content" && field.from == sha256(old))
            && differ_only_in_comments(&self.path, old, new.expose(), is_literal);
    }
}

/// Pads a mode to four digits, as the probe reports it: `644` becomes `0644`.
pub(super) fn normalize_mode(mode: &str) -> String {
    format!("{mode:0>4}")
}

/// Returns the SHA-256 of `text` in lower-case hex.
pub(crate) fn sha256(text: &str) -> String {
    HEXLOWER.encode(&Sha256::digest(text.as_bytes()))
}

/// Returns the actual state of `path`, with the fields of a file.
pub(super) fn actual_file_state(path: &str, wanted: Ownership<'_>, host: &Facts) -> ActualState {
    ActualState::of(&host.paths, path, |metadata| {
        let kind = if metadata.kind == PathType::File { "file" } else { "something else" };
        let mut have = fields([
            ("group", wanted.actual_group(metadata, host)),
            ("mode", &metadata.mode),
            ("owner", wanted.actual_owner(metadata, host)),
            ("type", kind),
        ]);
        match host.hashes.get(path) {
            Some(Fact::Present(hash)) => have.insert("content".to_owned(), hash.clone()),
            Some(Fact::Unreadable(why)) => return ActualState::Unreadable(why.clone()),
            _ => None,
        };
        ActualState::Fields(have)
    })
}

/// Returns the desired fields of a file, except for its content.
pub(super) fn attribute_fields(group: &str, mode: &str, owner: &str) -> Fields {
    fields([("group", group), ("mode", &normalize_mode(mode)), ("owner", owner), ("type", "file")])
}

/// Returns a script that sets a file's owner and mode without changing its content.
pub(super) fn set_attributes_script(path: &str, mode: &str, owner: &str, group: &str) -> Script {
    Script::new(format!("hac_own {}", words([path, mode, owner, group])))
}

impl ResourceKind for File {
    fn name(&self) -> String {
        self.path.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.path]
    }

    fn add_needs(&self, needs: &mut Needs) {
        Ownership(&self.owner, &self.group).add_needs(needs);
        needs.add_file(&self.path);
        self.add_launcher(needs);
    }

    fn desired_state(&self) -> Option<Fields> {
        if self.absent {
            return None;
        }
        let mut want = attribute_fields(&self.group, &self.mode, &self.owner);
        if self.create_only {
            return Some(want);
        }
        want.extend(self.text.as_ref().map(|text| ("content".to_owned(), self.content_hash(text.expose()))));
        Some(want)
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        match actual_file_state(&self.path, Ownership(&self.owner, &self.group), host) {
            ActualState::Fields(mut fields) if self.create_only => {
                fields.remove("content");
                ActualState::Fields(fields)
            }
            have => have,
        }
    }

    fn apply_script(&self, change: &Change) -> Script {
        if matches!(change, Change::Remove) {
            return Script::new(self.removal_commands());
        }
        if self.create_only && matches!(change, Change::Update(_)) {
            return set_attributes_script(&self.path, &self.mode, &self.owner, &self.group);
        }
        let text = self.text.as_ref().map_or("", Secret::expose);
        let arguments = words([&*self.path, &self.mode, &self.owner, &self.group]);
        let validate = self.validate.as_deref().map_or_default(quote);
        let put = if self.changes_only_comments { "hac_put_comments" } else { "hac_put" };
        let decode = if self.base64 { "base64 -d | " } else { "" };
        Script::new(format!("printf %s {} | {decode}{put} {arguments} {validate}", quote(text)))
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        let mut text = match (&self.template, &self.content) {
            (Some(name), _) => resolver.template(name)?,
            (None, Some(content)) => content.clone(),
            (None, None) => String::new(),
        };
        if self.base64 {
            text.retain(|c| !c.is_ascii_whitespace());
            let invalid =
                |error| std::io::Error::other(format!("the content of {} is not Base64: {error}", self.path));
            BASE64.decode(text.as_bytes()).map_err(invalid)?;
        }
        self.text = (!self.absent).then(|| Secret::new(text));
        Ok(())
    }

    fn templates(&self) -> Vec<&str> {
        self.template.as_deref().into_iter().collect()
    }

    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        parent_prerequisites(&self.path)
            .into_iter()
            .chain(owner_prerequisites(&self.owner, &self.group))
            .collect()
    }

    fn playbook_error(&self) -> Option<(&'static str, String, String)> {
        let program = self.program.as_ref().filter(|program| !has_module(&module_name(program)))?;
        Some((
            "HAC-E082",
            format!("hacluster has no program {program:?}"),
            "install your own script with `template`".to_owned(),
        ))
    }

    fn linted_content(&self) -> Option<(Lint, &Secret, Option<&str>)> {
        Some((self.lint?, self.text.as_ref()?, self.template.as_deref()))
    }
}

impl Removable for File {
    fn removal_policy(&self) -> RemovalPolicy {
        if self.keep { RemovalPolicy::Never } else { RemovalPolicy::InStage(RemovalStage::Objects) }
    }

    fn custom_removal_script(&self, _also_removed: &BTreeSet<String>) -> Option<Script> {
        let (command, removal, path) = (self.on_remove.as_ref()?, self.removal_commands(), quote(&self.path));
        Some(Script::new(format!(
            "(\n{command}\n) || exit\n{removal}\nrm -f -- \"$HAC_STATE\"/previous/*{path}"
        )))
    }

    fn state_to_remove(&self, host: &Facts, _cluster: &View) -> Option<ActualState> {
        absent_if_other_type(host, &self.path, PathType::File)
    }
}
