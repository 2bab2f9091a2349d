//! Owns the tables of one file: those of the program, and those that components bring.
//! Must not know what is derived from them.

use std::collections::BTreeMap;
use std::ops::Deref;

use serde::Serialize;
use serde_json::Value as Json;
use toml::Spanned;
use toml::de::DeTable;

use super::catalog::Catalog;
use super::declaration::Declaration;
use super::fields::Fields;
use super::model::BuiltIn;
use super::port_map::{Number, Row};
use super::preset::resolve;
use super::reader::Reader;
use super::table::Table as _;

/// They deref to those of the program: `tables.postgres.port`.
#[derive(Debug, Clone, Serialize)]
pub struct Tables {
    #[serde(flatten)]
    built_in: BuiltIn,
    /// Each table that a component brings, with every default.
    #[serde(flatten)]
    own: BTreeMap<&'static str, Json>,
    #[serde(skip)]
    pub(super) catalog: &'static Catalog,
}

impl Deref for Tables {
    type Target = BuiltIn;
    fn deref(&self) -> &BuiltIn {
        &self.built_in
    }
}

impl PartialEq for Tables {
    fn eq(&self, other: &Self) -> bool {
        self.built_in == other.built_in && self.own == other.own
    }
}

impl Tables {
    pub(super) fn read(
        document: &Spanned<DeTable<'_>>,
        catalog: &'static Catalog,
        reader: &mut Reader,
    ) -> Self {
        let table = document.get_ref();
        reader.tables = table.keys().map(|key| key.get_ref().to_string()).collect();
        let keys = catalog.schema().keys("");
        let mut built_in = BuiltIn::fields(&mut Fields::new(table, document.span(), "", keys, reader));
        resolve(&mut built_in, &reader.places);
        // Our types always serialise.
        let known = serde_json::to_value(&built_in).unwrap_or_default();
        let own = catalog.components().map(|one| (one.name, one.read(table.get(one.name), &known, reader)));
        let own = own.collect();
        Self { built_in, own, catalog }
    }

    /// The table of a component, with every default.
    pub(super) fn of(&self, component: &Declaration) -> &Json {
        &self.own[component.name]
    }

    /// Components with a table of their own that the file asks for.
    pub(super) fn wanted(&self) -> impl Iterator<Item = &'static Declaration> {
        self.catalog.components().filter(|component| component.is_wanted(self.of(component)))
    }

    /// Whether a playbook of this name has a table of its own.
    pub fn declares(&self, name: &str) -> bool {
        self.catalog.components().any(|component| component.name == name)
    }

    /// A key of a component's own table: `timescaledb.port`.
    pub(super) fn setting(&self, path: &str) -> Option<&Json> {
        let (table, key) = path.split_once('.')?;
        self.own.get(table)?.get(key)
    }

    /// Some component that the file asks for builds upon `name`.
    pub(super) fn is_needed(&self, name: &str) -> bool {
        self.wanted().any(|component| component.needs.contains(&name))
    }

    /// The port of a row; of etcd's members the first.
    pub fn number(&self, row: &Row) -> Option<u16> {
        match row.number {
            Number::Fixed(number) => Some(number),
            Number::Ssh => Some(self.ssh.port),
            Number::Key(_, of) => of(self),
            Number::Member(_, of) => Some(of(self)),
            Number::Setting(path) => u16::try_from(self.setting(path)?.as_u64()?).ok(),
        }
    }
}
