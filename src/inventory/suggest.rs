//! Suggestions for unknown keys, tables and values.

use super::foreign_names::{self, normalize};
use super::key::{Key, join_path};
use super::product::native_settings;
use super::schema::Schema;
use crate::base::hint::Hint;

/// The maximum number of names that a hint lists.
const MAX_LISTED: usize = 6;

/// The unknown keys and tables that need more than their removal. Each entry is the parent table, the key and advice.
const ADVICE: &[(&str, &str, &str)] = &[
    ("timescaledb", "mode", UPGRADE_ADVICE),
    ("truenas", "platform", UPGRADE_ADVICE),
    ("truenas", "api_key", UPGRADE_ADVICE),
    ("timescaledb", "readers", TIMESCALEDB_ADVICE),
    ("timescaledb", "databases", TIMESCALEDB_ADVICE),
    ("ingress", "controller", NGINX_ADVICE),
    ("ingress", "class", NGINX_ADVICE),
    ("", "nginx", NGINX_ADVICE),
    ("", "ingress-nginx", NGINX_ADVICE),
    ("", "ingress_nginx", NGINX_ADVICE),
];

const UPGRADE_ADVICE: &str = "do not just remove the line, which would change what is installed; run `fmt --upgrade` with hacluster 0.4.0";

const TIMESCALEDB_ADVICE: &str = "declare users and databases in [[postgres.user]] and [[postgres.database]], with instance = \"timescaledb\"";

const NGINX_ADVICE: &str = "remove this setting: [ingress] installs Traefik, because ingress-nginx was retired in March 2026; set nginx = true in [ingress] to serve ingress-nginx resources";

/// Returns the closest of `known`, if its edit distance is at most a third of the length of `word`. A
/// distance of 1 is always accepted.
pub fn nearest<'w>(word: &str, known: impl Iterator<Item = &'w str>) -> Option<&'w str> {
    let limit = (word.chars().count() / 3).max(1);
    known
        .map(|candidate| {
            (strsim::damerau_levenshtein(&word.to_lowercase(), &candidate.to_lowercase()), candidate)
        })
        .filter(|(distance, _)| *distance <= limit)
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, candidate)| candidate)
}

/// Returns the hint for a reference to `word`, which is not one of the `known` names. `advice` describes how to
/// create the missing object.
pub(crate) fn existing_names(word: &str, known: &[&str], advice: impl Into<Hint>) -> Hint {
    let advice = advice.into();
    if let Some(near) = nearest(word, known.iter().copied()).filter(|_| !word.is_empty()) {
        return Hint::replace("did you mean", format!("{near:?}")).then("?");
    }
    let is_related =
        |name: &str| name.len().min(word.len()) > 2 && (name.contains(word) || word.contains(name));
    if let Some(related) = known.iter().copied().find(|name| is_related(name)) {
        return Hint::replace("did you mean", format!("{related:?}")).then("? Otherwise, ").then(advice.text);
    }
    let names: Vec<String> = known.iter().take(MAX_LISTED).map(|name| format!("{name:?}")).collect();
    if names.is_empty() { advice } else { format!("use {}, or {}", names.join(" or "), advice.text).into() }
}

/// Returns true if `word` is a misspelling of `key`.
pub(super) fn is_misspelling(word: &str, key: &str) -> bool {
    nearest(word, [key].into_iter()).is_some()
}

/// Returns true if the unknown key `word` of `table` has its own advice.
pub(super) fn has_advice(table: &str, word: &str) -> bool {
    ADVICE.iter().any(|(of, key, _)| (*of, *key) == (table, word))
}

/// Returns the key among `keys` for which `word` is a misspelling, a synonym, or the name without its unit.
pub(super) fn intended_key<'k>(table: &str, word: &str, keys: &'k [Key]) -> Option<&'k str> {
    let own = || keys.iter().map(|key| key.name);
    let name = normalize(word);
    let synonym = || foreign_names::find(table, &name).find(|known| own().any(|key| key == *known));
    // As in `retention` for `retention_days`.
    let with_unit = || {
        let is_unit = |rest: &str| ["_days", "_mib", "_gib", "_milliseconds"].contains(&rest);
        own().find(|key| key.strip_prefix(word).is_some_and(is_unit))
    };
    let respelled = own().find(|key| *key == name);
    let native =
        || native_settings::key_for(table, &name).and_then(|native| own().find(|key| *key == native));
    respelled.or_else(synonym).or_else(native).or_else(|| nearest(word, own())).or_else(with_unit)
}

/// Returns the hint for an unknown key. Searches its own table, then all tables.
///
/// `fits` returns true if a key of another table could take the unknown key's value, so that the hint can
/// suggest moving the line there.
pub(super) fn unknown(
    schema: &Schema,
    table: &str,
    word: &str,
    keys: &[Key],
    fits: impl Fn(&str, &Key) -> bool,
) -> Option<String> {
    if let Some((_, _, advice)) = ADVICE.iter().find(|(of, key, _)| (*of, *key) == (table, word)) {
        return Some((*advice).to_owned());
    }
    if let Some(key) = native_settings::key_for(table, &normalize(word)) {
        return Some(format!("did you mean `{key}`?"));
    }
    if let Some(near) = intended_key(table, word, keys) {
        return Some(format!("did you mean `{}`?", styled(schema, table, near)));
    }
    if !table.is_empty() && schema.is_table(word) {
        let header = schema.bracketed(word);
        return Some(format!(
            "{header} is a separate table: write {header} on its own line, with its keys below"
        ));
    }
    let other_tables: Vec<String> = schema
        .tables()
        .filter(|(name, keys)| {
            ![table, ""].contains(name) && keys.iter().any(|key| key.name == word && fits(name, key))
        })
        .map(|(name, _)| schema.bracketed(name))
        .collect();
    (!other_tables.is_empty()).then(|| format!("`{word}` belongs in {}", other_tables.join(" or ")))
}

/// Returns the hint for a top-level table that has another name in an inventory.
pub(super) fn table_of_other_tool(schema: &Schema, word: &str) -> Option<String> {
    let table = foreign_names::find("", &normalize(word)).find(|table| schema.is_table(table))?;
    Some(format!("did you mean `{}`?", schema.bracketed(table)))
}

/// Returns the hint for an unknown key that resembles no other key.
pub(super) fn valid_keys(table: &str, keys: &[Key]) -> String {
    let all: Vec<&str> = keys.iter().map(|key| key.name).collect();
    let lead = if table.is_empty() { "valid keys" } else { "remove the key, or use a valid one" };
    format!("{lead}: {}", all.join(", "))
}

/// Returns a key as it is written: as a header if it is a table.
pub(super) fn styled(schema: &Schema, table: &str, key: &str) -> String {
    let path = join_path(table, key);
    if table.is_empty() || schema.is_table(&path) { schema.bracketed(&path) } else { key.to_owned() }
}

pub(super) fn example_table(schema: &Schema, table: &str) -> String {
    match table {
        "cluster" => "[cluster] with a line name = \"home\"".to_owned(),
        "network" => "[network] with a line subnet = \"192.168.15.0/24\"".to_owned(),
        other => schema.bracketed(other),
    }
}
