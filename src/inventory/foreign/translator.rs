//! Finds the lines that have the meaning of an unknown key.

use serde_json::Value as Json;

use super::rules::{self, Rule, normalize};
use super::toml_value::{plain_text, to_toml, toml_key};
use super::translation::{Quality, Translation};
use crate::base::printed_command::HACLUSTER;
use crate::inventory::example;
use crate::inventory::key::Key;
use crate::inventory::product::native_settings::{self, NativeSetting};
use crate::inventory::schema::Schema;
use crate::inventory::suggest::{intended_key, is_misspelling};
use crate::inventory::value::invalid::{Confidence, toml_string};
use crate::inventory::value::proposal::omission;

/// The maximum length of a value that a hint repeats.
const MAX_VALUE_BYTES: usize = 400;

/// The words that other tools put before the name of a setting, in addition to the name of the table.
const PREFIXES: [&str; 10] =
    ["ansible", "postgresql", "pg", "patroni", "pgbackrest", "repo1", "aws", "s3", "prometheus", "container"];

/// The words that do not help to find a key by its description.
const COMMON_WORDS: [&str; 9] = ["max", "min", "enable", "enabled", "default", "use", "the", "for", "per"];

pub(in crate::inventory) struct Translator<'t> {
    pub(in crate::inventory) schema: &'t Schema,
    pub(in crate::inventory) table: &'t str,
    pub(in crate::inventory) keys: &'static [Key],
    /// The other keys that the table sets, each with its value as it is written.
    pub(in crate::inventory) written: Vec<(&'t str, &'t str)>,
}

impl Translator<'_> {
    /// Translates an unknown key. Returns `None` if the key is unfamiliar, or is only misspelled.
    pub(in crate::inventory) fn unknown_key(&self, word: &str, value: &Json) -> Option<Translation> {
        let raw = short_toml(value)?;
        let (name, intended) = (normalize(word), intended_key(self.table, word, self.keys));
        let found = self.by_prefixed_name(&name, value);
        let found = found.or_else(|| self.assign(self.key(intended?)?, value))?;
        let is_typo = intended.is_some_and(|key| is_misspelling(word, key) && found.is_rename(key, &raw));
        (!is_typo).then_some(found)
    }

    /// Proposes the unset key that accepts `value`, and whose name and description match `word` best.
    pub(in crate::inventory) fn closest_key(&self, word: &str, value: &Json) -> Option<Translation> {
        short_toml(value)?;
        let wanted = significant_words(&normalize(word));
        let candidate = |key: &Key| {
            let (name, doc) = (significant_words(key.name), significant_words(key.doc));
            let points =
                |word: &String| if name.contains(word) { 3 } else { usize::from(doc.contains(word)) };
            // A missing key of a narrow type, such as an address, is identified by the value alone.
            let bonus = if key.required && !(key.accepts)("\"home\"") { 3 } else { 0 };
            let score = wanted.iter().map(points).sum::<usize>() + bonus;
            let is_close = score >= 3 || (score > 0 && wanted.iter().all(|word| points(word) > 0));
            let found = is_close.then(|| self.fitted(key, value))??;
            (found.quality == Quality::Equivalent).then(|| (score, found.described(key.summary())))
        };
        let candidates = self.keys.iter().rev().filter(|key| key.name != "enabled").filter_map(candidate);
        let (_, best) = candidates.max_by_key(|(score, _)| *score)?;
        Some(best.at_best(Quality::Guess).with_note("if you mean something else, remove the line".to_owned()))
    }

    fn key(&self, name: &str) -> Option<&'static Key> {
        self.keys.iter().find(|key| key.name == name)
    }

    /// Looks up `name`, and then the name without each of its prefixes.
    fn by_prefixed_name(&self, name: &str, value: &Json) -> Option<Translation> {
        let own_name = self.table.rsplit('.').next().unwrap_or_default();
        let is_prefix = |word: &str| word == own_name || PREFIXES.contains(&word);
        let names = std::iter::successors(Some(name), |&name| {
            name.split_once('_').filter(|(first, _)| is_prefix(first)).map(|(_, rest)| rest)
        });
        names.take(3).find_map(|name| self.by_name(name, value))
    }

    fn by_name(&self, name: &str, value: &Json) -> Option<Translation> {
        match self.key(name) {
            Some(key) => self.assign(key, value),
            None => self.by_rules(name, value).or_else(|| self.native(name, value)),
        }
    }

    /// Returns the best translation that the rules for `name` produce.
    fn by_rules(&self, name: &str, value: &Json) -> Option<Translation> {
        let matching = rules::find(self.table, name).into_iter();
        matching.filter_map(|rule| self.apply(rule, value)).min_by_key(|found| found.quality)
    }

    fn apply(&self, rule: &Rule, value: &Json) -> Option<Translation> {
        let found = match rule.action.strip_prefix('[').and_then(|rest| rest.split_once("] ")) {
            None if rule.action == "remove" => Translation::default(),
            None => self.assign(self.key(rule.action)?, value)?,
            Some((table, _)) if table == self.table => return None,
            Some((table, name)) => {
                let keys = self.schema.keys(table);
                let other = Translator { schema: self.schema, table, keys, written: Vec::new() };
                other.assign(other.key(name)?, value)?.moved_to(&self.schema.bracketed(table))
            }
        };
        Some(found.with_note(rule.note.map(str::to_owned)))
    }

    /// Translates a setting of the service's own configuration file.
    fn native(&self, name: &str, value: &Json) -> Option<Translation> {
        match native_settings::find(self.table, name)? {
            NativeSetting::Managed => {
                Some(Translation::default().with_note("hacluster manages this setting".to_owned()))
            }
            NativeSetting::Key(key) => self.assign(self.key(key)?, value),
            NativeSetting::Entry { table, name, is_number } => {
                let number = value.as_str().filter(|_| is_number).and_then(|text| text.parse::<i64>().ok());
                let raw = number.map_or_else(|| to_toml(value), |number| number.to_string());
                self.entry_of(self.key(table)?, &toml_key(name), &raw)
            }
        }
    }

    /// Returns the line that adds an entry to the free-form table `key`.
    fn entry_of(&self, key: &Key, name: &str, raw: &str) -> Option<Translation> {
        let written = self.written.iter().find(|(other, _)| *other == key.name);
        let found = match written.and_then(|(_, value)| value.chars().next()) {
            Some('{') => Translation::line(name, raw).moved_to(&format!("`{}`", key.name)),
            Some('[') => Translation::line(name, raw).moved_to(&format!("[{}.{}]", self.table, key.name)),
            _ => Translation::line(&format!("{}.{name}", key.name), raw),
        };
        (key.accepts)(&format!("{{ {name} = {raw} }}")).then_some(found)
    }

    /// Sets `key` to the closest form of `value` that it accepts, or else to an example.
    fn assign(&self, key: &Key, value: &Json) -> Option<Translation> {
        self.fitted(key, value).or_else(|| self.example(key))
    }

    /// Sets `key` to `value`, converted to the type of the key.
    fn fitted(&self, key: &Key, value: &Json) -> Option<Translation> {
        let raw = to_toml(value);
        if is_accepted(key, &raw) {
            return Some(self.line(key, &raw));
        }
        if is_choice(key) {
            let word = toml_string(&plain_text(value)?.to_lowercase());
            return is_accepted(key, &word).then(|| self.line(key, &word));
        }

        let (fixed, confidence) = (key.repair)(&raw)?;
        if confidence == Confidence::Exact {
            return Some(self.line(key, &fixed));
        }
        let note = omission(&plain_text(value).unwrap_or_default(), fixed.trim_matches(['[', '"', ']']));
        Some(self.line(key, &fixed).at_best(Quality::Guess).with_note(note))
    }

    fn example(&self, key: &Key) -> Option<Translation> {
        let value = example::value(self.schema, self.table, key).filter(|value| is_accepted(key, value))?;
        let line = self.line(key, &value);
        if line.lines.is_empty() {
            return Some(line);
        }
        let note = match value.trim_matches('"').strip_prefix("secret://") {
            Some(name) => format!("store the value with `{HACLUSTER} secrets set {name}`"),
            None => format!("`{}` expects {}", key.name, key.expects),
        };
        Some(line.described(key.summary()).at_best(Quality::Example).with_note(note))
    }

    fn line(&self, key: &Key, raw: &str) -> Translation {
        if self.written.iter().all(|(name, _)| *name != key.name) {
            return Translation::line(key.name, raw);
        }
        Translation::default().at_best(Quality::Redundant).with_note(format!("`{}` is already set", key.name))
    }
}

fn short_toml(value: &Json) -> Option<String> {
    Some(to_toml(value)).filter(|raw| raw.len() <= MAX_VALUE_BYTES)
}

fn is_choice(key: &Key) -> bool {
    key.expects.starts_with('"')
}

/// Also checks the choices of a playbook's setting, which its type does not know.
fn is_accepted(key: &Key, raw: &str) -> bool {
    (key.accepts)(raw) && (!is_choice(key) || key.expects.contains(raw))
}

/// Returns the words of `text` in lower case and without a plural ending.
fn significant_words(text: &str) -> Vec<String> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric()).map(str::to_lowercase);
    let words = words.filter(|word| word.len() > 2 && !COMMON_WORDS.contains(&word.as_str()));
    words.map(|word| word.trim_end_matches('s').to_owned()).collect()
}
