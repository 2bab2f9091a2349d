//! Tests of the built-in playbooks, expanded and rendered for the example inventories.
//!
//! A [`Cluster`] expands the playbooks for one inventory with generated secrets, and resolves
//! resources against made-up facts, so no host is needed. The submodules check the rendered files
//! and the order of steps, or run the rendered scripts on this machine against stubs and mock
//! servers.

mod alerts;
mod applications;
mod backup;
mod certificate_names;
mod comments;
mod consul_nomad;
mod defaults;
mod dashboards;
mod data;
mod databases;
mod declarations;
mod dns;
mod dumps;
mod edge;
mod encryption;
mod escaping;
mod etcd;
mod exposure;
mod firewall;
mod grafana;
mod hostile;
mod cloudflare;
mod k3s;
mod keepalived;
mod programs;
mod problems;
mod proxies;
mod pairs;
mod patroni;
mod pihole;
mod pgdg;
mod pod_logs;
mod readers;
mod regions;
mod restart_policy;
mod rotation;
mod schemas;
mod shell;
mod sites;
mod sshd;
mod mock_server;
mod systems;
mod traefik;
mod truenas;
mod tuning;
mod vendors;
mod key_effects;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use hacluster::component::k3s::manifest::Manifest;
use hacluster::facts::View;
use hacluster::facts::{Facts, HostIdentity, Interface};
use hacluster::inventory::{self, Inventory};
use hacluster::plan::graph::{Edge, Graph, GraphNode};
use hacluster::playbook::expand::{Resource, expand};
use hacluster::playbook::render::Renderer;
use hacluster::playbook::resource::{Kind, ResolveError};
use hacluster::playbook::{self, Playbook, StepKind};
use hacluster::secrets::Secrets;

const NOW: u64 = 1_790_000_000;

/// An inventory together with its expanded resources and everything needed to render them.
struct Cluster {
    inventory: Inventory,
    playbooks: Vec<Playbook>,
    renderer: Renderer,
    secrets: Arc<Secrets>,
    resources: Vec<Resource>,
}

impl Cluster {
    fn from_inventory(inventory: Inventory) -> Self {
        let secrets = Secrets::generate(&inventory.cluster.name, NOW).unwrap();
        Self::with_secrets(inventory, &secrets)
    }

    /// Builds the cluster with the given secrets, and generates any others that its components
    /// need.
    fn with_secrets(inventory: Inventory, secrets: &Secrets) -> Self {
        let playbooks = playbook::built_in().unwrap_or_else(|problems| panic!("{problems}"));
        let resources = expand(&playbooks, &inventory.context(), &Renderer::new(None, None))
            .unwrap_or_else(|problems| panic!("{problems}"));
        let read = inventory.secrets_of_components();
        let more = resources.iter().filter_map(|r| r.kind.manage().generated_secret_name());
        let given = inventory.secrets_given();
        let more = more.chain(given.iter().map(|one| &*one.name));
        let more = more.chain(read.iter().map(|(_, name)| &**name));
        let more: Vec<&str> = more.filter(|name| secrets.get(name).is_none()).collect();
        let secrets = Arc::new(secrets.with_generated(&more));
        let renderer = Renderer::new(None, Some(Arc::clone(&secrets)));
        Self { inventory, playbooks, renderer, secrets, resources }
    }

    /// Returns the hosts on which the playbook `before` must finish before the resource `id`
    /// starts.
    ///
    /// Each host is paired with true if the dependency is soft, which means that the resource does
    /// not wait for an unreachable host.
    fn waits_for(&self, id: &str, before: &str) -> Vec<(String, bool)> {
        let graph = Graph::build(&self.resources, &self.playbooks).unwrap();
        let at = self.resources.iter().position(|r| r.id == id).unwrap();
        let node = graph.order.iter().find(|node| graph.dag[**node] == GraphNode::Resource(at)).unwrap();
        let done = |(from, edge): (_, Edge)| match &graph.dag[from] {
            GraphNode::PlaybookDone(host, playbook) if playbook == before => {
                Some((host.to_string(), edge.is_soft))
            }
            _ => None,
        };
        let mut hosts: Vec<(String, bool)> = graph.predecessors(*node).filter_map(done).collect();
        hosts.sort();
        hosts
    }

    fn lab() -> Self {
        Self::from_inventory(example_inventory("lab.toml"))
    }

    /// Returns the facts that a lab container would report.
    fn facts(&self, host: &str) -> Facts {
        let hosts = self.inventory.hosts();
        let address = hosts.iter().find(|h| h.name == host).unwrap().address.to_string();
        let interfaces = vec![
            Interface { name: "lo".to_owned(), addresses: vec!["127.0.0.1".to_owned()] },
            Interface { name: "host0".to_owned(), addresses: vec![address] },
        ];
        let identity = HostIdentity { container: true, interfaces, ..HostIdentity::default() };
        Facts { identity, ..Facts::default() }
    }

    fn resolve(&self, resource: &Resource, facts: &Facts) -> Kind {
        let kind = resource.resolve(&self.renderer, Some(&self.secrets), facts, NOW);
        kind.unwrap_or_else(|error| panic!("{}: {error}", resource.id))
    }

    /// Resolves the resource `id`, after `change` has adjusted the facts of its host.
    fn resolved_kind(&self, id: &str, change: impl FnOnce(&mut Facts)) -> Kind {
        let resource = self.resources.iter().find(|r| r.id == id).unwrap_or_else(|| panic!("no {id}"));
        let mut facts = self.facts(&resource.hosts[0]);
        change(&mut facts);
        self.resolve(resource, &facts)
    }

    /// Resolves the resource `id`, after the probes have found `values` for the name in its `observed`.
    fn resolved_with(&self, id: &str, name: &str, values: &[&str]) -> Result<Kind, ResolveError> {
        let resource = self.resources.iter().find(|r| r.id == id).unwrap_or_else(|| panic!("no {id}"));
        let observed = [(name.to_owned(), values.iter().map(ToString::to_string).collect())].into();
        let view = View { now: NOW, observed, ..View::default() };
        resource.resolve_in(&self.renderer, Some(&self.secrets), &self.facts(&resource.hosts[0]), &view)
    }

    /// Returns the rendered content of a file, with each secret replaced by its name.
    fn file_text(&self, id: &str) -> String {
        self.file_text_with_facts(id, |_| ())
    }

    /// Returns the rendered and redacted content of a file, after `change` has adjusted the facts
    /// of its host.
    fn file_text_with_facts(&self, id: &str, change: impl FnOnce(&mut Facts)) -> String {
        let Kind::File(file) = self.resolved_kind(id, change) else { panic!("{id} is not a file") };
        self.secrets.mask().redact(file.text.as_ref().unwrap().expose())
    }
}

/// Returns an inventory that uses every component and names no local file.
pub(crate) fn inventory_with_every_component() -> String {
    let mut inventory = key_effects::base_inventory();
    inventory["ssh"].as_table_mut().unwrap().retain(|key, _| !["key", "known_hosts"].contains(&key));
    // A registry password is a secret that the user must enter first.
    inventory["k3s"].as_table_mut().unwrap().remove("registry");
    // These tables need cluster.lock.
    inventory.retain(|table, _| !["consul", "logs", "nomad", "traces"].contains(&table));
    inventory.to_string()
}

/// Loads an example inventory from `inventories/`.
fn example_inventory(name: &str) -> Inventory {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("inventories").join(name);
    inventory::load(&path, inventory::Catalog::built_in()).unwrap_or_else(|problems| panic!("{problems}"))
}

/// Sets the operating system that a host reports.
fn set_os(identity: &mut HostIdentity, (os, version, codename): (&str, &str, &str)) {
    (identity.os, identity.os_version, identity.codename) =
        (os.to_owned(), version.to_owned(), codename.to_owned());
}

const DEBIAN_12: (&str, &str, &str) = ("debian", "12", "bookworm");
const DEBIAN_13: (&str, &str, &str) = ("debian", "13", "trixie");
const UBUNTU_2404: (&str, &str, &str) = ("ubuntu", "24.04", "noble");

/// Builds the lab's cluster after replacing `from` with `to` in the text of its inventory.
fn lab_with(from: &str, to: &str) -> Cluster {
    let text = example_inventory("lab.toml").source().text.clone();
    assert!(text.contains(from), "{from}");
    let parsed = inventory::parse("lab.toml", text.replace(from, to).as_bytes());
    Cluster::from_inventory(parsed.unwrap_or_else(|problems| panic!("{problems}")))
}

#[test]
fn a_unit_that_its_condition_excludes_is_not_notified() {
    let cluster = Cluster::from_inventory(example_inventory("two-servers.toml"));
    let files = cluster.resources.iter().filter(|file| file.id.to_string().ends_with("coolify/compose.yaml"));
    let notified: Vec<_> = files.map(|file| (file.host().unwrap(), file.notifies.len())).collect();
    assert_eq!(notified, [("server1", 1), ("server2", 0)]);
}

#[test]
fn every_example_inventory_expands_and_renders() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("inventories");
    let names = dir.read_dir().unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut count = 0;
    for name in names.filter(|name| name.split_once('.').is_some_and(|(_, ending)| ending == "toml")) {
        let cluster = Cluster::from_inventory(example_inventory(&name));
        Graph::build(&cluster.resources, &cluster.playbooks).unwrap_or_else(|e| panic!("{name}: {e}"));
        for resource in &cluster.resources {
            cluster.resolve(resource, &cluster.facts(&resource.hosts[0]));
        }
        count += 1;
    }
    assert!(count > 0);
}

/// hacluster must not set the sysctl parameters that K3s manages, because K3s depends on its own
/// values.
#[test]
fn no_sysctl_that_k3s_manages_is_set() {
    let k3s_keys = ["vm.overcommit_memory", "ip_forward", "rp_filter", "tcp_syncookies"];
    let resources = Cluster::lab().resources;
    let keys = resources.iter().filter_map(|resource| match &resource.kind {
        Kind::Sysctl(sysctl) => Some(sysctl.key.as_str()),
        _ => None,
    });
    let keys: BTreeSet<&str> = keys.collect();
    assert!(keys.len() > 3, "{keys:?}");
    assert!(!keys.iter().any(|key| k3s_keys.iter().any(|other| key.contains(other))), "{keys:?}");
}

/// Returns the names of the templates that `text` includes or imports from.
fn included_templates(text: &str) -> impl Iterator<Item = &str> {
    let named = |tag: &'static str| text.split(tag).skip(1).filter_map(|rest| rest.split('"').next());
    named("{% include \"").chain(named("{% from \""))
}

#[test]
fn every_template_is_used() {
    let (cluster, playbooks) = (Cluster::lab(), hacluster::base::builtin::playbooks());
    let steps = cluster.playbooks.iter().flat_map(Playbook::steps);
    let used: BTreeSet<&str> = steps
        .flat_map(|step| match &step.kind {
            // A templated name refers to a user's template, which only the user's files define.
            StepKind::One(kind) => {
                kind.manage().templates().into_iter().filter(|name| !name.contains("{{")).collect()
            }
            StepKind::Packages(_) | StepKind::Sysctls(_) => Vec::new(),
        })
        .chain(
            cluster
                .renderer
                .names()
                .flat_map(|name| included_templates(cluster.renderer.text(name).unwrap())),
        )
        .chain(playbooks.values().flat_map(|source| included_templates(&source.text)))
        // An inventory names this template, as the `file` of a Compose project.
        .chain(["coolify/compose.yaml.j2"])
        .collect();
    let available: BTreeSet<&str> = cluster.renderer.names().collect();
    assert_eq!(available, used);
}

#[test]
fn clock_and_watchdog_follow_the_facts() {
    let cluster = Cluster::lab();
    assert!(cluster.file_text("node1/file:/etc/default/chrony").contains("DAEMON_OPTS=\"-F 1 -x\"\n"));
    let on_metal = |id: &str| {
        let Kind::File(file) = cluster.resolved_kind(id, |facts| {
            facts.identity.can_set_clock = true;
            facts.identity.watchdog = true;
        }) else {
            panic!("{id} is not a file")
        };
        file.text.as_ref().unwrap().expose().to_owned()
    };
    assert!(on_metal("node1/file:/etc/default/chrony").ends_with("\nDAEMON_OPTS=\"-F 1\"\n"));
    assert!(
        !on_metal("node1/file:/etc/systemd/system/chrony.service.d/hacluster.conf").contains("Condition")
    );
    assert!(on_metal("node1/file:/etc/patroni/config.yml").contains("watchdog:\n  mode: automatic\n"));
    let drop_in = on_metal("node1/file:/etc/systemd/system/patroni.service.d/hacluster.conf");
    assert!(
        drop_in.find("modprobe softdog nowayout=0").unwrap()
            < drop_in.find("chown postgres /dev/watchdog").unwrap()
    );
}

#[test]
fn each_application_has_its_own_manifest() {
    let page = include_str!("../docs/guides/kubernetes.md");
    let (_, rest) = page.split_once("```toml\n[cluster]").unwrap();
    let (block, _) = rest.split_once("```").unwrap();
    let (block, app) = block.split_once("[app]").unwrap();
    let second =
        "\n[[app]]\nname = \"admin\"\nimage = \"ghcr.io/you/admin:2.0\"\nnames = [\"admin.example.org\"]\n";
    let text =
        format!("[cluster]{block}[[app]]\nname = \"shop\"\nnames = [\"shop.example.org\"]{app}{second}")
            .replace("[\"shop.example.org\"]\ncert", "[\"shop.example.org\", \"admin.example.org\"]\ncert");
    let cluster = Cluster::from_inventory(
        inventory::parse("apps.toml", text.as_bytes()).unwrap_or_else(|e| panic!("{e}")),
    );
    for (name, own, other) in [("shop", "shop:1.4", "admin:2.0"), ("admin", "admin:2.0", "shop:1.4")] {
        let manifest = cluster
            .resolved_kind(&format!("cluster/manifest:{name}"), |_| ())
            .downcast::<Manifest>()
            .unwrap()
            .clone();
        let text = cluster.secrets.mask().redact(manifest.text.as_ref().unwrap().expose());
        assert!(text.contains(own) && !text.contains(other), "{text}");
        assert_eq!(text.contains("DATABASE_URL"), name == "shop");
    }
}

/// Returns a shell whose temporary directory is read-only, as it is for a guard in a plan.
fn without_temporary_files(dir: &std::path::Path) -> std::process::Command {
    let script = r#"mkdir -p "$TMPDIR" && mount -t tmpfs -o ro none "$TMPDIR" && exec sh "$@""#;
    let mut command = std::process::Command::new("unshare");
    command.args(["-rm", "sh", "-c", script, "sh"]).env("TMPDIR", dir.join("tmp"));
    command
}
