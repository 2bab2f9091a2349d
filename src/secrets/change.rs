//! Changes to the secrets, and their history.
//!
//! Each change creates a generation. The file lists all of its earlier generations, so that an
//! outdated or diverged copy can be detected.

use std::collections::BTreeMap;

use super::{GENERATED, Secrets, disk, values};
use crate::scram::keyed;
use crate::secret::Secret;

/// The number of previous values kept per secret, and so how often it may change between applies.
const KEPT: usize = 5;
/// The length of the digest in a generation's name. It distinguishes different changes to the same
/// parent.
const DIGEST: usize = 8;

impl Secrets {
    /// Returns the name of the newest generation: its number and a keyed digest of its content.
    /// Returns `None` if the secrets have not changed since they were created.
    pub fn generation(&self) -> Option<&str> {
        self.generations.last().map(String::as_str)
    }

    /// Whether these secrets are that generation or descend from it. The history of recovered
    /// secrets starts above 1, and they descend from every generation before its start.
    pub fn came_of(&self, generation: &str) -> bool {
        let first = number(self.generations.first().map(String::as_str));
        (1..first).contains(&number(Some(generation))) || self.generations.iter().any(|own| own == generation)
    }

    /// Starts a new generation if these secrets differ from `before`. The same change to the same
    /// parent always yields the same name.
    pub(super) fn following(self, before: &Self) -> Self {
        let next = number(self.generation()).saturating_add(1);
        if self == *before { self } else { self.with_generation(next) }
    }

    pub(super) fn with_generation(mut self, number: u64) -> Self {
        let text = disk::text(&self).unwrap_or_else(|_| Secret::new(String::new()));
        let digest = keyed(&self.authority.key_pem, text.expose());
        self.generations.push(format!("{number}-{}", &digest[..DIGEST]));
        self
    }

    /// Returns a copy with a random value for each of the `names` that has none.
    #[must_use]
    pub fn with(&self, names: &[&str]) -> Self {
        let mut all = values(names);
        all.extend(self.values.clone());
        Self { values: all, ..self.clone() }.following(self)
    }

    /// Returns a copy in which `name` has the given value.
    #[must_use]
    pub fn set(&self, name: &str, value: Secret) -> Self {
        self.holding([(name.to_owned(), value)]).following(self)
    }

    /// Returns a copy with a new random value for each of the `names`.
    #[must_use]
    pub fn rotated(&self, names: &[&str]) -> Self {
        self.holding(values(names)).following(self)
    }

    /// Returns a copy with the values from an edited text, or the number of the first invalid line.
    pub fn edited(&self, text: &str) -> Result<Self, usize> {
        let values = disk::parse_values(text)?;
        let changed = self.holding(values.clone());
        Ok(Self { values, ..changed }.following(self))
    }

    /// Returns the secrets to store once an `apply` has completed on every host: without previous
    /// values, and with a CA rotation advanced by one stage. Returns `None` if nothing is pending.
    pub fn settled(&self) -> Option<Self> {
        if self.previous.is_empty() && self.succession.is_none() && !self.recovered {
            return None;
        }
        let (authority, succession) = self.advanced();
        let settled =
            Self { authority, succession, previous: BTreeMap::new(), recovered: false, ..self.clone() };
        Some(settled.following(self))
    }

    /// Returns a copy with these values, remembering the previous values of built-in secrets.
    fn holding(&self, values: impl IntoIterator<Item = (String, Secret)>) -> Self {
        let mut all = self.clone();
        for (name, value) in values {
            if self.get(&name) == Some(&value) {
                continue;
            }
            if let Some(old) = all.values.insert(name.clone(), value)
                && GENERATED.contains(&&*name)
            {
                let kept = all.previous.entry(name).or_default();
                kept.insert(0, old);
                kept.truncate(KEPT);
            }
        }
        all
    }
}

/// Returns the number in a generation's name, or 0 if there is none.
pub fn number(generation: Option<&str>) -> u64 {
    generation.and_then(|name| name.split('-').next()?.parse().ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pki::Authority;

    const NOW: u64 = 1_790_000_000;

    fn numbers(course: &[&Secrets]) -> Vec<u64> {
        course.iter().map(|secrets| number(secrets.generation())).collect()
    }

    #[test]
    fn every_change_is_a_generation_and_nothing_else_is() {
        let made = Secrets::generate("cold", NOW).unwrap();
        let user = made.with(&["postgres-app"]);
        let chosen = user.set("postgres-app", Secret::new("chosen by somebody"));
        let turned = chosen.rotated(&["etcd.root", "etcd.patroni", "patroni.rest"]);
        let text = turned.editable().unwrap();
        let text = text.expose().replace("chosen by somebody", "chosen by another");
        let edited = turned.edited(&text).unwrap();
        let begun = edited.succeeded_by(Authority::generate("cold", NOW).unwrap());
        let issues = begun.settled().unwrap();
        let drops = issues.settled().unwrap();
        let over = drops.settled().unwrap();
        let course = [&made, &user, &chosen, &turned, &edited, &begun, &issues, &drops, &over];
        assert_eq!(numbers(&course), [0, 1, 2, 3, 4, 5, 6, 7, 8]);
        for (place, older) in course.iter().enumerate() {
            for (other, newer) in course.iter().enumerate().filter(|(other, _)| *other > 0) {
                let came = older.came_of(newer.generation().unwrap());
                assert_eq!(came, other <= place, "{place} of {other}");
            }
        }
        let same = [
            user.with(&["postgres-app", "etcd.root"]),
            user.set("etcd.root", user.get("etcd.root").unwrap().clone()),
            user.rotated(&[]),
            user.edited(user.editable().unwrap().expose()).unwrap(),
        ];
        assert!(same.iter().all(|same| *same == user));
    }

    /// Completing the same rotation twice gives equal secrets, but two independent rotations
    /// diverge.
    #[test]
    fn what_two_make_of_the_same_is_told_apart_by_what_it_is() {
        let base = Secrets::generate("cold", NOW).unwrap().rotated(&["etcd.root"]);
        assert_eq!(base.settled(), base.settled());
        let (mine, theirs) = (base.rotated(&["patroni.rest"]), base.rotated(&["patroni.rest"]));
        assert_eq!(numbers(&[&mine, &theirs]), [2, 2]);
        assert!(!mine.came_of(theirs.generation().unwrap()));
        assert!(!mine.rotated(&["etcd.root"]).came_of(theirs.generation().unwrap()));
        assert!(mine.came_of(base.generation().unwrap()));
    }

    #[test]
    fn a_name_tells_nothing_of_a_value_and_anybody_may_have_written_it() {
        let made = Secrets::generate("cold", NOW).unwrap().rotated(&["etcd.root"]);
        let name = made.generation().unwrap();
        assert_eq!((name.len(), &name[..2]), (2 + DIGEST, "1-"));
        assert_eq!([None, Some(""), Some("x-1"), Some("12")].map(number), [0, 0, 0, 12]);
    }
}
