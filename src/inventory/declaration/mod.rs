//! The inventory tables that playbooks declare.
//!
//! A playbook without `on` defines a component with its own table in the inventory and its own role.
//! Its [`Declaration`] holds the table's [`Setting`]s, the default placement, the ports and the
//! validation rules. The `playbook` module reads the steps in the same file.
//!
//! `raw` deserializes the playbook, and `read`, `setting_parser` and `port` check the result and build
//! the declaration. The catalog then uses the declaration to read the component's table as JSON. That
//! JSON contains every setting: a key that the inventory omits has its default value, or null.

mod aliases;
pub(crate) mod constraints;
mod form;
mod port;
mod help_edit;
mod raw;
mod read;
mod setting;
mod setting_parser;
mod validation;

use std::ops::Range;
use std::sync::Arc;

use serde_json::{Map, Value as Json, json};
use toml::de::DeValue;

pub use self::setting::Setting;

use self::setting::{ENABLED, HOSTS};
use super::condition::{Condition, Tables};
use super::fields::Fields;
use super::key::Key;
use super::port_map::PortRule;
use super::reader::{Node, Reader};
use super::value::Value as _;
use crate::base::span::Source;

pub(super) use self::aliases::read_aliases;
pub(super) use self::read::{Names, declaration};
pub(super) use self::validation::Validation;

/// The nodes on which a component runs if its table does not set `hosts`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Placement {
    All,
    /// The component runs on all nodes except the NAS.
    Nodes,
    /// The component runs on this many nodes, chosen in inventory order and without the NAS.
    First(usize),
    /// The component runs on the nodes that have this role or tag.
    With(&'static str),
}

/// A component whose playbook declares an inventory table.
#[derive(Debug)]
pub struct Declaration {
    /// The name of the playbook, which is also the name of the table and the role.
    pub name: &'static str,
    pub title: &'static str,
    /// The components that this component depends on.
    pub(super) needs: Vec<&'static str>,
    pub(super) placement: Placement,
    /// Whether the table may be repeated as `[[name]]`. If so, templates see a list of tables.
    pub(super) repeatable: bool,
    /// A condition that disables the component if it is false. It is not applied to a repeatable table.
    pub(super) when: Option<Condition>,
    /// The expression for the memory that the component needs on each of its nodes, and its location.
    pub(super) memory_mib: Option<(Condition, Range<usize>)>,
    pub settings: Vec<Setting>,
    pub(super) keys: &'static [Key],
    pub(super) ports: &'static [PortRule],
    pub(super) validations: Vec<Validation>,
    pub(super) source: Arc<Source>,
}

impl Declaration {
    /// Reads the component's table and fills in the defaults. Returns a list if the table is repeatable.
    ///
    /// `known` holds the built-in tables of the inventory.
    pub(super) fn read(
        &'static self,
        value: Option<Node<'_, '_>>,
        known: &Json,
        reader: &mut Reader,
    ) -> Json {
        if let Some(value) = value {
            reader.record_span(self.name, value.span());
        }
        if !self.repeatable {
            let mut config = self.read_table(value, self.name, known, reader);
            if self
                .when
                .as_ref()
                .is_some_and(|when| config[ENABLED] == true && !self.is_met(when, known, &config))
            {
                config.insert(ENABLED.to_owned(), false.into());
            }
            return config.into();
        }
        let mut read_item = |value, path: &str| Json::from(self.read_table(Some(value), path, known, reader));
        match value.map(|value| (value, value.get_ref())) {
            None => json!([]),
            Some((_, DeValue::Array(items))) => items
                .iter()
                .enumerate()
                .map(|(at, item)| read_item(item, &format!("{}[{at}]", self.name)))
                .collect(),
            Some((value, _)) => {
                let only = read_item(value, self.name);
                reader.first_of_a_list(self.name);
                json!([only])
            }
        }
    }

    fn read_table(
        &'static self,
        value: Option<Node<'_, '_>>,
        path: &str,
        known: &Json,
        reader: &mut Reader,
    ) -> Map<String, Json> {
        let defaults =
            self.settings.iter().map(|setting| (setting.key.name.to_owned(), setting.default_value(known)));
        let mut config: Map<String, Json> = defaults.collect();
        if let Some(value) = value {
            reader.record_span(path, value.span());
            config.insert(ENABLED.to_owned(), true.into());
            config.extend(self.read_values(value, path, reader));
        }
        config
    }

    fn read_values(
        &'static self,
        value: Node<'_, '_>,
        path: &str,
        reader: &mut Reader,
    ) -> Vec<(String, Json)> {
        let DeValue::Table(table) = value.get_ref() else {
            <std::collections::BTreeMap<String, u32>>::mismatch(value, path, reader);
            return Vec::new();
        };
        let mut fields = Fields::new(table, value.span(), path, self.keys, reader);
        let read_setting = |setting: &Setting| {
            let read =
                fields.read(setting.key.name, |value, path, reader| setting.read(value, path, reader))?;
            Some((setting.key.name.to_owned(), read))
        };
        let written = self.settings.iter().filter_map(read_setting).collect();
        fields.finish();
        written
    }

    /// Evaluates the playbook's `when`. An evaluation error counts as true here, and is reported when
    /// the steps are expanded.
    fn is_met(&self, when: &Condition, known: &Json, config: &Map<String, Json>) -> bool {
        let mut context = known.clone();
        context[self.name] = config.clone().into();
        when.holds(&Tables::new(&context), &context[self.name]).unwrap_or(true)
    }

    /// Returns whether `is_match` accepts any entry of the table's `hosts` list, or `None` if the list is
    /// empty.
    pub(crate) fn names(config: &Json, is_match: impl Fn(&str) -> bool) -> Option<bool> {
        let named = config[HOSTS].as_array().filter(|hosts| !hosts.is_empty())?;
        Some(named.iter().filter_map(Json::as_str).any(is_match))
    }

    /// Returns the key and the role of each setting that assigns a role to the nodes that it selects.
    pub(crate) fn setting_roles(&self) -> impl Iterator<Item = (&'static str, &'static str)> + Clone {
        self.settings.iter().filter_map(|setting| Some((setting.key.name, setting.role?)))
    }

    /// Returns each table of the component with its path, such as `redis` or `app[1]`.
    pub(crate) fn tables<'j>(&self, config: &'j Json) -> Vec<(String, &'j Json)> {
        match config {
            Json::Array(tables) => {
                let path = |at| format!("{}[{at}]", self.name);
                tables.iter().enumerate().map(|(at, table)| (path(at), table)).collect()
            }
            table => vec![(self.name.to_owned(), table)],
        }
    }

    /// Returns whether the inventory enables the component.
    pub(super) fn is_enabled_by(&self, config: &Json) -> bool {
        self.tables(config).iter().any(|(_, table)| table[ENABLED] == true)
    }

    /// Returns the names of the generated secrets that the component's tables refer to.
    pub(super) fn secrets<'j>(&'j self, config: &'j Json) -> impl Iterator<Item = &'j str> {
        let tables = self.tables(config).into_iter();
        tables.flat_map(|(_, table)| {
            self.settings.iter().flat_map(|setting| setting.secrets(&table[setting.key.name]))
        })
    }

    /// Returns whether the inventory key at `path` refers to a secret that the user must provide.
    pub(super) fn is_given(&self, path: &str) -> bool {
        self.setting_at(path).is_some_and(Setting::is_given)
    }

    /// Returns whether the key at `path` is an optional generated secret, and `name` is `PLAYBOOK-SETTING`.
    pub(super) fn generates_optional_secret(&self, path: &str, name: &str) -> bool {
        self.setting_at(path).is_some_and(|setting| {
            setting.kind == form::GENERATED_SECRET && name == format!("{}-{}", self.name, setting.key.name)
        })
    }

    fn setting_at(&self, path: &str) -> Option<&Setting> {
        let (_, key) =
            path.split_once('.').filter(|(table, _)| table.split('[').next() == Some(self.name))?;
        self.settings.iter().find(|setting| setting.key.name == key)
    }
}
