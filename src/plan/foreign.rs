//! Detects changes that would overwrite a file, or change the owner of a data directory, that
//! hacluster does not manage.

use crate::facts::{Fact, Facts};
use crate::ledger::Ledger;
use crate::resource::{Change, Field, Kind};

use super::{Assessment, Foreign};

/// Determines whether an update of a file, download, link or directory affects an object that
/// hacluster does not manage.
pub(super) fn foreign<'a>(
    assessment: &Assessment,
    ledger: impl Fn() -> Option<&'a Ledger>,
    facts: &Facts,
) -> Foreign {
    let Change::Update(fields) = &assessment.change else { return Foreign::No };
    let changes = |names: &[&str]| fields.iter().any(|f: &Field| names.contains(&&*f.name));
    let ours = || ledger().is_some_and(|ledger| ledger.knows(&assessment.kind.label()));
    if let Kind::Directory(folder) = &assessment.kind {
        let theirs = folder.data && changes(&["owner"]) && !ours() && folder.may_hold_data(facts);
        return match folder.adopted {
            _ if !theirs => Foreign::No,
            true => Foreign::TakenOver,
            false => Foreign::InTheWay,
        };
    }
    let Some((path, replaces)) = target(&assessment.kind) else { return Foreign::No };
    if !changes(&["content", "type", "target"]) || ours() {
        return Foreign::No;
    }
    match facts.shipped.get(path) {
        Some(Fact::Present(true)) => Foreign::No,
        _ if replaces => Foreign::TakenOver,
        _ => Foreign::InTheWay,
    }
}

/// Returns the path that `kind` writes and whether it may replace an unmanaged file at that path.
pub(super) fn target(kind: &Kind) -> Option<(&str, bool)> {
    match kind {
        Kind::File(file) if !file.absent => Some((&file.path, file.replaces)),
        Kind::Download(download) => Some((&download.path, download.replaces)),
        Kind::Link(link) => Some((&link.path, link.replaces)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn files_links_and_downloads_have_a_path_that_may_be_taken() {
        let target = |kind: Value| {
            let kind: Kind = serde_json::from_value(kind).unwrap();
            target(&kind).map(|(path, replaces)| (path.to_owned(), replaces))
        };
        let at = |replaces| Some(("/a".to_owned(), replaces));
        assert_eq!(target(json!({ "file": { "path": "/a", "content": "" } })), at(false));
        assert_eq!(target(json!({ "link": { "path": "/a", "target": "/b", "replaces": true } })), at(true));
        assert_eq!(target(json!({ "download": { "path": "/a", "files": [] } })), at(false));
        assert_eq!(target(json!({ "file": { "path": "/a", "absent": true } })), None);
        assert_eq!(target(json!({ "directory": { "path": "/a" } })), None);
    }
}
