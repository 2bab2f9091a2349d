//! Warns about keys that are set but have no effect.

use serde_json::Value as Json;

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::key::without_indices;
use crate::inventory::port_map::AllowedClients;
use crate::inventory::product::app::has_app;

/// A rule for a key that can be without effect: the key, the warning code, the condition under which the key
/// has no effect, the message and the hint.
type UnusedKey = (&'static str, &'static str, fn(&Inventory) -> bool, &'static str, fn() -> Hint);

const UNUSED_KEYS: &[UnusedKey] = &[
    (
        "cluster.ha",
        "HAC-W010",
        |i| !i.cluster.ha && i.votes().hosts.len() > 1,
        "`cluster.ha` is false, but several nodes run etcd, so failover still happens",
        Hint::remove_line,
    ),
    (
        "vip.ingress",
        "HAC-W108",
        |i| !["ingress", "metallb", "dns"].iter().any(|table| i.is_written(table)),
        "`vip.ingress` has no effect because the inventory has no [ingress] table",
        || Hint::remove_line().then(", or add the table [ingress]"),
    ),
    (
        "vip.kubernetes",
        "HAC-W109",
        |i| !i.is_written("k3s"),
        "`vip.kubernetes` has no effect because the inventory has no [k3s] table",
        || Hint::remove_line().then(", or add the table [k3s]"),
    ),
    (
        "vip.edge",
        "HAC-W266",
        |i| !i.is_written("edge"),
        "`vip.edge` has no effect because the inventory has no [edge] table",
        || Hint::remove_line().then(", or add the table [edge]"),
    ),
    (
        "truenas.dataset",
        "HAC-W110",
        |i| i.truenas.enabled.on() && i.truenas.runs_on.is_none(),
        "`truenas.dataset` has no effect because hacluster creates no machine on TrueNAS without `runs_on`",
        || "add runs_on with the address of TrueNAS, or remove the line".into(),
    ),
    (
        "truenas.snapshot_retention_days",
        "HAC-W139",
        |i| i.truenas.enabled.on() && i.truenas.runs_on.is_none(),
        "`truenas.snapshot_retention_days` has no effect because hacluster does not manage TrueNAS without `runs_on`",
        || "add runs_on with the address of TrueNAS, or remove the line".into(),
    ),
];

pub(crate) fn warnings(inventory: &Inventory) -> Vec<Problem> {
    let unused = UNUSED_KEYS
        .iter()
        .filter(|(key, _, is_unused, ..)| inventory.is_written(key) && is_unused(inventory));
    let problem = |(key, code, _, message, help): &UnusedKey| {
        inventory.problem(code, key, *message).warning().help(help())
    };
    let mut problems: Vec<_> = unused.map(problem).collect();
    let tables = std::cell::LazyCell::new(|| serde_json::to_value(&inventory.tables).unwrap_or_default());
    for path in inventory.spans.keys() {
        let key = without_indices(path);
        for (_, is_idle, reason) in DEPENDENT_KEYS.iter().filter(|(keys, ..)| keys.contains(&&*key)) {
            let table = path.rsplit_once('.').map_or(&**path, |(table, _)| table);
            let own = tables.pointer(&format!("/{}", table.replace(['.', '['], "/").replace(']', "")));
            if own.is_some_and(|own| own["enabled"] != false && is_idle(inventory, own)) {
                let problem = inventory.problem("HAC-W140", path, format!("`{path}` has no effect {reason}"));
                let help = if *table == **path { "remove the table".into() } else { Hint::remove_line() };
                problems.push(problem.warning().help(help));
            }
        }
    }
    problems
}

/// Keys that need another setting: the keys, a test of the inventory and their table, and the end of the message.
type DependentKeys = (&'static [&'static str], fn(&Inventory, &Json) -> bool, &'static str);

const DEPENDENT_KEYS: &[DependentKeys] = &[
    (&["app.migrated_image"], |_, it| is_unset(&it["migrate"]), "without `migrate`"),
    (&["app.volume_backup"], |_, it| is_unset(&it["volumes"]), "without `volumes`"),
    (
        &["cluster.min_tls_version"],
        |i, _| lacks_roles(i, &["pki", "k3s", "edge"]),
        "without a service that uses TLS",
    ),
    (&["dns.address", "pihole.address"], |_, it| is_unset(&it["names"]), "without `names`"),
    (
        &["edge.acme_server", "edge.email", "ingress.email"],
        |_, it| !is_acme(it),
        "without a certificate from ACME",
    ),
    (&["edge.version"], |_, it| it["proxy"] != "traefik", "without Traefik"),
    (
        &["firewall.admin_from"],
        |i, it| !is_unset(&it["admin_from"]) && !has_admin_port(i),
        "without a dashboard or an API",
    ),
    (
        &["ingress.dns_resolvers", "ingress.dns_token"],
        |_, it| it["certificate"] != "dns01",
        "without \"dns01\"",
    ),
    (&["k3s.pin_images"], |i, _| lacks_roles(i, &["ingress"]), "without [ingress]"),
    (
        &["monitoring.exporter_password"],
        |i, _| lacks_roles(i, &["postgres", "timescaledb"]),
        "without a database",
    ),
    (
        &["node.failover_priority", "truenas.failover_priority", "truenas.etcd_members"],
        |i, _| lacks_roles(i, &["postgres"]),
        "without [postgres]",
    ),
    (
        &["postgres.user.gradual_rotation"],
        lacks_application,
        "unless an [[app]] uses a database of this user",
    ),
    (&["redis.admin"], |i, _| lacks_roles(i, &["sentinel"]), "without [sentinel]"),
    (&["route.port"], |_, it| is_unset(&it["hosts"]), "without `hosts`"),
    (
        &["s3"],
        |i, _| !uses_bucket(i),
        "until `offsite` or repository = \"s3\" in [backup] sends the backups there",
    ),
];

fn is_unset(value: &Json) -> bool {
    [Json::Null, false.into(), Json::Array(Vec::new()), Json::Object(serde_json::Map::new())].contains(value)
}

fn is_acme(table: &Json) -> bool {
    table["certificate"] != "self-signed" && table["certificate"] != "provided"
}

fn lacks_roles(inventory: &Inventory, roles: &[&str]) -> bool {
    !inventory.hosts().iter().any(|host| roles.iter().any(|role| host.has(role)))
}

fn has_admin_port(inventory: &Inventory) -> bool {
    let ports = inventory.catalog.ports().filter(|port| port.from.contains(&AllowedClients::Operators));
    !lacks_roles(inventory, &ports.map(|port| port.on).collect::<Vec<_>>())
}

fn lacks_application(inventory: &Inventory, user: &Json) -> bool {
    let mut users = inventory.postgres.user.iter().filter(|one| user["name"] == *one.name);
    user["gradual_rotation"] == true && !users.any(|user| has_app(inventory, user))
}

/// The templates of a custom playbook can use the bucket too.
fn uses_bucket(inventory: &Inventory) -> bool {
    let is_set = |path| inventory.setting(path).is_some_and(|value| !is_unset(value));
    let has_backups = is_set("backup.enabled");
    (has_backups
        && (is_set("backup.offsite") || inventory.setting("backup.repository") == Some(&"s3".into())))
        || (is_set("dumps.enabled") && is_set("dumps.offsite"))
        || (is_set("data_backup.enabled") && !has_backups)
        || inventory.catalog.components().any(|component| !component.source.is_built_in)
}
