//! A value of a JSON configuration file: a single value, a list or a table.

use std::collections::BTreeMap;

use serde::Serialize;
use toml::de::DeValue;

use super::Value;
use super::choice::Scalar;
use crate::inventory::reader::{Node, Reader};

#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(untagged)]
pub(crate) enum Nested {
    Single(Scalar),
    List(Vec<Nested>),
    Table(BTreeMap<String, Nested>),
}

impl Value for Nested {
    const EXPECTS: &'static str = "a string, a number, true or false, a list or a table";

    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        match value.get_ref() {
            DeValue::Array(_) => <Vec<Self> as Value>::read(value, path, reader).map(Self::List),
            DeValue::Table(_) => {
                <BTreeMap<String, Self> as Value>::read(value, path, reader).map(Self::Table)
            }
            _ => Scalar::read(value, path, reader).map(Self::Single),
        }
    }

    fn placeholder() -> Self {
        Self::Single(Scalar::placeholder())
    }
}
