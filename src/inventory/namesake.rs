//! Namesakes: custom playbooks that have the name of a built-in playbook or role, but do not replace it.
//!
//! A release can add a component under a name that a user has already chosen. The user's playbook then
//! keeps the name, with its table and role. Built-in files and the code of components see the built-in
//! component instead, which is disabled: they read the variables of [`built_in_view`].

use std::sync::Arc;

use minijinja::context;
use minijinja::value::Value;
use serde_json::Value as Json;

use super::origin;
use crate::base::builtin::{self, SourceFiles};
use crate::base::span::Source;
use crate::inventory::product::tables::RESERVED_PLAYBOOKS;

/// The variable that holds the values which built-in files read instead of those of the namesakes. It exists
/// only if a namesake has a table, and no table can have this name.
pub(super) const BUILT_IN_VIEW: &str = "_built_in";

/// A custom playbook that has a built-in name, and is not a replacement of the built-in playbook.
#[derive(Debug, Clone)]
pub struct Namesake {
    pub name: String,
    pub source: Arc<Source>,
    /// Whether the custom playbook declares a table and a role.
    pub has_table: bool,
    pub built_in: BuiltInKind,
}

/// The built-in object whose name a namesake has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BuiltInKind {
    /// A playbook with a table. It is unavailable while the namesake exists.
    Component,
    /// A playbook without a table. It runs under the name that [`coexisting_name`] returns.
    Playbook,
    /// A role that has no playbook of its name.
    Role,
}

/// The keys of `[playbook]` that identify a playbook.
struct Header {
    name: String,
    on: Option<String>,
}

impl Header {
    /// Returns `None` for a patch, and for a file whose errors the `playbook` module reports.
    fn of(text: &str) -> Option<Self> {
        let document: toml::Table = text.parse().ok()?;
        let value = |key: &str| document.get("playbook")?.get(key)?.as_str();
        Some(Self { name: value("name")?.to_owned(), on: value("on").map(str::to_owned) })
    }

    fn of_built_in(name: &str) -> Option<Self> {
        Self::of(builtin::text(&path_of(name))?)
    }
}

fn path_of(name: &str) -> String {
    format!("playbooks/{name}.toml")
}

/// Returns the name of a built-in playbook without a table while a namesake has its name.
pub fn coexisting_name(name: &str) -> String {
    format!("builtin-{name}")
}

/// Returns the names of the built-in playbooks that the custom playbook in the file `file_stem` replaces.
/// `has_template` returns whether the user has a template of a name.
pub fn replaced_playbooks(file_stem: &str, text: &str, has_template: &dyn Fn(&str) -> bool) -> Vec<String> {
    let Some(own) = Header::of(text) else { return vec![file_stem.to_owned()] };
    let is_replaced = |name: &&str| {
        let Some(built_in) = Header::of_built_in(name) else { return false };
        // A table follows the name of its playbook. Without a table, the name of the file counts.
        let is_candidate = match built_in.on {
            Some(_) => *name == file_stem,
            None => *name == own.name && own.on.is_none(),
        };
        is_candidate
            && (is_replaced_by_name(&own, &built_in) || origin::is_copy(&path_of(name), text, has_template))
    };
    let mut names = vec![file_stem, &own.name];
    names.dedup();
    names.into_iter().filter(is_replaced).map(str::to_owned).collect()
}

/// Returns whether `own` counts as a replacement even if it shares nothing with the built-in playbook.
fn is_replaced_by_name(own: &Header, built_in: &Header) -> bool {
    let has_same_role = own.on == built_in.on && own.on.as_ref().is_some_and(|role| role != "base");
    has_same_role || RESERVED_PLAYBOOKS.contains(&built_in.name.as_str())
}

/// Returns the namesakes among `files`, from which the replaced playbooks have been removed. `is_role` returns
/// whether a name is a built-in role without a table.
pub(super) fn find(files: &SourceFiles, is_role: impl Fn(&str) -> bool) -> Vec<Namesake> {
    let has_built_in = |name: &str| {
        let file = format!("{name}.toml");
        files.iter().any(|(key, source)| source.is_built_in && key.starts_with(&file))
    };
    let namesake = |source: &Arc<Source>| {
        let Header { name, on } = Header::of(&source.text)?;
        let built_in = match has_built_in(&name).then(|| Header::of_built_in(&name)).flatten() {
            Some(Header { on: None, .. }) => BuiltInKind::Component,
            // The code refers to these playbooks by name. A file of another name runs beside them.
            Some(_) if RESERVED_PLAYBOOKS.contains(&name.as_str()) => return None,
            Some(_) => BuiltInKind::Playbook,
            None if on.is_none() && is_role(&name) => BuiltInKind::Role,
            None => return None,
        };
        Some(Namesake { name, source: Arc::clone(source), has_table: on.is_none(), built_in })
    };
    files.values().filter(|source| !source.is_built_in).filter_map(namesake).collect()
}

/// Returns the built-in table `name` from the result of `Inventory::context`, even if a namesake has that name.
pub fn built_in_table<'c>(context: &'c Json, name: &str) -> &'c Json {
    context[BUILT_IN_VIEW]["tables"].get(name).unwrap_or(&context[name])
}

/// Adds the nodes without the roles of the namesakes to `variables`, so that they are computed only once.
pub(super) fn with_built_in_hosts(variables: Value) -> Value {
    let Some(view) = attribute(&variables, BUILT_IN_VIEW) else { return variables };
    let hosts = attribute(&variables, "hosts").and_then(|hosts| hosts.try_iter().ok()).into_iter().flatten();
    let hosts: Value = hosts.map(|host| without_custom_roles(&host, &view)).collect();
    context! { _built_in => context! { hosts => hosts, ..view }, ..variables }
}

/// Returns the variables that a built-in file reads: the tables of the namesakes are replaced with the
/// disabled built-in tables, and no node has their roles.
pub fn built_in_view(variables: &Value) -> Value {
    let Some(view) = attribute(variables, BUILT_IN_VIEW) else { return variables.clone() };
    let part = |of: &Value, name: &str| of.get_attr(name).unwrap_or_default();
    let computed = part(variables, "computed");
    let with = context! { ..part(&view, "with"), ..part(&computed, "with") };
    let tables = context! { ..part(&view, "tables"), ..variables.clone() };
    let shared = context! { hosts => part(&view, "hosts"), computed => context! { with => with, ..computed }, ..tables };
    match attribute(variables, "host") {
        Some(host) => context! { host => without_custom_roles(&host, &view), ..shared },
        None => shared,
    }
}

fn without_custom_roles(host: &Value, view: &Value) -> Value {
    let with = view.get_attr("with").unwrap_or_default();
    let roles = attribute(host, "roles").and_then(|roles| roles.try_iter().ok()).into_iter().flatten();
    let roles: Value =
        roles.filter(|role| attribute(&with, role.as_str().unwrap_or_default()).is_none()).collect();
    context! { roles => roles, ..host.clone() }
}

fn attribute(value: &Value, name: &str) -> Option<Value> {
    value.get_attr(name).ok().filter(|found| !found.is_undefined())
}
