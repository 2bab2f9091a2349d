//! Tests of the HTTP options. The scripts in `edge/` send the same requests through the real Traefik, the
//! real `HAProxy` and the Traefik of the Kubernetes ingress.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use hacluster::inventory;
use hacluster::playbook::expand::expand_outputs;
use hacluster::playbook::render::Renderer;
use hacluster::playbook::resource::Kind;
use hacluster::secrets::Secrets;
use hacluster::secrets::redact::redact_text;
use hacluster::secrets::secret::Secret;

use super::mock_server::{conda_program, python_with_packages};
use super::schemas::{rendered_objects, validate_objects};
use super::traefik::traefik_program;
use super::{Cluster, NOW};

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/playbooks/edge");
const CONFIG: &str = "node1/file:/etc/hacluster/edge/";
const NODES: &str = r#"
cluster = { name = "home" }
network = { subnet = "192.168.15.0/24" }
node = [
  { name = "node1", address = "192.168.15.101" },
  { name = "node2", address = "192.168.15.102" },
  { name = "node3", address = "192.168.15.103" },
]
"#;
const INGRESS: &str = r#"
[vip]
ingress = "192.168.15.100"
[k3s]
[metallb]
[ingress]
hostnames = ["*.example.org", "example.org", "a.example.org", "*.staging.example.org", "old.example.net"]
"#;
const OAUTH2_PROXY_SHA256: &str = "8783036839c1f9ea9bf7225aa0c2ac33243628e574385eea63865077d99835f5";
const ANN: &str = " p:ä$s 'w\" #{{x}} \\";

/// Returns the longest password that bcrypt accepts.
fn bob() -> String {
    "0123456789ab".repeat(6)
}

fn cluster_with(tables: &str) -> Cluster {
    cluster_of("apps.toml", tables)
}

/// Builds a cluster with `tables`, and the applications or routes of a file in `edge/`.
fn cluster_of(name: &str, tables: &str) -> Cluster {
    let apps = fs::read_to_string(format!("{SCRIPTS}/{name}")).unwrap();
    let inventory = inventory::parse("cluster.toml", format!("{NODES}{tables}\n{apps}").as_bytes());
    let secrets = Secrets::generate("home", NOW).unwrap();
    let secrets = secrets.set("ann", Secret::new(ANN)).set("bob", Secret::new(bob()));
    Cluster::with_secrets(inventory.unwrap_or_else(|problems| panic!("{problems}")), &secrets)
}

fn trusted_proxies() -> Vec<String> {
    (1..=70).map(|n| format!("10.{n}.0.0/16")).chain(["127.0.0.9/32".into()]).collect()
}

/// Builds a cluster whose edge has more names and trusted proxies than fit into a line of `haproxy.cfg`.
fn edge_with(keys: &str) -> Cluster {
    let names: Vec<String> = (1..=70).map(|n| format!("s{n}.example.net")).collect();
    let proxies = trusted_proxies();
    cluster_with(&format!(
        r#"
[docker]
hosts = ["node1", "node2"]
[edge]
trusted_proxies = {proxies:?}
{keys}
[monitoring]
[[app]]
name = "measured"
image = "example.org/app:1"
names = ["measured.example.org"]
metrics = "/metrics"
[[route]]
name = "many"
names = {names:?}
upstreams = ["127.0.0.1:8001"]
[[route]]
name = "files"
names = ["*.example.org"]
path = "/files"
upstreams = ["127.0.0.1:8002"]
"#
    ))
}

/// Returns the mode and the unredacted text of a file.
fn file(cluster: &Cluster, id: &str) -> (String, String) {
    let Kind::File(file) = cluster.resolved_kind(id, |_| ()) else { panic!("{id} is not a file") };
    (file.mode.clone(), file.text.as_ref().unwrap().expose().to_owned())
}

fn run_isolated(python: &str, script: &str, arguments: &[&str]) {
    let output = Command::new("unshare")
        .args([
            "-rnm",
            "sh",
            "-c",
            r#"ip link set lo up && PATH=$PATH:/usr/sbin exec "$@""#,
            "sh",
            python,
            "-B",
        ])
        .arg(format!("{SCRIPTS}/{script}"))
        .args(arguments)
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

fn check_requests(python: &str, kind: &str, directory: &Path, program: &str) {
    let passwords = serde_json::json!({ "ann": ANN, "bob": bob() });
    fs::write(directory.join("passwords.json"), passwords.to_string()).unwrap();
    run_isolated(python, "check_requests.py", &[kind, directory.to_str().unwrap(), program]);
}

/// Returns a directory with the edge's files of the first node.
fn edge_files(cluster: &Cluster) -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    for name in cluster.resources.iter().filter_map(|resource| resource.id.strip_prefix(CONFIG)) {
        fs::write(directory.path().join(name), file(cluster, &format!("{CONFIG}{name}")).1).unwrap();
    }
    directory
}

fn check_edge(proxy: &str, program: &str) {
    let cluster = edge_with(&format!("proxy = '{proxy}'\ncertificate = 'self-signed'\nupload_timeout = 4"));
    check_requests("python3", proxy, edge_files(&cluster).path(), program);
}

/// Returns the name and the program of each proxy.
fn proxies() -> [(&'static str, String); 2] {
    [("traefik", traefik_program()), ("haproxy", "haproxy".to_owned())]
}

#[test]
fn the_edge_can_admit_only_its_cdn() {
    for (proxy, program) in proxies() {
        let keys = format!("proxy = '{proxy}'\ntrusted_proxies = {:?}", trusted_proxies());
        let cluster = cluster_of("cdn.toml", &format!("[edge]\n{keys}\ntrusted_proxies_only = true"));
        let directory = edge_files(&cluster);
        run_isolated("python3", "check_cdn.py", &[directory.path().to_str().unwrap(), &program]);
    }
}

#[test]
fn users_sign_in_through_oauth2_proxy() {
    let oauth2_proxy = conda_program("oauth2-proxy", "7.15.1", OAUTH2_PROXY_SHA256);
    for (proxy, program) in proxies() {
        let tables = format!("[docker]\nhosts = ['node1', 'node2']\n[edge]\nproxy = '{proxy}'");
        let directory = edge_files(&cluster_of("sso.toml", &tables));
        run_isolated(
            "python3",
            "check_sso.py",
            &[directory.path().to_str().unwrap(), &program, &oauth2_proxy],
        );
    }
}

#[test]
fn traefik_applies_the_http_options() {
    check_edge("traefik", &traefik_program());
}

#[test]
fn haproxy_applies_the_http_options() {
    check_edge("haproxy", "haproxy");
}

#[test]
fn the_ingress_applies_the_http_options() {
    let objects = rendered_objects(&cluster_with(&format!("{INGRESS}upload_timeout = 4")));
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("objects"), objects).unwrap();
    check_requests(&python_with_packages(), "ingress", directory.path(), &traefik_program());
}

#[test]
fn the_node_program_refuses_harmful_changes() {
    run_isolated("python3", "check_guards.py", &[]);
}

#[test]
fn password_hashes_are_stable_private_and_redacted() {
    for (proxy, name) in [("traefik", "routes.json"), ("haproxy", "haproxy.cfg")] {
        let keys = format!("proxy = '{proxy}'\ncertificate = 'self-signed'");
        let [first, second] = [(), ()].map(|()| file(&edge_with(&keys), &format!("{CONFIG}{name}")));
        assert_eq!(first, second);
        assert_eq!((&*first.0, first.1.matches("$2y$05$").count()), ("0600", 2));
        assert!(!redact_text(&first.1).contains("$2y$"));
    }
    let cluster = cluster_with(&format!("{INGRESS}certificate = 'self-signed'"));
    assert_eq!(file(&cluster, "node1/file:/etc/hacluster/ingress/traefik.yaml").0, "0640");
}

#[test]
fn a_password_that_cannot_work_is_refused_by_name() {
    for password in [bob() + "c", "line\n".to_owned()] {
        let secrets = Secrets::generate("home", NOW).unwrap().set("ann", Secret::new(password));
        let context = minijinja::context! {};
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("hash.j2"), "{{ secret('ann')|bcrypt('ann') }}").unwrap();
        let renderer = Renderer::new(Some(directory.path()), Some(Arc::new(secrets)));
        let error = renderer.template("hash.j2", &context).unwrap_err().to_string();
        assert!(error.contains("HAC-E155") && error.contains("the secret ann "), "{error}");
    }
}

#[test]
fn wildcards_reach_the_edge_certificate_but_not_the_outputs() {
    let cluster = edge_with("certificate = 'dns01'\ndns_token = 'secret://ann'");
    let settings: serde_json::Value =
        serde_json::from_str(&file(&cluster, &format!("{CONFIG}edge.json")).1).unwrap();
    let ordered = settings["acme"]["names"].as_array().unwrap().iter().filter_map(|name| name.as_str());
    let ordered: Vec<&str> = ordered.filter(|name| name.contains("example.org")).collect();
    assert_eq!(ordered, ["*.example.org", "*.staging.example.org", "example.org"]);
    let outputs =
        expand_outputs(&cluster.playbooks, &cluster.inventory.context(), &cluster.renderer).unwrap();
    assert!(outputs.iter().any(|output| output.name == "edge.www.example.org.url"));
    assert!(file(&cluster, &format!("{CONFIG}traefik.yml")).1.contains("readTimeout: 3600s"));
}

#[test]
fn wildcards_reach_the_ingress_certificate_but_not_the_dns_records() {
    let cluster = cluster_with(&format!("{INGRESS}[dns]\nresolver = 'dnsmasq'"));
    let objects = rendered_objects(&cluster);
    let ordered = r#"dnsNames: ["*.example.org", "example.org", "*.staging.example.org", "old.example.net"]"#;
    assert!(objects.replace(", ", ",").contains(&ordered.replace(", ", ",")), "{objects}");
    assert!(objects.contains("readtimeout=3600s") && !objects.contains("$2y$"));
    let of_traefik: Vec<&str> = objects.split("\n---\n").filter(|one| one.contains("traefik")).collect();
    let report = validate_objects(&of_traefik.join("\n---\n"));
    assert!(report.trim_end().ends_with("all known"), "{report}");
    expand_outputs(&cluster.playbooks, &cluster.inventory.context(), &cluster.renderer).unwrap();
    let records = file(&cluster, "node1/file:/etc/dnsmasq.d/hacluster.conf").1;
    assert!(
        records.contains("host-record=a.example.org,") && !records.contains("host-record=*"),
        "{records}"
    );
}

#[test]
fn nomad_has_the_same_routes_as_docker() {
    let routes = |cluster: Cluster| cluster.inventory.context()["computed"]["edge_routes"].clone();
    let tables = "[docker]\nhosts = ['node1', 'node2', 'node3']\n[edge]\ncertificate = 'self-signed'\n";
    assert_eq!(
        routes(cluster_with(&format!("{tables}[nomad]\nservers = ['node1', 'node2', 'node3']"))),
        routes(cluster_with(tables))
    );
}
