//! Tests of clusters with public addresses: the warnings, the firewall rules and `explain ports`.

use hacluster::inventory::{self, Catalog};
use serde_json::{Value, json};

use super::cli::TestProject;

const PUBLIC: &str = "203.0.113";
const OFF: &str = "[firewall]\nenabled = false";
const CLOSED: &str = "[firewall]\nadmin_from = []\nlan = 'nodes'\n";
const COOLIFY: &str = "[docker]\n[coolify]\n[[compose]]\nname = 'coolify'\nhost = 'node1'\n\
                       file = 'coolify/compose.yaml.j2'\ndirectories = ['/data/coolify']\n";

/// Returns an inventory of three nodes in `network`. An `N` in `node_keys` becomes the node's number.
fn cluster(network: &str, node_keys: &str, tables: &str) -> String {
    let node = format!("[[node]]\nname = 'nodeN'\naddress = '{network}.1N'\n{node_keys}\n");
    let nodes = ["1", "2", "3"].map(|number| node.replace('N', number)).concat();
    format!(
        "[cluster]\nname = 'shop'\n[network]\nsubnet = '{network}.0/24'\n{nodes}[postgres]\n[haproxy]\n{tables}"
    )
}

fn ports(project: &TestProject) -> Vec<Value> {
    let output = project.run(&["--json", "explain", "ports"]);
    assert_eq!(output.code, 0, "{}{}", output.out, output.err);
    let lines = output.out.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    lines.filter(|line| line["type"] == "port").collect()
}

fn rules(project: &TestProject) -> String {
    let output = project.run(&["render", "firewall/rules.nft.j2", "--on", "node1"]);
    assert_eq!(output.code, 0, "{}", output.err);
    output.out
}

#[test]
fn a_public_node_without_the_firewall_gets_a_warning() {
    let ssh_host = "ssh_host = '198.51.100.N'";
    for (network, node_keys, tables, expected) in [
        (PUBLIC, "", "", ""),
        (PUBLIC, "", OFF, "HAC-W490"),
        (PUBLIC, "roles = ['-firewall']", "", "HAC-W490"),
        ("172.32.0", "", OFF, "HAC-W490"),
        ("100.64.0", "", OFF, ""),
        ("10.0.0", "ssh_host = 'fd00::N'", OFF, ""),
        ("10.0.0", "ssh_host = '2001:db8::N'", OFF, "HAC-W490"),
        ("10.0.0", ssh_host, &format!("[wireguard]\n{OFF}"), "HAC-W490"),
    ] {
        let text = cluster(network, node_keys, &format!("{COOLIFY}{tables}"));
        let inventory = inventory::parse("cluster.toml", text.as_bytes()).unwrap();
        let codes = inventory.warnings().iter().map(|warning| warning.code);
        let mut codes: Vec<&str> = codes.filter(|code| code.starts_with("HAC-W49")).collect();
        codes.sort_unstable();
        assert_eq!(codes.join(" "), expected, "{text}");
    }
}

#[test]
fn only_ssh_is_open_to_anyone_by_default() {
    let services = format!("{COOLIFY}[k3s]\n[monitoring]\n[grafana]\nhosts = ['node1']\n");
    for (network, firewall) in [(PUBLIC, ""), (PUBLIC, "[firewall]"), (PUBLIC, CLOSED), ("10.0.0", "")] {
        let project = TestProject::new(&cluster(network, "", &format!("{services}{firewall}")));
        // Kubernetes forwards the ports of its services past the firewall.
        let is_forwarded = |port: &Value| [80, 443, 30000].iter().any(|number| port["port"] == *number);
        let is_open = |port: &Value| ["anyone", "unfiltered"].iter().any(|access| port["access"] == *access);
        let open = ports(&project).into_iter().filter(|port| is_open(port) && !is_forwarded(port));
        assert_eq!(open.map(|port| port["port"].as_u64().unwrap()).collect::<Vec<_>>(), [22], "{firewall}");
        let rules = rules(&project);
        assert_eq!(rules.contains("tcp dport != {"), firewall.is_empty(), "{rules}");
        assert_eq!(rules.contains(&format!("{network}.0/24")), network != PUBLIC, "{rules}");
    }
}

#[test]
fn coolify_is_published_only_to_listed_operators() {
    for (firewall, published) in
        [("", "\"127.0.0.1:8000:8080"), ("[firewall]\nadmin_from = ['10.0.0.7/32']", "\"8000:8080")]
    {
        let project = TestProject::new(&cluster("10.0.0", "", &format!("{COOLIFY}{firewall}")));
        assert_eq!(project.run(&["secrets", "init"]).code, 0);
        let file = project.run(&["render", "coolify/compose.yaml.j2", "--on", "node1"]);
        assert!(file.out.contains(published), "{}{}", file.out, file.err);
    }
}

#[test]
fn a_login_cannot_be_bypassed() {
    let tables = "[docker]\n[edge]\ncertificate = 'self-signed'\nhosts = ['node2']\n[backup]\nenabled = false\n[[route]]\nname = 'wiki'\n\
                  names = ['wiki.example.org']\nhosts = ['node1']\nport = 8080\nbasic_auth.ada = 'secret://ada'\n";
    let rules = rules(&TestProject::new(&cluster("10.0.0", "", tables)));
    for rule in ["ip saddr { 10.0.0.12 } tcp dport 8080 accept", "proto-dst { 10.0.0.11 . 8080 } reject"] {
        assert!(rules.contains(rule), "{rules}");
    }
    assert!(rules.lines().any(|line| line.contains("tcp dport != {") && line.contains(" 8080,")), "{rules}");
    let unfiltered = TestProject::new(&cluster("10.0.0", "", &format!("{tables}{OFF}"))).run(&["validate"]);
    assert!(unfiltered.code != 0 && unfiltered.err.contains("can bypass this login"), "{}", unfiltered.err);
}

#[test]
fn overlay_sources_are_admitted_only_on_the_overlay_interface() {
    for (overlay, interface) in [("wireguard", "wg-hacluster"), ("tailscale", "tailscale0")] {
        let tables = format!(
            "[{overlay}]\n[docker]\n[firewall]\ntrust = ['100.64.0.200/32', '192.0.2.0/24']\n\
             allow = [{{ port = 81, from = '100.64.0.128/25' }}]"
        );
        let rules = rules(&TestProject::new(&cluster("100.64.0", "ssh_host = '198.51.100.N'", &tables)));
        assert!(
            rules.contains("100.64.0.128/25") && rules.contains("  ip saddr { 192.0.2.0/24 }"),
            "{rules}"
        );
        for line in rules.lines() {
            assert_eq!(
                line.contains("100.64.0."),
                line.contains(&format!("iifname \"{interface}\"")),
                "{line}"
            );
        }
    }
}

#[test]
fn published_and_opened_ports_are_listed() {
    let tables = format!(
        "[docker]\n[[compose]]\nname = 'wiki'\nhost = 'node1'\nfile = 'wiki.yaml'\n{CLOSED}\
         allow = [{{ port = 7003 }}, {{ port = 7001, protocol = 'udp', from = '192.0.2.0/24', hosts = ['node2'] }}]"
    );
    let project = TestProject::new(&cluster(PUBLIC, "", &tables));
    let file = "services: {web: {image: 'wiki:1', ports: ['7000-7003:7000-7003', '127.0.0.1:7010:80']}}\n";
    std::fs::write(project.path().join("wiki.yaml"), file).unwrap();
    let own = ports(&project).into_iter().filter(|port| port["authentication"].is_null());
    let own: Value =
        own.map(|port| json!([port["port"], port["last_port"], port["access"], port["nodes"]])).collect();
    let expected = json!([
        [7003, 7003, "anyone", ["node2", "node3"]],
        [7003, 7003, "anyone", ["node1"]],
        [7001, 7001, "restricted", ["node2"]],
        [7000, 7002, "closed", ["node1"]],
        [7010, 7010, "loopback", ["node1"]],
    ]);
    assert_eq!(own, expected);
}

#[test]
fn without_a_firewall_no_port_is_shown_as_restricted() {
    let ports = ports(&TestProject::new(&cluster(PUBLIC, "", OFF)));
    assert_eq!(ports[0]["access"], "unfiltered");
    assert!(ports.iter().all(|port| port["access"] == "unfiltered" || port["access"] == "loopback"));
}

#[test]
fn the_guide_shows_the_output_of_explain_ports() {
    let output = TestProject::new(&cluster(PUBLIC, "", CLOSED)).run(&["explain", "ports"]);
    let guide =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/guides/firewall.md")).unwrap();
    assert!(output.code == 0 && guide.contains(&output.out), "{}{}", output.out, output.err);
}

#[test]
fn every_built_in_port_declares_its_authentication() {
    for rule in Catalog::built_in().ports() {
        assert!(rule.authentication.is_some(), "add `auth` to the port {}", rule.name);
    }
}
