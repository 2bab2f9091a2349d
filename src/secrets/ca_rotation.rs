//! CA rotation, which takes three applies.
//!
//! Every host trusts the certificates of every other host throughout, even if an apply stops
//! partway.

use serde::{Deserialize, Serialize};

use super::Secrets;
use crate::secrets::pki::CertificateAuthority;

/// The stage of a CA rotation that the next `apply` rolls out. The stage advances only after an
/// `apply` has completed on every host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CaRotationStage {
    /// Hosts also trust the new CA, while the old CA still issues certificates.
    Trust,
    /// Replaces the `Trust` stage if the old CA's key is lost. Valid certificates stay in use, and the new CA
    /// issues only the certificates that cannot wait for the next stage.
    Recover,
    /// The new CA issues all certificates, and hosts still trust the old CA.
    Issue,
    /// Hosts stop trusting the old CA.
    Drop,
}

impl CaRotationStage {
    fn next(self) -> Option<Self> {
        match self {
            Self::Trust | Self::Recover => Some(Self::Issue),
            Self::Issue => Some(Self::Drop),
            Self::Drop => None,
        }
    }

    /// Describes what an `apply` does in this stage.
    pub fn description(self) -> &'static str {
        match self {
            Self::Trust | Self::Recover => {
                "stage 1 of 3: nodes start trusting the new CA and keep their certificates"
            }
            Self::Issue => "stage 2 of 3: the new CA reissues all certificates; the old CA is still trusted",
            Self::Drop => "stage 3 of 3: nodes stop trusting the old CA",
        }
    }

    /// Describes the state after this stage has completed on every host, and the next action.
    pub fn completion_message(self) -> &'static str {
        match self {
            Self::Trust | Self::Recover => {
                "Every host trusts both CAs. Before the next `apply`, which reissues all certificates, copy /etc/hacluster/pki/ca.crt from any node to every client that verifies the database's certificate."
            }
            Self::Issue => {
                "All certificates are now issued by the new CA. The next `apply` makes the nodes stop trusting the old CA."
            }
            Self::Drop => "The CA rotation is complete. No host trusts the old CA.",
        }
    }
}

/// A CA rotation in progress. `other` is the new CA in the `Trust` stage, and the old CA in the
/// other stages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CaRotation {
    pub stage: CaRotationStage,
    pub other: CertificateAuthority,
}

impl Secrets {
    /// Returns a copy that starts a rotation to the CA `other`.
    #[must_use]
    pub fn with_next_ca(&self, other: CertificateAuthority) -> Self {
        let succession = Some(CaRotation { stage: CaRotationStage::Trust, other });
        Self { ca_rotation: succession, ..self.clone() }.into_successor_of(self)
    }

    pub fn ca_rotation_stage(&self) -> Option<CaRotationStage> {
        self.ca_rotation.as_ref().map(|succession| succession.stage)
    }

    /// Returns the PEM bundle of the CAs that hosts must trust. The oldest comes first, so that the
    /// text stays the same while the same two CAs are trusted.
    pub fn trust_bundle(&self) -> String {
        let own = self.authority.cert_pem.trim_end();
        match &self.ca_rotation {
            Some(CaRotation { stage: CaRotationStage::Trust, other }) => {
                format!("{own}\n{}\n", other.cert_pem.trim_end())
            }
            Some(CaRotation { stage: CaRotationStage::Recover | CaRotationStage::Issue, other }) => {
                format!("{}\n{own}\n", other.cert_pem.trim_end())
            }
            Some(CaRotation { stage: CaRotationStage::Drop, .. }) | None => format!("{own}\n"),
        }
    }

    /// Returns the CA that is not issuing certificates, if a rotation is in progress.
    pub fn other_ca(&self) -> Option<&CertificateAuthority> {
        self.ca_rotation.as_ref().map(|succession| &succession.other)
    }

    /// Returns the issuing CA and the rotation state after the current stage has completed.
    pub(super) fn advance_ca_rotation(&self) -> (CertificateAuthority, Option<CaRotation>) {
        let own = self.authority.clone();
        let Some(CaRotation { stage, other }) = self.ca_rotation.clone() else { return (own, None) };
        let Some(next) = stage.next() else { return (own, None) };
        let (own, other) = if stage == CaRotationStage::Trust { (other, own) } else { (own, other) };
        (own, Some(CaRotation { stage: next, other }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::secrets::pki::{LeafSpec, parse_certificate};

    const NOW: u64 = 1_790_000_000;

    /// Returns the secrets before a CA rotation, in each stage, and afterwards.
    fn rotation_steps() -> Vec<Secrets> {
        let first = Secrets::generate("cold", NOW).unwrap();
        let begun = first.with_next_ca(CertificateAuthority::generate("cold", NOW).unwrap());
        let mut all = vec![first, begun];
        while let Some(next) = all.last().and_then(Secrets::after_rollout) {
            all.push(next);
        }
        all
    }

    /// Returns whether a host configured from `one` trusts a certificate issued from `other`.
    fn trusts(one: &Secrets, other: &Secrets) -> bool {
        let leaf = LeafSpec { common_name: None, names: vec!["n1".into()], usages: vec![], days: 1 };
        let leaf = parse_certificate(&other.authority.issue(&leaf, NOW).unwrap().0).unwrap();
        let bundle = one.trust_bundle();
        let ends: Vec<&str> = bundle.split_inclusive("-----END CERTIFICATE-----\n").collect();
        let authority =
            |pem: &&str| CertificateAuthority { cert_pem: (*pem).to_owned(), ..one.authority.clone() };
        ends.iter().map(authority).any(|authority| authority.has_signed(&leaf))
    }

    #[test]
    fn hosts_trust_each_other_at_every_point_between_two_stages() {
        let steps = rotation_steps();
        let stages: Vec<_> = steps.iter().map(Secrets::ca_rotation_stage).collect();
        assert_eq!(
            stages,
            [
                None,
                Some(CaRotationStage::Trust),
                Some(CaRotationStage::Issue),
                Some(CaRotationStage::Drop),
                None
            ]
        );
        for pair in steps.windows(2) {
            for (one, other) in [(0, 0), (0, 1), (1, 0), (1, 1)] {
                assert!(
                    trusts(&pair[one], &pair[other]),
                    "{:?}",
                    [pair[one].ca_rotation_stage(), pair[other].ca_rotation_stage()]
                );
            }
        }
        let (first, last) = (&steps[0], &steps[4]);
        assert!(!trusts(first, last) && !trusts(last, first));
        // The order of CAs in the trust bundle must not change, because that would restart services for no
        // reason.
        assert_eq!(steps[1].trust_bundle(), steps[2].trust_bundle());
    }

    #[test]
    fn both_ca_keys_are_masked() {
        for secrets in rotation_steps() {
            let keys = secrets.ca_rotation.iter().map(|succession| &succession.other.key_pem);
            for key in keys.chain([&secrets.authority.key_pem]) {
                let line = key.expose().lines().nth(1).unwrap();
                assert_eq!(secrets.mask().redact(line), "(CA key)");
            }
        }
    }
}
