//! Classifies assessments for `drift-check`, with or without access to the secrets.

use super::{Assessment, Cause, cause, moved};
use crate::ledger::Ledger;
use crate::resource::{Change, Field, Unit};

/// The `drift-check` result for one assessment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// The resource is as it was applied, or it waits for a change that is reported separately.
    Same,
    Drift,
    Pending,
    Both,
    Unreadable(String),
}

/// Classifies one assessment. Pending restarts and reloads are ignored: existing ones are listed
/// separately, and future ones are attributed to the change that causes them.
pub fn verdict(assessment: &Assessment, ledger: Option<&Ledger>) -> Verdict {
    match &assessment.change {
        Change::Unreadable(why) => return Verdict::Unreadable(why.clone()),
        // The change that this resource waits for gets its own verdict.
        Change::Late(_) => return Verdict::Same,
        _ if assessment.lacks_secrets => return blind(assessment, ledger),
        _ => {}
    }
    let owes = |field: &Field| field.name == Unit::CONFIGURATION && field.from.starts_with("owes a ");
    match &assessment.change {
        Change::None => return Verdict::Same,
        Change::Update(fields) if fields.iter().all(owes) => return Verdict::Same,
        _ => {}
    }
    match cause(assessment, ledger) {
        Cause::Drift => Verdict::Drift,
        Cause::Both => Verdict::Both,
        Cause::Pending | Cause::Unknown => Verdict::Pending,
    }
}

/// Classifies an assessment when the secrets are unavailable, by comparing the ledger with the host
/// and with the fields of the configuration that need no secrets.
fn blind(assessment: &Assessment, ledger: Option<&Ledger>) -> Verdict {
    let last = ledger.and_then(|ledger| Some((ledger, ledger.resources.get(&*assessment.id)?)));
    let Some((ledger, last)) = last else { return Verdict::Pending };
    let want = ledger.protect(&assessment.want());
    let edited = want.iter().any(|(name, value)| last.get(name) != Some(value));
    match (!moved(assessment, ledger).is_empty(), edited) {
        (true, true) => Verdict::Both,
        (true, false) => Verdict::Drift,
        (false, true) => Verdict::Pending,
        (false, false) => Verdict::Same,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resource::{Fields, File, Kind};

    const ID: &str = "n1/file:/etc/a";

    fn file(pairs: &[(&str, &str)]) -> Fields {
        let base = [("group", "root"), ("mode", "0644"), ("owner", "root"), ("type", "file")];
        base.iter().chain(pairs).map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect()
    }

    fn ledger(applied: &Fields) -> Ledger {
        let mut ledger = Ledger::new("cold", "salt".into());
        let kept = ledger.protect(applied);
        ledger.resources.insert(ID.to_owned(), kept);
        ledger
    }

    /// Returns the assessment of a file whose content needs secrets, with `have` as its observed
    /// state.
    fn blind_file(have: Option<Fields>) -> Assessment {
        let kind = Kind::File(File::literal("/etc/a", "").into());
        Assessment { have, lacks_secrets: true, ..Assessment::new(0, ID.into(), "n1", kind, Change::None) }
    }

    #[test]
    fn without_secrets_the_ledger_judges() {
        let applied = file(&[("content", "hash1")]);
        let kept = ledger(&applied);
        let judge = |have: Option<Fields>| verdict(&blind_file(have), Some(&kept));
        assert_eq!(judge(Some(applied.clone())), Verdict::Same);
        assert_eq!(judge(Some(file(&[("content", "hash2")]))), Verdict::Drift);
        assert_eq!(judge(Some(file(&[("content", "hash1"), ("mode", "0600")]))), Verdict::Drift);
        assert_eq!(judge(None), Verdict::Drift);
        assert_eq!(verdict(&blind_file(Some(applied.clone())), None), Verdict::Pending);
        let other = Ledger::new("cold", "salt".into());
        assert_eq!(verdict(&blind_file(Some(applied)), Some(&other)), Verdict::Pending);
    }

    #[test]
    fn a_changed_mode_in_the_configuration_shows_without_secrets() {
        let applied = file(&[("content", "hash1"), ("mode", "0600")]);
        let found = blind_file(Some(applied.clone()));
        assert_eq!(verdict(&found, Some(&ledger(&applied))), Verdict::Pending);
    }

    #[test]
    fn what_moved_has_words_for_contents() {
        let kept = ledger(&file(&[("content", "hash1")]));
        let rows = moved(&blind_file(Some(file(&[("content", "hash2"), ("owner", "www")]))), &kept);
        let rows: Vec<String> = rows.iter().map(|f| format!("{}: {} -> {}", f.name, f.from, f.to)).collect();
        assert_eq!(rows, ["content: as applied -> edited", "owner: root -> www"]);
    }

    #[test]
    fn a_debt_alone_is_neither() {
        let row =
            |name: &str, from: &str, to: &str| Field { name: name.into(), from: from.into(), to: to.into() };
        let unit: Unit = serde_json::from_str(r#"{"name":"a","state":"started","enabled":true}"#).unwrap();
        let last = unit_fields("current");
        let mut kept = Ledger::new("cold", "salt".into());
        kept.resources.insert("n1/unit:a".to_owned(), last);
        let owes = row(Unit::CONFIGURATION, "owes a restart", "current");
        let mut found = Assessment {
            id: "n1/unit:a".into(),
            kind: Kind::Unit(unit.into()),
            change: Change::Update(vec![owes.clone()]),
            have: Some(unit_fields("owes a restart")),
            lacks_secrets: false,
            ..blind_file(None)
        };
        assert_eq!(verdict(&found, Some(&kept)), Verdict::Same);
        found.change = Change::Update(vec![owes, row("enabled", "no", "yes")]);
        found.have = Some(
            unit_fields("owes a restart").into_iter().chain([("enabled".into(), "no".into())]).collect(),
        );
        assert_eq!(verdict(&found, Some(&kept)), Verdict::Drift);
        found.change = Change::Late("known after b".into());
        assert_eq!(verdict(&found, Some(&kept)), Verdict::Same);
        found.change = Change::Unreadable("time".into());
        assert_eq!(verdict(&found, Some(&kept)), Verdict::Unreadable("time".into()));
    }

    fn unit_fields(configuration: &str) -> Fields {
        let pairs =
            [("masked", "no"), ("enabled", "yes"), ("state", "active"), (Unit::CONFIGURATION, configuration)];
        pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect()
    }
}
