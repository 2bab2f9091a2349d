//! The values of an inventory: the built-in tables and the tables that components declare.

use std::collections::BTreeMap;
use std::ops::Deref;

use serde::Serialize;
use serde_json::{Map, Value as Json, json};
use toml::Spanned;
use toml::de::DeTable;

use super::catalog::Catalog;
use super::declaration::Declaration;
use super::fields::Fields;
use super::namesake::{BuiltInKind, Namesake};
use super::port_map::{Number, PortRule};
use super::reader::Reader;
use super::role::METRICS_GATEWAY;
use super::table::Table as _;
use super::value::address::Cidr;
use crate::inventory::product::app_files::AppFile;
use crate::inventory::product::built_image::add_provisional_images;
use crate::inventory::product::defaults::{
    admit_containers, container_network, implied_components, isolate_applications, resolve,
};
use crate::inventory::product::processes;
use crate::inventory::product::tables::BuiltIn;

/// All tables of an inventory. Dereferences to the built-in tables, as in `tables.postgres.port`.
#[derive(Debug, Clone, Serialize)]
pub struct Tables {
    #[serde(flatten)]
    built_in: BuiltIn,
    /// The table of each component, with defaults filled in.
    #[serde(flatten)]
    declared: BTreeMap<&'static str, Json>,
    /// The tables of the namesakes. In JSON, they take the place of the disabled built-in tables in `declared`.
    #[serde(flatten)]
    custom: BTreeMap<&'static str, Json>,
    #[serde(skip)]
    pub(crate) catalog: &'static Catalog,
    /// The file name of each other region, with its tables or the reason why they cannot be read.
    #[serde(skip)]
    pub(crate) other_regions: Vec<(String, Result<Self, String>)>,
    #[serde(skip)]
    pub(crate) app_files: Vec<AppFile>,
}

/// One table of a component that a playbook declares.
#[derive(Debug, Clone)]
pub(crate) struct DeclaredTable<'t> {
    /// The path of the table, such as `app[1]`.
    pub(super) path: String,
    pub(crate) values: &'t Json,
}

impl<'t> DeclaredTable<'t> {
    pub(crate) fn path_of(&self, key: &str) -> String {
        format!("{}.{key}", self.path)
    }

    pub(crate) fn text(&self, key: &str) -> &'t str {
        self.values[key].as_str().unwrap_or_default()
    }

    pub(crate) fn texts(&self, key: &str) -> Vec<&'t str> {
        self.values[key].as_array().into_iter().flatten().filter_map(Json::as_str).collect()
    }

    pub(crate) fn port(&self, key: &str) -> Option<u16> {
        u16::try_from(self.values[key].as_u64()?).ok()
    }
}

impl Deref for Tables {
    type Target = BuiltIn;
    fn deref(&self) -> &BuiltIn {
        &self.built_in
    }
}

impl PartialEq for Tables {
    fn eq(&self, other: &Self) -> bool {
        self.built_in == other.built_in && self.declared == other.declared && self.custom == other.custom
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
        resolve(&mut built_in, &reader.spans);
        // Serialising the tables cannot fail.
        let known = serde_json::to_value(&built_in).unwrap_or_default();
        let declared = catalog
            .components()
            .map(|component| (component.name, component.read(table.get(component.name), &known, reader)));
        let (custom, mut declared): (BTreeMap<_, _>, BTreeMap<_, _>) =
            declared.partition(|(name, _)| catalog.is_taken(name));
        for name in implied_components(&built_in, &declared) {
            let is_free =
                !reader.spans.contains_key(name) && catalog.namesakes().iter().all(|one| one.name != name);
            if let Some(table) = declared.get_mut(name).filter(|_| is_free) {
                table["enabled"] = true.into();
            }
        }
        declared.extend(catalog.hidden.iter().map(|hidden| (hidden.name, hidden.read(None, &known, reader))));
        processes::inherit(declared.get_mut("app"), &mut reader.spans);
        add_provisional_images(declared.get_mut("app"));
        isolate_applications(declared.get_mut("app"));
        admit_containers(&mut built_in, &declared, &reader.spans);
        Self { built_in, declared, custom, catalog, other_regions: Vec::new(), app_files: Vec::new() }
    }

    pub(super) fn built_in_mut(&mut self) -> &mut BuiltIn {
        &mut self.built_in
    }

    /// Returns the networks that local clients connect from: the LANs, the pods and the containers.
    pub(crate) fn local_networks(&self) -> Vec<Cidr> {
        self.near().into_iter().chain(self.container_network()).collect()
    }

    /// Returns the network of the containers that run outside Kubernetes, if there are any.
    pub(crate) fn container_network(&self) -> Option<Cidr> {
        container_network(&self.declared)
    }

    /// Returns the table of `component`, with defaults filled in.
    pub(crate) fn of(&self, component: &Declaration) -> &Json {
        self.custom.get(component.name).unwrap_or_else(|| &self.declared[component.name])
    }

    /// Returns the built-in tables and the empty roles that built-in files read instead of those of the
    /// namesakes, if there are any.
    pub(super) fn built_in_view(&self) -> Option<Json> {
        let hidden = || self.catalog.hidden.iter();
        let tables: Map<_, _> =
            hidden().map(|one| (one.name.to_owned(), self.declared[one.name].clone())).collect();
        let of_settings = hidden().flat_map(Declaration::setting_roles).map(|(_, role)| role);
        // A role that an enabled component needs has its own error, and hiding the role would cause others.
        let is_contested = |role: &str| {
            self.catalog
                .namesakes()
                .iter()
                .any(|one| one.name == role && self.table_blocked_by(one).is_some())
        };
        let roles = self.custom.keys().copied().filter(|role| !is_contested(role)).chain(of_settings);
        let with: Map<_, _> = roles.map(|role| (role.to_owned(), json!([]))).collect();
        (!with.is_empty()).then(|| json!({ "tables": tables, "with": with }))
    }

    /// Returns the enabled built-in table that cannot work while `namesake` has its name.
    pub(crate) fn table_blocked_by<'n>(&self, namesake: &'n Namesake) -> Option<&'n str> {
        let table = match namesake.built_in {
            BuiltInKind::Playbook => return None,
            BuiltInKind::Role if namesake.name == METRICS_GATEWAY => "monitoring",
            BuiltInKind::Role | BuiltInKind::Component => Catalog::built_in().role_owner(&namesake.name),
        };
        self.has_built_in(table).then_some(table)
    }

    /// Returns the components that declare a table and are enabled in this inventory.
    pub(crate) fn enabled_components(&self) -> impl Iterator<Item = &'static Declaration> {
        self.catalog.components().filter(|component| component.is_enabled_by(self.of(component)))
    }

    /// Returns the enabled tables of the component `name`. The table of a namesake does not count.
    pub(crate) fn enabled_tables(&self, name: &str) -> Vec<DeclaredTable<'_>> {
        let component = self
            .catalog
            .components()
            .filter(|component| component.name == name && !self.custom.contains_key(name));
        let tables = component.flat_map(|component| component.tables(self.of(component)));
        let enabled = tables.filter(|(_, values)| values["enabled"] == true);
        enabled.map(|(path, values)| DeclaredTable { path, values }).collect()
    }

    /// Returns true if the built-in component `name`, or a copy of it, is enabled.
    pub(crate) fn has_built_in(&self, name: &str) -> bool {
        !self.enabled_tables(name).is_empty()
    }

    /// Returns true if the playbook `name` declares its own table.
    pub fn declares(&self, name: &str) -> bool {
        self.catalog.components().any(|component| component.name == name)
            && self.catalog.namesakes().iter().all(|namesake| namesake.name != name || namesake.has_table)
    }

    /// Returns a value from a component's table, by a path such as `timescaledb.port`. The table of a
    /// namesake does not count.
    pub(crate) fn setting(&self, path: &str) -> Option<&Json> {
        let (table, key) = path.split_once('.')?;
        self.declared.get(table)?.get(key)
    }

    /// Sets a value that is derived from the user's other files, in the table of `component` named `name`.
    pub(super) fn set_derived(&mut self, component: &str, name: &str, key: &str, value: &Json) {
        let tables = self.declared.get_mut(component).and_then(Json::as_array_mut).into_iter().flatten();
        for table in tables.filter(|table| table["name"] == name) {
            table[key] = value.clone();
        }
    }

    /// Returns true if an enabled component depends on `name`.
    pub(super) fn is_needed(&self, name: &str) -> bool {
        self.enabled_components().any(|component| component.needs.contains(&name))
    }

    /// Returns the rule that declares the named port. If rules share a name, the last one counts, as it does
    /// in the firewall.
    pub(crate) fn port_rule(&self, name: &str, protocol: &str) -> Option<&'static PortRule> {
        self.catalog.ports().filter(|rule| rule.name == name && rule.protocol == protocol).last()
    }

    /// Returns the port number that the rule `row` has in this inventory. For etcd, this is the port of a
    /// node's first member.
    pub fn number(&self, row: &PortRule) -> Option<u16> {
        match row.number {
            Number::Fixed(number) | Number::FixedIf(number, ..) => Some(number),
            Number::Ssh => Some(self.ssh.port),
            Number::Application | Number::Temporary(..) => None,
            Number::Key(_, of) => of(self),
            Number::Member(_, of) => Some(of(self)),
            Number::Setting(path) => {
                let (table, key) = path.split_once('.')?;
                let custom = self.custom.get(table).filter(|_| self.catalog.role_owner(row.on) == table);
                u16::try_from(custom.map_or_else(|| self.setting(path), |table| table.get(key))?.as_u64()?)
                    .ok()
            }
        }
    }

    /// Returns whether the inventory enables the built-in monitoring.
    pub(crate) fn is_monitored(&self) -> bool {
        self.has_built_in("monitoring")
            && self.setting("monitoring.exporter_password").is_some_and(Json::is_string)
    }
}
