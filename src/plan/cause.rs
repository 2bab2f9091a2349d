//! Determines why a resource differs: the host changed (drift), or the configuration changed and
//! has not been applied (pending).

use super::Assessment;
use crate::ledger::Ledger;
use crate::resource::{Change, Field, Fields, Kind, LIVE, Unit, sealed};

/// The reason given for a resource that has never been applied to its host.
pub const FIRST: &str = "not applied here yet";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The host no longer matches what was last applied.
    Drift,
    /// The configuration changed and has not been applied.
    Pending,
    Both,
    /// There is no change, or the change cannot be determined yet.
    Unknown,
}

/// Returns the cause of a change by comparing it with what was last applied to the host.
pub fn cause(assessment: &Assessment, ledger: Option<&Ledger>) -> Cause {
    match &assessment.change {
        Change::None | Change::Late(_) | Change::Unreadable(_) => return Cause::Unknown,
        _ => {}
    }
    // A resource becomes orphaned only through a configuration change.
    if matches!(assessment.kind, Kind::Gone(_)) {
        return Cause::Pending;
    }
    // This kind detects objects that no configuration can declare.
    if assessment.kind.manage().is_unasked() {
        return Cause::Drift;
    }
    let Some(ledger) = ledger else { return Cause::Pending };
    let Some(last) = ledger.resources.get(&*assessment.id) else { return Cause::Pending };
    let want = ledger.protect(&assessment.want());
    let have = ledger.protect(&assessment.have.clone().unwrap_or_default());
    let moved = differs(last, &have);
    // Ledgers from older versions lack the fields for a unit's runtime state.
    let unknown = |name: &String| !last.contains_key(name) && !LIVE.contains(&name.as_str());
    let edited = differs(last, &want) || want.keys().any(unknown);
    match (moved, edited) {
        (true, true) => Cause::Both,
        (false, true) => Cause::Pending,
        // Either the host changed, or the last apply did not reach the desired state.
        _ => Cause::Drift,
    }
}

/// Returns whether `other` differs from the last applied fields, or has a sealed field that they
/// lack. A pending restart or reload is not a difference.
fn differs(last: &Fields, other: &Fields) -> bool {
    let debt = |name: &String| {
        name == Unit::CONFIGURATION && other.get(name).is_some_and(|value| value.starts_with("owes a "))
    };
    last.iter().any(|(name, value)| other.get(name) != Some(value) && !debt(name))
        || other.keys().any(|name| sealed(name) && !last.contains_key(name))
}

/// Returns the fields in which the host differs from its ledger, with the applied value in `from`
/// and the observed value in `to`.
///
/// This works for resources whose desired content is unknown without the secrets. Contents are
/// reported as "as applied" and "edited", never as hashes.
pub fn moved(assessment: &Assessment, ledger: &Ledger) -> Vec<Field> {
    let Some(last) = ledger.resources.get(&*assessment.id) else { return Vec::new() };
    let have = ledger.protect(&assessment.have.clone().unwrap_or_default());
    let field = |(name, from): (&String, &String)| {
        let to = have.get(name).cloned().unwrap_or_default();
        let hidden = sealed(name) && !to.is_empty();
        let (from, to) =
            if hidden { ("as applied".to_owned(), "edited".to_owned()) } else { (from.clone(), to) };
        Field { name: name.clone(), from, to }
    };
    last.iter().filter(|(name, value)| have.get(*name) != Some(value)).map(field).collect()
}

/// Returns a clause that explains to the user why a resource changes. `changed` lists the
/// configuration changes since the given ledger was written.
pub fn reason(
    assessment: &Assessment,
    ledger: Option<&Ledger>,
    changed: &dyn Fn(&Ledger) -> Vec<String>,
) -> String {
    if let Kind::Gone(gone) = &assessment.kind {
        return gone.reason.clone();
    }
    match (cause(assessment, ledger), ledger) {
        (Cause::Drift, _) | (Cause::Both, None) => "drift: changed outside hacluster".to_owned(),
        (Cause::Unknown, _) | (Cause::Pending, None) => FIRST.to_owned(),
        (Cause::Pending, Some(ledger)) if !ledger.resources.contains_key(&*assessment.id) => FIRST.to_owned(),
        (cause, Some(ledger)) => {
            let changed = changed(ledger);
            let why = if changed.is_empty() {
                "because its playbook, template or content changed".to_owned()
            } else {
                format!("because {}", changed.join(", "))
            };
            if cause == Cause::Both { format!("{why}; also changed outside hacluster") } else { why }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::View;
    use crate::facts::{Fact, Facts, PathFact, PathType};
    use crate::pki::{Authority, LeafSpec, describe};
    use crate::plan::{Verdict, verdict};
    use crate::resource::{Certificate, Have};
    use crate::secrets::Secrets;

    const NOW: u64 = 1_790_000_000;
    const ID: &str = "n1/certificate:/c.crt";

    /// Returns the desired certificate, resolved with `secrets` unless `lacks_secrets` is set.
    fn asked(secrets: &Secrets, blind: bool) -> Kind {
        let spec =
            serde_json::json!({ "cert": "/c.crt", "key": "/c.key", "names": ["n1"], "usages": ["client"] });
        let mut asked: Certificate = serde_json::from_value(spec).unwrap();
        asked.now = NOW;
        if !blind {
            asked.authority = Some(secrets.authority.clone());
            asked.other = secrets.other_authority().cloned();
        }
        Kind::Certificate(asked.into())
    }

    /// Returns the facts of a host that has a certificate issued by `ca`.
    fn host(authority: &Authority) -> Facts {
        let (names, usages) = (vec!["n1".into()], vec!["client".into()]);
        let (pem, _) =
            authority.issue(&LeafSpec { common_name: None, names, usages, days: 825 }, NOW).unwrap();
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
        let key = describe(&pem).unwrap().public_key;
        Facts {
            paths: std::collections::BTreeMap::from([file("/c.crt", "0644"), file("/c.key", "0640")]).into(),
            public_keys: [("/c.key".to_owned(), Fact::Present(key))].into(),
            contents: [("/c.crt".to_owned(), Fact::Present(pem))].into(),
            ..Facts::default()
        }
    }

    /// Returns the verdict for a host that last received `applied` when the local secrets are
    /// `secrets`.
    fn judged(applied: &Secrets, secrets: &Secrets, found: &Facts, blind: bool) -> Verdict {
        let mut ledger = Ledger::new("cold", "salt".into());
        let last = asked(applied, false).manage().want().unwrap();
        ledger.resources.insert(ID.to_owned(), ledger.protect(&last));
        let view = View { now: NOW, ..View::default() };
        let kind = asked(secrets, blind);
        let Have::Fields(have) = kind.manage().have(found, &view) else { panic!("no certificate") };
        let change = kind.manage().diff(found, &view);
        let assessment = Assessment::new(0, ID.into(), "n1", kind, change);
        let assessment = Assessment { have: Some(have), lacks_secrets: blind, ..assessment };
        verdict(&assessment, Some(&ledger))
    }

    #[test]
    fn what_a_unit_owes_is_no_difference() {
        let one = |name: &str, value: &str| Fields::from([(name.to_owned(), value.to_owned())]);
        let current = one(Unit::CONFIGURATION, "current");
        assert!(!differs(&current, &one(Unit::CONFIGURATION, "owes a restart")));
        assert!(differs(&current, &one(Unit::CONFIGURATION, "gone")));
        assert!(differs(&one("state", "active"), &one("state", "owes a restart")));
        assert!(!differs(&current, &current) && differs(&current, &Fields::new()));
    }

    /// A host that waits for the operator to apply the next stage of a CA rotation has not drifted.
    #[test]
    fn between_two_stages_of_a_succession_certificates_are_pending() {
        let first = Secrets::generate("cold", NOW).unwrap();
        let begun = first.succeeded_by(Authority::generate("cold", NOW).unwrap());
        let issues = begun.settled().unwrap();
        let drops = issues.settled().unwrap();
        let over = drops.settled().unwrap();
        let course = [(&first, &begun), (&begun, &issues), (&issues, &drops), (&drops, &over)];
        let stranger = host(&Authority::generate("cold", NOW).unwrap());
        for (applied, next) in course {
            let found = host(&applied.authority);
            let waits = next.stage() == Some(crate::secrets::Stage::Issue);
            let expected = if waits { Verdict::Pending } else { Verdict::Same };
            assert_eq!(judged(applied, next, &found, false), expected, "{:?}", next.stage());
            // A certificate from an unrelated CA is drift at every stage, even without the secrets.
            let expected = if waits { Verdict::Both } else { Verdict::Drift };
            assert_eq!(judged(applied, next, &stranger, false), expected, "{:?}", next.stage());
            assert_eq!(judged(applied, next, &found, true), Verdict::Same);
            assert_eq!(judged(applied, next, &stranger, true), Verdict::Drift);
        }
    }
}
