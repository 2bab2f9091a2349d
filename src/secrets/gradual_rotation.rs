//! The rotation of a password in two applies, for a server that accepts only one password per login.
//!
//! In the first apply, `NAME` still has its old value, and the clients move to a second login whose secret is
//! `NAME#next`. In the second, both names have the new value, and the clients move back.

use super::{BUILTIN_SECRETS, Secrets};

/// The suffix that selects a secret's newest value. No secret's own name can contain it.
pub const NEXT_SUFFIX: &str = "#next";

impl Secrets {
    /// Returns a copy that remembers the values which the changed secrets among `names` had in `before`. After
    /// several changes, that is the value which the hosts still use.
    #[must_use]
    pub fn remembering(&self, before: &Self, names: &[&str]) -> Self {
        let mut all = self.clone();
        for (name, old) in before.values.iter().filter(|(name, _)| names.contains(&name.as_str())) {
            if self.values.get(name).is_some_and(|new| new != old) {
                all.previous.entry(name.clone()).or_insert_with(|| vec![old.clone()]);
            }
        }
        all
    }

    /// Keeps the remembered values of `names` in effect.
    #[must_use]
    pub fn holding(mut self, names: &[&str]) -> Self {
        let names = names
            .iter()
            .filter(|name| !self.external.contains_key(**name) && !BUILTIN_SECRETS.contains(name));
        self.held = names
            .filter_map(|name| Some(((*name).to_owned(), self.previous.get(*name)?.last()?.clone())))
            .collect();
        self
    }

    /// Returns the secrets whose old values are still in effect.
    pub fn held_names(&self) -> Vec<&str> {
        self.held.keys().map(String::as_str).collect()
    }

    /// Returns whether the hosts may have another CA or other built-in secrets.
    pub fn is_rotating_built_ins(&self) -> bool {
        self.ca_rotation.is_some()
            || self.recovered
            || BUILTIN_SECRETS.iter().any(|name| self.previous.contains_key(*name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::secrets::secret::Secret;

    #[test]
    fn the_value_on_the_hosts_stays_in_effect_until_a_rollout() {
        let change =
            |before: &Secrets, value| before.set("a", Secret::new(value)).remembering(before, &["a"]);
        let values = |all: &Secrets| ["a", "a#next"].map(|name| all.get(name).unwrap().expose().to_owned());
        let first = change(&Secrets::generate("cold", 1_790_000_000).unwrap(), "one");
        assert_eq!(values(&first.clone().holding(&["a"])), ["one", "one"]);
        let third = change(&change(&first, "two"), "three");
        assert_eq!(values(&third.clone().holding(&[])), ["three", "three"]);
        let held = third.holding(&["a"]);
        assert_eq!(values(&held), ["one", "three"]);
        assert_eq!(values(&held.after_rollout().unwrap().holding(&["a"])), ["three", "three"]);
    }
}
