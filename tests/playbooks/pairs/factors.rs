//! The factors in `factors.toml`, and the inventory that a choice of their levels describes.

use std::collections::{BTreeMap, BTreeSet};

use hacluster::inventory::Catalog;
use minijinja::value::Serde;
use serde_json::json;
use toml::{Table, Value};
use toml_edit::DocumentMut;

/// The index of a level in [`Factors::levels`].
pub(super) type LevelId = usize;

/// The chosen level of each factor. An inventory has the default level of each factor without a choice.
pub(super) type Choice = Vec<Option<LevelId>>;

const DEFAULT: &str = "default";
const DEFAULT_SYSTEM: &str = "debian13";

pub(super) struct Level {
    pub(super) factor: usize,
    name: String,
    /// The prerequisites, each of which is met by any one of its levels.
    pub(super) needs: Vec<Vec<LevelId>>,
}

impl Level {
    pub(super) fn is_default(&self) -> bool {
        self.name == DEFAULT
    }
}

pub(super) struct Factors {
    pub(super) names: Vec<String>,
    pub(super) levels: Vec<Level>,
    pub(super) exempt_tables: BTreeSet<String>,
    /// The template of each level under its label, and the template `base`.
    templates: minijinja::Environment<'static>,
    /// The levels whose templates read the inventory, which is slow to convert.
    inventory_readers: BTreeSet<LevelId>,
}

impl Factors {
    pub(super) fn load() -> Self {
        let text = std::fs::read_to_string(format!("{}/factors.toml", super::DIRECTORY)).unwrap();
        let mut document: DocumentMut = text.parse().unwrap();
        let [prelude, base, exempt] = ["prelude", "base", "exempt"].map(|key| document.remove(key).unwrap());
        let mut factors = Self {
            names: document.iter().map(|(name, _)| name.to_owned()).collect(),
            levels: Vec::new(),
            exempt_tables: exempt.as_table().unwrap().iter().map(|(name, _)| name.to_owned()).collect(),
            templates: minijinja::Environment::new(),
            inventory_readers: BTreeSet::new(),
        };
        let (prelude, empty) = (prelude.as_str().unwrap(), toml_edit::Table::new());
        factors.add_template("base".to_owned(), prelude, base.as_str().unwrap());
        let mut tables = Vec::new();
        for (factor, (_, levels)) in document.iter().enumerate() {
            let own = levels.as_table().unwrap().iter().map(|(name, item)| (name, item.as_table().unwrap()));
            for (name, table) in [(DEFAULT, &empty)].into_iter().chain(own) {
                factors.levels.push(Level { factor, name: name.to_owned(), needs: Vec::new() });
                tables.push(table);
            }
        }
        for (level, table) in tables.into_iter().enumerate() {
            factors.define(level, table, prelude);
        }
        factors
    }

    fn define(&mut self, level: LevelId, table: &toml_edit::Table, prelude: &str) {
        let label = self.label(level);
        assert!(table.iter().all(|(key, _)| ["needs", "toml"].contains(&key)), "{label} has an unknown key");
        let needs = table.get("needs").into_iter().flat_map(|needs| needs.as_array().unwrap());
        let alternatives = |need: &str| need.split('|').flat_map(|word| self.find(word)).collect();
        self.levels[level].needs = needs.map(|need| alternatives(need.as_str().unwrap())).collect();
        let text = table.get("toml").map_or("", |text| text.as_str().unwrap());
        if text.contains("inventory") {
            self.inventory_readers.insert(level);
        }
        self.add_template(label, prelude, text);
    }

    fn add_template(&mut self, name: String, prelude: &str, text: &str) {
        self.templates.add_template_owned(name, format!("{prelude}{text}")).unwrap();
    }

    /// Returns the level `FACTOR=LEVEL`, or all levels of `FACTOR` except its default.
    pub(super) fn find(&self, word: &str) -> Vec<LevelId> {
        let (factor, name) = word.split_once('=').map_or((word, None), |(factor, name)| (factor, Some(name)));
        let is_match = |level: &Level| {
            self.names[level.factor] == factor && name.map_or(!level.is_default(), |name| level.name == name)
        };
        let found: Vec<_> = (0..self.levels.len()).filter(|id| is_match(&self.levels[*id])).collect();
        assert!(!found.is_empty(), "factors.toml has no level {word}");
        found
    }

    pub(super) fn label(&self, id: LevelId) -> String {
        let level = &self.levels[id];
        if level.name == "on" {
            self.names[level.factor].clone()
        } else {
            format!("{}={}", self.names[level.factor], level.name)
        }
    }

    /// Returns the chosen levels, without the defaults.
    pub(super) fn features(&self, choice: &Choice) -> Vec<LevelId> {
        choice.iter().flatten().copied().filter(|id| !self.levels[*id].is_default()).collect()
    }

    pub(super) fn describe(&self, choice: &Choice) -> String {
        self.features(choice).into_iter().map(|id| self.label(id)).collect::<Vec<_>>().join(" + ")
    }

    pub(super) fn systems(&self) -> impl Iterator<Item = &str> {
        self.find("system").into_iter().map(|id| &*self.levels[id].name).chain([DEFAULT_SYSTEM])
    }

    pub(super) fn system(&self, choice: &Choice) -> &str {
        let chosen = self.find("system").into_iter().find(|id| choice.contains(&Some(*id)));
        chosen.map_or(DEFAULT_SYSTEM, |id| &self.levels[id].name)
    }

    pub(super) fn inventory(&self, choice: &Choice) -> Table {
        let features = self.features(choice);
        let mut variables: BTreeMap<&str, minijinja::Value> =
            self.names.iter().map(|name| (&**name, false.into())).collect();
        for level in features.iter().map(|id| &self.levels[*id]) {
            variables.insert(&self.names[level.factor], level.name.as_str().into());
        }
        let mut inventory = self.render("base", &variables);
        for level in features {
            if self.inventory_readers.contains(&level) {
                variables.insert("inventory", Serde(&inventory).into());
                variables.insert("port_keys", Serde(&port_keys()).into());
            }
            merge(&mut inventory, self.render(&self.label(level), &variables));
        }
        inventory
    }

    fn render(&self, name: &str, variables: &BTreeMap<&str, minijinja::Value>) -> Table {
        let context = minijinja::Value::from(Serde(variables));
        let text = self.templates.get_template(name).unwrap().render(context).unwrap();
        text.parse().unwrap_or_else(|error| panic!("{name}: {error}"))
    }
}

/// Returns the table, the key and the default of each port setting.
fn port_keys() -> Vec<serde_json::Value> {
    let schema = Catalog::built_in().schema();
    let keys = schema.tables().flat_map(|(table, keys)| keys.iter().map(move |key| (table, key)));
    let with_default =
        keys.filter(|(_, key)| key.expects.starts_with("a port")).filter_map(|(table, key)| {
            let number: u16 = schema.default_of(&format!("{table}.{}", key.name))?.parse().ok()?;
            Some(json!([table, key.name, number]))
        });
    with_default.collect()
}

fn merge(into: &mut Table, more: Table) {
    for (key, value) in more {
        match (into.get_mut(&key), value) {
            (Some(Value::Table(table)), Value::Table(more)) => merge(table, more),
            (Some(Value::Array(list)), Value::Array(more)) => merge_lists(list, more),
            (_, value) => _ = into.insert(key, value),
        }
    }
}

fn merge_lists(list: &mut Vec<Value>, more: Vec<Value>) {
    for item in more {
        let name = item.get("name");
        match (list.iter_mut().find(|other| name.is_some() && other.get("name") == name), item) {
            (Some(Value::Table(table)), Value::Table(more)) => merge(table, more),
            (_, item) => list.push(item),
        }
    }
}

/// Returns the dotted names of the tables in `table`, at any depth.
pub(super) fn table_names(table: &Table) -> Vec<String> {
    let mut names = Vec::new();
    for (key, value) in table {
        let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        for inner in items.iter().filter_map(Value::as_table) {
            names.push(key.clone());
            names.extend(table_names(inner).iter().map(|name| format!("{key}.{name}")));
        }
    }
    names
}
