//! Maps resource kinds and ledger entries to the objects that they manage on a host. Two different
//! kinds can manage the same object, such as a file and a link with the same path.

use serde_json::json;

use crate::plan::ledger::OwnedResource;
use crate::playbook::resource::Kind;

/// Returns the object key of the unit with this full systemd name.
pub(super) fn unit_key(full_name: &str) -> String {
    format!("unit:{full_name}")
}

/// Returns the keys of the objects that `kind` manages on its host.
pub(super) fn object_keys(kind: &Kind) -> Vec<String> {
    // Ignore a trailing slash, because older ledgers store data directories as the user wrote them.
    let path = |path: &String| format!("path:{}", path.trim_end_matches('/'));
    match kind {
        Kind::File(file) => vec![path(&file.path)],
        Kind::Block(block) => vec![path(&block.path)],
        Kind::Directory(directory) => vec![path(&directory.path)],
        Kind::Download(download) => vec![path(&download.path)],
        Kind::Link(link) => vec![path(&link.path)],
        Kind::Certificate(certificate) => vec![path(&certificate.cert), path(&certificate.key)],
        Kind::Unit(u) => vec![unit_key(&u.full_name())],
        Kind::Gone(orphan) => object_keys(&orphan.kind),
        other => vec![other.manage().derived_path().as_ref().map_or_else(|| other.label(), path)],
    }
}

/// Reconstructs the resource (`Kind`) of a ledger entry, together with its ownership record if the record
/// can be parsed. Without a usable record, the kind is derived from `label`.
///
/// Returns `None` for entries that cannot be undone, such as commands and waits.
pub(super) fn parse_entry<'a>(
    label: &str,
    owned: Option<&'a OwnedResource>,
) -> Option<(Option<&'a OwnedResource>, Kind)> {
    let written = owned.and_then(|owned| Some((owned, serde_json::from_value(owned.kind.clone()).ok()?)));
    if let Some((owned, kind)) = written {
        return Some((Some(owned), kind));
    }
    let (kind, name) = label.split_once(':')?;
    let key = name.strip_suffix(".crt").map(|stem| format!("{stem}.key"));
    let known = match kind {
        "file" | "directory" => json!({ "path": name }),
        "link" => json!({ "path": name, "target": "" }),
        "package" | "user" | "group" => json!({ "name": name }),
        "unit" => json!({ "name": name, "state": "started", "enabled": true }),
        "certificate" => json!({ "cert": name, "key": key?, "names": [], "usages": [] }),
        _ => return None,
    };
    Some((None, serde_json::from_value(json!({ kind: known })).ok()?))
}
