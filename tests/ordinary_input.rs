//! Tests of input that people really write: it has its effect, or an error that names the cause.

use std::fs;

use hacluster::inventory::{self, AllowedClients, Catalog};

use crate::cli::TestProject;

const BASE: &str = r#"
cluster = { name = "cold" }
network = { subnet = "192.168.15.0/24" }
vip = { database = "192.168.15.200", ingress = "192.168.15.100" }
postgres = { user = [{ name = "shop" }], database = [{ name = "shop", owner = "shop" }] }
backup = { host = "n2" }
node = [
  { name = "n1", address = "192.168.15.101" },
  { name = "n2", address = "192.168.15.102" },
  { name = "n3", address = "192.168.15.103" },
]
"#;
const DOCKER_APP: &str = "[docker]\n[[app]]\nname = 'a'\nimage = 'x/y:1'\nhosts = ['n1']\n";
const KUBERNETES_APP: &str = "[k3s]\n[metallb]\n[ingress]\nhostnames = ['a.example.org']\ncertificate = 'self-signed'\n\
    [pgbouncer]\n[[app]]\nname = 'a'\nimage = 'x/y:1'\ndatabase = 'shop'\n";
const COMPOSE: &str = "[docker]\n[[compose]]\nname = 'w'\nhost = 'n1'\nfile = 'w/compose.yaml'\n";

fn project(tables: &str, files: &[(&str, &str)]) -> TestProject {
    let project = TestProject::new(&format!("{BASE}{tables}"));
    for (name, text) in files {
        let path = project.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    project
}

fn assert_reports(tables: &str, files: &[(&str, &str)], expected: &str) {
    let output = project(tables, files).run(&["validate", "--json"]);
    assert!(output.out.contains(expected), "{tables}: no {expected:?} in {}{}", output.out, output.err);
}

#[test]
fn the_role_etcd_alone_makes_a_witness() {
    let text = BASE.replace("103\" }", "103\", roles = ['etcd'] }") + "[docker]\n[k3s]\n";
    let hosts = inventory::parse("cluster.toml", text.as_bytes()).unwrap().hosts();
    let has = |role| hosts.iter().map(|host| host.has(role)).collect::<Vec<_>>();
    assert_eq!(has("etcd"), [true; 3]);
    for role in ["postgres", "patroni", "keepalived", "docker", "k3s"] {
        assert_eq!(has(role), [true, true, false], "{role}");
    }
}

#[test]
fn a_mistake_in_an_application_is_named() {
    let large = "x".repeat(400_000);
    let files = [("a", "u: {{ hacluster.DATABASE_URL }}"), ("large", &large), ("huge", &"x".repeat(524_289))];
    for (keys, expected) in [
        ("command = ['serve', '--token', 'secret://token']", "would pass the reference on as text"),
        ("volumes = { '/data' = '/srv/shop/../uploads' }", "cannot contain .."),
        ("files = { '/etc/a' = 'a' }", "not a Jinja template"),
        ("files = { '/etc/a/' = 'a' }", "ends with a slash"),
        ("files = { '/etc/a' = 'a:ro' }", "always read-only"),
        ("files = { '/etc/a' = 'huge' }", "limit of 512 KiB"),
        ("[s3]\nendpoint = 's3.example.org'\nbucket = 'far'", "`s3` has no effect until `offsite`"),
    ] {
        assert_reports(&format!("{DOCKER_APP}{keys}"), &files, expected);
    }
    let keys = "files = { '/a' = 'large', '/b' = 'large', '/c' = 'large' }";
    assert_reports(&format!("{KUBERNETES_APP}{keys}"), &files, "in one Secret");
}

#[test]
fn files_do_not_change_the_variables_of_a_pod() {
    let urls = |keys: &str| {
        let project = project(&format!("{KUBERNETES_APP}{keys}"), &[("a.ini", "a = 1")]);
        let output = project.run(&["render", "app/objects.yaml.j2", "--on", "n1"]);
        let lines = output.out.lines().filter(|line| line.contains("DATABASE_") || line.contains("REDIS_"));
        // Each run has another password, which also determines the next character in Base64.
        lines.map(|line| line.rsplit(')').next().unwrap()[1..].to_owned()).collect::<Vec<_>>()
    };
    let plain = urls("");
    assert_ne!(plain, [""; 0]);
    assert_eq!(urls("files = { '/etc/a.ini' = 'a.ini' }"), plain);
}

#[test]
fn a_mistake_in_a_compose_project_is_named() {
    for (service, expected) in [
        ("image: x\n    env_file: app.env", "the required variable ADMIN_PASSWORD has no value"),
        ("image: x\n    volumes: ['/var/lib/docker/appdata/wiki:/d']", "includes the writable mount"),
        ("build: { context: src, additional_contexts: { x: extra } }", "w/extra does not exist"),
        (
            "build: { context: src, additional_contexts: ['x=extra', 'y=docker-image://z'] }",
            "w/extra does not exist",
        ),
    ] {
        let compose = format!("services:\n  w:\n    {service}\n");
        let variables = ("w/app.env", "PASSWORD=${ADMIN_PASSWORD:?set it}");
        assert_reports(
            COMPOSE,
            &[("w/compose.yaml", &compose), variables, ("w/src/Dockerfile", "FROM x")],
            expected,
        );
    }
}

#[test]
fn values_with_which_k3s_cannot_work_are_refused() {
    for line in [
        "pod_cidr = '10.42.0.0/23'",
        "service_cidr = '10.43.0.0/29'",
        "nameservers = ['127.0.0.53']",
        "snapshot_retention = 0",
        "port = 65535",
    ] {
        assert_reports(&format!("[k3s]\n{line}"), &[], &format!("`k3s.{}`", line.split(' ').next().unwrap()));
    }
}

/// A pod's packets to another node have the address of its own node.
#[test]
fn a_port_of_kubernetes_that_admits_pods_admits_their_nodes() {
    let ports = Catalog::built_in().ports().filter(|port| port.from.contains(&AllowedClients::Pods));
    for port in ports.filter(|port| port.on.starts_with("k3s")) {
        assert!(port.from.contains(&AllowedClients::Role("k3s_node")), "{}", port.name);
    }
}

#[test]
fn a_template_that_exhausts_memory_is_named() {
    let doubling =
        "{% set n = namespace(s='x') %}{% for i in range(33) %}{% set n.s = n.s ~ n.s %}{% endfor %}";
    let playbook = "[playbook]\nname = 'mine'\ntitle = 'mine'\non = 'base'\n\
        [[step]]\nname = 'a'\nfile = { path = '/etc/a', template = 'mine.j2' }";
    let files = [("templates/mine.j2", doubling), ("playbooks/mine.toml", playbook)];
    let output = project("", &files).run(&["validate", "--json"]);
    assert_eq!(output.code, 1);
    assert!(
        output.out.contains("more than 256 MiB") && output.out.contains("templates/mine.j2"),
        "{}",
        output.out
    );
}

#[test]
fn a_key_is_explained_without_its_table() {
    assert!(project("", &[]).run(&["explain", "fast_failover"]).out.starts_with("postgres.fast_failover: "));
}
