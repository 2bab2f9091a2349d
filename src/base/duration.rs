//! The parser for durations such as `30s` and `5m`, shared by inventories, playbooks and flags.
//!
//! Many settings are counted in a fixed [`Unit`]. They accept a bare number in that unit as well,
//! and a duration is converted to the same number, so that other code cannot tell the two apart.

use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

use jiff::{Span, SpanRelativeTo};
use serde::de::{self, Deserialize, Deserializer, Unexpected, Visitor};

/// Describes the syntax of a duration, for use in hints.
pub const SYNTAX: &str = "a duration such as 90s, 1h30m or 7d";

/// A unit of time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Unit {
    suffix: &'static str,
    pub name: &'static str,
    millis: u64,
}

pub const MILLISECONDS: Unit = Unit { suffix: "ms", name: "milliseconds", millis: 1 };
pub const SECONDS: Unit = Unit { suffix: "s", name: "seconds", millis: 1000 };
pub const MINUTES: Unit = Unit { suffix: "m", name: "minutes", millis: 60_000 };
const HOURS: Unit = Unit { suffix: "h", name: "hours", millis: 3_600_000 };
pub const DAYS: Unit = Unit { suffix: "d", name: "days", millis: 86_400_000 };

/// Parses a duration in the notation of Go, systemd, Prometheus or `PostgreSQL`, such as `1h30m` or `5 min`.
pub fn parse(text: &str) -> Option<Duration> {
    // A text such as `10:30:00` is a time of day, and a month has no fixed length.
    let span = text.parse::<Span>().ok().filter(|span| !span.is_negative() && !text.contains(':'))?;
    let years = Duration::from_hours(u64::try_from(span.get_years()).ok()? * 365 * 24);
    let rest = span.years(0).to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
    Some(years + Duration::try_from(rest).ok()?)
        .filter(|length| length.subsec_nanos().is_multiple_of(1_000_000))
}

/// Returns a duration as an integer and a unit, which all services read. A text in that form is unchanged.
pub fn simplify(text: &str) -> Option<String> {
    let (length, suffix) = (parse(text)?, text.trim_start_matches(|c: char| c.is_ascii_digit()));
    if [DAYS, HOURS, MINUTES, SECONDS, MILLISECONDS].iter().any(|unit| unit.suffix == suffix) {
        return Some(text.to_owned());
    }
    Some(format(length))
}

/// Formats `length` in the largest unit up to hours that divides it.
pub fn format(length: Duration) -> String {
    let in_unit =
        |unit: Unit| Some(format!("{}{}", unit.count(length).filter(|count| *count > 0)?, unit.suffix));
    [HOURS, MINUTES, SECONDS, MILLISECONDS].into_iter().find_map(in_unit).unwrap_or_else(|| "0s".to_owned())
}

impl Unit {
    /// Returns `length` as a whole number of this unit, or `None` if the conversion would require rounding.
    pub fn count(self, length: Duration) -> Option<u64> {
        let millis = u64::try_from(length.as_millis()).ok()?;
        millis.is_multiple_of(self.millis).then_some(millis / self.millis)
    }

    /// Parses a duration and returns it in this unit.
    fn parse(self, text: &str) -> Result<u64, String> {
        let length = parse(text).ok_or_else(|| format!("expected a number of {}, or {SYNTAX}", self.name))?;
        self.count(length).ok_or_else(|| format!("{text} is not a whole number of {}", self.name))
    }

    /// Parses the value of a flag: a duration, or a bare number in this unit.
    pub fn parse_flag(self, text: &str, range: RangeInclusive<u32>) -> Result<u32, String> {
        let count = text.parse::<u64>().or_else(|_| self.parse(text))?;
        let allowed = u32::try_from(count).ok().filter(|count| range.contains(count));
        allowed.ok_or_else(|| format!("must be from {} to {} {}", range.start(), range.end(), self.name))
    }

    fn deserialize<'de, D: Deserializer<'de>, T: TryFrom<u64>>(self, input: D) -> Result<T, D::Error> {
        let count = input.deserialize_any(self)?;
        T::try_from(count).map_err(|_| de::Error::custom(format!("{count} {} is too long", self.name)))
    }
}

impl Visitor<'_> for Unit {
    type Value = u64;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a number of {}, or a duration such as \"30{}\"", self.name, self.suffix)
    }

    fn visit_u64<E: de::Error>(self, count: u64) -> Result<u64, E> {
        Ok(count)
    }

    fn visit_i64<E: de::Error>(self, count: i64) -> Result<u64, E> {
        u64::try_from(count).map_err(|_| E::invalid_value(Unexpected::Signed(count), &self))
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<u64, E> {
        self.parse(text).map_err(E::custom)
    }
}

/// Deserializes a step key that is counted in seconds.
pub fn seconds<'de, D: Deserializer<'de>, T: TryFrom<u64>>(input: D) -> Result<T, D::Error> {
    SECONDS.deserialize(input)
}

/// Deserializes an optional step key that is counted in seconds. Serde calls this only if the key is set.
pub fn optional_seconds<'de, D: Deserializer<'de>, T: TryFrom<u64>>(input: D) -> Result<Option<T>, D::Error> {
    seconds(input).map(Some)
}

/// Deserializes a step key that is counted in days.
pub fn days<'de, D: Deserializer<'de>>(input: D) -> Result<u64, D::Error> {
    DAYS.deserialize(input)
}

/// Deserializes a string that holds a number of seconds. A duration is converted, and any other text
/// is kept because it may be a template.
pub fn seconds_template<'de, D: Deserializer<'de>>(input: D) -> Result<String, D::Error> {
    let text = String::deserialize(input)?;
    if parse(&text).is_none() {
        return Ok(text);
    }
    SECONDS.parse(&text).map(|count| count.to_string()).map_err(de::Error::custom)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_needs_a_unit() {
        let millis = ["5ms", "5s", "5m", "5h", "5d"].map(|text| parse(text).unwrap().as_millis());
        assert_eq!(millis, [5, 5000, 300_000, 18_000_000, 432_000_000]);
        assert_eq!(
            ["60s", "7d", "1h30m", "1.5 s"].map(|text| simplify(text).unwrap()),
            ["60s", "7d", "90m", "1500ms"]
        );
        for text in ["", "5", "s", "-5s", "1mo", "10:30:00", "5µs", "18446744073709551615d"] {
            assert_eq!(parse(text), None, "{text}");
        }
    }

    #[test]
    fn a_flag_takes_a_bare_number_in_its_own_unit() {
        let minutes = |text| MINUTES.parse_flag(text, 1..=1440).ok();
        assert_eq!(["90", "1h30m", "120s", "1d"].map(minutes), [90, 90, 2, 1440].map(Some));
        assert_eq!(["0", "1441", "2d", "90s", "soon"].map(minutes), [None; 5]);
    }

    #[test]
    fn a_step_key_is_stored_as_a_number() {
        let stored = |step: &str| {
            let kind: crate::playbook::resource::Kind = toml::from_str(step).ok()?;
            serde_json::to_value(kind).ok()
        };
        let unit = "unit = { name = 'a', state = 'started', enabled = true, KEY }";
        let certificate = "certificate = { cert = '/c', key = '/k', names = [], usages = [], KEY }";
        for (step, key, number, duration) in [
            ("wait = { run = 'true', KEY }", "timeout", 120, "2m"),
            ("manifest = { name = 'a', KEY }", "ready_timeout", 3600, "1h"),
            (unit, "health_timeout", 60, "1m"),
            (unit, "min_healthy", 5, "5s"),
            (certificate, "days", 90, "90d"),
            (certificate, "renew_before_days", 2, "48h"),
        ] {
            let with = |value: &str| stored(&step.replace("KEY", &format!("{key} = {value}")));
            assert_eq!(with(&format!("'{duration}'")), Some(with(&number.to_string()).unwrap()), "{key}");
            assert_eq!([with("'1500ms'"), with("-1"), with("'soon'")], [None, None, None], "{key}");
        }
        assert_eq!(stored(&unit.replace("KEY", "min_healthy = '5m'")), None);
    }

    #[test]
    fn a_template_is_kept_until_it_is_rendered() {
        let read = |text: &str| seconds_template(serde_json::Value::from(text)).unwrap();
        assert_eq!(["2m", "10", "{{ 2 * n }}s"].map(read), ["120", "10", "{{ 2 * n }}s"]);
    }
}
