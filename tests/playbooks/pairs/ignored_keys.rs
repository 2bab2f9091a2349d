//! Tests that no setting is ignored in the smallest inventories that have its table, or beside a runtime.

use std::collections::{BTreeMap, BTreeSet};

use hacluster::inventory::{Catalog, Inventory};
use hacluster::playbook::expand::{Resource, expand_stores};
use hacluster::playbook::resource::Kind;
use hacluster::secrets::secret::Secret;
use toml::{Table, Value};

use super::factors::{Choice, Factors, table_names};
use super::project::Project;
use super::rendering::{ClusterRenderer, fields_and_text};
use super::{covering, map_in_parallel, refusals};
use crate::playbooks::key_effects::{ALTERNATIVE_VALUES, EXEMPT_KEYS, RenderedEffects, set_value};
use crate::playbooks::{Cluster, NOW};

/// The keys that can leave the resources of a small inventory as they are, with what reads them.
const READ_ELSEWHERE: [(&[&str], &str); 7] = [
    (&["cluster.name"], "the ledger and the lock"),
    (&["network.dhcp_range", "network.gateway", "site.name"], "the checks of addresses in `validate`"),
    (
        &["network.interface", "node.interface", "site.interface", "truenas.interface"],
        "the checks before a plan",
    ),
    (&["network.proxy"], "the downloads of `apply`"),
    (
        &["node.tags", "truenas.tags", "node.roles", "truenas.roles", "consul.hosts", "nomad.hosts"],
        "`--on @NAME`",
    ),
    (&["postgres.discard_unlogged_tables"], "planned switchovers"),
    (
        &[
            "data_backup.cipher",
            "data_backup.exclude",
            "data_backup.password",
            "data_backup.retention_days",
            "data_backup.schedule",
            "data_backup.test",
        ],
        "the stores, which other tables and playbooks declare",
    ),
];

/// Returns the enabled tables of an inventory.
fn enabled_tables(factors: &Factors, choice: &Choice) -> Vec<String> {
    let mut inventory = factors.inventory(choice);
    inventory.retain(|_, table| table.get("enabled") != Some(&false.into()));
    table_names(&inventory)
}

/// Returns the tables to test in each inventory: every variant of a table alone, and its first beside each runtime.
fn contexts(factors: &Factors) -> BTreeMap<Choice, BTreeSet<&'static str>> {
    let conflicts = refusals::recorded_conflicts(factors);
    let solver = covering::Solver::new(factors, &conflicts);
    let alone = (0..factors.levels.len()).filter_map(|level| Some((level, solver.smallest(&[level])?)));
    let mut alone: Vec<_> =
        alone.map(|(level, choice)| (level, enabled_tables(factors, &choice), choice)).collect();
    alone.sort_by_key(|(_, _, choice)| factors.features(choice).len());
    let mut contexts = BTreeMap::<Choice, BTreeSet<_>>::new();
    for (table, _) in Catalog::built_in().schema().tables() {
        let mut with_table = alone.iter().filter(|(_, tables, _)| tables.iter().any(|one| one == table));
        let Some((first, _, choice)) = with_table.next() else { continue };
        let is_variant = |level| {
            let label = factors.label(level);
            label.contains('=') && label.split(['=', '_']).next() == Some(table)
        };
        let variants = with_table.filter(|(level, ..)| is_variant(*level)).map(|(.., choice)| choice.clone());
        let beside =
            factors.find("app").into_iter().filter_map(|runtime| solver.smallest(&[*first, runtime]));
        for choice in variants.chain(beside).chain([choice.clone()]) {
            if enabled_tables(factors, &choice).iter().any(|one| one == table) {
                contexts.entry(choice).or_default().insert(table);
            }
        }
    }
    contexts
}

fn describe(project: &Project, cluster: &Cluster, resource: &Resource) -> String {
    let hosts = cluster.inventory.hosts();
    let facts = project.facts(hosts.iter().find(|host| host.name == resource.hosts[0]).unwrap());
    // Resolving a certificate generates a new key each time.
    if matches!(resource.kind, Kind::Certificate(_)) {
        return format!("{:?}", resource.kind);
    }
    match resource.resolve(&cluster.renderer, Some(&cluster.secrets), &facts, NOW) {
        Ok(Kind::Command(command)) => {
            format!("{command:?} {:?}", command.stdin.as_ref().map(Secret::expose))
        }
        Ok(kind) => format!("{kind:?} {:?}", fields_and_text(&kind).1),
        Err(error) => error.to_string(),
    }
}

fn summary(cluster: &Cluster) -> String {
    let stores = expand_stores(&cluster.playbooks, &cluster.inventory.context(), &cluster.renderer).unwrap();
    let ids: Vec<_> = cluster.resources.iter().map(|resource| &*resource.id).collect();
    format!("{}{}{ids:?}", RenderedEffects::describe_hosts(cluster), serde_json::json!(stores))
}

fn objections(inventory: &Inventory) -> BTreeSet<String> {
    inventory
        .warnings()
        .iter()
        .chain(inventory.open_choices())
        .map(|problem| problem.message.clone())
        .collect()
}

/// Returns the number of settings that were tried, and each ignored one with the levels of its inventory.
fn check(
    factors: &Factors,
    renderer: &ClusterRenderer,
    values: &Table,
    choice: &Choice,
    tables: &BTreeSet<&str>,
) -> (usize, Vec<(String, String)>) {
    let project = Project::new(factors, choice);
    let before = renderer.cluster(project.load("cluster.toml").unwrap());
    let (summarized, variables) = (summary(&before), before.inventory.context());
    let known = objections(&before.inventory);
    let is_ignored = |table: &str, path: &str, value: &Value| {
        let mut changed: Table = project.text.parse().unwrap();
        set_value(&mut changed, path, value);
        let Ok(inventory) = project.load_text(&changed.to_string()) else { return false };
        let is_idle = |message: &String| message.starts_with(&format!("`{table}` has no effect"));
        let is_new = |message: &String| message.contains(path) || !known.contains(message);
        if inventory.context() == variables
            || objections(&inventory).iter().any(is_new)
            || known.iter().any(is_idle)
        {
            return false;
        }
        let after = renderer.cluster(inventory);
        let mut pairs: Vec<_> = before.resources.iter().zip(&after.resources).collect();
        pairs.sort_by_key(|(one, _)| !one.playbook.starts_with(table));
        summary(&after) == summarized
            && pairs
                .iter()
                .all(|(old, new)| describe(&project, &before, old) == describe(&project, &after, new))
    };
    let keys = tables.iter().flat_map(|table| {
        let keys = values.get(*table).and_then(Value::as_table).into_iter().flatten();
        keys.map(move |(key, value)| (*table, format!("{table}.{key}"), value))
    });
    let listed =
        || EXEMPT_KEYS.iter().map(|(key, _)| key).chain(READ_ELSEWHERE.iter().flat_map(|(keys, _)| *keys));
    let keys: Vec<_> = keys.filter(|(_, path, _)| listed().all(|key| key != path)).collect();
    let ignored = keys.iter().filter(|(table, path, value)| is_ignored(table, path, value));
    let ignored = ignored.map(|(_, path, value)| (format!("{path} = {value}"), factors.describe(choice)));
    (keys.len(), ignored.collect::<Vec<_>>())
}

#[test]
fn no_key_is_ignored_alone_or_beside_a_runtime() {
    let (factors, renderer) = (Factors::load(), ClusterRenderer::new());
    let renamed = [("\"node", "\"east"), ("\"nas\"", "\"east3\""), ("192.168.15.", "100.64.1.")];
    let values =
        renamed.iter().fold(ALTERNATIVE_VALUES.to_owned(), |text, (old, new)| text.replace(old, new));
    let values: Table =
        values.replace("\"easts\"", "\"nodes\"").replace("[\"east.", "[\"node.").parse().unwrap();
    let contexts = crate::tier::sample(contexts(&factors), 12);
    let found =
        map_in_parallel(&contexts, |(choice, tables)| check(&factors, &renderer, &values, choice, tables));
    let (count, mut ignored) =
        (found.iter().map(|(count, _)| count).sum::<usize>(), BTreeMap::<_, Vec<_>>::new());
    for (setting, levels) in found.into_iter().flat_map(|(_, ignored)| ignored) {
        ignored.entry(setting).or_default().push(levels);
    }
    let lines: Vec<_> =
        ignored.iter().map(|(setting, levels)| format!("{setting} with {levels:?}")).collect();
    assert!(
        count > 20 && lines.is_empty(),
        "of {count} settings, these change nothing:\n{}",
        lines.join("\n")
    );
}
