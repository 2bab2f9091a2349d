//! Compares the values of PostgreSQL settings across notations, such as `4GB` and 524288 pages of 8
//! kB.

use crate::facts::services::postgres::SettingFact;

/// The size of each unit in bytes or microseconds. Units are case-sensitive in PostgreSQL.
const UNITS: [(&str, f64); 11] = [
    ("B", 1.0),
    ("kB", 1024.0),
    ("MB", 1_048_576.0),
    ("GB", 1_073_741_824.0),
    ("TB", 1_099_511_627_776.0),
    ("us", 1.0),
    ("ms", 1e3),
    ("s", 1e6),
    ("min", 6e7),
    ("h", 3.6e9),
    ("d", 8.64e10),
];

/// The spellings of booleans. Any prefix is accepted except `o`, which is ambiguous.
const BOOLEANS: [(&str, bool); 6] =
    [("true", true), ("yes", true), ("on", true), ("false", false), ("no", false), ("off", false)];

/// Returns whether `text` denotes the value that the server reports.
pub(super) fn is_same_value(text: &str, setting: &SettingFact) -> bool {
    let numbers = || parse_number(text, setting).zip(parse_number(&setting.value, setting));
    match setting.kind.as_str() {
        "bool" => parse_bool(text).is_some() && parse_bool(text) == parse_bool(&setting.value),
        "integer" => numbers().is_some_and(is_nearly_equal),
        // Compare real numbers with a tolerance, because PostgreSQL prints only six significant digits.
        "real" => numbers().is_some_and(|(wanted, actual)| (wanted - actual).abs() <= actual.abs() * 1e-5),
        "enum" => {
            let booleans = parse_bool(text).zip(parse_bool(&setting.value));
            text.eq_ignore_ascii_case(&setting.value) || booleans.is_some_and(|(a, b)| a == b)
        }
        _ => normalize(text) == normalize(&setting.value),
    }
}

/// Removes whitespace and ignores case, so that values can be compared. PostgreSQL keeps lists as
/// written, but changes the case of date styles and time zones.
fn normalize(text: &str) -> String {
    text.chars().filter(|c| !c.is_whitespace()).flat_map(char::to_lowercase).collect()
}

/// Returns whether two numbers are equal, allowing for the rounding of an integer setting to its
/// unit.
fn is_nearly_equal((one, other): (f64, f64)) -> bool {
    (one - other).abs() < 0.5 || (one - other).abs() <= other.abs() * 1e-9
}

fn parse_bool(text: &str) -> Option<bool> {
    let text = text.trim().to_lowercase();
    match text.as_str() {
        "1" => return Some(true),
        "0" => return Some(false),
        "" | "o" => return None,
        _ => {}
    }
    BOOLEANS.iter().find(|(spelling, _)| spelling.starts_with(&text)).map(|(_, value)| *value)
}

/// Parses a number and converts it to the setting's unit.
fn parse_number(text: &str, setting: &SettingFact) -> Option<f64> {
    let (value, unit) = split_unit(text)?;
    let Some(base_unit) = setting.unit.as_deref().filter(|own| !own.is_empty()) else {
        return unit.is_empty().then_some(value);
    };
    if unit.is_empty() {
        return Some(value);
    }
    let (multiplier, base_unit) = split_unit(base_unit).unwrap_or((1.0, base_unit));
    let size = |name: &str| UNITS.iter().find(|(unit, _)| *unit == name).map(|(_, size)| *size);
    let is_memory_unit = |name: &str| name.ends_with('B');
    (is_memory_unit(unit) == is_memory_unit(base_unit)).then_some(())?;
    Some(value * size(unit)? / (multiplier * size(base_unit)?))
}

/// Splits a value such as `-4.5 MB` into its number and unit.
fn split_unit(text: &str) -> Option<(f64, &str)> {
    let text = text.trim();
    let digits = |base, digits| u32::from_str_radix(digits, base).ok().map(|number| (f64::from(number), ""));
    if let Some(hex) = text.strip_prefix("0x") {
        return digits(16, hex);
    }
    if let Some(octal) = text.strip_prefix('0').and_then(|octal| digits(8, octal)) {
        return Some(octal);
    }
    let unit_start = text.find(|c: char| c.is_ascii_alphabetic()).unwrap_or(text.len());
    Some((text[..unit_start].trim().parse().ok()?, &text[unit_start..]))
}

/// Formats the setting's value with its unit, as in `131072kB`.
pub(super) fn format_value(setting: &SettingFact) -> String {
    let unit = setting.unit.as_deref().unwrap_or_default();
    match (setting.value.parse::<f64>(), split_unit(unit)) {
        (Ok(value), _) if value <= 0.0 => setting.value.clone(),
        (Ok(value), Some((multiplier, unit))) => format!("{}{unit}", value * multiplier),
        (Ok(_), None) => format!("{}{unit}", setting.value),
        _ => setting.value.clone(),
    }
}

/// Returns whether the reported value reflects the configuration files.
///
/// The result is false if the value comes from the probe's session, role or database, or from the
/// command line. The result is also false if PostgreSQL hides the value, as it does for
/// `archive_command` until `archive_mode` is on.
pub(super) fn reflects_config_files(setting: &SettingFact) -> bool {
    let other_sources = ["client", "session", "user", "database", "database user", "command line"];
    !other_sources.contains(&setting.source.as_str()) && setting.value != "(disabled)"
}

#[cfg(test)]
mod tests {
    use super::*;

    fn setting(kind: &str, unit: &str, value: &str) -> SettingFact {
        SettingFact {
            value: value.to_owned(),
            unit: Some(unit.to_owned()).filter(|unit| !unit.is_empty()),
            kind: kind.to_owned(),
            context: "sighup".to_owned(),
            source: "configuration file".to_owned(),
            file: None,
            line: None,
            boot: None,
            pending_restart: false,
        }
    }

    #[test]
    fn different_notations_of_a_value_are_equal() {
        for (kind, unit, value, text) in [
            ("integer", "8kB", "524288", "4GB"),
            ("integer", "8kB", "16384", "128 MB"),
            ("integer", "MB", "4096", "4GB"),
            ("integer", "kB", "4096", "4096"),
            ("integer", "ms", "10000", "10s"),
            ("integer", "s", "300", "5min"),
            ("integer", "min", "1440", "1d"),
            ("integer", "MB", "-1", "-1"),
            ("integer", "", "16", "0x10"),
            ("integer", "", "0777", "511"),
            ("integer", "", "0", "0000"),
            ("integer", "kB", "8", "010"),
            ("integer", "kB", "1", "1200B"),
            ("real", "ms", "2", "2000us"),
            ("real", "", "1.1", "1.10"),
            ("bool", "", "on", "TRUE"),
            ("bool", "", "off", "0"),
            ("bool", "", "off", "of"),
            ("enum", "", "replica", "Replica"),
            ("enum", "", "on", "yes"),
            ("string", "", "ISO, MDY", "iso,mdy"),
            ("string", "", "", ""),
        ] {
            assert!(is_same_value(text, &setting(kind, unit, value)), "{text} is {value} {unit}");
        }
    }

    #[test]
    fn different_values_are_not_equal() {
        for (kind, unit, value, text) in [
            ("real", "", "0.9", "0.5"),
            ("integer", "MB", "-1", "4GB"),
            ("integer", "8kB", "524288", "4096GB"),
            ("integer", "MB", "4096", "4Gb"),
            ("integer", "MB", "4096", "4s"),
            ("integer", "", "100", "100MB"),
            ("integer", "kB", "4096", "lots"),
            ("bool", "", "on", "o"),
            ("bool", "", "on", "off"),
            ("enum", "", "replica", "logical"),
            ("string", "", "a,b", "a"),
        ] {
            assert!(!is_same_value(text, &setting(kind, unit, value)), "{text} is not {value} {unit}");
        }
    }

    #[test]
    fn values_are_shown_with_their_unit() {
        let formatted = |unit, value| format_value(&setting("integer", unit, value));
        assert_eq!(formatted("8kB", "16384"), "131072kB");
        assert_eq!(formatted("MB", "4096"), "4096MB");
        assert_eq!(formatted("MB", "-1"), "-1");
        assert_eq!(formatted("", "100"), "100");
    }
}
