//! Detects changes that would overwrite a file, or change the owner of a data directory, that
//! hacluster does not manage.

use crate::facts::{Fact, Facts};
use crate::plan::ledger::Ledger;
use crate::playbook::resource::{Change, FieldChange, Kind};

use super::{Assessment, ForeignStatus};

/// Determines whether an update of a file, download, link or directory affects an object that
/// hacluster does not manage.
pub(super) fn foreign_status<'a>(
    assessment: &Assessment,
    ledger: impl Fn() -> Option<&'a Ledger>,
    facts: &Facts,
) -> ForeignStatus {
    let Change::Update(fields) = &assessment.change else { return ForeignStatus::NotForeign };
    let changes_any = |names: &[&str]| fields.iter().any(|f: &FieldChange| names.contains(&&*f.name));
    let is_managed = || ledger().is_some_and(|ledger| ledger.has_label(&assessment.kind.label()));
    if let Kind::Directory(dir) = &assessment.kind {
        let is_foreign = dir.data && changes_any(&["owner"]) && !is_managed() && dir.may_hold_data(facts);
        return match dir.adopted {
            _ if !is_foreign => ForeignStatus::NotForeign,
            true => ForeignStatus::Adopted,
            false => ForeignStatus::Conflict,
        };
    }
    let Some((path, replaces)) = written_path(&assessment.kind) else { return ForeignStatus::NotForeign };
    if !changes_any(&["content", "type", "target"]) || is_managed() {
        return ForeignStatus::NotForeign;
    }
    match facts.package_defaults.get(path) {
        Some(Fact::Present(true)) => ForeignStatus::NotForeign,
        _ if replaces => ForeignStatus::Adopted,
        _ => ForeignStatus::Conflict,
    }
}

/// Returns the path that `kind` writes and whether it may replace an unmanaged file at that path.
pub(super) fn written_path(kind: &Kind) -> Option<(&str, bool)> {
    match kind {
        Kind::File(file) if !file.absent => Some((&file.path, file.overwrite)),
        Kind::Download(download) => Some((&download.path, download.overwrite)),
        Kind::Link(link) => Some((&link.path, link.overwrite)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn files_links_and_downloads_have_a_written_path() {
        let target = |kind: Value| {
            let kind: Kind = serde_json::from_value(kind).unwrap();
            written_path(&kind).map(|(path, replaces)| (path.to_owned(), replaces))
        };
        let at = |replaces| Some(("/a".to_owned(), replaces));
        assert_eq!(target(json!({ "file": { "path": "/a", "content": "" } })), at(false));
        assert_eq!(target(json!({ "link": { "path": "/a", "target": "/b", "overwrite": true } })), at(true));
        assert_eq!(target(json!({ "download": { "path": "/a", "files": [] } })), at(false));
        assert_eq!(target(json!({ "file": { "path": "/a", "absent": true } })), None);
        assert_eq!(target(json!({ "directory": { "path": "/a" } })), None);
    }
}
