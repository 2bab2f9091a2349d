//! Owns everything that an inventory may have: the tables of the program, and those that
//! components bring. Must not know how a file is read.

use std::sync::LazyLock;

use serde_json::{Map, Value as Json};

use super::declaration::{Declaration, Names, declaration, read_aliases};
use super::key::Key;
use super::model::{BuiltIn, TABLES};
use super::port_map::{PORT_MAP, Row};
use super::role;
use super::schema::Schema;
use super::table::Table as _;
use crate::alias::Aliases;
use crate::builtin::{self, SourceFiles};
use crate::problem::Problem;

#[derive(Debug)]
pub struct Catalog {
    schema: Schema,
    components: Vec<Declaration>,
    aliases: Aliases,
}

impl Catalog {
    /// With the playbooks that come with the program.
    pub fn built_in() -> &'static Self {
        static BUILT_IN: LazyLock<&'static Catalog> = LazyLock::new(|| Catalog::of(&builtin::playbooks()).0);
        *BUILT_IN
    }

    /// With the components of these playbooks, and what is wrong with them. A run reads
    /// its playbooks once, and needs the catalog to its end.
    pub fn of(playbooks: &SourceFiles) -> (&'static Self, Vec<Problem>) {
        let names = Names { tables: TABLES, roles: role::names().collect() };
        let (mut components, mut problems) = (Vec::new(), Vec::new());
        let mut aliases = Aliases::built_in().clone();
        for source in playbooks.values() {
            let (declared, wrong) = declaration(source, &names);
            match read_aliases(source, declared.as_ref()) {
                Ok(declared) => aliases.extend(declared),
                Err(problem) => problems.push(problem),
            }
            components.extend(declared.map(with_built_in_settings));
            problems.extend(wrong);
        }
        let schema = schema(&components);
        (Box::leak(Box::new(Self { schema, components, aliases })), problems)
    }

    pub fn schema(&self) -> &Schema {
        &self.schema
    }

    /// Returns the aliases of the program and of all playbooks.
    pub fn aliases(&self) -> &Aliases {
        &self.aliases
    }

    /// Components that bring a table of their own.
    pub fn components(&self) -> impl Iterator<Item = &Declaration> {
        self.components.iter()
    }

    /// The key whose value another one has where the file gives it none.
    pub(super) fn taken_from(&self, path: &str) -> Option<&'static str> {
        let (table, key) = path.split_once('.')?;
        let table = table.split('[').next().unwrap_or(table);
        let component = self.components.iter().find(|component| component.name == table)?;
        component.settings.iter().find(|setting| setting.key.name == key)?.from
    }

    /// Whether every catalog has this role.
    pub fn is_fixed_role(name: &str) -> bool {
        role::names().any(|role| role == name)
    }

    /// Every role there is.
    pub fn roles(&self) -> impl Iterator<Item = &'static str> + Clone {
        role::names().chain(self.components.iter().map(|component| component.name))
    }

    /// Everything that may listen.
    pub fn ports(&self) -> impl Iterator<Item = &'static Row> {
        PORT_MAP.iter().chain(self.components.iter().flat_map(|component| component.ports))
    }
}

/// Adds to a copy of a built-in component the settings that were introduced after the copy was
/// made, because the built-in templates read them.
fn with_built_in_settings(mut component: Declaration) -> Declaration {
    if component.source.is_built_in {
        return component;
    }
    let original = Catalog::built_in().components().find(|original| original.name == component.name);
    for setting in original.iter().flat_map(|original| &original.settings) {
        let is_declared = component.settings.iter().any(|own| own.key.name == setting.key.name);
        if !is_declared && !setting.key.required && setting.is_plain_value() {
            component.settings.push(setting.clone());
        }
    }
    component.keys = component.settings.iter().map(|setting| setting.key).collect::<Vec<_>>().leak();
    component
}

fn schema(components: &[Declaration]) -> Schema {
    let table = |component: &Declaration| Key {
        name: component.name,
        expects: if component.several { "a list" } else { "a table" },
        doc: component.title,
        required: false,
        accepts: |_| false,
    };
    let root: Vec<Key> = BuiltIn::KEYS.iter().copied().chain(components.iter().map(table)).collect();
    let root: (&str, &'static [Key]) = ("", root.leak());
    let own = components.iter().map(|component| (component.name, component.keys));
    // Our types always serialise.
    let mut defaults = serde_json::to_value(BuiltIn::defaults()).unwrap_or_default();
    for component in components {
        let usual = component.settings.iter().map(|one| (one.key.name.to_owned(), one.default.clone()));
        defaults[component.name] = usual.collect::<Map<String, Json>>().into();
    }
    Schema { tables: [root].into_iter().chain(TABLES.iter().copied()).chain(own).collect(), defaults }
}
