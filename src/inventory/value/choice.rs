//! Value types for enumerations, durations and `PostgreSQL` parameters.

use std::fmt;
use std::time::Duration;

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
        let length = Duration::from_secs(seconds);
        Self { text: duration::format(length), length }
    }

    fn parse(text: &str) -> Result<Self, InvalidValue> {
        let Some((text, length)) = duration::simplify(text).zip(duration::parse(text)) else {
            let invalid = InvalidValue::new("HAC-E012", format!("is {text:?}, which is not a duration"));
            return Err(match text.parse::<u32>() {
                Ok(number) => invalid.guess(&format!("{number}s")),
                Err(_) => {
                    invalid.propose(Confidence::Example, "10s", "write a number and a unit, such as VALUE")
                }
            });
        };
        Ok(Self { text, length })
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
