//! Changes to the secrets, and their history.
//!
//! Each change creates a generation. The file lists all of its earlier generations, so that an
//! outdated or diverged copy can be detected.

use std::collections::BTreeMap;

use super::{BUILTIN_SECRETS, Secrets, file_format, generate_values};
use crate::secrets::scram::hmac_hex;
use crate::secrets::secret::Secret;

/// The number of previous values that are kept per secret. This limits how often a secret may change between
/// two applies.
const MAX_PREVIOUS_VALUES: usize = 5;
/// The length of the digest in the name of a secrets generation. The digest distinguishes two different
/// edits of the same secrets file.
const DIGEST_LENGTH: usize = 8;

impl Secrets {
    /// Returns the name of the newest generation: its number and a keyed digest of its content.
    /// Returns `None` if the secrets have not changed since they were created.
    pub fn generation(&self) -> Option<&str> {
        self.generations.last().map(String::as_str)
    }

    /// Returns whether these secrets are `generation` or descend from it. Recovered secrets have a history
    /// that starts above 1, and count as descending from every generation before that start.
    pub fn descends_from(&self, generation: &str) -> bool {
        let first = generation_number(self.generations.first().map(String::as_str));
        (1..first).contains(&generation_number(Some(generation)))
            || self.generations.iter().any(|own| own == generation)
    }

    /// Starts a new version (generation) of the secrets if they differ from `before`. The same change to
    /// the same version always yields the same generation name.
    pub(super) fn into_successor_of(self, before: &Self) -> Self {
        let next = generation_number(self.generation()).saturating_add(1);
        if self == *before { self } else { self.with_generation(next) }
    }

    pub(super) fn with_generation(mut self, number: u64) -> Self {
        let text = file_format::serialize_secrets(&self).unwrap_or_else(|_| Secret::new(String::new()));
        let digest = hmac_hex(&self.authority.key_pem, text.expose());
        self.generations.push(format!("{number}-{}", &digest[..DIGEST_LENGTH]));
        self
    }

    /// Returns a copy with a random value for each of the `names` that has none.
    #[must_use]
    pub fn with_generated(&self, names: &[&str]) -> Self {
        let mut all = generate_values(names);
        all.extend(self.values.clone());
        Self { values: all, ..self.clone() }.into_successor_of(self)
    }

    /// Returns a copy in which `name` has the given value.
    #[must_use]
    pub fn set(&self, name: &str, value: Secret) -> Self {
        self.with_values([(name.to_owned(), value)]).into_successor_of(self)
    }

    /// Returns a copy with a new random value for each of the `names`.
    #[must_use]
    pub fn rotated(&self, names: &[&str]) -> Self {
        self.with_values(generate_values(names)).into_successor_of(self)
    }

    /// Returns a copy with the values from an edited text, or the number of the first invalid line.
    pub fn edited(&self, text: &str) -> Result<Self, usize> {
        let values = file_format::parse_values(text)?;
        let changed = self.with_values(values.clone());
        Ok(Self { values, ..changed }.into_successor_of(self))
    }

    /// Returns the secrets to store once an `apply` has completed on every host: without previous
    /// values, and with a CA rotation advanced by one stage. Returns `None` if nothing is pending.
    pub fn after_rollout(&self) -> Option<Self> {
        if self.previous.is_empty() && self.ca_rotation.is_none() && !self.recovered {
            return None;
        }
        let (authority, succession) = self.advance_ca_rotation();
        let settled = Self {
            authority,
            ca_rotation: succession,
            previous: BTreeMap::new(),
            held: BTreeMap::new(),
            recovered: false,
            ..self.clone()
        };
        Some(settled.into_successor_of(self))
    }

    /// Returns a copy with these values, remembering the previous values of built-in secrets.
    fn with_values(&self, values: impl IntoIterator<Item = (String, Secret)>) -> Self {
        let mut all = self.clone();
        for (name, value) in values {
            if self.get(&name) == Some(&value) {
                continue;
            }
            if let Some(old) = all.values.insert(name.clone(), value)
                && BUILTIN_SECRETS.contains(&&*name)
            {
                let history = all.previous.entry(name).or_default();
                history.insert(0, old);
                history.truncate(MAX_PREVIOUS_VALUES);
            }
        }
        all
    }
}

/// Returns the sequence number in the name of a secrets generation, or 0 if the name has none.
pub fn generation_number(generation: Option<&str>) -> u64 {
    generation.and_then(|name| name.split('-').next()?.parse().ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::secrets::pki::CertificateAuthority;

    const NOW: u64 = 1_790_000_000;

    fn numbers(history: &[&Secrets]) -> Vec<u64> {
        history.iter().map(|secrets| generation_number(secrets.generation())).collect()
    }

    #[test]
    fn only_actual_changes_create_a_generation() {
        let initial = Secrets::generate("cold", NOW).unwrap();
        let user = initial.with_generated(&["postgres-app"]);
        let chosen = user.set("postgres-app", Secret::new("chosen by somebody"));
        let rotated = chosen.rotated(&["etcd.root", "etcd.patroni", "patroni.rest"]);
        let text = rotated.to_editable_text().unwrap();
        let text = text.expose().replace("chosen by somebody", "chosen by another");
        let edited = rotated.edited(&text).unwrap();
        let begun = edited.with_next_ca(CertificateAuthority::generate("cold", NOW).unwrap());
        let issues = begun.after_rollout().unwrap();
        let drops = issues.after_rollout().unwrap();
        let over = drops.after_rollout().unwrap();
        let history = [&initial, &user, &chosen, &rotated, &edited, &begun, &issues, &drops, &over];
        assert_eq!(numbers(&history), [0, 1, 2, 3, 4, 5, 6, 7, 8]);
        for (index, older) in history.iter().enumerate() {
            for (other, newer) in history.iter().enumerate().filter(|(other, _)| *other > 0) {
                let descends = older.descends_from(newer.generation().unwrap());
                assert_eq!(descends, other <= index, "{index} of {other}");
            }
        }
        let same = [
            user.with_generated(&["postgres-app", "etcd.root"]),
            user.set("etcd.root", user.get("etcd.root").unwrap().clone()),
            user.rotated(&[]),
            user.edited(user.to_editable_text().unwrap().expose()).unwrap(),
        ];
        assert!(same.iter().all(|same| *same == user));
    }

    /// Completing the same rotation twice gives equal secrets, but two independent rotations
    /// diverge.
    #[test]
    fn diverging_changes_get_different_generation_names() {
        let base = Secrets::generate("cold", NOW).unwrap().rotated(&["etcd.root"]);
        assert_eq!(base.after_rollout(), base.after_rollout());
        let (mine, theirs) = (base.rotated(&["patroni.rest"]), base.rotated(&["patroni.rest"]));
        assert_eq!(numbers(&[&mine, &theirs]), [2, 2]);
        assert!(!mine.descends_from(theirs.generation().unwrap()));
        assert!(!mine.rotated(&["etcd.root"]).descends_from(theirs.generation().unwrap()));
        assert!(mine.descends_from(base.generation().unwrap()));
    }

    #[test]
    fn generation_names_are_short_and_parsed_leniently() {
        let secrets = Secrets::generate("cold", NOW).unwrap().rotated(&["etcd.root"]);
        let name = secrets.generation().unwrap();
        assert_eq!((name.len(), &name[..2]), (2 + DIGEST_LENGTH, "1-"));
        assert_eq!([None, Some(""), Some("x-1"), Some("12")].map(generation_number), [0, 0, 0, 12]);
    }
}
