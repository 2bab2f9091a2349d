//! The `table!` macro, which generates an inventory table's struct, defaults, reader and key
//! documentation from one declaration.

use toml::de::DeValue;

use super::fields::Fields;
use super::key::Key;
use super::reader::{Node, Reader};
use super::value::Value;

pub(crate) trait Table: Value {
    const KEYS: &'static [Key];

    fn defaults() -> Self;
    fn fields(fields: &mut Fields<'_, '_>) -> Self;

    fn read_table(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        let DeValue::Table(table) = value.get_ref() else {
            Self::mismatch(value, path, reader);
            return None;
        };
        Some(Self::fields(&mut Fields::new(table, value.span(), path, Self::KEYS, reader)))
    }
}

pub(crate) const fn any_required(keys: &[Key]) -> bool {
    let mut at = 0;
    while at < keys.len() {
        if keys[at].required {
            return true;
        }
        at += 1;
    }
    false
}

/// Strips the `r#` from a key that is a Rust keyword, such as `r#type`.
pub(crate) const fn unraw(name: &'static str) -> &'static str {
    match name.as_bytes() {
        [b'r', b'#', rest @ ..] => match std::str::from_utf8(rest) {
            Ok(stripped) => stripped,
            Err(_) => name,
        },
        _ => name,
    }
}

/// Declares a table as `Name { key: Type = default; }`, with a doc comment on the table and on each key.
///
/// The comment of a key is its description for users. A key without a default is required, unless its
/// type can be empty (`Option`, a list, a map or `Switch`).
macro_rules! table {
    ($(#[doc = $about:literal])+ $name:ident {
        $( $(#[doc = $doc:literal])+ $key:ident: $type:ty $(= $default:expr)?; )+
    }) => {
        $(#[doc = $about])+
        #[derive(Debug, Clone, PartialEq, serde::Serialize)]
        pub struct $name {
            $( $(#[doc = $doc])+ pub $key: $type, )+
        }

        impl $crate::inventory::table::Table for $name {
            const KEYS: &'static [$crate::inventory::key::Key] = &[$(
                $crate::inventory::key::Key {
                    name: $crate::inventory::table::unraw(stringify!($key)),
                    expects: <$type as $crate::inventory::value::Value>::EXPECTS,
                    element: <$type as $crate::inventory::value::Value>::ELEMENT,
                    doc: concat!($($doc),+).trim_ascii_start(),
                    required: $crate::inventory::table::required!($type $(, $default)?),
                    accepts: $crate::inventory::value::accepts::<$type>,
                },
            )+];

            fn defaults() -> Self {
                Self { $( $key: $crate::inventory::table::default!($type $(, $default)?), )+ }
            }

            fn fields(fields: &mut $crate::inventory::fields::Fields<'_, '_>) -> Self {
                let default = Self::defaults();
                let table = Self { $( $key: fields.get($crate::inventory::table::unraw(stringify!($key)), default.$key), )+ };
                fields.finish();
                table
            }
        }

        impl $crate::inventory::value::Value for $name {
            const EXPECTS: &'static str = "a table";
            const REQUIRED: bool =
                $crate::inventory::table::any_required(<Self as $crate::inventory::table::Table>::KEYS);
            fn read(
                value: $crate::inventory::reader::Node<'_, '_>,
                path: &str,
                reader: &mut $crate::inventory::reader::Reader,
            ) -> Option<Self> {
                <Self as $crate::inventory::table::Table>::read_table(value, path, reader)
            }
            fn placeholder() -> Self {
                <Self as $crate::inventory::table::Table>::defaults()
            }
        }
    };
}

macro_rules! default {
    ($type:ty) => {
        <$type as $crate::inventory::value::Value>::placeholder()
    };
    ($type:ty, $default:expr) => {
        $default
    };
}

macro_rules! required {
    ($type:ty) => {
        <$type as $crate::inventory::value::Value>::REQUIRED
    };
    ($type:ty, $default:expr) => {
        false
    };
}

pub(crate) use default;
pub(crate) use required;
pub(crate) use table;

/// Returns the default of an optional table. Its required keys apply only if the table is present.
pub(crate) fn optional<T: Value>() -> T {
    T::placeholder()
}
