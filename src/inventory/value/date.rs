//! The calendar date value type, read from a TOML date or a string.

use serde::Serialize;
use toml::de::DeValue;

use super::Value;
use crate::inventory::reader::{Node, Reader};

/// A date in ISO 8601 format, such as `2026-12-31`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(transparent)]
pub struct Date(String);

impl Date {
    /// Returns the UTC date of a Unix timestamp.
    pub fn at(seconds: u64) -> Self {
        let time = i64::try_from(seconds).ok().and_then(|time| jiff::Timestamp::from_second(time).ok());
        Self(time.unwrap_or_default().strftime("%Y-%m-%d").to_string())
    }
}

impl std::fmt::Display for Date {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl Value for Date {
    const EXPECTS: &'static str = "a date, such as \"2026-12-31\"";
    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        let text = match value.get_ref() {
            DeValue::Datetime(date) => date.to_string(),
            DeValue::String(text) => text.to_string(),
            _ => String::new(),
        };
        let day = text.parse::<jiff::civil::Date>().ok().filter(|day| day.to_string() == text);
        if day.is_none() {
            Self::mismatch(value, path, reader);
        }
        day.map(|_| Self(text))
    }
    fn placeholder() -> Self {
        Self(String::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inventory::value::tried;

    #[test]
    fn parses_quoted_and_unquoted_dates() {
        let read = |text: &str| tried(text, Date::read).map(|date| date.to_string());
        assert_eq!(read("2026-12-31").as_deref(), Some("2026-12-31"));
        assert_eq!(read("\"2026-12-31\"").as_deref(), Some("2026-12-31"));
        let invalid =
            ["\"2026-02-30\"", "2026-12-31T10:00:00", "\"31.12.2026\"", "10:00:00", "20261231", "\"\""];
        assert_eq!(invalid.map(read), [const { None }; 6]);
        assert_eq!(Date::at(1_790_000_000).to_string(), "2026-09-21");
    }
}
