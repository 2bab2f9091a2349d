//! The supported major versions of PostgreSQL.

use std::fmt;
use std::ops::{Deref, RangeInclusive};

use serde::Serialize;
use toml::de::DeValue;

use super::Value;
use super::invalid::{Confidence, InvalidValue};
use crate::inventory::reader::{Node, Reader};

/// Versions that have Patroni support, a Debian package and upstream maintenance.
const SUPPORTED: RangeInclusive<u32> = 14..=18;
const DEFAULT_VERSION: u32 = 17;

/// A major version of `PostgreSQL`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(transparent)]
pub struct Major(u32);

impl Default for Major {
    fn default() -> Self {
        Self(DEFAULT_VERSION)
    }
}

impl Deref for Major {
    type Target = u32;
    fn deref(&self) -> &u32 {
        &self.0
    }
}

impl fmt::Display for Major {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Value for Major {
    const EXPECTS: &'static str = "one of the supported versions, 14 to 18";
    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        let DeValue::Integer(number) = value.get_ref() else {
            Self::mismatch(value, path, reader);
            return None;
        };
        let Ok(number) = u32::from_str_radix(number.as_str(), number.radix()) else {
            Self::mismatch(value, path, reader);
            return None;
        };
        if !SUPPORTED.contains(&number) {
            let invalid =
                InvalidValue::new("HAC-E055", format!("is {number}; the supported versions are 14 to 18"));
            reader.reject_value(
                invalid.propose_toml(
                    Confidence::Example,
                    DEFAULT_VERSION.to_string(),
                    "write version = VALUE",
                ),
                value.span(),
                path,
            );
        }
        Some(Self(number))
    }
    fn placeholder() -> Self {
        Self::default()
    }
}
