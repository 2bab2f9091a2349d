//! The definition of one PostgreSQL setting, and the validation of its values.

use super::quantity::{Quantity, mode, number};
use super::rows;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Bool,
    Enum,
    Integer,
    Real,
    String,
}

/// The definition of a setting in some major versions, from one row of `settings.tsv`.
#[derive(Debug, Clone)]
pub struct Setting {
    pub name: &'static str,
    pub majors: Vec<u32>,
    pub kind: Kind,
    /// The context in which the setting can change. For example, `postmaster` requires a restart.
    pub context: &'static str,
    unit: &'static str,
    least: &'static str,
    most: &'static str,
    choices: &'static str,
    /// The value that a server uses if the setting is not configured.
    pub default: &'static str,
}

/// The error for an invalid value. `expected` describes the valid values and follows "it needs" in
/// a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Misfit {
    pub needs: String,
}

/// The largest file mode, 0777, in decimal. Only file mode settings have this maximum.
const MODES: &str = "511";

/// The accepted Boolean values. Abbreviations are left out because Patroni rejects them.
const TRUTHS: [&str; 8] = ["on", "off", "true", "false", "yes", "no", "1", "0"];

impl Setting {
    pub(super) fn parse(line: &'static str) -> Option<Self> {
        let fields: Vec<&'static str> = line.split('\t').collect();
        let [name, majors, kind, context, unit, least, most, choices, default] = fields[..] else {
            return None;
        };
        let kind = match kind {
            "bool" => Kind::Bool,
            "enum" => Kind::Enum,
            "integer" => Kind::Integer,
            "real" => Kind::Real,
            _ => Kind::String,
        };
        let majors = majors.split(',').filter_map(|major| major.parse().ok()).collect();
        Some(Self { name, majors, kind, context, unit, least, most, choices, default })
    }

    /// Returns whether a configuration file can set this setting. Read-only and per-transaction
    /// settings cannot be set.
    pub fn settable(&self) -> bool {
        !["internal", "transaction"].contains(&self.context)
    }

    /// Returns an error unless both PostgreSQL and Patroni accept `value` for this setting.
    pub fn misfit(&self, value: &str) -> Option<Misfit> {
        let fits = match self.kind {
            Kind::Bool => TRUTHS.iter().any(|word| word.eq_ignore_ascii_case(value)),
            Kind::Enum => self.chooses(value),
            Kind::Integer | Kind::Real => self.in_range(value),
            Kind::String => true,
        };
        (!fits).then(|| Misfit { needs: self.needs() })
    }

    /// Returns the values of an enum setting. Values from other major versions are included because
    /// some of the cataloged servers were built without lz4 and zstd.
    fn choices(&self) -> Vec<&'static str> {
        let mut all: Vec<&str> = self.choices.split('|').collect();
        for more in rows(self.name).filter(|row| row.kind == Kind::Enum) {
            let new: Vec<&str> = more.choices.split('|').filter(|word| !all.contains(word)).collect();
            all.extend(new);
        }
        all
    }

    fn chooses(&self, value: &str) -> bool {
        let choices = self.choices();
        let among = |words: &[&str]| words.iter().any(|word| word.eq_ignore_ascii_case(value));
        among(&choices) || (choices.contains(&"on") && among(&TRUTHS))
    }

    /// Parses `value` as a number in the setting's base unit.
    pub fn amount(&self, value: &str) -> Option<f64> {
        if let Some(rights) = mode(value).filter(|_| self.is_mode()) {
            return Some(rights);
        }
        let amount = Quantity::parse(value)?.in_unit(self.unit)?;
        Some(if self.kind == Kind::Integer { amount.round_ties_even() } else { amount })
    }

    /// Returns whether the setting is a file mode, which is conventionally written in octal.
    fn is_mode(&self) -> bool {
        self.kind == Kind::Integer && self.most == MODES
    }

    fn in_range(&self, value: &str) -> bool {
        let Some(found) = self.amount(value) else { return false };
        let (least, most) = (number(self.least), number(self.most));
        least.is_none_or(|least| found >= least) && most.is_none_or(|most| found <= most)
    }

    /// Describes the valid values, including the range and units of a numeric setting.
    fn needs(&self) -> String {
        let (unit, least, most) = (self.unit, self.least, self.most);
        let units = Quantity::units(unit);
        let written = match (self.kind, units.is_empty()) {
            (Kind::Bool, _) => return "on or off".to_owned(),
            (Kind::Enum, _) => return format!("one of {}", self.choices().join(", ")),
            (Kind::String, _) => return "a string".to_owned(),
            (Kind::Integer, _) if self.is_mode() => return "a file mode, from 0000 to 0777".to_owned(),
            (Kind::Integer, true) => "an integer".to_owned(),
            (Kind::Real, true) => "a number".to_owned(),
            (_, false) => format!("a number with one of the units {}", units.join(", ")),
        };
        match unit {
            "" if most.contains("e+") => format!("{written} of {least} or more"),
            "" => format!("{written}, from {least} to {most}"),
            unit => {
                format!("{written}, from {} to {}", Quantity::spell(least, unit), Quantity::about(most, unit))
            }
        }
    }

    /// Returns the keywords that the setting accepts. For a Boolean these are only `on` and `off`.
    pub fn words(&self) -> Vec<&'static str> {
        match self.kind {
            Kind::Bool => TRUTHS[..2].to_vec(),
            Kind::Enum => self.choices(),
            _ => Vec::new(),
        }
    }

    /// Suggests a correction for an invalid number: the right spelling of its unit, a decimal point
    /// instead of a comma, or the nearest value in range.
    pub fn respelled(&self, value: &str) -> Option<String> {
        let decimal = value.replace(',', ".");
        let Some(found) = self.amount(value) else {
            return Quantity::respelled(value, self.unit).or_else(|| self.amount(&decimal).map(|_| decimal));
        };
        let least =
            number(self.least).filter(|least| found < *least).map(|_| Quantity::spell(self.least, self.unit));
        least.or_else(|| {
            number(self.most).filter(|most| found > *most).map(|_| Quantity::about(self.most, self.unit))
        })
    }

    /// Returns the default value as a user would write it, such as `4MB` or `30s`.
    pub fn example(&self) -> String {
        let bare = self.default;
        match self.kind {
            Kind::Integer if self.is_mode() => {
                bare.parse().map_or(bare.to_owned(), |mode: u16| format!("{mode:04o}"))
            }
            Kind::Integer | Kind::Real if !self.unit.is_empty() => Quantity::spell(bare, self.unit),
            _ => bare.to_owned(),
        }
    }
}
