//! The catalog of tables, roles and ports that an inventory may use: the built-in ones and those that
//! playbooks declare.

use std::sync::{Arc, LazyLock};

use serde_json::{Map, Value as Json};

use super::declaration::{Declaration, Names, declaration, read_aliases};
use super::key::Key;
use super::namesake::{self, BuiltInKind, Namesake};
use super::port_map::{AllowedClients, PortRule};
use super::role;
use super::schema::Schema;
use super::table::Table as _;
use crate::base::builtin::{self, SourceFiles};
use crate::base::problem::Problem;
use crate::inventory::alias::Aliases;
use crate::inventory::product::defaults::DERIVED_DEFAULTS;
use crate::inventory::product::port_map::PORT_MAP;
use crate::inventory::product::tables::{BuiltIn, TABLES, table_defaults};

#[derive(Debug)]
pub struct Catalog {
    schema: Schema,
    components: Vec<Declaration>,
    aliases: Aliases,
    ports: Vec<&'static PortRule>,
    namesakes: Vec<Namesake>,
    /// The built-in components whose tables belong to namesakes.
    pub(super) hidden: Vec<Declaration>,
}

impl Catalog {
    /// Returns the catalog of the built-in playbooks.
    pub fn built_in() -> &'static Self {
        static BUILT_IN: LazyLock<&'static Catalog> = LazyLock::new(|| Catalog::of(&builtin::playbooks()).0);
        *BUILT_IN
    }

    /// Builds the catalog of `playbooks` and returns it with the errors in their declarations. The catalog is
    /// leaked, because a run builds it once and uses it until exit.
    pub fn of(playbooks: &SourceFiles) -> (&'static Self, Vec<Problem>) {
        let names = Names { tables: TABLES, roles: role::RESERVED.into() };
        let namesakes = Self::find_namesakes(playbooks);
        let (mut components, mut hidden, mut problems) = (Vec::new(), Vec::new(), Vec::new());
        let mut aliases = Aliases::default();
        for source in playbooks.values() {
            let (declared, errors) = declaration(source, &names);
            problems.extend(errors);
            if source.is_built_in && declared.as_ref().is_some_and(|one| is_taken(&namesakes, one.name)) {
                hidden.extend(declared);
                continue;
            }
            let may_be_copy =
                !source.is_built_in && !namesakes.iter().any(|one| Arc::ptr_eq(&one.source, source));
            match read_aliases(source, declared.as_ref()) {
                Ok(declared) => aliases.extend(declared),
                Err(problem) => problems.push(problem),
            }
            components.extend(if may_be_copy { declared.map(with_built_in_settings) } else { declared });
        }
        let (schema, ports) = (schema(&components), ports(&components, &namesakes));
        (Box::leak(Box::new(Self { schema, components, aliases, ports, namesakes, hidden })), problems)
    }

    /// Returns the custom playbooks among `playbooks` that have a built-in name without replacing its owner.
    pub fn find_namesakes(playbooks: &SourceFiles) -> Vec<Namesake> {
        namesake::find(playbooks, |name| {
            let built_in = Self::built_in();
            !role::RESERVED.contains(&name)
                && built_in.roles().any(|role| role == name)
                && built_in.components().all(|component| component.name != name)
        })
    }

    pub fn namesakes(&self) -> &[Namesake] {
        &self.namesakes
    }

    /// Returns true if the table and the role `name` belong to a namesake, and not to the built-in component.
    pub(crate) fn is_taken(&self, name: &str) -> bool {
        is_taken(&self.namesakes, name)
    }

    pub fn schema(&self) -> &Schema {
        &self.schema
    }

    /// Returns the aliases of all playbooks.
    pub fn aliases(&self) -> &Aliases {
        &self.aliases
    }

    /// Returns the components that declare their own inventory table.
    pub fn components(&self) -> impl Iterator<Item = &Declaration> {
        self.components.iter()
    }

    /// Returns the key from which the setting at `path` inherits its default.
    pub(super) fn taken_from(&self, path: &str) -> Option<&'static str> {
        let (table, key) = path.split_once('.')?;
        let table = table.split('[').next().unwrap_or(table);
        let component = self.components.iter().find(|component| component.name == table)?;
        component.settings.iter().find(|setting| setting.key.name == key)?.from
    }

    /// Returns true if `name` is a built-in role, as opposed to one that a playbook declares.
    pub fn is_fixed_role(name: &str) -> bool {
        role::names().any(|role| role == name)
    }

    /// Returns all role names, built-in and declared.
    pub fn roles(&self) -> impl Iterator<Item = &'static str> + Clone {
        let of_settings = self.components.iter().flat_map(Declaration::setting_roles).map(|(_, role)| role);
        let is_free = |role: &&str| !self.is_taken(role);
        let of_components = self.components.iter().map(|component| component.name);
        role::names().filter(is_free).chain(of_components).chain(of_settings.filter(is_free))
    }

    /// Returns the component whose setting assigns `role`. Any other role is returned unchanged.
    pub(crate) fn role_owner<'r>(&self, role: &'r str) -> &'r str {
        let assigns = |component: &&Declaration| component.setting_roles().any(|(_, own)| own == role);
        self.components
            .iter()
            .find(assigns)
            .filter(|_| !self.is_taken(role))
            .map_or(role, |component| component.name)
    }

    /// Returns all listening ports, built-in and declared.
    pub fn ports(&self) -> impl Iterator<Item = &'static PortRule> {
        self.ports.iter().copied()
    }
}

fn is_taken(namesakes: &[Namesake], name: &str) -> bool {
    namesakes.iter().any(|one| one.name == name && one.has_table && one.built_in != BuiltInKind::Playbook)
}

/// Returns all port rules. A built-in rule neither listens on the role of a namesake nor admits that role.
fn ports(components: &[Declaration], namesakes: &[Namesake]) -> Vec<&'static PortRule> {
    let is_custom =
        |who: &AllowedClients| matches!(who, AllowedClients::Role(role) if is_taken(namesakes, role));
    let restrict = |rule: &'static PortRule| -> &'static PortRule {
        if !rule.from.iter().any(is_custom) {
            return rule;
        }
        let from: Vec<AllowedClients> = rule.from.iter().copied().filter(|who| !is_custom(who)).collect();
        Box::leak(Box::new(PortRule { from: from.leak(), ..rule.clone() }))
    };
    let fixed = PORT_MAP.iter().filter(|rule| !is_taken(namesakes, rule.on)).map(restrict);
    // The name selects the admitted sources, so a custom `ntp` must not share it with the built-in port.
    let rename = |rule: &'static PortRule| -> &'static PortRule {
        if PORT_MAP.iter().all(|fixed| fixed.name != rule.name) {
            return rule;
        }
        Box::leak(Box::new(PortRule { name: format!("{}-custom", rule.name).leak(), ..rule.clone() }))
    };
    let declared = components.iter().flat_map(|component| {
        let is_built_in = component.source.is_built_in;
        component.ports.iter().map(move |rule| if is_built_in { restrict(rule) } else { rename(rule) })
    });
    fixed.chain(declared).collect()
}

/// Adds to a copy of a built-in component the settings that were introduced after the copy was
/// made, because the built-in templates read them. A copy that lists no runtimes gets the built-in ones.
fn with_built_in_settings(mut component: Declaration) -> Declaration {
    let original = Catalog::built_in().components().find(|original| original.name == component.name);
    for setting in original.iter().flat_map(|original| &original.settings) {
        if let Some(own) = component.settings.iter_mut().find(|own| own.key.name == setting.key.name) {
            let runtimes = &mut own.constraints.runtimes;
            *runtimes = runtimes.take().or_else(|| setting.constraints.runtimes.clone());
        } else if !setting.key.required && setting.is_plain_value() {
            component.settings.push(setting.clone());
        }
    }
    component.keys = component.settings.iter().map(|setting| setting.key).collect::<Vec<_>>().leak();
    component
}

fn schema(components: &[Declaration]) -> Schema {
    let table = |component: &Declaration| Key {
        name: component.name,
        expects: if component.repeatable { "a list" } else { "a table" },
        element: None,
        doc: component.title,
        required: false,
        accepts: |_| false,
    };
    let root: Vec<Key> = BuiltIn::KEYS.iter().copied().chain(components.iter().map(table)).collect();
    let root: (&str, &'static [Key]) = ("", root.leak());
    let own = components.iter().map(|component| (component.name, component.keys));
    let mut defaults: Map<String, Json> = table_defaults().collect();
    for component in components {
        let values =
            component.settings.iter().map(|setting| (setting.key.name.to_owned(), setting.default.clone()));
        defaults.insert(component.name.to_owned(), values.collect::<Map<String, Json>>().into());
    }
    let mut defaults = Json::from(defaults);
    for (table, key) in DERIVED_DEFAULTS.iter().filter_map(|(path, _)| path.split_once('.')) {
        defaults[table][key] = Json::Null;
    }
    Schema { tables: [root].into_iter().chain(TABLES.iter().copied()).chain(own).collect(), defaults }
}
