//! Tests of overlay networks and Proxmox containers.

use hacluster::inventory;
use hacluster::plan::graph::{Graph, GraphNode};
use hacluster::playbook::Phase;
use hacluster::playbook::expand::expand_outputs;
use hacluster::playbook::resource::Kind;

use super::Cluster;

/// Returns an inventory with two sites and one container, followed by `tables`.
pub(super) fn inventory_with(tables: &str) -> String {
    let nodes = r#"
        cluster = { name = "cold" }
        network = { subnet = "100.64.0.0/10" }
        node = [
            { name = "node1", address = "100.64.0.1", ssh_host = "192.168.1.11", site = "a", hypervisor = "pve", container = { id = 101 } },
            { name = "node2", address = "100.64.0.2", ssh_host = "192.168.1.12", site = "a", tags = ["proxmox"] },
            { name = "node3", address = "100.64.0.3", ssh_host = "2001:db8::3", site = "b" },
        ]
        proxmox = [{ name = "pve", address = "192.168.1.2", subnet = "192.168.1.0/24", gateway = "192.168.1.1", ostemplate = "local:vztmpl/a.tar" }]
    "#;
    format!("{nodes}{tables}")
}

pub(super) fn cluster_with(tables: &str) -> Cluster {
    let parsed = inventory::parse("cluster.toml", inventory_with(tables).as_bytes());
    Cluster::from_inventory(parsed.unwrap_or_else(|problems| panic!("{problems}")))
}

#[test]
fn nodes_use_private_endpoints_only_within_their_site() {
    let cluster = cluster_with("[wireguard.endpoints]\nnode1 = '203.0.113.7:4000'\nnode2 = 'none'");
    let endpoints = |host: &str| {
        let text = cluster.file_text(&format!("{host}/file:/etc/wireguard/wg-hacluster.conf"));
        text.lines().filter_map(|line| line.strip_prefix("Endpoint = ")).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(endpoints("node1"), "192.168.1.12:51820 [2001:db8::3]:51820");
    assert_eq!(endpoints("node2"), "192.168.1.11:51820 [2001:db8::3]:51820");
    assert_eq!(endpoints("node3"), "203.0.113.7:4000");
}

#[test]
fn the_edge_has_the_public_addresses_of_its_nodes() {
    let cluster = cluster_with(
        "[wireguard]\n[edge]\nhosts = ['node1', 'node2']\n[[route]]\nname = 'a'\nnames = ['a.example.org']\nupstreams = ['127.0.0.1:81']",
    );
    let outputs =
        expand_outputs(&cluster.playbooks, &cluster.inventory.context(), &cluster.renderer).unwrap();
    let addresses = outputs.iter().find(|output| output.name == "edge.addresses").unwrap();
    assert_eq!(addresses.render(&cluster.renderer, false).unwrap(), "192.168.1.11,192.168.1.12");
}

#[test]
fn the_peer_check_follows_all_nodes_but_requires_only_its_own() {
    let cluster = cluster_with("[wireguard]");
    let graph = Graph::build(&cluster.resources, &cluster.playbooks).unwrap();
    let resource = |node| match graph.dag[node] {
        GraphNode::Resource(at) => Some(&cluster.resources[at]),
        _ => None,
    };
    let is_check = |node: &_| resource(*node).is_some_and(|own| own.id == "node1/command:overlay-peers");
    let before = graph.predecessors(graph.order.iter().copied().find(is_check).unwrap());
    let mut hosts: Vec<_> =
        before.filter_map(|(node, edge)| Some((resource(node)?.host()?, edge.is_soft))).collect();
    hosts.sort_unstable();
    assert_eq!(hosts, [("node1", false), ("node2", true), ("node3", true)]);
}

#[test]
fn a_shared_package_is_installed_in_the_earliest_phase() {
    let cluster = cluster_with("[tailscale]\n[monitoring]\n[grafana]");
    let jq = cluster.resources.iter().find(|resource| resource.id == "node1/package:jq").unwrap();
    assert_eq!((jq.phase, &*jq.playbook), (Phase::Prepare, "tailscale"));
}

#[test]
fn a_hypervisor_has_only_its_containers() {
    let cluster = cluster_with("[wireguard]\n[firewall]");
    let own = cluster.resources.iter().filter(|own| own.playbook == "proxmox" || own.host() == Some("pve"));
    let ids: Vec<&str> = own.map(|resource| resource.id.as_str()).collect();
    assert_eq!(ids, ["pve/assert:proxmox-ve", "pve/assert:debian-13-supported", "pve/proxmox_container:101"]);
    assert!(!cluster.file_text("node1/file:/etc/chrony/conf.d/hacluster.conf").contains("192.168.1.2"));
}

#[test]
fn the_login_server_stays_one_shell_word() {
    let cluster = cluster_with("[tailscale]\nlogin_server = 'https://example.org/a&b'");
    let Kind::Command(login) = cluster.resolved_kind("node1/command:tailscale-login", |_| ()) else {
        panic!()
    };
    for command in [&login.run, login.unless.as_deref().unwrap()] {
        assert!(command.contains(" 'https://example.org/a&b'"), "{command}");
    }
}

/// Returns two nodes on a LAN with a VIP, whose firewall admits operators from one address, and `overlay`.
fn lan_with(overlay: &str) -> Cluster {
    let lan = r#"
        cluster = { name = "cold" }
        network = { subnet = "192.168.15.0/24" }
        node = [{ name = "node1", address = "192.168.15.101" }, { name = "node2", address = "192.168.15.102" }]
        vip = { database = "192.168.15.200" }
        postgres = {}
        monitoring = { hosts = ["node1"] }
        firewall = { ssh_from = ["192.168.15.1/32"], admin_from = [] }
    "#;
    let parsed = inventory::parse("cluster.toml", format!("{lan}{overlay}").as_bytes());
    Cluster::from_inventory(parsed.unwrap_or_else(|problems| panic!("{problems}")))
}

#[test]
fn a_management_overlay_opens_only_ssh_and_the_admin_pages() {
    for (table, interface, subnet) in
        [("wireguard", "wg-hacluster", "10.90.0.0/24"), ("tailscale", "tailscale0", "100.64.0.0/10")]
    {
        let cluster = lan_with(&format!("{table}.management_subnet = '{subnet}'"));
        let rules = cluster.file_text("node1/file:/etc/hacluster-firewall.nft");
        let start = format!("iifname \"{interface}\" ip saddr {{ {subnet} }} tcp dport ");
        let admitted = rules.lines().filter(|line| line.contains(subnet));
        let mut ports: Vec<_> =
            admitted.map(|line| line.trim().strip_prefix(&start)?.split(' ').next()).collect();
        ports.sort_unstable();
        assert_eq!(ports, [Some("22"), Some("9090"), Some("9093")], "{rules}");
        assert!(cluster.resources.iter().all(|own| own.playbook != table));
    }
}

#[test]
fn a_management_overlay_leaves_the_cluster_on_the_lan() {
    let cluster = lan_with("wireguard.management_subnet = '10.90.0.0/16'");
    let interface = cluster.file_text("node2/file:/etc/wireguard/wg-hacluster.interface");
    assert!(interface.contains("Address = 10.90.15.102/16\n"), "{interface}");
    assert!(!cluster.file_text("node2/file:/etc/wireguard/wg-hacluster.conf").contains("[Peer]"));
    let keepalived = "node2/file:/etc/keepalived/keepalived.conf";
    assert_eq!(cluster.file_text(keepalived), lan_with("").file_text(keepalived));
}

/// A failed step of an earlier phase would block every service of the node.
#[test]
fn the_login_of_a_management_tailnet_is_in_the_last_phase() {
    let cluster = lan_with("tailscale.management_subnet = '100.64.0.0/10'");
    let login = cluster.resources.iter().find(|own| own.id == "node1/command:tailscale-login").unwrap();
    assert_eq!(login.phase, Phase::Configure);
}
