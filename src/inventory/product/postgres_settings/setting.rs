//! The definition of one PostgreSQL setting, and the validation of its values.

use super::quantity::{Quantity, parse_decimal, parse_file_mode};
use super::rows;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SettingType {
    Bool,
    Enum,
    Integer,
    Real,
    String,
}

/// The definition of a setting in some major versions, from one row of `settings.tsv`.
#[derive(Debug, Clone)]
pub struct PostgresSetting {
    pub name: &'static str,
    pub majors: Vec<u32>,
    pub kind: SettingType,
    /// The context in which the setting can change. For example, `postmaster` requires a restart.
    pub context: &'static str,
    unit: &'static str,
    min: &'static str,
    max: &'static str,
    choices: &'static str,
    /// The value that a server uses if the setting is not configured.
    pub default: &'static str,
}

/// The error for an invalid value. `expected` describes the valid values and follows "must be" in
/// a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvalidSettingValue {
    pub expected: String,
}

/// The largest file mode, 0777, in decimal. Only file mode settings have this maximum.
const MAX_FILE_MODE: &str = "511";

/// The accepted Boolean values. Abbreviations are left out because Patroni rejects them.
const BOOLEAN_VALUES: [&str; 8] = ["on", "off", "true", "false", "yes", "no", "1", "0"];

impl PostgresSetting {
    pub(super) fn parse(line: &'static str) -> Option<Self> {
        let fields: Vec<&'static str> = line.split('\t').collect();
        let [name, majors, kind, context, unit, least, most, choices, default] = fields[..] else {
            return None;
        };
        let kind = match kind {
            "bool" => SettingType::Bool,
            "enum" => SettingType::Enum,
            "integer" => SettingType::Integer,
            "real" => SettingType::Real,
            _ => SettingType::String,
        };
        let majors = majors.split(',').filter_map(|major| major.parse().ok()).collect();
        Some(Self { name, majors, kind, context, unit, min: least, max: most, choices, default })
    }

    /// Returns whether a configuration file can set this setting. Read-only and per-transaction
    /// settings cannot be set.
    pub fn is_settable(&self) -> bool {
        !["internal", "transaction"].contains(&self.context)
    }

    /// Returns an error unless both PostgreSQL and Patroni accept `value` for this setting.
    pub fn validation_error(&self, value: &str) -> Option<InvalidSettingValue> {
        let is_valid = match self.kind {
            SettingType::Bool => BOOLEAN_VALUES.iter().any(|word| word.eq_ignore_ascii_case(value)),
            SettingType::Enum => self.is_valid_choice(value),
            SettingType::Integer | SettingType::Real => self.is_in_range(value),
            SettingType::String => true,
        };
        (!is_valid).then(|| InvalidSettingValue { expected: self.describe_valid_values() })
    }

    /// Returns the values of an enum setting. Values from other major versions are included because
    /// some of the cataloged servers were built without lz4 and zstd.
    fn choices(&self) -> Vec<&'static str> {
        let mut all: Vec<&str> = self.choices.split('|').collect();
        for more in rows(self.name).filter(|row| row.kind == SettingType::Enum) {
            let new: Vec<&str> = more.choices.split('|').filter(|word| !all.contains(word)).collect();
            all.extend(new);
        }
        all
    }

    fn is_valid_choice(&self, value: &str) -> bool {
        let choices = self.choices();
        let is_among = |values: &[&str]| values.iter().any(|word| word.eq_ignore_ascii_case(value));
        is_among(&choices) || (choices.contains(&"on") && is_among(&BOOLEAN_VALUES))
    }

    /// Parses `value` as a number in the setting's base unit.
    pub fn parse_amount(&self, value: &str) -> Option<f64> {
        if let Some(file_mode) = parse_file_mode(value).filter(|_| self.is_file_mode()) {
            return Some(file_mode);
        }
        let amount = Quantity::parse(value)?.in_unit(self.unit)?;
        Some(if self.kind == SettingType::Integer { amount.round_ties_even() } else { amount })
    }

    /// Returns whether the setting is a file mode, which is conventionally written in octal.
    fn is_file_mode(&self) -> bool {
        self.kind == SettingType::Integer && self.max == MAX_FILE_MODE
    }

    fn is_in_range(&self, value: &str) -> bool {
        let Some(found) = self.parse_amount(value) else { return false };
        let (least, most) = (parse_decimal(self.min), parse_decimal(self.max));
        least.is_none_or(|least| found >= least) && most.is_none_or(|most| found <= most)
    }

    /// Describes the valid values, including the range and units of a numeric setting.
    fn describe_valid_values(&self) -> String {
        let (unit, least, most) = (self.unit, self.min, self.max);
        let units = Quantity::unit_names(unit);
        let written = match (self.kind, units.is_empty()) {
            (SettingType::Bool, _) => return "on or off".to_owned(),
            (SettingType::Enum, _) => return format!("one of {}", self.choices().join(", ")),
            (SettingType::String, _) => return "a string".to_owned(),
            (SettingType::Integer, _) if self.is_file_mode() => {
                return "a file mode, from 0000 to 0777".to_owned();
            }
            (SettingType::Integer, true) => "an integer".to_owned(),
            (SettingType::Real, true) => "a number".to_owned(),
            (_, false) => format!("a number with one of the units {}", units.join(", ")),
        };
        match unit {
            "" if most.contains("e+") => format!("{written} of {least} or more"),
            "" => format!("{written}, from {least} to {most}"),
            unit => {
                format!(
                    "{written}, from {} to {}",
                    Quantity::format_exact(least, unit),
                    Quantity::format_rounded(most, unit)
                )
            }
        }
    }

    /// Returns the keywords that the setting accepts. For a Boolean these are only `on` and `off`.
    pub fn keywords(&self) -> Vec<&'static str> {
        match self.kind {
            SettingType::Bool => BOOLEAN_VALUES[..2].to_vec(),
            SettingType::Enum => self.choices(),
            _ => Vec::new(),
        }
    }

    /// Suggests a correction for an invalid number: the right spelling of its unit, a decimal point
    /// instead of a comma, or the nearest value in range.
    pub fn suggest_correction(&self, value: &str) -> Option<String> {
        let decimal = value.replace(',', ".");
        let Some(found) = self.parse_amount(value) else {
            return Quantity::correct_unit(value, self.unit)
                .or_else(|| self.parse_amount(&decimal).map(|_| decimal));
        };
        let least = parse_decimal(self.min)
            .filter(|least| found < *least)
            .map(|_| Quantity::format_exact(self.min, self.unit));
        least.or_else(|| {
            parse_decimal(self.max)
                .filter(|most| found > *most)
                .map(|_| Quantity::format_rounded(self.max, self.unit))
        })
    }

    /// Returns the default value as a user would write it, such as `4MB` or `30s`.
    pub fn example(&self) -> String {
        let bare = self.default;
        match self.kind {
            SettingType::Integer if self.is_file_mode() => {
                bare.parse().map_or(bare.to_owned(), |mode: u16| format!("{mode:04o}"))
            }
            SettingType::Integer | SettingType::Real if !self.unit.is_empty() => {
                Quantity::format_exact(bare, self.unit)
            }
            _ => bare.to_owned(),
        }
    }
}
