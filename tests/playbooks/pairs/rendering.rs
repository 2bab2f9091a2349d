//! Renders an accepted inventory into `cluster.json`, the description of its nodes that `check.py` reads.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use hacluster::component::k3s::manifest::Manifest;
use hacluster::component::nomad::job::NomadJob;
use hacluster::component::patroni::dynamic_config::PatroniConfig;
use hacluster::facts::Facts;
use hacluster::inventory::{self, Catalog, Host, Inventory};
use hacluster::playbook::expand::{Resource, expand_stores};
use hacluster::playbook::lint::SshTarget;
use hacluster::playbook::resource::Kind;
use hacluster::secrets::Secrets;
use hacluster::secrets::pki::{CertificateAuthority, LeafSpec};
use hacluster::secrets::secret::Secret;
use serde_json::{Value, json};

use super::project::Project;
use crate::playbooks::{Cluster, NOW};

/// A cluster whose description has been written.
pub(super) struct WrittenCluster {
    pub(super) directory: PathBuf,
    /// The playbooks that have resources.
    pub(super) playbooks: BTreeSet<String>,
    /// The Kubernetes objects, as YAML.
    pub(super) objects: Vec<String>,
}

pub(super) struct ClusterRenderer {
    /// All clusters share their secrets, so that equal files are checked once.
    secrets: Mutex<Secrets>,
    /// The certificate and key that stand in for every certificate of the cluster's CA.
    leaf: (String, Secret),
}

fn issue(authority: &CertificateAuthority, names: &[&str]) -> (String, Secret) {
    let names = names.iter().map(|name| (*name).to_owned()).collect();
    let usages = vec!["server".to_owned(), "client".to_owned()];
    authority.issue(&LeafSpec { common_name: None, names, usages, days: 3000 }, NOW).unwrap()
}

impl ClusterRenderer {
    /// Generates the secrets, including the URLs and certificates that an operator would enter.
    pub(super) fn new() -> Self {
        let mut secrets = Secrets::generate("east", NOW).unwrap();
        for name in ["heartbeat", "slack", "ntfy", "webhook"] {
            secrets =
                secrets.set(&format!("{name}-url"), Secret::new(format!("https://{name}.example.org/1")));
        }
        let own = CertificateAuthority::generate("own", NOW).unwrap();
        for name in ["own", "edge"] {
            let (certificate, key) = issue(&own, &["db.example.org", "shop.example.org", "wiki.example.org"]);
            secrets = secrets.set(&format!("{name}-certificate"), Secret::new(certificate));
            secrets = secrets.set(&format!("{name}-key"), key);
        }
        let leaf = issue(&secrets.authority, &["localhost"]);
        Self { secrets: Mutex::new(secrets.set("own-ca", Secret::new(own.cert_pem))), leaf }
    }

    pub(super) fn cluster(&self, inventory: Inventory) -> Cluster {
        let known = self.secrets.lock().unwrap().clone();
        let mut cluster = Cluster::with_secrets(inventory, &known);
        let mut shared = self.secrets.lock().unwrap();
        for (name, value) in cluster.secrets.iter() {
            if shared.get(name).is_none() {
                *shared = shared.set(name, value.clone());
            }
        }
        cluster.secrets = shared.clone().into();
        let templates = Path::new(super::DIRECTORY).join("templates");
        cluster.renderer =
            hacluster::playbook::render::Renderer::new(Some(&templates), Some(cluster.secrets.clone()));
        cluster
    }

    /// Writes the inventory and its description into `directory`.
    pub(super) fn write(&self, project: &Project, levels: &str, directory: PathBuf) -> WrittenCluster {
        fs::create_dir_all(&directory).unwrap();
        fs::write(directory.join("cluster.toml"), format!("# {levels}\n{}", project.text)).unwrap();
        let cluster = self.cluster(project.load("cluster.toml").unwrap());
        let context = cluster.inventory.context();
        let other = project.has_other_region.then(|| self.cluster(project.load("other.toml").unwrap()));
        let nodes = describe_nodes(project, &cluster, |_| true);
        let is_firewall = |resource: &Resource| resource.playbook == "firewall";
        let description = json!({
            "system": project.system,
            "variables": context,
            "warnings": cluster.inventory.warnings().iter().map(|one| [one.code, &one.message]).collect::<Vec<_>>(),
            "nodes": nodes,
            "other_region": other.map(|other| describe_nodes(project, &other, is_firewall)),
            "stores": expand_stores(&cluster.playbooks, &context, &cluster.renderer).unwrap(),
            "certificate": self.leaf.0,
            "key": self.leaf.1.expose(),
        });
        fs::write(directory.join("cluster.json"), description.to_string()).unwrap();
        let resources = nodes.iter().flat_map(|node| node["resources"].as_array().unwrap());
        let manifests = resources.filter(|resource| resource["kind"] == "manifest");
        let texts = manifests.filter_map(|manifest| manifest["text"].as_str());
        WrittenCluster {
            directory,
            playbooks: cluster.resources.iter().map(|resource| resource.playbook.to_string()).collect(),
            objects: texts.flat_map(|text| text.split("\n---\n")).map(str::to_owned).collect(),
        }
    }
}

fn describe_nodes(project: &Project, cluster: &Cluster, is_wanted: fn(&Resource) -> bool) -> Vec<Value> {
    let describe = |host: &Host| {
        let facts = project.facts(host);
        let own = cluster.resources.iter().filter(|resource| resource.hosts[0] == host.name);
        let own =
            own.filter(|resource| is_wanted(resource) && resource.kind.manage().applies_to_host(&facts));
        json!({
            "name": host.name,
            "address": host.address,
            "roles": host.roles,
            "ports": describe_ports(&cluster.inventory, host),
            "resources": own.map(|resource| describe_resource(cluster, resource, host, &facts)).collect::<Vec<_>>(),
        })
    };
    cluster.inventory.hosts().iter().map(describe).collect()
}

fn describe_ports(inventory: &Inventory, host: &Host) -> Vec<Value> {
    let describe = |port: inventory::Port| {
        let rule = Catalog::built_in().ports().find(|rule| rule.name == port.name).unwrap();
        let clients: Vec<String> = rule.from.iter().map(|clients| format!("{clients:?}")).collect();
        json!({ "name": port.name, "number": port.number, "protocol": port.protocol, "clients": clients })
    };
    inventory::ports(inventory, host).into_iter().map(describe).collect()
}

fn describe_resource(cluster: &Cluster, resource: &Resource, host: &Host, facts: &Facts) -> Value {
    let kind = cluster.resolve(resource, facts);
    let (fields, text) = fields_and_text(&kind);
    let target =
        SshTarget { address: host.address.to_string(), user: host.ssh_user.clone(), port: host.ssh_port };
    let linted = kind.manage().linted_content().into_iter();
    let findings = linted.flat_map(|(lint, text, _)| lint.check(text.expose(), &target));
    json!({
        "kind": kind.word(),
        "name": kind.manage().name(),
        "playbook": resource.playbook,
        "candidates": *resource.hosts,
        "paths": kind.manage().paths(),
        "fields": fields,
        "text": text,
        "lint": findings.map(|finding| finding.message).collect::<Vec<_>>(),
    })
}

pub(super) fn fields_and_text(kind: &Kind) -> (Value, Option<String>) {
    let exposed = |text: &Option<Secret>| text.as_ref().map(|text| text.expose().to_owned());
    match kind {
        Kind::File(file) => (json!(**file), exposed(&file.text)),
        Kind::Block(block) => (json!({}), exposed(&block.text)),
        other if let Some(manifest) = other.downcast::<Manifest>() => (json!({}), exposed(&manifest.text)),
        other if let Some(job) = other.downcast::<NomadJob>() => (json!({}), exposed(&job.text)),
        other if let Some(dynamic) = other.downcast::<PatroniConfig>() => {
            (json!({}), Some(json!(dynamic.config).to_string()))
        }
        Kind::Command(command) => (json!({ "shell": [command.run, command.unless.as_deref()] }), None),
        Kind::Assert(assert) => (json!({ "shell": [*assert.check] }), None),
        Kind::Wait(wait) => (json!({ "shell": [*wait.run] }), None),
        Kind::Unit(unit) => (json!({ "shell": [unit.healthy.as_deref()], "state": unit.state }), None),
        Kind::Certificate(one) => {
            (json!({ "cert": one.cert, "key": one.key, "owner": one.owner, "group": one.group }), None)
        }
        Kind::Directory(directory) => (json!(**directory), None),
        Kind::Link(link) => (json!(**link), None),
        Kind::User(user) => (json!(**user), None),
        _ => (json!({}), None),
    }
}
