//! Value types for enumerations, durations and `PostgreSQL` parameters.

use std::fmt;
use std::time::Duration;

use jiff::{Span, SpanRelativeTo};
use serde::{Serialize, Serializer};
use toml::de::DeValue;

use super::characters::check_characters;
use super::invalid::{Confidence, InvalidValue};
use super::{Value, read_text};
use crate::base::duration;
use crate::inventory::reader::{Node, Reader};

/// Defines an enum that is read from one of a fixed set of strings. The syntax is `Name: "expected values" {
/// Variant = "text", ... }`.
macro_rules! choice {
    ($($(#[doc = $doc:literal])+ $name:ident: $expects:literal { $($variant:ident = $text:literal),+ $(,)? })+) => {$(
        $(#[doc = $doc])+
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum $name { $($variant),+ }

        impl $name {
            pub const ALL: &'static [&'static str] = &[$($text),+];

            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $text),+ }
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.as_str())
            }
        }

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(self.as_str())
            }
        }

        impl $crate::inventory::value::Value for $name {
            const EXPECTS: &'static str = $expects;
            fn read(
                value: $crate::inventory::reader::Node<'_, '_>,
                path: &str,
                reader: &mut $crate::inventory::reader::Reader,
            ) -> Option<Self> {
                $crate::inventory::value::read_text(value, path, reader, |text| match text {
                    $($text => Ok(Self::$variant),)+
                    other => Err($crate::inventory::value::choice::unknown_choice(other, Self::ALL)),
                })
            }
            fn placeholder() -> Self {
                [$(Self::$variant),+][0]
            }
        }
    )+};
}
pub(crate) use choice;

pub(crate) fn unknown_choice(text: &str, all: &[&str]) -> InvalidValue {
    let invalid = InvalidValue::new("HAC-E017", format!("is {text:?}; allowed values: {}", all.join(", ")));
    match crate::inventory::suggest::nearest(text, all.iter().copied()) {
        Some(near) if near.eq_ignore_ascii_case(text) => {
            invalid.propose(Confidence::Exact, near, "did you mean VALUE?")
        }
        Some(near) => invalid.propose(Confidence::Guess, near, "did you mean VALUE?"),
        None => {
            let others: String = all.iter().skip(1).map(|other| format!(" or \"{other}\"")).collect();
            invalid.propose(Confidence::Guess, all.first().unwrap_or(&""), &format!("write VALUE{others}"))
        }
    }
}

/// Parses a duration in the notation of Go, systemd, Prometheus or `PostgreSQL`, such as `1h30m` or `5 min`.
pub(crate) fn parse_duration(text: &str) -> Option<Duration> {
    duration::parse(text).or_else(|| {
        let span = text.parse::<Span>().ok().filter(|span| !span.is_negative() && !text.contains(':'))?;
        let years = Duration::from_hours(u64::try_from(span.get_years()).ok()? * 365 * 24);
        let rest = span.years(0).to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
        Some(years + Duration::try_from(rest).ok()?)
            .filter(|length| length.subsec_nanos().is_multiple_of(1_000_000))
    })
}

/// A duration with a unit: `500ms`, `10s`, `5m`, `2h`, `7d`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Period {
    text: String,
    length: Duration,
}

impl Period {
    pub fn length(&self) -> Duration {
        self.length
    }

    pub(crate) fn seconds(seconds: u64) -> Self {
        let text = match seconds {
            s if s > 0 && s.is_multiple_of(3600) => format!("{}h", s / 3600),
            s if s > 0 && s.is_multiple_of(60) => format!("{}m", s / 60),
            s => format!("{s}s"),
        };
        Self { text, length: Duration::from_secs(seconds) }
    }

    fn parse(text: &str) -> Result<Self, InvalidValue> {
        let Some(length) = parse_duration(text) else {
            let invalid = InvalidValue::new("HAC-E012", format!("is {text:?}, which is not a duration"));
            return Err(match text.parse::<u32>() {
                Ok(number) => invalid.guess(&format!("{number}s")),
                Err(_) => {
                    invalid.propose(Confidence::Example, "10s", "write a number and a unit, such as VALUE")
                }
            });
        };
        Ok(match duration::parse(text) {
            Some(_) => Self { text: text.to_owned(), length },
            None if length.subsec_millis() > 0 => Self { text: format!("{}ms", length.as_millis()), length },
            None => Self::seconds(length.as_secs()),
        })
    }
}

impl fmt::Display for Period {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Serialize for Period {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl Value for Period {
    const EXPECTS: &'static str = "a duration in quotes, such as \"10s\"";
    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        read_text(value, path, reader, Self::parse)
    }
    fn placeholder() -> Self {
        Self::seconds(0)
    }
}

/// The value of a `PostgreSQL` parameter.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(untagged)]
pub enum Scalar {
    Flag(bool),
    Whole(i64),
    Decimal(f64),
    Text(String),
}

impl fmt::Display for Scalar {
    /// Formats the value as in `postgresql.conf`, without quotes.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Flag(flag) => f.write_str(if *flag { "on" } else { "off" }),
            Self::Whole(number) => number.fmt(f),
            Self::Decimal(number) => number.fmt(f),
            Self::Text(text) => f.write_str(text),
        }
    }
}

impl Value for Scalar {
    const EXPECTS: &'static str = "a string, a finite number, or true or false";
    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        if let DeValue::Table(inner) = value.get_ref()
            && let Some((key, nested)) = inner.iter().next()
        {
            reader.dotted(path, key.get_ref(), nested);
            return None;
        }
        let scalar = match value.get_ref() {
            DeValue::Boolean(flag) => Some(Self::Flag(*flag)),
            DeValue::Integer(number) => {
                i64::from_str_radix(number.as_str(), number.radix()).ok().map(Self::Whole)
            }
            DeValue::Float(number) => {
                number.as_str().parse().ok().filter(|number: &f64| number.is_finite()).map(Self::Decimal)
            }
            DeValue::String(text) => {
                if let Err(invalid) = check_characters(text) {
                    reader.reject_value(invalid, value.span(), path);
                    return None;
                }
                Some(Self::Text(text.to_string()))
            }
            _ => None,
        };
        if scalar.is_none() {
            Self::mismatch(value, path, reader);
        }
        scalar
    }
    fn placeholder() -> Self {
        Self::Text(String::new())
    }
}
