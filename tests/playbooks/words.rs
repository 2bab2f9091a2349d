//! No word of the file is without effect: every key of the model, changed, changes
//! a resource, a host, or what the rules say.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use hacluster::expand::Resource;
use hacluster::inventory::{self, Catalog, Host};
use hacluster::resource::Kind;
use hacluster::secrets::Secrets;
use toml::{Table, Value};

use super::{Cluster, NOW, shipped};

/// What the lab's inventory lacks, so that every table is there.
const MORE: &str = r#"
limits = { hosts = 4 }
packages = { versions = { chrony = "4.6" } }
pgbouncer = { enabled = true }
haproxy = { enabled = true }
k3s = { enabled = true }
metallb = { enabled = true }
ingress = { enabled = true }
cloudflare = { enabled = true }
app = { enabled = true, image = "example.org/app:1" }
backup = { enabled = true, host = "nas" }
redis = { hosts = ["node1", "node2", "node3"], loss = "1s" }
sentinel = { enabled = true }
dumps = { enabled = true, recipients = ["age1x"] }
pihole = { enabled = true, url = "https://192.168.15.2" }
manifests = { enabled = true, files = ["metallb/pool.yaml.j2"] }
s3 = { enabled = true, endpoint = "s3.example.org", bucket = "cold" }
node_exporter = { enabled = true, hosts = ["@fast", "@office"] }
site = [{ name = "office", subnet = "10.77.0.0/24", gateway = "10.77.0.1", interface = "eth5" }]
postgres_exporter = { enabled = true }
drift = { known = [{ what = "file:/etc/issue", reason = "ours", until = "2027-01-30" }] }
[truenas]
runs_on = "192.168.15.52"
[postgres]
user = [{ name = "app" }, { name = "other" }, { name = "group", login = false }]
database = [{ name = "shop", owner = "app" }]
grant = [{ user = "other", database = "shop", privileges = ["CONNECT"] }]
hba = [{ database = "shop", user = "app", address = "10.0.0.0/8" }]
slot = [{ name = "feed", database = "shop" }]
[firewall]
allow = [{ port = 8080, from = "192.0.2.0/24" }]
"#;

/// A host of another site, without a vote.
const OFFICE: &str =
    "name = \"office1\"\naddress = \"10.77.0.11\"\nroles = [\"-etcd\"]\nfailover_priority = 0";

/// Another value for each key: it is right, or a rule refuses it.
const OTHERS: &str = include_str!("../cases/words.toml");

/// Keys that no resource, host or rule shows, and who reads them.
const ELSEWHERE: &[(&str, &str)] = &[
    ("ssh.key", "how commands log in"),
    ("ssh.known_hosts", "how commands know a host"),
    ("ssh.host_keys", "how commands know a host"),
    ("ssh.agent", "how commands log in"),
    ("ssh.connect_timeout", "how long commands wait for a connection"),
    ("ssh.step_timeout", "how long `apply` waits for a step"),
    ("ssh.run_timeout", "how long `apply` lasts at most"),
    ("secrets.recipients", "to whom `secrets` encrypts"),
    (".secrets", "its keys stand below"),
    (".drift", "what `drift-check` does not count"),
    ("drift.known", "what `drift-check` does not count"),
    ("drift.known.what", "what `drift-check` does not count"),
    ("drift.known.reason", "what `drift-check` does not count"),
    ("drift.known.until", "what `drift-check` does not count"),
    (".limits", "how many hosts `apply` does at once"),
    ("backup.user", "the account of a repository that is reached by SFTP"),
];

/// What follows from a file, by resource.
struct Effects(BTreeMap<String, String>);

impl Effects {
    /// Or what the rules say of it.
    fn cluster(text: &str, secrets: &Secrets) -> Result<Cluster, String> {
        let inventory = inventory::parse("words.toml", text.as_bytes()).map_err(|why| why.to_string())?;
        Ok(Cluster::with(inventory, secrets))
    }

    fn hosts(cluster: &Cluster) -> String {
        let words = |host: &Host| {
            format!(
                "{} {} {} {:?} {:?}\n",
                host.name, host.ssh_user, host.ssh_port, host.ssh_jump, host.roles
            )
        };
        cluster.inventory.hosts().iter().map(words).collect()
    }

    fn resource(cluster: &Cluster, resource: &Resource) -> String {
        let kind = match &resource.kind {
            // Its key is a new one each time.
            Kind::Certificate(_) => resource.kind.clone(),
            _ => cluster.resolve(resource, &cluster.facts(&resource.hosts[0])),
        };
        let text = if let Kind::File(file) = &kind {
            file.text.as_ref().map(|text| cluster.secrets.mask().hide(text.expose()))
        } else {
            None
        };
        format!("{kind:?} {}", text.unwrap_or_default())
    }

    fn of(cluster: &Cluster) -> Self {
        let resources = cluster.resources.iter();
        let all = resources.map(|resource| (resource.id.to_string(), Self::resource(cluster, resource)));
        Self(all.chain([(String::new(), Self::hosts(cluster))]).collect())
    }

    /// Looks first where a table has its effects most likely: to render all takes a second.
    fn differ(&self, cluster: &Cluster, table: &str) -> bool {
        let (near, far): (Vec<_>, Vec<_>) =
            cluster.resources.iter().partition(|resource| table.starts_with(&*resource.playbook));
        let differs = |resource: &&Resource| {
            self.0.get(&*resource.id).is_none_or(|before| *before != Self::resource(cluster, resource))
        };
        self.0.len() != cluster.resources.len() + 1
            || self.0[""] != Self::hosts(cluster)
            || near.iter().chain(&far).any(differs)
    }
}

/// `table.key`, with the first of tables that repeat.
pub(super) fn set(tables: &mut Table, path: &str, to: &Value) {
    let mut words: Vec<&str> = path.trim_start_matches('.').split('.').collect();
    let last = words.pop().unwrap();
    let mut table = tables;
    for word in words {
        let next = table.entry(word).or_insert_with(|| Value::Table(Table::new()));
        table = match next {
            Value::Array(rows) => rows[0].as_table_mut().unwrap(),
            other => other.as_table_mut().unwrap(),
        };
    }
    table.insert(last.to_owned(), to.clone());
}

pub(super) fn base() -> Table {
    let mut base: Table = shipped("lab.toml").source().text.parse().unwrap();
    let more: Table = MORE.parse().unwrap();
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

fn keys() -> Vec<(&'static str, String)> {
    let all = Catalog::built_in()
        .schema()
        .tables()
        .flat_map(|(table, keys)| keys.iter().map(move |key| (table, key.name)));
    all.map(|(table, key)| (table, format!("{table}.{key}"))).collect()
}

#[test]
fn every_key_has_an_effect() {
    let base = base();
    let others: Table = OTHERS.parse().unwrap();
    // Their manifests are known by a digest.
    let secrets = Secrets::generate("cold", NOW).unwrap().with(&[
        "redis",
        "redis-admin",
        "timescaledb-password",
        "cloudflare-tunnel",
        "cloudflare-dns",
        "s3-access-key",
        "s3-secret-key",
        "other",
    ]);
    let cluster = || Effects::cluster(&base.to_string(), &secrets).unwrap_or_else(|why| panic!("{why}"));
    let before = Effects::of(&cluster());
    assert!(!before.differ(&cluster(), ""), "it is the same each time");
    let mut wrong = String::new();
    let mut seen = 0;
    for (table, path) in keys() {
        let elsewhere = ELSEWHERE.iter().any(|(key, _)| *key == path);
        if elsewhere {
            continue;
        }
        let other = others.get(table).and_then(|keys| keys.get(path.rsplit('.').next().unwrap()));
        let Some(other) = other else {
            writeln!(wrong, "{path}: tests/cases/words.toml has no other value for it").unwrap();
            continue;
        };
        let mut changed = base.clone();
        set(&mut changed, &path, other);
        if path == "cluster.ha" {
            // Asked of a single machine.
            changed.remove("truenas");
            changed["node"].as_array_mut().unwrap().truncate(1);
        }
        let after = Effects::cluster(&changed.to_string(), &secrets);
        if after.is_ok_and(|after| !before.differ(&after, table)) {
            writeln!(wrong, "{path} = {other} changes nothing").unwrap();
        }
        seen += 1;
    }
    assert!(wrong.is_empty() && seen > 90, "{seen} keys\n{wrong}");
}

/// The list of exceptions holds no key that is gone or that has an effect after all.
#[test]
fn exceptions_are_keys() {
    for (key, why) in ELSEWHERE {
        assert!(keys().iter().any(|(_, path)| path == key) && !why.is_empty(), "{key}");
    }
}
