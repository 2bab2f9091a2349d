//! Finds the inventory values that a resource reads through its step, its templates or a package
//! version pin.

use std::collections::BTreeMap;

use crate::playbook::expand::Resource;
use crate::playbook::resource::Kind;
use crate::workspace::Workspace;

/// Returns the sorted keys of the flattened inventory `flat` that resource `index` refers to
/// directly.
pub(crate) fn referenced_inventory_keys(
    workspace: &Workspace,
    index: usize,
    flat: &BTreeMap<String, String>,
) -> Vec<String> {
    let mut names = referenced_names(workspace, index);
    names.retain(|name| flat.contains_key(name));
    names.sort();
    names.dedup();
    names
}

/// Returns every name that the step and templates of resource `index` refer to.
pub(crate) fn referenced_names(workspace: &Workspace, index: usize) -> Vec<String> {
    let resource = &workspace.resources[index];
    let templates = resource.kind.manage().templates().into_iter();
    let mut names: Vec<String> = templates.flat_map(|name| workspace.renderer.reads(name)).collect();
    names.extend(placeholders(step_text(resource)));
    if let Kind::Package(package) = &resource.kind {
        names.push(format!("packages.versions.{}", package.name));
    }
    names
}

/// Returns the playbook text of the step that defines the resource.
fn step_text(resource: &Resource) -> &str {
    let text = resource.location.source.text.get(resource.location.span.start..).unwrap_or_default();
    let body = text.trim_start_matches("[[step]]");
    &body[..body.find("[[step]]").unwrap_or(body.len())]
}

/// Returns the dotted names that appear between `{{` and `}}`.
fn placeholders(text: &str) -> Vec<String> {
    let inside = text.split("{{").skip(1).filter_map(|rest| rest.split("}}").next());
    let is_name_char = |c: char| c.is_alphanumeric() || c == '_' || c == '.';
    let names = inside.flat_map(|inside| inside.split(move |c| !is_name_char(c)));
    let mut names: Vec<String> =
        names.filter(|n| n.starts_with(char::is_alphabetic)).map(str::to_owned).collect();
    names.sort();
    names.dedup();
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_extracted_from_placeholders() {
        let text =
            "path = \"/etc/{{ it.name }}.env\"\nx = \"{{ computed.etcd | join(',') }} {{ vip.database }}\"";
        assert_eq!(placeholders(text), ["computed.etcd", "it.name", "join", "vip.database"]);
        assert_eq!(placeholders("no {{"), [""; 0]);
    }
}
