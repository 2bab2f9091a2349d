//! Tests that every inventory key has an effect: changing its value changes a resource or a host,
//! or causes a validation error.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use hacluster::inventory::{self, Catalog, Host};
use hacluster::playbook::expand::Resource;
use hacluster::playbook::resource::Kind;
use hacluster::secrets::Secrets;
use hacluster::secrets::redact::SecretMask;
use toml::{Table, Value};

use super::{Cluster, NOW, example_inventory};

/// The tables that the lab's inventory lacks, added so that every table is present.
const EXTRA_TABLES: &str = r#"
limits = { hosts = 4 }
packages = { versions = { chrony = "4.6" } }
pgbouncer = { enabled = true }
haproxy = { enabled = true, local = true }
pgcat = { enabled = true, hosts = ["node3"], port = 6433 }
geodns = { enabled = true, addresses = ["192.0.2.1"] }
gdnsd = { enabled = true, hosts = ["node3"] }
route53 = { enabled = true }
cloudflare_dns = { enabled = true }
vip_provider = { enabled = true, token = "secret://cloudflare_dns-api_token" }
encryption = { enabled = true, hosts = ["node3"], devices = { node3 = "/dev/sdb" }, tang = "http://192.0.2.7", thumbprint = "x5Jk0N2mAq7Zr-Vd3Lw8Ty_Bc1Hs6Ue9Gf4Po0IaKnE" }
docker = { enabled = true }
secrets = { external = [{ name = "outside", env = "OUTSIDE" }] }
compose = [
  { name = "wiki", host = "node1", file = "metallb/pool.yaml.j2" },
  { name = "coolify", host = "node1", file = "coolify/compose.yaml.j2", directories = ["/data/coolify/ssh"] },
]
coolify = { enabled = true }
kamal = { enabled = true, hosts = ["node3"], authorized_keys = ["ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHGsPtUqHXiJEkGmZcJzNXg0bGGqYLkgfPRkCmqJkWtR"] }
job = { enabled = true, command = ["cleanup"] }
edge = { enabled = true }
route = { enabled = true, names = ["wiki.example.org"], hosts = ["node3"] }
k3s = { enabled = true, registry = [{ host = "ghcr.io", username = "you", password = "secret://registry" }] }
metallb = { enabled = true }
ingress = { enabled = true }
cloudflare = { enabled = true }
app = { enabled = true, image = "example.org/app:1", migrate = ["up"] }
backup = { enabled = true, host = "nas", offsite = "04:00" }
backup_copy = { enabled = true }
branches = { enabled = true }
data_backup = { enabled = true }
redis = { hosts = ["node1", "node2", "node3"], persistence = "1s" }
sentinel = { enabled = true }
dumps = { enabled = true, recipients = ["age1cy0su9fwf3gf9mw868g5yut09p6nytfmmnktexz2ya5uqg9vl9sss4euqm"] }
pihole = { enabled = true, url = "https://192.168.15.2" }
manifests = { enabled = true, files = ["metallb/pool.yaml.j2"] }
s3 = { enabled = true, endpoint = "s3.example.org", bucket = "cold" }
node_exporter = { enabled = true, hosts = ["@fast", "@office"] }
site = [{ name = "office", subnet = "10.77.0.0/24", gateway = "10.77.0.1", interface = "eth5" }]
postgres_exporter = { enabled = true }
recorder = { enabled = true }
drift = { known = [{ resource = "file:/etc/issue", reason = "ours", until = "2027-01-30" }] }
[truenas]
runs_on = "192.168.15.52"
[postgres]
user = [{ name = "app" }, { name = "other" }, { name = "group", login = false }]
database = [{ name = "shop", owner = "app" }]
schema = [{ name = "sales", database = "shop" }]
grant = [{ user = "other", database = "shop", privileges = ["CONNECT"] }]
hba = [{ database = "shop", user = "app", address = "10.0.0.0/8" }]
slot = [{ name = "feed", database = "shop" }]
[firewall]
allow = [{ port = 8080, from = "192.0.2.0/24" }]
restrict = [{ port = 6379 }]
"#;

/// The tables of monitoring, Consul and Nomad. They are kept apart because they double the time to expand an
/// inventory.
const MONITORING_TABLES: &str = r#"
monitoring = { enabled = true }
grafana = { enabled = true }
logs = { enabled = true }
traces = { enabled = true }
consul = { enabled = true, servers = ["node1"], hosts = ["node1"] }
nomad = { enabled = true, servers = ["node1"], hosts = ["node2"] }
receiver = [{ type = "email", to = ["ops@example.org"], smtp = "mail.example.org" }]
"#;

/// A host at another site, without an etcd vote.
const OFFICE: &str =
    "name = \"office1\"\naddress = \"10.77.0.11\"\nroles = [\"-etcd\"]\nfailover_priority = 0";

/// An alternative value for each key, which is either valid or rejected by a validation rule.
pub(super) const ALTERNATIVE_VALUES: &str = include_str!("../cases/words.toml");

/// The keys that affect no resource, host or validation rule, each with the purpose that it serves
/// instead.
pub(super) const EXEMPT_KEYS: &[(&str, &str)] = &[
    ("cluster.acknowledged_warnings", "which warnings are printed"),
    ("cluster.extends", "which file supplies further keys"),
    ("ssh.sudo", "how commands become root"),
    ("ssh.config", "how commands log in"),
    ("ssh.key", "how commands log in"),
    ("ssh.known_hosts", "how commands know a host"),
    ("ssh.host_keys", "how commands know a host"),
    ("ssh.agent", "how commands log in"),
    ("ssh.connect_timeout", "how long commands wait for a connection"),
    ("ssh.probe_timeout", "how long commands wait for a probe"),
    ("ssh.step_timeout", "how long `apply` waits for a step"),
    ("ssh.run_timeout", "how long `apply` lasts at most"),
    ("postgres.user.gradual_rotation", "whether `secrets rotate` keeps the old password for a time"),
    ("postgres.database.replaceable", "whether `import backup` may replace the database"),
    ("postgres.database.mask", "which values `import backup` copies"),
    ("secrets.recipients", "to whom `secrets` encrypts"),
    ("secrets.external", "where commands read a secret from"),
    ("secrets.external.name", "where commands read a secret from"),
    ("secrets.external.env", "where commands read a secret from"),
    ("secrets.external.command", "where commands read a secret from"),
    ("secrets.external.vault", "where commands read a secret from"),
    ("secrets.external.field", "where commands read a secret from"),
    (".secrets", "its keys stand below"),
    (".drift", "what `drift-check` does not count"),
    ("drift.known", "what `drift-check` does not count"),
    ("drift.known.resource", "what `drift-check` does not count"),
    ("drift.known.reason", "what `drift-check` does not count"),
    ("drift.known.until", "what `drift-check` does not count"),
    ("node.site", "the failure domains in warnings, `explain faults` and `plan`"),
    ("node.power_feed", "the failure domains in warnings, `explain faults` and `plan`"),
    ("node.hypervisor", "the failure domains in warnings, `explain faults` and `plan`"),
    ("truenas.site", "the failure domains in warnings, `explain faults` and `plan`"),
    ("truenas.power_feed", "the failure domains in warnings, `explain faults` and `plan`"),
    ("truenas.hypervisor", "the failure domains in warnings, `explain faults` and `plan`"),
    ("dr.hosts", "needs a second inventory, which `regions.rs` provides"),
    ("dr.regions", "needs a second inventory, which `regions.rs` provides"),
    ("dr.initial_role", "needs a second inventory, which `regions.rs` provides"),
    ("dr.delay", "needs a second inventory, which `regions.rs` provides"),
    (".limits", "how many hosts `apply` does at once"),
    ("backup.user", "the account of a repository that is reached by SFTP"),
];

/// The rendered form of each resource of an inventory, by resource ID. The empty ID holds the
/// hosts.
pub(super) struct RenderedEffects(BTreeMap<String, String>);

impl RenderedEffects {
    /// Builds the cluster for an inventory, or returns its validation errors.
    fn parse_cluster(text: &str, secrets: &Secrets) -> Result<Cluster, String> {
        let inventory = inventory::parse("words.toml", text.as_bytes()).map_err(|why| why.to_string())?;
        Ok(Cluster::with_secrets(inventory, secrets))
    }

    pub(super) fn describe_hosts(cluster: &Cluster) -> String {
        let describe = |host: &Host| {
            format!(
                "{} {} {} {} {:?} {:?}\n",
                host.name, host.ssh_host, host.ssh_user, host.ssh_port, host.ssh_jump, host.roles
            )
        };
        cluster.inventory.hosts().iter().map(describe).collect()
    }

    fn describe_resource(cluster: &Cluster, mask: &SecretMask, resource: &Resource) -> String {
        let kind = match &resource.kind {
            // Resolving a certificate generates a new key each time.
            Kind::Certificate(_) => resource.kind.clone(),
            _ => cluster.resolve(resource, &cluster.facts(&resource.hosts[0])),
        };
        let text = if let Kind::File(file) = &kind {
            file.text.as_ref().map(|text| mask.redact(text.expose()))
        } else if let Kind::Command(command) = &kind {
            command.stdin.as_ref().map(|text| mask.redact(text.expose()))
        } else {
            None
        };
        format!("{kind:?} {}", text.unwrap_or_default())
    }

    fn from_cluster(cluster: &Cluster) -> Self {
        let mask = cluster.secrets.mask();
        let resources = cluster.resources.iter();
        let all = resources
            .map(|resource| (resource.id.to_string(), Self::describe_resource(cluster, &mask, resource)));
        Self(all.chain([(String::new(), Self::describe_hosts(cluster))]).collect())
    }

    /// Returns whether `cluster` has different effects. The resources of the playbook for `table`
    /// are compared first, because rendering all resources takes a second.
    fn differs_from(&self, cluster: &Cluster, table: &str) -> bool {
        let mask = cluster.secrets.mask();
        let (near, far): (Vec<_>, Vec<_>) =
            cluster.resources.iter().partition(|resource| table.starts_with(&*resource.playbook));
        let differs = |resource: &&Resource| {
            self.0
                .get(&*resource.id)
                .is_none_or(|before| *before != Self::describe_resource(cluster, &mask, resource))
        };
        self.0.len() != cluster.resources.len() + 1
            || self.0[""] != Self::describe_hosts(cluster)
            || near.iter().chain(&far).any(differs)
    }
}

/// Sets the value at `table.key`. In an array of tables, only the first table is changed.
pub(super) fn set_value(tables: &mut Table, path: &str, to: &Value) {
    let mut segments: Vec<&str> = path.trim_start_matches('.').split('.').collect();
    let last = segments.pop().unwrap();
    let mut table = tables;
    for segment in segments {
        let next = table.entry(segment).or_insert_with(|| Value::Table(Table::new()));
        table = match next {
            Value::Array(rows) => rows[0].as_table_mut().unwrap(),
            other => other.as_table_mut().unwrap(),
        };
    }
    table.insert(last.to_owned(), to.clone());
}

pub(super) fn base_inventory() -> Table {
    let mut base = unmonitored_inventory();
    base.extend(MONITORING_TABLES.parse::<Table>().unwrap());
    base
}

fn unmonitored_inventory() -> Table {
    let mut base: Table = example_inventory("lab.toml").source().text.parse().unwrap();
    let more: Table = EXTRA_TABLES.parse().unwrap();
    for (name, value) in more {
        match (base.get_mut(&name), value) {
            (Some(Value::Table(there)), Value::Table(more)) => there.extend(more),
            (_, value) => _ = base.insert(name, value),
        }
    }
    let office: Table = OFFICE.parse().unwrap();
    base["node"].as_array_mut().unwrap().push(office.into());
    base["node"][2].as_table_mut().unwrap().insert("tags".to_owned(), Value::from(vec!["fast"]));
    base
}

fn all_keys() -> Vec<(&'static str, String)> {
    let all = Catalog::built_in()
        .schema()
        .tables()
        .flat_map(|(table, keys)| keys.iter().map(move |key| (table, key.name)));
    all.map(|(table, key)| (table, format!("{table}.{key}"))).collect()
}

const SECRET_NAMES: &[&str] = &[
    "cloudflare_dns-api_token",
    "route53-access_key",
    "route53-secret_key",
    "pgcat-admin_password",
    "backup_copy-access_key",
    "backup_copy-secret_key",
    "data_backup-cipher",
    "data_backup-password",
    "encryption-recovery_key",
    "traces-password",
    "logs-password",
    "consul-gossip_key",
    "consul-management_token",
    "consul-agent_token",
    "consul-service_token",
    "consul-postgres_token",
    "nomad-gossip_key",
    "nomad-management_token",
    "grafana-password",
    "monitoring-password",
    "monitoring-exporter_password",
    "postgres-app",
    "postgres-other",
    "redis",
    "registry",
    "k3s-token",
    "redis-admin",
    "timescaledb-password",
    "cloudflare-tunnel",
    "cloudflare-dns",
    "s3-access-key",
    "s3-secret-key",
    "other",
];

fn is_about_monitoring(path: &str) -> bool {
    let table = path.trim_start_matches('.').split('.').next().unwrap();
    MONITORING_TABLES.parse::<Table>().unwrap().contains_key(table)
}

#[test]
fn every_key_has_an_effect() {
    assert!(
        check_keys(&unmonitored_inventory(), |path| !is_about_monitoring(path) && !is_about_sites(path)) > 90
    );
}

#[test]
fn every_monitoring_key_has_an_effect() {
    assert!(check_keys(&base_inventory(), is_about_monitoring) > 20);
}

/// Returns true for the keys that need their own inventory, because an overlay excludes VIPs.
pub(super) fn is_about_sites(path: &str) -> bool {
    ["wireguard", "tailscale", "proxmox", "node.container"].iter().any(|table| path.contains(table))
}

#[test]
fn every_overlay_and_container_key_has_an_effect() {
    let base = |table| super::sites::inventory_with(table).parse::<Table>().unwrap();
    assert!(
        check_keys(&base("[wireguard]"), |path| is_about_sites(path) && !path.contains("tailscale")) > 20
    );
    assert!(check_keys(&base("[tailscale]"), |path| path.contains("tailscale")) > 5);
}

/// Asserts that each selected key has an effect on `base`. Returns the number of keys before sampling.
fn check_keys(base: &Table, is_selected: fn(&str) -> bool) -> usize {
    let others: Table = ALTERNATIVE_VALUES.parse().unwrap();
    // Generate these secrets once, because manifests and verifiers are derived from them.
    let secrets = Secrets::generate("cold", NOW).unwrap().with_generated(SECRET_NAMES);
    let secrets = secrets.with_generated(&["wireguard-key_seed", "tailscale-auth_key"]);
    let cluster =
        || RenderedEffects::parse_cluster(&base.to_string(), &secrets).unwrap_or_else(|why| panic!("{why}"));
    let before = RenderedEffects::from_cluster(&cluster());
    for (id, again) in RenderedEffects::from_cluster(&cluster()).0 {
        assert_eq!(before.0[&id], again, "{id} must be the same each time");
    }
    let mut failures = String::new();
    let mut cases = Vec::new();
    for (table, path) in all_keys().into_iter().filter(|(_, path)| is_selected(path)) {
        let is_exempt = EXEMPT_KEYS.iter().any(|(key, _)| *key == path);
        if is_exempt {
            continue;
        }
        let other = others.get(table).and_then(|keys| keys.get(path.rsplit('.').next().unwrap()));
        let Some(other) = other else {
            writeln!(failures, "{path}: tests/cases/words.toml has no other value for it").unwrap();
            continue;
        };
        cases.push((table, path, other));
    }
    let count = cases.len();
    for (table, path, other) in crate::tier::sample(cases, 4) {
        let mut changed = base.clone();
        set_value(&mut changed, &path, other);
        if path == "cluster.ha" {
            // `cluster.ha` has an effect only on a cluster with a single host.
            changed.remove("truenas");
            changed["node"].as_array_mut().unwrap().truncate(1);
        }
        let after = RenderedEffects::parse_cluster(&changed.to_string(), &secrets);
        if after.is_ok_and(|after| !before.differs_from(&after, table)) {
            writeln!(failures, "{path} = {other} changes nothing").unwrap();
        }
    }
    assert!(failures.is_empty(), "{failures}");
    count
}

/// Every listed exception must be an existing key and have a reason.
#[test]
fn exempt_keys_exist() {
    for (key, why) in EXEMPT_KEYS {
        assert!(all_keys().iter().any(|(_, path)| path == key) && !why.is_empty(), "{key}");
    }
}
