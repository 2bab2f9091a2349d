//! Rules for the PostgreSQL parameters of a component that runs a server without Patroni.
//!
//! Such a server reads the values from postgresql.conf, so it accepts more spellings than Patroni.

use serde_json::Value as Json;

use super::parameters::{
    is_valid_name, key, literal, problem_at_key, unknown_parameter_hint, unknown_parameter_message,
};
use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::product::postgres::percentage::is_percentage;
use crate::inventory::product::postgres_settings::{PostgresSetting, SettingType, find, names};

/// Directives and hidden parameters that postgresql.conf accepts and `pg_settings` does not list.
const UNLISTED_NAMES: [&str; 7] = [
    "include",
    "include_dir",
    "include_if_exists",
    "sort_mem",
    "vacuum_mem",
    "default_with_oids",
    "ssl_renegotiation_limit",
];
/// The values that enumerated parameters accept but that `pg_settings` does not list.
const UNLISTED_CHOICES: [&str; 4] = ["archive", "hot_standby", "debug", "info"];

pub(crate) fn names_and_values(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for component in inventory.enabled_components() {
        for (path, table) in component.tables(inventory.of(component)) {
            let version = table["version"].as_u64().and_then(|version| u32::try_from(version).ok());
            let major = version.unwrap_or(*inventory.postgres.version);
            for setting in component.settings.iter().filter(|setting| setting.is_parameter()) {
                let parameters = table[setting.key.name].as_object().into_iter().flatten();
                problems.extend(parameters.filter_map(|(name, value)| {
                    check(inventory, &format!("{path}.{}.{name}", setting.key.name), (name, value), major)
                }));
            }
        }
    }
    problems
}

/// Checks the name and value of the parameter at `path`.
pub(super) fn check(
    inventory: &Inventory,
    path: &str,
    (name, value): (&str, &Json),
    major: u32,
) -> Option<Problem> {
    let lower = name.to_ascii_lowercase();
    if !is_valid_name(&lower) {
        let message = format!("{name:?} is not a parameter name: only letters, digits, . and _ are allowed");
        let problem = problem_at_key(inventory, "HAC-E030", path, name, message);
        return Some(problem.help("use the form NAME or EXTENSION.NAME"));
    }
    if lower.contains('.') || UNLISTED_NAMES.contains(&lower.as_str()) || names(major).next().is_none() {
        return None;
    }
    let Some(setting) = find(&lower, major) else {
        let problem =
            problem_at_key(inventory, "HAC-E051", path, name, unknown_parameter_message(&lower, major));
        return Some(problem.help(unknown_parameter_hint(&lower, major)));
    };
    let text = match value {
        Json::String(text) => text.clone(),
        Json::Bool(flag) => if *flag { "on" } else { "off" }.to_owned(),
        number => number.to_string(),
    };
    if path.starts_with("timescaledb.") && is_percentage(name, &text) {
        return None;
    }
    let invalid = setting.validation_error(&text).filter(|_| !is_other_spelling(setting, &text))?;
    let example = setting.suggest_correction(&text).filter(|fixed| setting.validation_error(fixed).is_none());
    let example = literal(&example.unwrap_or_else(|| setting.example()));
    let problem = inventory.problem(
        "HAC-E051",
        path,
        format!("`{path}` is {value}; the value must be {}", invalid.expected),
    );
    Some(problem.help(Hint::set("write for example", key(name), example)))
}

/// Returns whether PostgreSQL accepts a value in a spelling that Patroni does not.
fn is_other_spelling(setting: &PostgresSetting, value: &str) -> bool {
    let value = value.to_ascii_lowercase();
    match setting.kind {
        SettingType::Bool => {
            let words = ["true", "false", "yes", "no", "off"];
            !["", "o"].contains(&value.as_str()) && words.iter().any(|word| word.starts_with(&value))
        }
        SettingType::Enum => UNLISTED_CHOICES.contains(&value.as_str()),
        // PostgreSQL also accepts integers in hexadecimal or octal notation.
        SettingType::Integer => value
            .strip_prefix('0')
            .is_some_and(|rest| rest.starts_with(|c: char| c == 'x' || c.is_ascii_digit())),
        SettingType::Real | SettingType::String => false,
    }
}
