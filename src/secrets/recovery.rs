//! Builds a secrets file from the values and CA certificates that hosts still hold.

use std::collections::BTreeMap;

use super::{BUILTIN_SECRETS, CaRotation, CaRotationStage, Secrets, SecretsError, generate_values};
use crate::secrets::pki::{CertificateAuthority, split_bundle};
use crate::secrets::secret::Secret;

/// The part of a lost secrets file that was read back from the hosts.
#[derive(Debug, Default)]
pub struct Salvage {
    /// The CA certificates that every host trusts.
    pub trusted: Vec<String>,
    /// The distinct values of each secret, the most common first.
    pub values: BTreeMap<String, Vec<Secret>>,
    /// The highest version (generation) of the secrets that any host's ledger records.
    pub generation: u64,
}

impl Salvage {
    /// Whether `secrets` has a CA that the hosts trust, and so belongs to this cluster.
    pub fn is_related_to(&self, secrets: &Secrets) -> bool {
        let own = split_bundle(&secrets.trust_bundle());
        self.trusted.is_empty() || own.iter().any(|certificate| self.trusted.contains(certificate))
    }

    /// Whether the hosts trust exactly this CA, so that it can stay in use.
    pub fn trusts_only(&self, authority: &CertificateAuthority) -> bool {
        split_bundle(&authority.cert_pem) == self.trusted
    }

    /// Builds secrets that supersede every version (generation) that the hosts have received.
    ///
    /// A value from the hosts takes precedence over a value in the `outdated` file. The secrets named in
    /// `reissue` get new values. If the key of the trusted CA is lost, a CA rotation begins.
    pub fn rebuild(
        &self,
        cluster: &str,
        now: u64,
        outdated: Option<&Secrets>,
        reissue: &[&str],
    ) -> Result<Secrets, SecretsError> {
        let mut secrets = Secrets::generate(cluster, now)?;
        secrets.recovered = true;
        secrets.values.extend(generate_values(reissue));
        secrets.values.extend(outdated.map_or_default(|file| file.values.clone()));
        for (name, found) in &self.values {
            let Some((common, others)) = found.split_first() else { continue };
            secrets.values.insert(name.clone(), common.clone());
            if BUILTIN_SECRETS.contains(&name.as_str()) && !others.is_empty() {
                secrets.previous.insert(name.clone(), others.to_vec());
            }
        }
        if let Some(file) = outdated.filter(|file| self.trusts_only(&file.authority)) {
            secrets.authority = file.authority.clone();
        } else if !self.trusted.is_empty() {
            let other = CertificateAuthority { cert_pem: self.trusted.concat(), key_pem: Secret::new("") };
            secrets.ca_rotation = Some(CaRotation { stage: CaRotationStage::Recover, other });
        }
        Ok(secrets.with_generation(self.generation.saturating_add(1)))
    }

    /// Adds the values that an otherwise current file lacks, and changes no others.
    pub fn complete(&self, current: &Secrets, reissue: &[&str]) -> Secrets {
        let mut all = generate_values(reissue);
        all.extend(
            self.values.iter().filter_map(|(name, found)| Some((name.clone(), found.first()?.clone()))),
        );
        all.extend(current.values.clone());
        Secrets { values: all, ..current.clone() }.into_successor_of(current)
    }
}

impl Secrets {
    /// Whether `secrets recover` built these secrets and no `apply` has completed since.
    pub fn is_recovered(&self) -> bool {
        self.recovered
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::secrets::{file_format, generation_number};

    const NOW: u64 = 1_790_000_000;

    fn lost() -> Secrets {
        Secrets::generate("cold", NOW).unwrap().with_generated(&["cipher"]).with_generated(&["user"])
    }

    fn salvage(lost: &Secrets) -> Salvage {
        Salvage {
            trusted: split_bundle(&lost.trust_bundle()),
            values: [("cipher".to_owned(), lost.current_and_previous("cipher"))].into(),
            generation: generation_number(lost.generation()),
        }
    }

    #[test]
    fn the_lost_ca_stays_trusted_until_its_certificates_are_replaced() {
        let lost = lost();
        let first = salvage(&lost).rebuild("cold", NOW, None, &["user"]).unwrap();
        assert_eq!(file_format::parse(first.to_file_text().unwrap().expose()).unwrap(), first);
        assert_eq!(first.get("cipher"), lost.get("cipher"));
        assert!(first.get("user").is_some() && first.get("user") != lost.get("user"));
        let second = first.after_rollout().unwrap();
        let third = second.after_rollout().unwrap();
        let both = format!("{}{}", lost.trust_bundle(), third.trust_bundle());
        assert_eq!([first.trust_bundle(), second.trust_bundle()], [both.clone(), both]);
        assert!(first.is_recovered() && !second.is_recovered());
        assert_eq!(second.authority, first.authority);
        assert_eq!(third.after_rollout().unwrap().after_rollout(), None);
    }

    #[test]
    fn recovered_secrets_supersede_all_earlier_generations() {
        let lost = lost();
        let recovered = salvage(&lost).rebuild("cold", NOW, None, &[]).unwrap();
        assert!(recovered.descends_from(lost.generation().unwrap()) && recovered.descends_from("1-00000000"));
        assert!(!recovered.descends_from("3-00000000") && !recovered.descends_from("nonsense"));
        assert!(!lost.descends_from(recovered.generation().unwrap()));
        assert_eq!(generation_number(recovered.after_rollout().unwrap().generation()), 4);
    }

    #[test]
    fn an_outdated_file_contributes_its_ca_and_the_values_that_hosts_lack() {
        let outdated = lost();
        let lost = outdated.rotated(&["cipher"]);
        let recovered = salvage(&lost).rebuild("cold", NOW, Some(&outdated), &["user"]).unwrap();
        assert_eq!((&recovered.authority, recovered.ca_rotation_stage()), (&lost.authority, None));
        assert_eq!([recovered.get("cipher"), recovered.get("user")], [lost.get("cipher"), lost.get("user")]);
        // The hosts may already use certificates of a CA that the outdated file does not have.
        let replacing = lost.with_next_ca(CertificateAuthority::generate("cold", NOW).unwrap());
        let recovered = salvage(&replacing).rebuild("cold", NOW, Some(&outdated), &[]).unwrap();
        assert!(recovered.trust_bundle().starts_with(&replacing.trust_bundle()));
        assert_eq!(recovered.ca_rotation_stage(), Some(CaRotationStage::Recover));
    }
}
