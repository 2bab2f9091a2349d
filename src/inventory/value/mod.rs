//! The [`Value`] trait, which converts a TOML value to a typed one, and its implementations for scalars
//! and collections.
//!
//! A type accepts the spellings that its users know, and converts them to one that templates understand. A
//! spelling that an earlier release accepted is passed on unchanged, so that an upgrade changes no file on a
//! node. A type rejects a value with an [`InvalidValue`], which can propose a replacement. The reader shows a
//! proposal only after the type has accepted it.

pub(crate) mod address;
pub(crate) mod certificates;
pub(crate) mod characters;
pub(crate) mod choice;
pub(crate) mod command;
pub(crate) mod counts;
pub(crate) mod cron;
pub(crate) mod date;
pub(crate) mod dns_name;
pub(crate) mod image;
pub(crate) mod invalid;
pub(crate) mod mail;
pub(crate) mod major;
pub(crate) mod mismatch;
pub(crate) mod nested;
pub(crate) mod parsers;
pub(crate) mod path;
pub(crate) mod proposal;
pub(crate) mod public_key;
pub(crate) mod quantity;
pub(crate) mod schedule;
pub(crate) mod service_names;
pub(crate) mod system_names;
pub(crate) mod size;
pub(crate) mod text;
pub(crate) mod time_zone;
pub(crate) mod url;
pub(crate) mod variable_value;
pub(crate) mod versions;
pub(crate) mod volume;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use serde::Serialize;
use toml::de::{DeTable, DeValue};

use super::reader::{Node, Reader};
use crate::base::fix::apply_fixes;
use crate::base::span::Source;
use address::{AddressRange, Cidr, parse_ipv4};
use characters::check_characters;
use invalid::{Confidence, InvalidValue};
use mismatch::Expected;

/// A type that a key of the inventory can have.
pub(crate) trait Value: Sized {
    /// Describes the accepted values in messages, such as "an integer from 0 to 255".
    const EXPECTS: &'static str;
    /// Describes the elements of a list or a map in the same way.
    const ELEMENT: Option<&'static str> = None;
    /// True if a key of this type is required unless it has a default.
    const REQUIRED: bool = true;

    /// Reads a value. On error, reports the problem to `reader` and returns `None`.
    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self>;

    /// Returns the value that replaces a missing or rejected one, so that reading can continue.
    fn placeholder() -> Self;

    /// Reports that `value` has the wrong type.
    fn mismatch(value: Node<'_, '_>, path: &str, reader: &mut Reader) {
        reader.mismatch(value, path, expected::<Self>());
    }

    /// Returns the value of a key that is omitted from a table that is present.
    fn unset(default: Self) -> Self {
        default
    }
}

/// Reads `value`, given in TOML syntax, with `read`. Returns `None` if it is rejected.
pub(super) fn tried<V>(
    value: &str,
    read: impl FnOnce(Node<'_, '_>, &str, &mut Reader) -> Option<V>,
) -> Option<V> {
    let source = Source::new("", format!("a = {value}"));
    let document = DeTable::parse(&source.text).ok()?;
    let mut reader = Reader::test_only(&source);
    let read = read(document.get_ref().get("a")?, "a", &mut reader);
    read.filter(|_| reader.has_accepted_all())
}

/// Returns true if a key of type `T` accepts `value`, given in TOML syntax.
pub(crate) fn accepts<T: Value>(value: &str) -> bool {
    tried(value, T::read).is_some()
}

/// Returns the tests with which a hint finds a replacement of type `T`.
pub(crate) fn expected<T: Value>() -> Expected {
    Expected { description: T::EXPECTS, accepts: accepts::<T>, repair: repair::<T> }
}

/// Returns `value`, in TOML syntax, with the corrections after which a key of type `T` accepts it.
fn repair<T: Value>(value: &str) -> Option<(String, Confidence)> {
    repaired(value, |value, reader| drop(T::read(value, "a", reader)))
}

/// Applies the corrections that `read` proposes for `value`, in TOML syntax, until it accepts the value.
fn repaired(value: &str, read: fn(Node<'_, '_>, &mut Reader)) -> Option<(String, Confidence)> {
    let (mut text, mut confidence) = (format!("a = {value}"), Confidence::Exact);
    for _ in 0..3 {
        let source = Source::new("", text);
        let document = DeTable::parse(&source.text).ok()?;
        let mut reader = Reader::repairing(&source);
        read(document.get_ref().get("a")?, &mut reader);
        if reader.has_accepted_all() {
            return Some((source.text.strip_prefix("a = ")?.to_owned(), confidence));
        }
        let fixes: Vec<_> =
            reader.problems.iter().map(|problem| problem.fix.as_deref()).collect::<Option<_>>()?;
        if fixes.iter().any(|fix| !fix.is_exact) {
            confidence = Confidence::Guess;
        }
        text = apply_fixes(&source.text, fixes);
    }
    None
}

/// Reads a string through `parse`; any other TOML type is a mismatch.
pub(crate) fn read_text<T: Value>(
    value: Node<'_, '_>,
    path: &str,
    reader: &mut Reader,
    parse: impl Fn(&str) -> Result<T, InvalidValue>,
) -> Option<T> {
    let Some(text) = reader.string(value) else {
        T::mismatch(value, path, reader);
        return None;
    };
    let check = |text: &str| parse(text).map(drop);
    parse(&text).map_err(|invalid| reader.reject_text(invalid, value, path, &check, T::EXPECTS)).ok()
}

macro_rules! parsed {
    ($($type:ty, $expects:literal, $parse:expr, $placeholder:expr;)+) => {$(
        impl Value for $type {
            const EXPECTS: &'static str = $expects;
            fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
                read_text(value, path, reader, $parse)
            }
            fn placeholder() -> Self {
                $placeholder
            }
        }
    )+};
}

parsed! {
    Ipv4Addr, "an IPv4 address in quotes", parse_ipv4, Ipv4Addr::UNSPECIFIED;
    Cidr, "a network in quotes, such as \"192.168.15.0/24\"", Cidr::parse, Cidr::new(Ipv4Addr::UNSPECIFIED, 0);
    AddressRange, "an address range in quotes, such as \"192.168.15.100-192.168.15.110\"",
        AddressRange::parse, AddressRange::single(Ipv4Addr::UNSPECIFIED);
}

macro_rules! integer {
    ($($type:ty, $least:expr, $expects:literal;)+) => {$(
        impl Value for $type {
            const EXPECTS: &'static str = $expects;
            fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
                let DeValue::Integer(number) = value.get_ref() else {
                    Self::mismatch(value, path, reader);
                    return None;
                };
                let number = Self::from_str_radix(number.as_str(), number.radix());
                let number = number.ok().filter(|number| ($least..=Self::MAX).contains(number));
                if number.is_none() {
                    Self::mismatch(value, path, reader);
                }
                number
            }
            fn placeholder() -> Self {
                $least
            }
        }
    )+};
}

integer! {
    u8, 0, "an integer from 0 to 255";
    u16, 1, "a port from 1 to 65535";
    u32, 0, "a non-negative integer";
    u64, 0, "a non-negative integer";
    i64, i64::MIN, "an integer";
}

impl Value for bool {
    const EXPECTS: &'static str = "true or false";
    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        let DeValue::Boolean(boolean) = value.get_ref() else {
            Self::mismatch(value, path, reader);
            return None;
        };
        Some(*boolean)
    }
    fn placeholder() -> Self {
        false
    }
}

/// The `enabled` key of a table. Defaults to true if the table is present, and to false otherwise.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Switch(pub(crate) bool);

impl Switch {
    pub fn on(self) -> bool {
        self.0
    }
}

impl Value for Switch {
    const EXPECTS: &'static str = bool::EXPECTS;
    const REQUIRED: bool = false;
    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        bool::read(value, path, reader).map(Self)
    }
    fn placeholder() -> Self {
        Self(false)
    }
    fn unset(_default: Self) -> Self {
        Self(true)
    }
}

impl<T: Value> Value for Option<T> {
    const EXPECTS: &'static str = T::EXPECTS;
    const ELEMENT: Option<&'static str> = T::ELEMENT;
    const REQUIRED: bool = false;
    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        T::read(value, path, reader).map(Some)
    }
    fn placeholder() -> Self {
        None
    }
}

impl<T: Value> Value for Vec<T> {
    const EXPECTS: &'static str = "a list";
    const ELEMENT: Option<&'static str> = Some(T::EXPECTS);
    const REQUIRED: bool = false;
    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        let DeValue::Array(items) = value.get_ref() else {
            reader.no_list(value, path, T::EXPECTS, expected::<Self>());
            // If the user wrote `[table]` instead of `[[table]]`, read the table as the list's only item, so
            // that its keys are still checked.
            let table = T::EXPECTS == "a table" && matches!(value.get_ref(), DeValue::Table(_));
            let item = (table && !reader.is_full()).then(|| format!("{path}[0]"))?;
            reader.record_span(&item, value.span());
            return T::read(value, &item, reader).map(|item| vec![item]);
        };
        let mut list = Self::new();
        for (index, item) in items.iter().enumerate() {
            let path = format!("{path}[{index}]");
            reader.record_span(&path, item.span());
            if let Some(invalid) = mismatch::joined_items(item.get_ref(), accepts::<T>) {
                reader.reject_value(invalid, item.span(), &path);
                list.push(T::placeholder());
                continue;
            }
            list.push(T::read(item, &path, reader).unwrap_or_else(T::placeholder));
        }
        Some(list)
    }
    fn placeholder() -> Self {
        Self::new()
    }
}

impl<T: Value> Value for BTreeMap<String, T> {
    const EXPECTS: &'static str = "a table";
    const ELEMENT: Option<&'static str> = Some(T::EXPECTS);
    const REQUIRED: bool = false;
    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        let DeValue::Table(entries) = value.get_ref() else {
            Self::mismatch(value, path, reader);
            return None;
        };
        let mut map = Self::new();
        for (key, value) in entries {
            if let Err(invalid) = check_characters(key.get_ref()) {
                reader.reject_value(invalid, key.span(), &format!("{path}.{}", key.get_ref().escape_debug()));
                continue;
            }
            let path = format!("{path}.{}", key.get_ref());
            reader.record_span(&path, value.span());
            if let Some(value) = T::read(value, &path, reader) {
                map.insert(key.get_ref().to_string(), value);
            }
        }
        Some(map)
    }
    fn placeholder() -> Self {
        Self::new()
    }
}
