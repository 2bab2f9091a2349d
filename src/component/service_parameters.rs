//! Checks the upstream settings that `PgBouncer`, `HAProxy`, Redis and Sentinel take from the inventory.
//!
//! `native_settings` lists the known names of each table, with their types. The templates write
//! most values without quotes, so they rely on these checks.

use serde_json::{Map, Value as Json};

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::component::postgres::checks::parameters::problem_at_key;
use crate::inventory::product::native_settings::known_settings;
use crate::inventory::suggest::nearest;
use crate::inventory::{Catalog, Declaration, Inventory};

const CODE: &str = "HAC-E078";

/// The tables that map a name to a value.
const FLAT_TABLES: [&str; 4] =
    ["pgbouncer.parameters", "haproxy.parameters", "redis.parameters", "sentinel.parameters"];
/// The tables that hold one table of settings for each database or user.
const NESTED_TABLES: [&str; 2] = ["pgbouncer.databases", "pgbouncer.users"];

/// Returns the table at `path` if its component is enabled. A user's copy of a playbook may declare
/// its own setting of the same name, which is not returned.
pub(crate) fn built_in_table<'i>(inventory: &'i Inventory, path: &str) -> Option<&'i Map<String, Json>> {
    let (component, key) = path.split_once('.')?;
    let description = |declared: &Declaration| {
        declared.settings.iter().find(|setting| setting.key.name == key).map(|setting| setting.key.doc)
    };
    let enabled = inventory.enabled_components().find(|one| one.name == component)?;
    let original = Catalog::built_in().components().find(|one| one.name == component)?;
    inventory.setting(path).filter(|_| description(enabled) == description(original))?.as_object()
}

pub(crate) fn names_and_values(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for table in FLAT_TABLES {
        let settings = built_in_table(inventory, table).into_iter().flatten();
        problems.extend(settings.filter_map(|setting| check(inventory, table, table, setting)));
    }
    for table in NESTED_TABLES {
        for (name, settings) in built_in_table(inventory, table).into_iter().flatten() {
            let (parent, settings) = (format!("{table}.{name}"), settings.as_object().into_iter().flatten());
            problems.extend(settings.filter_map(|setting| check(inventory, table, &parent, setting)));
        }
    }
    problems
}

fn check(
    inventory: &Inventory,
    table: &str,
    parent: &str,
    (name, value): (&String, &Json),
) -> Option<Problem> {
    let path = format!("{parent}.{name}");
    let at_key = |message: String| problem_at_key(inventory, CODE, &path, name, message);
    let Some((_, kind)) = known_settings(table).find(|(known, _)| known == name) else {
        let problem = at_key(format!("{name:?} is not a supported setting in `{parent}`"));
        return Some(problem.help(unknown_name_hint(table, name)));
    };
    if let Some(key) = kind.strip_prefix("key:") {
        return Some(at_key(format!("`{name}` has its own key")).help(format!("set `{key}` instead")));
    }
    if kind == "managed" {
        return Some(at_key(format!("`{name}` is managed by hacluster")).help("remove the setting"));
    }
    let expected = expected_value(kind, value)?;
    let problem = inventory.problem(CODE, &path, format!("`{path}` has an invalid value"));
    Some(problem.help(format!("write {expected}")))
}

fn unknown_name_hint(table: &str, name: &str) -> Hint {
    if let Some(near) = nearest(name, known_settings(table).map(|(known, _)| known)) {
        return Hint::replace("did you mean", format!("{near:?}")).then("?");
    }
    let settable = known_settings(table).filter(|(_, kind)| *kind != "managed" && !kind.starts_with("key:"));
    format!("supported settings: {}", settable.map(|(known, _)| known).collect::<Vec<_>>().join(", ")).into()
}

/// Returns a description of the values of type `kind`, if `value` is not such a value.
fn expected_value(kind: &str, value: &Json) -> Option<String> {
    let text = value.as_str();
    let has_unit = |units: &[&str]| {
        let text = text.unwrap_or_default();
        let unit = text.trim_start_matches(|c: char| c.is_ascii_digit());
        unit.len() < text.len() && units.contains(&unit)
    };
    let is_word_character = |c: char| c.is_ascii_alphanumeric() || " $".contains(c);
    let (is_valid, expected) = match kind {
        "integer" => {
            (value.as_u64().is_some_and(|n| i32::try_from(n).is_ok()), "an integer from 0 to 2147483647")
        }
        "signed" => (value.is_i64(), "an integer"),
        "seconds" => (value.as_f64().is_some_and(|n| n >= 0.0), "a number of seconds, without quotes"),
        "flag" => (value.is_boolean() || matches!(value.as_u64(), Some(0 | 1)), "true or false"),
        "bool" => (value.is_boolean() || matches!(text, Some("yes" | "no")), "true or false"),
        "size" => {
            (value.is_u64() || has_unit(&["kb", "mb", "gb"]), "a size in kb, mb or gb, such as \"64mb\"")
        }
        "duration" => (has_unit(&["ms", "s", "m", "h", "d"]), "a duration with a unit, such as \"30s\""),
        "words" => (
            text.is_some_and(|text| text.chars().all(is_word_character)),
            "a string of letters, digits and spaces",
        ),
        "text" => {
            (text.is_some_and(|text| text.trim() == text), "a string without leading or trailing spaces")
        }
        choices => {
            let is_valid = choices.split('|').any(|choice| Some(choice) == text);
            return (!is_valid).then(|| format!("\"{}\"", choices.replace('|', "\" or \"")));
        }
    };
    (!is_valid).then(|| expected.to_owned())
}
