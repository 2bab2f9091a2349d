//! Tests of the firewall rules that each host gets.

use hacluster::playbook::lint::{Lint, SshTarget};

use super::{Cluster, lab_with};

const RULES: &str = "file:/etc/hacluster-firewall.nft";

fn rules(cluster: &Cluster, host: &str) -> String {
    cluster.file_text(&format!("{host}/{RULES}"))
}

#[test]
fn node_rules_match_the_snapshot() {
    insta::assert_snapshot!(rules(&Cluster::lab(), "node2"), @r#"
    # Managed by hacluster. Incoming traffic is dropped unless a rule below accepts it.
    # The tables of other programs, such as Docker and K3s, are not changed.
    add table inet hacluster
    delete table inet hacluster

    table inet hacluster {
        # The TCP connections that were open when these rules were loaded: peer, peer's port, local port.
        set existing4 { type ipv4_addr . inet_service . inet_service; }
        set existing6 { type ipv6_addr . inet_service . inet_service; }

        chain input {
            type filter hook input priority filter; policy drop;
            iif lo accept
            ct state established,related accept
            tcp flags & (syn | ack) != syn ip saddr . tcp sport . tcp dport @existing4 accept
            tcp flags & (syn | ack) != syn ip6 saddr . tcp sport . tcp dport @existing6 accept
            ct state invalid drop
            # ICMP and ICMPv6, by protocol number because /etc/protocols may be missing.
            meta l4proto { 1, 58 } accept
            # Connection tracking does not match DHCPv6 replies, because the request is multicast.
            ip6 saddr fe80::/10 udp sport 547 udp dport 546 accept
            ip saddr { 192.168.15.0/24 } tcp dport 22 accept comment "sshd"
            ip saddr { 192.168.15.0/24 } udp dport 123 accept comment "chrony"
            ip saddr { 192.168.15.101, 192.168.15.102, 192.168.15.103, 192.168.15.50 } tcp dport 2479 accept comment "etcd's clients"
            ip saddr { 192.168.15.101, 192.168.15.102, 192.168.15.103, 192.168.15.50 } tcp dport 2480 accept comment "etcd's peers"
            ip saddr { 192.168.15.0/24, 192.168.15.101, 192.168.15.102, 192.168.15.103, 192.168.15.50 } tcp dport 5432 accept comment "PostgreSQL"
            ip saddr { 192.168.15.0/24, 192.168.15.101, 192.168.15.102, 192.168.15.103, 192.168.15.50 } tcp dport 8008 accept comment "Patroni's REST API"
            ip saddr { 192.168.15.101, 192.168.15.102, 192.168.15.103, 192.168.15.50 } meta l4proto 112 accept comment "keepalived"
            ip saddr { 192.168.15.0/24 } udp dport 53 accept comment "DNS"
            ip saddr { 192.168.15.0/24 } tcp dport 53 accept comment "DNS"
            # After this node has lost power, the others would retransmit for minutes, and keep their locks in the meantime.
            ip saddr { 192.168.15.101, 192.168.15.102, 192.168.15.103, 192.168.15.50 } tcp flags & syn == 0 reject with tcp reset
            # Drop broadcast and multicast packets without logging them.
            meta pkttype { broadcast, multicast } drop
            limit rate 6/minute burst 20 packets log prefix "hacluster drops: " level info
        }
    }
    "#);
}

/// The NAS has two etcd members and none of the K3s ports.
#[test]
fn the_nas_opens_only_the_ports_of_its_services() {
    let nas = rules(&Cluster::lab(), "nas");
    let ports = nas.lines().filter_map(|line| line.split(" dport ").nth(1)?.split(' ').next()?.parse().ok());
    let ports: Vec<u16> = ports.collect();
    assert_eq!(ports, [546, 22, 123, 2479, 2489, 2480, 2490, 5432, 8008]);
}

#[test]
fn custom_ports_are_opened_on_the_selected_hosts() {
    let with = "[firewall]\ntrust = [\"10.9.0.0/24\"]\nallow = [{ port = 8080, from = \"192.0.2.0/24\", hosts = [\"node1\"] }, \
                { port = 51820, protocol = \"udp\" }]\n";
    let cluster = lab_with("[firewall]\nssh_from = [\"192.168.15.0/24\"]\n", with);
    let own = |host: &str| -> Vec<String> {
        let text = rules(&cluster, host);
        let lines = text
            .lines()
            .map(str::trim)
            .filter(|l| ["8080", "51820", "trusted", "sshd"].iter().any(|w| l.contains(w)));
        lines.map(str::to_owned).collect()
    };
    let everywhere = [
        "ip saddr { 10.9.0.0/24 } accept comment \"trusted\"",
        "tcp dport 22 accept comment \"sshd\"",
        "udp dport 51820 accept",
    ];
    assert_eq!(own("node2"), everywhere);
    let mut node1 = everywhere.to_vec();
    node1.insert(2, "ip saddr { 192.0.2.0/24 } tcp dport 8080 accept");
    assert_eq!(own("node1"), node1);
}

/// TrueNAS hosts one of the members, but gets no firewall itself.
#[test]
fn truenas_itself_is_left_alone() {
    let address = "address      = \"192.168.15.50\"";
    let cluster = lab_with(address, "address = \"192.168.15.51\"\nruns_on = \"192.168.15.50\"");
    let of = |host: &str| cluster.resources.iter().filter(|r| r.id.starts_with(host)).count();
    assert!(of("nas/") > 40 && of("truenas/") >= 5, "{} {}", of("nas/"), of("truenas/"));
    for resource in cluster.resources.iter().filter(|r| r.id.starts_with("truenas/")) {
        assert_eq!(&*resource.playbook, "truenas", "{}", resource.id);
    }
    assert!(!rules(&cluster, "node1").contains("192.168.15.50"));
}

/// The linter must notice if a template drops the rule for hacluster's own SSH connection.
#[test]
fn rules_that_block_the_ssh_port_are_rejected() {
    let text = rules(&Cluster::lab(), "node1");
    let ssh_target = |port| SshTarget { address: "192.168.15.101".to_owned(), user: "root".to_owned(), port };
    let findings = |port| -> Vec<String> {
        Lint::named("nftables")
            .unwrap()
            .check(&text, &ssh_target(port))
            .into_iter()
            .map(|finding| finding.message)
            .collect()
    };
    assert_eq!(findings(22), Vec::<String>::new());
    insta::assert_snapshot!(findings(2222).join("\n"), @"chain input drops by default and does not accept hacluster's SSH port 2222");
}

/// The other hosts must admit a joining member first, but an unreachable host does not block the
/// join.
#[test]
fn etcd_members_wait_for_the_firewall_of_all_hosts() {
    let hosts = Cluster::lab().waits_for("node1/etcd_member:node1", "firewall");
    let expected = [("nas", true), ("node1", false), ("node2", true), ("node3", true)];
    assert_eq!(hosts, expected.map(|(host, soft)| (host.to_owned(), soft)));
}

/// Returns the rules of `host` that mention `port`, without their comments.
fn rules_for_port(cluster: &Cluster, host: &str, port: u16) -> Vec<String> {
    let text = rules(cluster, host);
    let matching = text.lines().filter(|line| line.contains(&format!(" {port} accept")));
    matching.map(|line| line.split(" accept").next().unwrap().trim().to_owned()).collect()
}

#[test]
fn published_ports_are_filtered_only_on_docker_nodes() {
    let with = "[docker]\nhosts = [\"node1\"]\n[[firewall.allow]]\nport = 8080\nfrom = \"192.0.2.0/24\"\n";
    let cluster = lab_with("[docker]\nenabled = false\n", with);
    let input = "ip saddr { 192.0.2.0/24 } tcp dport 8080";
    let published = "ip saddr { 192.0.2.0/24 } meta l4proto tcp ct status dnat ct original proto-dst 8080";
    assert_eq!(rules_for_port(&cluster, "node1", 8080), [input, published]);
    assert_eq!(rules_for_port(&cluster, "node2", 8080), [input]);
    assert!(!rules(&cluster, "node2").contains("hook forward"));
    assert!(rules_for_port(&cluster, "node1", 5432)[0].contains("172.17.0.0/16"));
}

#[test]
fn a_restricted_port_admits_only_its_own_nodes_and_the_listed_sources() {
    let with = "[docker]\nhosts = [\"node3\"]\n\
                [[firewall.restrict]]\nport = 6379\nnodes = [\"@docker\"]\nnetworks = [\"192.0.2.0/24\"]\n";
    let cluster = lab_with("[docker]\nenabled = false\n", with);
    let sources = "172.17.0.0/16, 192.0.2.0/24, 192.168.15.101, 192.168.15.103";
    assert_eq!(rules_for_port(&cluster, "node1", 6379), [format!("ip saddr {{ {sources} }} tcp dport 6379")]);
}
