//! Integers that have a further spelling or a special value.

use serde::Serialize;
use toml::de::DeValue;

use super::Value;
use super::size::parse_bytes;
use crate::inventory::reader::{Node, Reader};

/// A number of bytes, which can be written with a unit. Templates see the number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Bytes(pub u64);

impl Value for Bytes {
    const EXPECTS: &'static str = "a number of bytes, or a size such as \"32MB\"";
    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        let bytes = match value.get_ref() {
            DeValue::Integer(number) => u64::from_str_radix(number.as_str(), number.radix()).ok(),
            DeValue::String(text) => parse_bytes(text),
            _ => None,
        };
        if bytes.is_none() {
            Self::mismatch(value, path, reader);
        }
        bytes.map(Self)
    }
    fn placeholder() -> Self {
        Self(0)
    }
}

/// A limit on connections. As in `PostgreSQL`, -1 means no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct ConnectionLimit(i32);

impl From<ConnectionLimit> for i64 {
    fn from(limit: ConnectionLimit) -> Self {
        limit.0.into()
    }
}

impl From<ConnectionLimit> for u64 {
    fn from(limit: ConnectionLimit) -> Self {
        limit.0.try_into().unwrap_or(Self::MAX)
    }
}

impl Value for ConnectionLimit {
    const EXPECTS: &'static str = "a number of connections, or -1 for no limit";
    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        let number = value.get_ref().as_integer();
        let limit = number.and_then(|number| i32::from_str_radix(number.as_str(), number.radix()).ok());
        let limit = limit.filter(|limit| *limit >= -1);
        if limit.is_none() {
            Self::mismatch(value, path, reader);
        }
        limit.map(Self)
    }
    fn placeholder() -> Self {
        Self(-1)
    }
}
