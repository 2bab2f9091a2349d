//! Classifies assessments for `drift-check`, with or without access to the secrets.

use super::{Assessment, ChangeCause, change_cause, drifted_fields};
use crate::plan::ledger::Ledger;
use crate::playbook::resource::{Change, FieldChange, PendingAction};

/// The `drift-check` result for one assessment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DriftVerdict {
    /// The resource is as it was applied, or it waits for a change that is reported separately.
    InSync,
    Drift,
    Pending,
    Both,
    Unreadable(String),
}

/// Classifies one assessment. Pending restarts and reloads are ignored: existing ones are listed
/// separately, and future ones are attributed to the change that causes them.
pub fn drift_verdict(assessment: &Assessment, ledger: Option<&Ledger>) -> DriftVerdict {
    match &assessment.change {
        Change::Unreadable(why) => return DriftVerdict::Unreadable(why.clone()),
        // A resource that only waits for another planned change is not reported, because that change is
        // reported itself.
        Change::Late(_) => return DriftVerdict::InSync,
        _ if super::cause::routine_reason(assessment).is_some() => return DriftVerdict::Pending,
        _ if assessment.lacks_secrets => return verdict_without_secrets(assessment, ledger),
        _ => {}
    }
    let is_pending_action = |field: &FieldChange| PendingAction::of(field).is_some();
    match &assessment.change {
        Change::None => return DriftVerdict::InSync,
        Change::Update(fields) if fields.iter().all(is_pending_action) => return DriftVerdict::InSync,
        _ => {}
    }
    match change_cause(assessment, ledger) {
        ChangeCause::Drift => DriftVerdict::Drift,
        ChangeCause::Both => DriftVerdict::Both,
        ChangeCause::Pending | ChangeCause::Unknown => DriftVerdict::Pending,
    }
}

/// Classifies an assessment when the secrets are unavailable, by comparing the ledger with the host
/// and with the fields of the configuration that need no secrets.
fn verdict_without_secrets(assessment: &Assessment, ledger: Option<&Ledger>) -> DriftVerdict {
    let last = ledger.and_then(|ledger| Some((ledger, ledger.resources.get(&*assessment.id)?)));
    let Some((ledger, last)) = last else { return DriftVerdict::Pending };
    let want = ledger.protect_hashes(&assessment.desired_fields());
    let edited = want.iter().any(|(name, value)| last.get(name) != Some(value));
    let is_unobserved = edited && assessment.kind.manage().observes_only_desired_version();
    match (!is_unobserved && !drifted_fields(assessment, ledger).is_empty(), edited) {
        (true, true) => DriftVerdict::Both,
        (true, false) => DriftVerdict::Drift,
        (false, true) => DriftVerdict::Pending,
        (false, false) => DriftVerdict::InSync,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::playbook::resource::{Fields, File, Kind, Unit};

    const ID: &str = "n1/file:/etc/a";

    fn file(pairs: &[(&str, &str)]) -> Fields {
        let base = [("group", "root"), ("mode", "0644"), ("owner", "root"), ("type", "file")];
        base.iter().chain(pairs).map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect()
    }

    fn ledger(applied: &Fields) -> Ledger {
        let mut ledger = Ledger::new("cold", "salt".into());
        let kept = ledger.protect_hashes(applied);
        ledger.resources.insert(ID.to_owned(), kept);
        ledger
    }

    /// Returns the assessment of a file whose content needs secrets, with `have` as its observed
    /// state.
    fn file_without_secrets(have: Option<Fields>) -> Assessment {
        let kind = Kind::File(File::literal("/etc/a", "").into());
        Assessment { have, lacks_secrets: true, ..Assessment::new(0, ID.into(), "n1", kind, Change::None) }
    }

    #[test]
    fn without_secrets_the_host_is_compared_with_the_ledger() {
        let applied = file(&[("content", "hash1")]);
        let kept = ledger(&applied);
        let verdict_for = |have: Option<Fields>| drift_verdict(&file_without_secrets(have), Some(&kept));
        assert_eq!(verdict_for(Some(applied.clone())), DriftVerdict::InSync);
        assert_eq!(verdict_for(Some(file(&[("content", "hash2")]))), DriftVerdict::Drift);
        assert_eq!(verdict_for(Some(file(&[("content", "hash1"), ("mode", "0600")]))), DriftVerdict::Drift);
        assert_eq!(verdict_for(None), DriftVerdict::Drift);
        assert_eq!(drift_verdict(&file_without_secrets(Some(applied.clone())), None), DriftVerdict::Pending);
        let other = Ledger::new("cold", "salt".into());
        assert_eq!(drift_verdict(&file_without_secrets(Some(applied)), Some(&other)), DriftVerdict::Pending);
    }

    #[test]
    fn a_changed_mode_in_the_configuration_shows_without_secrets() {
        let applied = file(&[("content", "hash1"), ("mode", "0600")]);
        let found = file_without_secrets(Some(applied.clone()));
        assert_eq!(drift_verdict(&found, Some(&ledger(&applied))), DriftVerdict::Pending);
    }

    #[test]
    fn drifted_content_is_described_without_hashes() {
        let kept = ledger(&file(&[("content", "hash1")]));
        let rows = drifted_fields(
            &file_without_secrets(Some(file(&[("content", "hash2"), ("owner", "www")]))),
            &kept,
        );
        let rows: Vec<String> = rows.iter().map(|f| format!("{}: {} -> {}", f.name, f.from, f.to)).collect();
        assert_eq!(rows, ["content: as applied -> edited", "owner: root -> www"]);
    }

    #[test]
    fn pending_restart_alone_is_neither_drift_nor_pending() {
        let row = |name: &str, from: &str, to: &str| FieldChange {
            name: name.into(),
            from: from.into(),
            to: to.into(),
        };
        let unit: Unit = serde_json::from_str(r#"{"name":"a","state":"started","enabled":true}"#).unwrap();
        let last = unit_fields("current");
        let mut kept = Ledger::new("cold", "salt".into());
        kept.resources.insert("n1/unit:a".to_owned(), last);
        let pending_restart = row(Unit::CONFIGURATION, "owes a restart", "current");
        let mut found = Assessment {
            id: "n1/unit:a".into(),
            kind: Kind::Unit(unit.into()),
            change: Change::Update(vec![pending_restart.clone()]),
            have: Some(unit_fields("owes a restart")),
            lacks_secrets: false,
            ..file_without_secrets(None)
        };
        assert_eq!(drift_verdict(&found, Some(&kept)), DriftVerdict::InSync);
        found.change = Change::Update(vec![pending_restart, row("enabled", "no", "yes")]);
        found.have = Some(
            unit_fields("owes a restart").into_iter().chain([("enabled".into(), "no".into())]).collect(),
        );
        assert_eq!(drift_verdict(&found, Some(&kept)), DriftVerdict::Drift);
        found.change = Change::Late("known after b".into());
        assert_eq!(drift_verdict(&found, Some(&kept)), DriftVerdict::InSync);
        found.change = Change::Unreadable("time".into());
        assert_eq!(drift_verdict(&found, Some(&kept)), DriftVerdict::Unreadable("time".into()));
    }

    fn unit_fields(configuration: &str) -> Fields {
        let pairs =
            [("masked", "no"), ("enabled", "yes"), ("state", "active"), (Unit::CONFIGURATION, configuration)];
        pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect()
    }
}
