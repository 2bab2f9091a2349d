//! Expansion of the `[[data]]` tables into the stores of each node, and into the template variables
//! `computed.data`, `computed.data_nodes` and `computed.data_guards`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use minijinja::context;
use minijinja::value::{Serde, Value};
use serde::Serialize;
use serde_json::{Value as Json, json};
use toml::Spanned;

use super::expansion::{Expansion, location};
use crate::base::problem::{Problem, Problems};
use crate::base::shared::Shared;
use crate::base::span::SourceLocation;
use crate::playbook::render::Renderer;
use crate::playbook::resource::paths::path_error;
use crate::playbook::{CopyMethod, DATA_BACKUP, DATA_CODE, DataDeclaration, Playbook};

/// The part of a data store that is on one node.
#[derive(Debug, Clone, Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct Store {
    pub name: String,
    pub playbook: String,
    pub node: String,
    /// All nodes of the store, except for standbys.
    #[serde(skip)]
    pub nodes: Shared<Vec<String>>,
    pub paths: Vec<String>,
    pub units: Vec<String>,
    pub copy: CopyMethod,
    /// Whether all nodes have the same data. Otherwise, each node has its own.
    pub is_replicated: bool,
    /// Whether this node only keeps a copy, from which it can take over.
    pub is_standby: bool,
    /// Whether `[data_backup]` backs up and guards the store on this node.
    pub is_backed_up: bool,
    pub is_built_in: bool,
    /// The declaration, with its templates rendered.
    pub declared: DataDeclaration,
    #[serde(skip)]
    pub location: SourceLocation,
}

impl Store {
    /// Returns whether `path` is one of the store's paths or inside one.
    pub fn contains(&self, path: &str) -> bool {
        self.paths.iter().any(|own| Path::new(path).starts_with(own))
    }

    fn problem(&self, message: String) -> Problem {
        Problem::error(&self.location.source, DATA_CODE, self.location.span.clone(), message)
    }
}

/// Returns the stores of all nodes. `context` holds the inventory's template variables.
pub fn expand_stores(
    playbooks: &[Playbook],
    context: &Json,
    renderer: &Renderer,
) -> Result<Vec<Store>, Problems> {
    collect(&Expansion::new(context, renderer), playbooks, context)
}

pub(super) fn collect(
    expansion: &Expansion<'_>,
    playbooks: &[Playbook],
    context: &Json,
) -> Result<Vec<Store>, Problems> {
    let mut stores = Vec::new();
    for playbook in playbooks {
        for host in context["hosts"].as_array().into_iter().flatten() {
            // `expand` reports an error in the playbook's own `when`.
            let Ok(Some(variables)) = expansion.host_context(playbook, host) else { continue };
            if playbook.data().is_empty() {
                break;
            }
            let scope = Scope { expansion, playbook, node: host["name"].as_str().unwrap_or_default() };
            for table in playbook.data() {
                stores.extend(scope.expand(table, &variables)?);
            }
        }
    }
    check_names(&stores)?;
    assign_shared_paths(&mut stores);
    let settings = crate::inventory::namesake::built_in_table(context, DATA_BACKUP);
    let is_enabled = settings["enabled"] == true;
    let excluded = settings["exclude"].as_array().filter(|_| is_enabled);
    let mut holders = BTreeMap::<String, Shared<Vec<String>>>::new();
    for store in stores.iter().filter(|store| !store.is_standby) {
        holders.entry(store.name.clone()).or_default().push(store.node.clone());
    }
    for store in &mut stores {
        store.nodes = holders.get(&store.name).cloned().unwrap_or_default();
        store.is_backed_up = store.copy != CopyMethod::None
            && !store.is_standby
            && excluded.is_some_and(|names| !names.contains(&json!(store.name)));
    }
    Ok(stores)
}

/// Returns the fields that `stores` add to `computed`.
pub(super) fn variables(stores: &[Store]) -> Value {
    let backed_up = || stores.iter().filter(|store| store.is_backed_up);
    let guards = backed_up().flat_map(|store| {
        store.units.iter().map(|unit| json!({ "store": store.name, "node": store.node, "unit": unit }))
    });
    let mut nodes = BTreeMap::new();
    let data = stores.iter().map(|store| {
        let nodes = nodes.entry(&store.name).or_insert_with(|| Value::from(Serde(&store.nodes)));
        context! { nodes => nodes.clone(), ..Value::from(Serde(json!(store))) }
    });
    context! {
        data => data.collect::<Value>(),
        data_nodes => Value::from(Serde(backed_up().map(|store| &store.node).collect::<BTreeSet<_>>())),
        data_guards => Value::from(Serde(guards.collect::<Vec<_>>())),
    }
}

/// A playbook on one node.
struct Scope<'a> {
    expansion: &'a Expansion<'a>,
    playbook: &'a Playbook,
    node: &'a str,
}

impl Scope<'_> {
    fn expand(&self, table: &Spanned<DataDeclaration>, context: &Value) -> Result<Vec<Store>, Problems> {
        let (declaration, source) = (table.get_ref(), &self.playbook.source);
        let expression = |text: &Option<String>| text.clone().map(|text| Spanned::new(table.span(), text));
        let mut stores = Vec::new();
        for context in
            self.expansion.item_contexts(expression(&declaration.each).as_ref(), source, context)?
        {
            let holds = |text: &Option<String>| match expression(text) {
                None => Ok(None),
                some => self.expansion.is_enabled(some.as_ref(), source, &context).map(Some),
            };
            if holds(&declaration.when)? == Some(false) {
                continue;
            }
            let at = location(source, table);
            let mut store = self.store(self.expansion.fill(declaration, &at, &context)?, at)?;
            store.is_replicated = holds(&declaration.replicated)?.unwrap_or_default();
            store.is_standby = holds(&declaration.standby)?.unwrap_or_default();
            if declaration.paths.is_empty() || !store.paths.is_empty() {
                stores.push(store);
            }
        }
        Ok(stores)
    }

    fn store(&self, declared: DataDeclaration, location: SourceLocation) -> Result<Store, Problems> {
        let unit_name =
            |unit: &str| if unit.ends_with(".service") { unit.to_owned() } else { format!("{unit}.service") };
        let mut store = Store {
            name: declared.name.clone(),
            playbook: self.playbook.name.to_string(),
            node: self.node.to_owned(),
            nodes: Shared::default(),
            paths: Vec::new(),
            units: lines(&declared.units).map(unit_name).collect(),
            copy: CopyMethod::None,
            is_replicated: false,
            is_standby: false,
            is_backed_up: false,
            is_built_in: location.source.is_built_in,
            declared,
            location,
        };
        store.copy = copy_method(&store)?;
        store.paths = outermost_paths(&store)?;
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_.@:".contains(c);
        if let Some(unit) = store.units.iter().find(|unit| !unit.chars().all(is_allowed)) {
            let problem = store.problem(format!("{unit:?} is not the name of a service"));
            return Err(problem.help("list systemd services, such as units = [\"shop.service\"]").into());
        }
        Ok(store)
    }
}

fn lines(entries: &[String]) -> impl Iterator<Item = &str> {
    entries.iter().flat_map(|entry| entry.lines()).filter(|line| !line.is_empty())
}

fn copy_method(store: &Store) -> Result<CopyMethod, Problem> {
    let has_dump = !store.declared.dump.is_empty();
    match (&*store.declared.copy, has_dump) {
        ("" | "dump", true) => Ok(CopyMethod::Dump),
        ("" | "stop", false) if !store.units.is_empty() => Ok(CopyMethod::Stop),
        ("" | "live", false) => Ok(CopyMethod::Live),
        ("none", false) => Ok(CopyMethod::None),
        (copy, _) => Err(store.problem(format!("the store {} cannot have copy = {copy:?}", store.name)).help(
            "use \"stop\" with `units`, \"dump\" with `dump` and `load`, or \"live\" or \"none\" without those",
        )),
    }
}

/// Returns the normalized paths of a store, without those that are inside another.
fn outermost_paths(store: &Store) -> Result<Vec<String>, Problem> {
    let mut paths: Vec<PathBuf> = Vec::new();
    for text in lines(&store.declared.paths) {
        if let Some(reason) = path_error(text, true) {
            let problem = store.problem(format!("the store {} cannot use {text:?}: {reason}", store.name));
            return Err(problem.help("use an absolute, normalized path such as \"/srv/uploads\""));
        }
        let path: PathBuf = Path::new(text).components().collect();
        if !paths.iter().any(|outer| path.starts_with(outer)) {
            paths.retain(|inner| !inner.starts_with(&path));
            paths.push(path);
        }
    }
    Ok(paths.iter().map(|path| path.display().to_string()).collect())
}

fn check_names(stores: &[Store]) -> Result<(), Problem> {
    for (index, store) in stores.iter().enumerate() {
        let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "-_".contains(c);
        if store.name.is_empty() || store.name.starts_with('-') || !store.name.chars().all(is_allowed) {
            let problem = store.problem(format!("{:?} is not a valid name for a store", store.name));
            return Err(problem.help("use only lowercase letters, digits, - and _"));
        }
        let is_duplicate = |other: &&Store| {
            other.name == store.name && (other.node == store.node || other.playbook != store.playbook)
        };
        if let Some(other) = stores[..index].iter().find(is_duplicate) {
            let (own, other) = if store.is_built_in { (other, store) } else { (store, other) };
            let problem = own.problem(format!("two stores are named {}", store.name));
            return Err(
                problem.help(format!("give each store a unique name; the other is at {}", other.location))
            );
        }
    }
    Ok(())
}

/// Leaves each shared path to the store that owns it, or else to the first store that mounts it. That store's guard
/// and restore then cover the units of both. A store that only mounts a path and never copies it cannot own it.
fn assign_shared_paths(stores: &mut Vec<Store>) {
    for index in 0..stores.len() {
        if !stores[index].declared.shared {
            continue;
        }
        for path in stores[index].paths.clone() {
            let is_owner = |(at, other): &(usize, &Store)| {
                *at != index
                    && other.node == stores[index].node
                    && other.contains(&path)
                    && !(other.declared.shared && other.declared.copy == "none")
                    && (*at < index || !other.declared.shared || !other.paths.contains(&path))
            };
            let Some((owner, _)) = stores.iter().enumerate().find(is_owner) else { continue };
            stores[index].paths.retain(|own| *own != path);
            for unit in stores[index].units.clone() {
                if !stores[owner].units.contains(&unit) {
                    stores[owner].units.push(unit);
                }
            }
        }
    }
    stores.retain(|store| !store.declared.shared || !store.paths.is_empty());
}
