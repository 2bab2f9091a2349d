//! Builds a secrets file from the values and CA certificates that hosts still hold.

use std::collections::BTreeMap;

use super::{GENERATED, Secrets, SecretsError, Stage, Succession, values};
use crate::pki::{Authority, split_bundle};
use crate::secret::Secret;

/// The part of a lost secrets file that was read back from the hosts.
#[derive(Debug, Default)]
pub struct Salvage {
    /// The CA certificates that every host trusts.
    pub trusted: Vec<String>,
    /// The distinct values of each secret, the most common first.
    pub values: BTreeMap<String, Vec<Secret>>,
    /// The highest generation number in any ledger.
    pub generation: u64,
}

impl Salvage {
    /// Whether `secrets` has a CA that the hosts trust, and so belongs to this cluster.
    pub fn is_related_to(&self, secrets: &Secrets) -> bool {
        let own = split_bundle(&secrets.trusted());
        self.trusted.is_empty() || own.iter().any(|certificate| self.trusted.contains(certificate))
    }

    /// Whether the hosts trust exactly this CA, so that it can stay in use.
    pub fn trusts_only(&self, authority: &Authority) -> bool {
        split_bundle(&authority.cert_pem) == self.trusted
    }

    /// Builds secrets that supersede every generation the hosts have received.
    ///
    /// A value from the hosts wins over one in the `outdated` file. Names in `reissue` get new
    /// values. Without the key of the trusted CA, a replacement of the CA begins.
    pub fn rebuild(
        &self,
        cluster: &str,
        now: u64,
        outdated: Option<&Secrets>,
        reissue: &[&str],
    ) -> Result<Secrets, SecretsError> {
        let mut secrets = Secrets::generate(cluster, now)?;
        secrets.recovered = true;
        secrets.values.extend(values(reissue));
        secrets.values.extend(outdated.map(|file| file.values.clone()).unwrap_or_default());
        for (name, found) in &self.values {
            let Some((common, others)) = found.split_first() else { continue };
            secrets.values.insert(name.clone(), common.clone());
            if GENERATED.contains(&name.as_str()) && !others.is_empty() {
                secrets.previous.insert(name.clone(), others.to_vec());
            }
        }
        if let Some(file) = outdated.filter(|file| self.trusts_only(&file.authority)) {
            secrets.authority = file.authority.clone();
        } else if !self.trusted.is_empty() {
            let other = Authority { cert_pem: self.trusted.concat(), key_pem: Secret::new("") };
            secrets.succession = Some(Succession { stage: Stage::Recover, other });
        }
        Ok(secrets.with_generation(self.generation.saturating_add(1)))
    }

    /// Adds the values that an otherwise current file lacks, and changes no others.
    pub fn complete(&self, current: &Secrets, reissue: &[&str]) -> Secrets {
        let mut all = values(reissue);
        all.extend(
            self.values.iter().filter_map(|(name, found)| Some((name.clone(), found.first()?.clone()))),
        );
        all.extend(current.values.clone());
        Secrets { values: all, ..current.clone() }.following(current)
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
    use crate::secrets::{disk, number};

    const NOW: u64 = 1_790_000_000;

    fn lost() -> Secrets {
        Secrets::generate("cold", NOW).unwrap().with(&["cipher"]).with(&["user"])
    }

    fn salvage(lost: &Secrets) -> Salvage {
        Salvage {
            trusted: split_bundle(&lost.trusted()),
            values: [("cipher".to_owned(), lost.known("cipher"))].into(),
            generation: number(lost.generation()),
        }
    }

    #[test]
    fn the_lost_ca_stays_trusted_until_its_certificates_are_replaced() {
        let lost = lost();
        let first = salvage(&lost).rebuild("cold", NOW, None, &["user"]).unwrap();
        assert_eq!(disk::parse(first.file().unwrap().expose()).unwrap(), first);
        assert_eq!(first.get("cipher"), lost.get("cipher"));
        assert!(first.get("user").is_some() && first.get("user") != lost.get("user"));
        let second = first.settled().unwrap();
        let third = second.settled().unwrap();
        let both = format!("{}{}", lost.trusted(), third.trusted());
        assert_eq!([first.trusted(), second.trusted()], [both.clone(), both]);
        assert!(first.is_recovered() && !second.is_recovered());
        assert_eq!(second.authority, first.authority);
        assert_eq!(third.settled().unwrap().settled(), None);
    }

    #[test]
    fn recovered_secrets_supersede_all_earlier_generations() {
        let lost = lost();
        let recovered = salvage(&lost).rebuild("cold", NOW, None, &[]).unwrap();
        assert!(recovered.came_of(lost.generation().unwrap()) && recovered.came_of("1-00000000"));
        assert!(!recovered.came_of("3-00000000") && !recovered.came_of("nonsense"));
        assert!(!lost.came_of(recovered.generation().unwrap()));
        assert_eq!(number(recovered.settled().unwrap().generation()), 4);
    }

    #[test]
    fn an_outdated_file_contributes_its_ca_and_the_values_that_hosts_lack() {
        let outdated = lost();
        let lost = outdated.rotated(&["cipher"]);
        let recovered = salvage(&lost).rebuild("cold", NOW, Some(&outdated), &["user"]).unwrap();
        assert_eq!((&recovered.authority, recovered.stage()), (&lost.authority, None));
        assert_eq!([recovered.get("cipher"), recovered.get("user")], [lost.get("cipher"), lost.get("user")]);
        // The hosts may already use certificates of a CA that the outdated file does not have.
        let replacing = lost.succeeded_by(Authority::generate("cold", NOW).unwrap());
        let recovered = salvage(&replacing).rebuild("cold", NOW, Some(&outdated), &[]).unwrap();
        assert!(recovered.trusted().starts_with(&replacing.trusted()));
        assert_eq!(recovered.stage(), Some(Stage::Recover));
    }
}
