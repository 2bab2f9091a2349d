//! Finds the lines that have the meaning of an unknown key or a rejected value.

use serde_json::{Map, Value as Json};

use super::reshape::reshape;
use super::rules::{self, Rule, normalize};
use super::toml_value::{parse, plain_text, to_toml, toml_key};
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

    /// Translates a value that `key` rejects. If `is_corrected`, the type has a correction, which is kept
    /// unless a rule matches or the value is a list.
    pub(in crate::inventory) fn rejected_value(
        &self,
        key: &Key,
        value: &Json,
        is_corrected: bool,
    ) -> Option<Translation> {
        short_toml(value)?;
        let converted = || self.reshaped(key, value).or_else(|| self.first_item(key, value));
        let found = self.by_rules(key.name, value, true);
        let found = found.or_else(|| if is_corrected && !value.is_array() { None } else { converted() });
        found.filter(|found| found.quality != Quality::Example)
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
            None => self.by_rules(name, value, false).or_else(|| self.native(name, value)),
        }
    }

    /// Returns the best translation that the rules for `name` produce.
    fn by_rules(&self, name: &str, value: &Json, is_valid_key: bool) -> Option<Translation> {
        let matching = rules::find(self.table, name).into_iter();
        let matching = matching.filter(|rule| !is_valid_key || rule.is_about_values());
        matching.filter_map(|rule| self.apply(rule, name, value)).min_by_key(|found| found.quality)
    }

    fn apply(&self, rule: &Rule, name: &str, value: &Json) -> Option<Translation> {
        let text = plain_text(value);
        let captures = rule.captures(text.as_deref())?;
        let remote = rule.action.strip_prefix('[').and_then(|rest| rest.split_once("] "));
        let found = match (rule.action, remote) {
            ("remove", _) => Translation::default(),
            ("entries", _) => self.entries(name, value.as_object()?)?,
            ("flags", _) => self.flags(name, text.as_deref()?)?,
            (action, None) => self.assignments(action, &captures, value)?,
            (_, Some((table, _))) if table == self.table => return None,
            (_, Some((table, action))) => {
                let keys = self.schema.keys(table);
                let other = Translator { schema: self.schema, table, keys, written: Vec::new() };
                other.assignments(action, &captures, value)?.moved_to(&self.schema.bracketed(table))
            }
        };
        Some(found.with_note(rule.note.map(|note| fill(note, &captures))))
    }

    fn assignments(&self, action: &str, captures: &[&str], value: &Json) -> Option<Translation> {
        let mut all = Translation::default();
        for assignment in action.split("; ") {
            all.append(match assignment.split_once(" = ") {
                Some((key, template)) => self.fitted(self.key(key)?, &parse(&fill(template, captures))?)?,
                None => self.assign(self.key(assignment)?, value)?,
            });
        }
        Some(all)
    }

    /// Translates each entry of the nested table `parent` as a key of this table.
    fn entries(&self, parent: &str, entries: &Map<String, Json>) -> Option<Translation> {
        let (mut all, mut left_out) = (Translation::default(), Vec::new());
        for (word, value) in entries {
            let name = normalize(word);
            let found = self.by_rules(&format!("{parent}.{name}"), value, false);
            let is_new = |found: &Translation| {
                !found.lines.is_empty()
                    && found.lines.iter().all(|line| all.lines.iter().all(|earlier| earlier.key != line.key))
            };
            match found.or_else(|| self.by_name(&name, value)).filter(is_new) {
                Some(found) => all.append(found),
                None => left_out.push(format!("`{parent}.{}`", word.escape_debug())),
            }
        }
        let note = (!left_out.is_empty()).then(|| format!("this leaves out {}", left_out.join(", ")));
        (!all.lines.is_empty()).then(|| all.with_note(note))
    }

    /// Translates words such as `CREATEDB,NOLOGIN` to keys that are true or false.
    fn flags(&self, name: &str, text: &str) -> Option<Translation> {
        let mut words = Map::new();
        for word in text.to_lowercase().split([',', ' ']).filter(|word| !word.is_empty()) {
            words.insert(
                word.strip_prefix("no").unwrap_or(word).to_owned(),
                Json::Bool(!word.starts_with("no")),
            );
        }
        self.entries(name, &words)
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
        let raw = to_toml(value);
        if is_accepted(key, &raw) {
            return Some(self.line(key, &raw));
        }
        self.by_rules(key.name, value, true)
            .or_else(|| self.fitted(key, value))
            .or_else(|| self.first_item(key, value))
            .or_else(|| self.example(key))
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
        self.reshaped(key, value).or_else(|| {
            let (fixed, confidence) = (key.repair)(&raw)?;
            if confidence == Confidence::Exact {
                return Some(self.line(key, &fixed));
            }
            let note = omission(&plain_text(value).unwrap_or_default(), fixed.trim_matches(['[', '"', ']']));
            Some(self.line(key, &fixed).at_best(Quality::Guess).with_note(note))
        })
    }

    fn reshaped(&self, key: &Key, value: &Json) -> Option<Translation> {
        let raw = to_toml(&reshape(key.name, value)?);
        is_accepted(key, &raw).then(|| self.line(key, &raw).described(key.summary()))
    }

    /// Sets a key that takes one value to the first item of a list.
    fn first_item(&self, key: &Key, value: &Json) -> Option<Translation> {
        let (first, others) = value.as_array()?.split_first()?;
        if others.is_empty() || key.is_collection() {
            return None;
        }
        let others = others.iter().map(to_toml).collect::<Vec<_>>().join(", ");
        let header = self.schema.bracketed(self.table);
        let is_rule = header.starts_with("[[") && self.key("name").is_none();
        let remedy = if is_rule { "repeat the table for" } else { "this leaves out" };
        let note = format!("each {header} has one `{}`, so {remedy} {others}", key.name);
        Some(self.assign(key, first)?.with_note(note))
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

/// Replaces `$1`, `$2` and so on with the captures, escaped for a TOML string.
fn fill(template: &str, captures: &[&str]) -> String {
    captures.iter().enumerate().fold(template.to_owned(), |text, (index, capture)| {
        let quoted = toml_string(capture);
        text.replace(&format!("${}", index + 1), &quoted[1..quoted.len() - 1])
    })
}

/// Returns the words of `text` in lower case and without a plural ending.
fn significant_words(text: &str) -> Vec<String> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric()).map(str::to_lowercase);
    let words = words.filter(|word| word.len() > 2 && !COMMON_WORDS.contains(&word.as_str()));
    words.map(|word| word.trim_end_matches('s').to_owned()).collect()
}
