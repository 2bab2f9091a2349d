//! Owns what a component says of itself beside its steps: its table in the inventory,
//! where it runs, its ports, what it refuses. Must not know steps.

mod aliases;
mod form;
mod port;
mod raw;
mod read;
mod refusal;
mod setting;
mod typed;

use std::sync::Arc;

use serde_json::{Map, Value as Json, json};
use toml::de::DeValue;

pub use self::setting::Setting;

use self::setting::{ENABLED, HOSTS};
use super::fields::Fields;
use super::key::Key;
use super::port_map::Row;
use super::question::{Question, Tables};
use super::reader::{Node, Reader};
use super::value::Value as _;
use crate::span::Source;

pub(super) use self::aliases::read_aliases;
pub(super) use self::read::{Names, declaration};
pub(super) use self::refusal::Refusal;

/// Where a component runs whose table names no hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Placement {
    All,
    /// All but the NAS.
    Nodes,
    /// So many nodes, as they stand in the file.
    First(usize),
    /// Hosts with this role or tag.
    With(&'static str),
}

/// A component whose playbook brings a table of its own.
#[derive(Debug)]
pub struct Declaration {
    /// That of its playbook, its table and its role.
    pub name: &'static str,
    pub title: &'static str,
    /// Components that it builds upon.
    pub(super) needs: Vec<&'static str>,
    pub(super) placement: Placement,
    /// Its table may stand several times: templates see a list.
    pub(super) several: bool,
    /// Without it the table is as good as off.
    pub(super) when: Option<Question>,
    pub settings: Vec<Setting>,
    pub(super) keys: &'static [Key],
    pub(super) ports: &'static [Row],
    pub(super) refusals: Vec<Refusal>,
    pub(super) source: Arc<Source>,
}

impl Declaration {
    /// Its table with every default, or the list of them. `known` are the tables of the
    /// program.
    pub(super) fn read(
        &'static self,
        value: Option<Node<'_, '_>>,
        known: &Json,
        reader: &mut Reader,
    ) -> Json {
        if let Some(value) = value {
            reader.place(self.name, value.span());
        }
        if !self.several {
            let mut own = self.table(value, self.name, known, reader);
            if self.when.as_ref().is_some_and(|when| own[ENABLED] == true && !self.holds(when, known, &own)) {
                own.insert(ENABLED.to_owned(), false.into());
            }
            return own.into();
        }
        let mut one = |value, path: &str| Json::from(self.table(Some(value), path, known, reader));
        match value.map(|value| (value, value.get_ref())) {
            None => json!([]),
            Some((_, DeValue::Array(items))) => items
                .iter()
                .enumerate()
                .map(|(at, item)| one(item, &format!("{}[{at}]", self.name)))
                .collect(),
            Some((value, _)) => {
                let only = one(value, self.name);
                reader.first_of_a_list(self.name);
                json!([only])
            }
        }
    }

    fn table(
        &'static self,
        value: Option<Node<'_, '_>>,
        path: &str,
        known: &Json,
        reader: &mut Reader,
    ) -> Map<String, Json> {
        let usual = self.settings.iter().map(|one| (one.key.name.to_owned(), one.usual(known)));
        let mut own: Map<String, Json> = usual.collect();
        if let Some(value) = value {
            reader.place(path, value.span());
            own.insert(ENABLED.to_owned(), true.into());
            own.extend(self.written(value, path, reader));
        }
        own
    }

    fn written(&'static self, value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Vec<(String, Json)> {
        let DeValue::Table(table) = value.get_ref() else {
            <std::collections::BTreeMap<String, u32>>::mismatch(value, path, reader);
            return Vec::new();
        };
        let mut fields = Fields::new(table, value.span(), path, self.keys, reader);
        let one = |one: &Setting| {
            let read = fields.read(one.key.name, |value, path, reader| one.read(value, path, reader))?;
            Some((one.key.name.to_owned(), read))
        };
        let written = self.settings.iter().filter_map(one).collect();
        fields.finish();
        written
    }

    /// A question that cannot be answered is reported where its playbook is read for steps.
    fn holds(&self, when: &Question, known: &Json, own: &Map<String, Json>) -> bool {
        let mut context = known.clone();
        context[self.name] = own.clone().into();
        when.holds(&Tables::new(&context), &context[self.name]).unwrap_or(true)
    }

    /// Whether a host is among those that the table names; `None` where it names none.
    pub(super) fn names(own: &Json, is: impl Fn(&str) -> bool) -> Option<bool> {
        let named = own[HOSTS].as_array().filter(|hosts| !hosts.is_empty())?;
        Some(named.iter().filter_map(Json::as_str).any(is))
    }

    /// Each of its tables in `own` with its path: `redis`, `app[1]`.
    pub(super) fn tables<'j>(&self, own: &'j Json) -> Vec<(String, &'j Json)> {
        match own {
            Json::Array(tables) => {
                let path = |at| format!("{}[{at}]", self.name);
                tables.iter().enumerate().map(|(at, table)| (path(at), table)).collect()
            }
            table => vec![(self.name.to_owned(), table)],
        }
    }

    /// The file asks for it.
    pub(super) fn is_wanted(&self, own: &Json) -> bool {
        self.tables(own).iter().any(|(_, table)| table[ENABLED] == true)
    }

    /// Secrets that its tables name.
    pub(super) fn secrets<'j>(&'j self, own: &'j Json) -> impl Iterator<Item = &'j str> {
        let tables = self.tables(own).into_iter();
        tables.flat_map(|(_, table)| self.settings.iter().flat_map(|one| one.secrets(&table[one.key.name])))
    }

    /// Whether somebody else makes the secret that stands at this path of the file.
    pub(super) fn is_given(&self, path: &str) -> bool {
        let key = path.strip_prefix(self.name).and_then(|rest| rest.strip_prefix('.'));
        self.settings.iter().any(|one| one.is_given() && Some(one.key.name) == key)
    }
}
