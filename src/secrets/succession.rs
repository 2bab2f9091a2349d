//! CA rotation, which takes three applies.
//!
//! Every host trusts the certificates of every other host throughout, even if an apply stops
//! partway.

use serde::{Deserialize, Serialize};

use super::Secrets;
use crate::pki::Authority;

/// The stage of a CA rotation that the next `apply` rolls out. The stage advances only after an
/// `apply` has completed on every host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    /// Hosts also trust the new CA, while the old CA still issues certificates.
    Trust,
    /// Takes the place of `Trust` if the former CA's key is lost. Valid certificates stay, and
    /// the new CA issues any that cannot wait for the next stage.
    Recover,
    /// The new CA issues all certificates, and hosts still trust the old CA.
    Issue,
    /// Hosts stop trusting the old CA.
    Drop,
}

impl Stage {
    fn next(self) -> Option<Self> {
        match self {
            Self::Trust | Self::Recover => Some(Self::Issue),
            Self::Issue => Some(Self::Drop),
            Self::Drop => None,
        }
    }

    /// Describes what an `apply` does in this stage.
    pub fn now(self) -> &'static str {
        match self {
            Self::Trust | Self::Recover => {
                "stage 1 of 3: hosts start trusting the new CA and keep their certificates"
            }
            Self::Issue => "stage 2 of 3: the new CA reissues all certificates; the old CA is still trusted",
            Self::Drop => "stage 3 of 3: hosts stop trusting the old CA",
        }
    }

    /// Describes the state after this stage has completed on every host, and the next action.
    pub fn done(self) -> &'static str {
        match self {
            Self::Trust | Self::Recover => {
                "Every host trusts both CAs. Before the next `apply`, which reissues all certificates, copy /etc/hacluster/pki/ca.crt from any host to every client that verifies the database's certificate."
            }
            Self::Issue => {
                "All certificates are now issued by the new CA. The next `apply` makes the hosts stop trusting the old CA."
            }
            Self::Drop => "The CA rotation is complete. No host trusts the old CA.",
        }
    }
}

/// A CA rotation in progress. `other` is the new CA in the `Trust` stage, and the old CA in the
/// other stages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Succession {
    pub stage: Stage,
    pub other: Authority,
}

impl Secrets {
    /// Returns a copy that starts a rotation to the CA `other`.
    #[must_use]
    pub fn succeeded_by(&self, other: Authority) -> Self {
        let succession = Some(Succession { stage: Stage::Trust, other });
        Self { succession, ..self.clone() }.following(self)
    }

    pub fn stage(&self) -> Option<Stage> {
        self.succession.as_ref().map(|succession| succession.stage)
    }

    /// Returns the PEM bundle of the CAs that hosts must trust. The oldest comes first, so that the
    /// text stays the same while the same two CAs are trusted.
    pub fn trusted(&self) -> String {
        let own = self.authority.cert_pem.trim_end();
        match &self.succession {
            Some(Succession { stage: Stage::Trust, other }) => {
                format!("{own}\n{}\n", other.cert_pem.trim_end())
            }
            Some(Succession { stage: Stage::Recover | Stage::Issue, other }) => {
                format!("{}\n{own}\n", other.cert_pem.trim_end())
            }
            Some(Succession { stage: Stage::Drop, .. }) | None => format!("{own}\n"),
        }
    }

    /// Returns the CA that is not issuing certificates, if a rotation is in progress.
    pub fn other_authority(&self) -> Option<&Authority> {
        self.succession.as_ref().map(|succession| &succession.other)
    }

    /// Returns the issuing CA and the rotation state after the current stage has completed.
    pub(super) fn advanced(&self) -> (Authority, Option<Succession>) {
        let (own, Some(Succession { stage, other })) = (self.authority.clone(), self.succession.clone())
        else {
            return (self.authority.clone(), None);
        };
        let Some(next) = stage.next() else { return (own, None) };
        let (own, other) = if stage == Stage::Trust { (other, own) } else { (own, other) };
        (own, Some(Succession { stage: next, other }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pki::{LeafSpec, describe};

    const NOW: u64 = 1_790_000_000;

    /// Returns the secrets before a CA rotation, in each stage, and afterwards.
    fn course() -> Vec<Secrets> {
        let first = Secrets::generate("cold", NOW).unwrap();
        let begun = first.succeeded_by(Authority::generate("cold", NOW).unwrap());
        let mut all = vec![first, begun];
        while let Some(next) = all.last().and_then(Secrets::settled) {
            all.push(next);
        }
        all
    }

    /// Returns whether a host configured from `one` trusts a certificate issued from `other`.
    fn trusts(one: &Secrets, other: &Secrets) -> bool {
        let leaf = LeafSpec { common_name: None, names: vec!["n1".into()], usages: vec![], days: 1 };
        let leaf = describe(&other.authority.issue(&leaf, NOW).unwrap().0).unwrap();
        let bundle = one.trusted();
        let ends: Vec<&str> = bundle.split_inclusive("-----END CERTIFICATE-----\n").collect();
        let authority = |pem: &&str| Authority { cert_pem: (*pem).to_owned(), ..one.authority.clone() };
        ends.iter().map(authority).any(|authority| authority.signed(&leaf))
    }

    #[test]
    fn hosts_trust_each_other_at_every_point_between_two_stages() {
        let course = course();
        let stages: Vec<_> = course.iter().map(Secrets::stage).collect();
        assert_eq!(stages, [None, Some(Stage::Trust), Some(Stage::Issue), Some(Stage::Drop), None]);
        for pair in course.windows(2) {
            for (one, other) in [(0, 0), (0, 1), (1, 0), (1, 1)] {
                assert!(trusts(&pair[one], &pair[other]), "{:?}", [pair[one].stage(), pair[other].stage()]);
            }
        }
        let (first, last) = (&course[0], &course[4]);
        assert!(!trusts(first, last) && !trusts(last, first));
        // Reordering the bundle would restart services for no reason.
        assert_eq!(course[1].trusted(), course[2].trusted());
    }

    #[test]
    fn no_key_of_either_is_shown() {
        for secrets in course() {
            let keys = secrets.succession.iter().map(|succession| &succession.other.key_pem);
            for key in keys.chain([&secrets.authority.key_pem]) {
                let line = key.expose().lines().nth(1).unwrap();
                assert_eq!(secrets.mask().hide(line), "(CA key)");
            }
        }
    }
}
