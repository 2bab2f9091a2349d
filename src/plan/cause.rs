//! Determines why a resource differs: the host changed (drift), or the configuration changed and
//! has not been applied (pending).

use super::Assessment;
use crate::plan::ledger::Ledger;
use crate::playbook::resource::{
    Change, FieldChange, Fields, Kind, LIVE_FIELDS, PendingAction, Unit, is_sensitive_field,
};

/// The reason given for a resource that has never been applied to its host.
pub const FIRST_APPLY_REASON: &str = "not applied here yet";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChangeCause {
    /// The host no longer matches what was last applied.
    Drift,
    /// The configuration changed and has not been applied.
    Pending,
    Both,
    /// There is no change, or the change cannot be determined yet.
    Unknown,
}

/// Returns the cause of a change by comparing it with what was last applied to the host.
pub fn change_cause(assessment: &Assessment, ledger: Option<&Ledger>) -> ChangeCause {
    match &assessment.change {
        Change::None | Change::Late(_) | Change::Unreadable(_) => return ChangeCause::Unknown,
        _ => {}
    }
    // An orphaned resource is never drift, because only a configuration change can orphan a resource.
    if matches!(assessment.kind, Kind::Gone(_)) || routine_reason(assessment).is_some() {
        return ChangeCause::Pending;
    }
    // Some resource kinds only detect objects that no configuration can declare, so their changes are always
    // drift.
    if assessment.kind.manage().is_always_drift() {
        return ChangeCause::Drift;
    }
    let Some(ledger) = ledger else { return ChangeCause::Pending };
    let Some(last) = ledger.resources.get(&*assessment.id) else { return ChangeCause::Pending };
    let want = ledger.protect_hashes(&assessment.desired_fields());
    let have = ledger.protect_hashes(&assessment.have.clone().unwrap_or_default());
    let has_drifted = differs_from_applied(last, &have);
    // A unit's runtime fields do not count as new configuration, because ledgers from older releases lack
    // them.
    let is_new_field = |name: &String| !last.contains_key(name) && !LIVE_FIELDS.contains(&name.as_str());
    let is_edited = differs_from_applied(last, &want) || want.keys().any(is_new_field);
    let is_versioned = assessment.kind.manage().observes_only_desired_version();
    match (has_drifted && !(is_versioned && is_edited), is_edited) {
        (true, true) => ChangeCause::Both,
        (false, true) => ChangeCause::Pending,
        // The configuration is unchanged, so either the host was modified or the last apply did not reach
        // the desired state. Both count as drift.
        _ => ChangeCause::Drift,
    }
}

pub(super) fn routine_reason(assessment: &Assessment) -> Option<&'static str> {
    assessment.kind.manage().routine_reason(&assessment.change)
}

/// Returns whether `other` differs from the last applied fields, or has a sensitive field (such as a content
/// hash) that was never recorded. A pending restart or reload is not a difference.
fn differs_from_applied(last: &Fields, other: &Fields) -> bool {
    let is_pending_action = |name: &String| {
        name == Unit::CONFIGURATION
            && other.get(name).is_some_and(|value| PendingAction::from_field(value).is_some())
    };
    last.iter().any(|(name, value)| other.get(name) != Some(value) && !is_pending_action(name))
        || other.keys().any(|name| is_sensitive_field(name) && !last.contains_key(name))
}

/// Returns the fields in which the host differs from its ledger, with the applied value in `from`
/// and the observed value in `to`.
///
/// This works for resources whose desired content is unknown without the secrets. Contents are
/// reported as "as applied" and "edited", never as hashes.
pub fn drifted_fields(assessment: &Assessment, ledger: &Ledger) -> Vec<FieldChange> {
    let Some(last) = ledger.resources.get(&*assessment.id) else { return Vec::new() };
    let have = ledger.protect_hashes(&assessment.have.clone().unwrap_or_default());
    let field = |(name, from): (&String, &String)| {
        let to = have.get(name).cloned().unwrap_or_default();
        let hidden = is_sensitive_field(name) && !to.is_empty();
        let (from, to) =
            if hidden { ("as applied".to_owned(), "edited".to_owned()) } else { (from.clone(), to) };
        FieldChange { name: name.clone(), from, to }
    };
    last.iter().filter(|(name, value)| have.get(*name) != Some(value)).map(field).collect()
}

/// Returns a clause that explains to the user why a resource changes. `changed` lists the
/// configuration changes since the given ledger was written.
pub fn change_reason(
    assessment: &Assessment,
    ledger: Option<&Ledger>,
    changed: &dyn Fn(&Ledger) -> Vec<String>,
) -> String {
    if let Kind::Gone(orphan) = &assessment.kind {
        return orphan.reason.clone();
    }
    if let Some(reason) = routine_reason(assessment) {
        return reason.to_owned();
    }
    match (change_cause(assessment, ledger), ledger) {
        (ChangeCause::Drift, _) | (ChangeCause::Both, None) => "drift: changed outside hacluster".to_owned(),
        (ChangeCause::Unknown, _) | (ChangeCause::Pending, None) => FIRST_APPLY_REASON.to_owned(),
        (ChangeCause::Pending, Some(ledger)) if !ledger.resources.contains_key(&*assessment.id) => {
            FIRST_APPLY_REASON.to_owned()
        }
        (cause, Some(ledger)) => {
            let changed = changed(ledger);
            let why = if changed.is_empty() {
                "because its playbook, template or content changed".to_owned()
            } else {
                format!("because {}", changed.join(", "))
            };
            if cause == ChangeCause::Both { format!("{why}; also changed outside hacluster") } else { why }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::{Fact, Facts, PathFact, PathType, View};
    use crate::plan::{DriftVerdict, drift_verdict};
    use crate::playbook::resource::{ActualState, Certificate};
    use crate::secrets::Secrets;
    use crate::secrets::pki::{CertificateAuthority, LeafSpec, parse_certificate};

    const NOW: u64 = 1_790_000_000;
    const ID: &str = "n1/certificate:/c.crt";

    /// Returns the desired certificate, resolved with `secrets` unless `lacks_secrets` is set.
    fn desired_certificate(secrets: &Secrets, lacks_secrets: bool) -> Kind {
        let spec =
            serde_json::json!({ "cert": "/c.crt", "key": "/c.key", "names": ["n1"], "usages": ["client"] });
        let mut certificate: Certificate = serde_json::from_value(spec).unwrap();
        certificate.now = NOW;
        if !lacks_secrets {
            certificate.authority = Some(secrets.authority.clone());
            certificate.other = secrets.other_ca().cloned();
        }
        Kind::Certificate(certificate.into())
    }

    /// Returns the facts of a host that has a certificate issued by `ca`.
    fn host(ca: &CertificateAuthority) -> Facts {
        let (names, usages) = (vec!["n1".into()], vec!["client".into()]);
        let (pem, _) = ca.issue(&LeafSpec { common_name: None, names, usages, days: 825 }, NOW).unwrap();
        let file = |path: &str, mode: &str| {
            let owner = "root".to_owned();
            let fact = PathFact {
                kind: PathType::File,
                mode: mode.into(),
                owner,
                group: "root".into(),
                target: None,
            };
            (path.to_owned(), Fact::Present(fact))
        };
        let key = parse_certificate(&pem).unwrap().public_key;
        Facts {
            paths: std::collections::BTreeMap::from([file("/c.crt", "0644"), file("/c.key", "0640")]).into(),
            public_keys: [("/c.key".to_owned(), Fact::Present(key))].into(),
            contents: [("/c.crt".to_owned(), Fact::Present(pem))].into(),
            ..Facts::default()
        }
    }

    /// Returns the verdict for a host that last received `applied` when the local secrets are
    /// `secrets`.
    fn verdict_for(
        applied: &Secrets,
        secrets: &Secrets,
        found: &Facts,
        without_secrets: bool,
    ) -> DriftVerdict {
        let mut ledger = Ledger::new("cold", "salt".into());
        let last = desired_certificate(applied, false).manage().desired_state().unwrap();
        ledger.resources.insert(ID.to_owned(), ledger.protect_hashes(&last));
        let view = View { now: NOW, ..View::default() };
        let kind = desired_certificate(secrets, without_secrets);
        let ActualState::Fields(have) = kind.manage().actual_state(found, &view) else {
            panic!("no certificate")
        };
        let change = kind.manage().diff(found, &view);
        let assessment = Assessment::new(0, ID.into(), "n1", kind, change);
        let assessment = Assessment { have: Some(have), lacks_secrets: without_secrets, ..assessment };
        drift_verdict(&assessment, Some(&ledger))
    }

    #[test]
    fn pending_restart_is_not_a_difference() {
        let one = |name: &str, value: &str| Fields::from([(name.to_owned(), value.to_owned())]);
        let current = one(Unit::CONFIGURATION, "current");
        assert!(!differs_from_applied(&current, &one(Unit::CONFIGURATION, "owes a restart")));
        assert!(differs_from_applied(&current, &one(Unit::CONFIGURATION, "gone")));
        assert!(differs_from_applied(&one("state", "active"), &one("state", "owes a restart")));
        assert!(!differs_from_applied(&current, &current) && differs_from_applied(&current, &Fields::new()));
    }

    /// A host that waits for the operator to apply the next stage of a CA rotation has not drifted.
    #[test]
    fn certificates_are_pending_between_ca_rotation_stages() {
        let first = Secrets::generate("cold", NOW).unwrap();
        let begun = first.with_next_ca(CertificateAuthority::generate("cold", NOW).unwrap());
        let issues = begun.after_rollout().unwrap();
        let drops = issues.after_rollout().unwrap();
        let over = drops.after_rollout().unwrap();
        let transitions = [(&first, &begun), (&begun, &issues), (&issues, &drops), (&drops, &over)];
        let foreign_host = host(&CertificateAuthority::generate("cold", NOW).unwrap());
        for (applied, next) in transitions {
            let found = host(&applied.authority);
            let needs_reissue = next.ca_rotation_stage() == Some(crate::secrets::CaRotationStage::Issue);
            let expected = if needs_reissue { DriftVerdict::Pending } else { DriftVerdict::InSync };
            assert_eq!(verdict_for(applied, next, &found, false), expected, "{:?}", next.ca_rotation_stage());
            // A certificate from an unrelated CA is drift at every stage, even without the secrets.
            let expected = if needs_reissue { DriftVerdict::Both } else { DriftVerdict::Drift };
            assert_eq!(
                verdict_for(applied, next, &foreign_host, false),
                expected,
                "{:?}",
                next.ca_rotation_stage()
            );
            assert_eq!(verdict_for(applied, next, &found, true), DriftVerdict::InSync);
            assert_eq!(verdict_for(applied, next, &foreign_host, true), DriftVerdict::Drift);
        }
    }
}
