//! Tests of the connections between nodes, the overall state and the summary lines of `status`.
//!
//! The files in `firewalls/` are the output of `iptables-save` and `nft --json` on Debian 13.

use std::collections::BTreeMap;
use std::fs;
use std::net::{TcpListener, UdpSocket};
use std::process::Command;

use serde_json::json;

use super::status::{FactsByHost, INVENTORY, UnreachableHosts, observed};
use super::{fake_host, fake_probers, load_workspace};
use crate::component::redis::status::report_query;
use crate::component::sentinel::status::replication_query;
use crate::facts::{Fact, Facts, UnitFact};
use crate::health::reachability::endpoint::{LISTENERS_QUERY, endpoints};
use crate::health::reachability::firewall::{Packet, QUERIES, blocking_firewalls};
use crate::health::reachability::{CONNECT_PROGRAM, check};
use crate::health::{complete_status, group_needs};
use crate::plan::ObservedState;
use crate::report::status::ClusterStatus;
use crate::report::ui::OutputStyle;
use crate::workspace::Workspace;

const UFW: &str = include_str!("firewalls/ufw.txt");
const SENTINEL: &str = "[redis]\nhosts = [\"n1\", \"n2\", \"n3\"]\npersistence = \"1s\"\n[sentinel]\n";

fn workspace_with(tables: &str) -> Workspace {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("cluster.toml");
    fs::write(&file, format!("{INVENTORY}{tables}")).unwrap();
    load_workspace(file)
}

/// Returns the output of `ss` for the given local addresses.
fn listeners(sockets: &str) -> String {
    sockets.split(' ').map(|socket| format!("LISTEN 0      128    {socket}   0.0.0.0:*\n")).collect()
}

/// Returns three healthy hosts that listen on `sockets`, after `change` has modified them.
fn running(
    workspace: &Workspace,
    sockets: &str,
    change: impl Fn(&mut FactsByHost, &mut UnreachableHosts),
) -> ObservedState {
    let needs = group_needs(workspace);
    observed(|all, unreachable| {
        for (host, facts) in all.iter_mut() {
            let (needs, unit) = (&needs[host], UnitFact { active: "active".into(), ..UnitFact::default() });
            assert!(needs.queries.contains(LISTENERS_QUERY));
            facts.ledger = Some(String::new());
            facts.query_outputs.insert(LISTENERS_QUERY.to_owned(), Fact::Present(listeners(sockets)));
            facts.units.extend(needs.units.iter().map(|name| (name.clone(), Fact::Present(unit.clone()))));
            facts.checks.extend(needs.checks.iter().map(|text| (text.clone(), Fact::Present(0))));
        }
        change(all, unreachable);
    })
}

fn remove(host: &str, all: &mut FactsByHost, unreachable: &mut UnreachableHosts) {
    all.remove(host);
    unreachable.insert(host.to_owned(), "no response".to_owned().into());
}

/// Returns the connections that `status` makes, each as the address and the connecting nodes.
fn connections(workspace: &Workspace, observed: &ObservedState) -> Vec<String> {
    let planned = endpoints(workspace, observed).into_iter().map(|endpoint| {
        let sources: Vec<&str> = endpoint.sources.iter().map(|host| host.name.as_str()).collect();
        format!("{} {}", endpoint.target(), sources.join(","))
    });
    planned.collect()
}

#[test]
fn running_services_are_tested_at_the_node_address_and_the_vip() {
    let workspace = workspace_with("[node_exporter]\n");
    // SSH, a port that is only used locally and an undeclared port are not tested.
    let found = running(&workspace, "0.0.0.0:22 127.0.0.1:2481 *:7 0.0.0.0:5432 *:9100", |_, _| ());
    let expected = [
        "10.0.0.11:5432 n2,n3",
        "10.0.0.200:5432 n2,n3",
        "10.0.0.11:9100 n2,n3",
        "10.0.0.12:5432 n3,n1",
        "10.0.0.12:9100 n3,n1",
        "10.0.0.13:5432 n1,n2",
        "10.0.0.13:9100 n1,n2",
    ];
    assert_eq!(connections(&workspace, &found), expected);
}

#[test]
fn only_reachable_and_admitted_nodes_take_part() {
    let workspace = workspace_with(
        "allow = [\"10.0.0.12/32\"]\n[[postgres.user]]\nname = \"app\"\n[firewall]\n[pgbouncer]\n",
    );
    let pool = running(&workspace, "0.0.0.0:6432", |_, _| ());
    assert_eq!(
        connections(&workspace, &pool),
        ["10.0.0.11:6432 n2", "10.0.0.200:6432 n2", "10.0.0.13:6432 n2"]
    );
    let without_n1 = running(&workspace, "0.0.0.0:5432", |all, lost| remove("n1", all, lost));
    assert_eq!(connections(&workspace, &without_n1), ["10.0.0.12:5432 n3", "10.0.0.13:5432 n2"]);
    let alone = running(&workspace, "0.0.0.0:5432", |all, lost| {
        remove("n2", all, lost);
        all.get_mut("n3").unwrap().ledger = None;
    });
    assert_eq!(connections(&workspace, &alone), [""; 0]);
}

/// Returns the status if connections to PostgreSQL time out where `is_blocked(source, address)` is true. The
/// targets then report the rules of ufw, and that they listen on `sockets`.
async fn status_with(sockets: &str, is_blocked: impl Fn(&str, &str) -> bool) -> ClusterStatus {
    let host = |name: &'static str| {
        let results = ["10.0.0.11", "10.0.0.12", "10.0.0.13", "10.0.0.200"].map(|address| {
            format!(
                "{address}:5432 {}\n",
                if is_blocked(name, address) { "connection timed out" } else { "open" }
            )
        });
        // The connecting probe reads the first item, and the diagnosis reads the others.
        let items = [results.concat(), UFW.to_owned(), String::new(), listeners(sockets)];
        let frame = |(index, text)| format!("NONCE item {index}\n{text}\nNONCE done 0\n");
        (name, fake_host(&[("asks", &items.iter().enumerate().map(frame).collect::<String>())]))
    };
    let workspace = workspace_with("");
    let found = running(&workspace, "0.0.0.0:5432", |_, _| ());
    let probers = fake_probers(&["n1", "n2", "n3"].map(host));
    complete_status(&workspace, &found, check(&workspace, &probers.ok, &found).await)
}

#[tokio::test]
async fn a_blocked_port_is_reported_with_its_cause() {
    let replica = |_: &str, address: &str| address == "10.0.0.13";
    let status = status_with("0.0.0.0:5432", replica).await;
    assert_eq!(
        status.problems,
        ["other nodes cannot connect to n3 on port 5432 (postgres): blocked by ufw on n3"]
    );
    let record = status.json();
    assert_eq!((&record["state"], &record["members"][2]["healthy"]), (&"degraded".into(), &false.into()));
    assert_eq!(record["endpoints"][3]["blocked_by"], json!(["ufw"]));
    assert!(status_with("127.0.0.1:5432", replica).await.endpoints[3].loopback_only);
    let primary = status_with("0.0.0.0:5432", |_, address| address == "10.0.0.11").await.json();
    assert_eq!([&primary["state"], &primary["outages"][0]], ["down", "postgres"]);
}

#[tokio::test]
async fn a_failure_that_is_not_the_fault_of_the_target_is_no_problem() {
    let one_source_cut_off = status_with("0.0.0.0:5432", |source, _| source == "n2").await;
    assert_eq!(
        (one_source_cut_off.endpoints.len(), &one_source_cut_off.json()["state"]),
        (4, &json!("healthy"))
    );
    let stopped_in_the_meantime = status_with("0.0.0.0:22", |_, address| address == "10.0.0.13").await;
    assert_eq!(stopped_in_the_meantime.problems, [""; 0]);
}

#[test]
fn the_firewall_that_blocks_a_port_is_named() {
    let [nftables, iptables, legacy] = QUERIES;
    let (ufw_deny, firewalld) =
        (include_str!("firewalls/ufw-deny.txt"), include_str!("firewalls/firewalld.json"));
    let (own_iptables, own_nftables) =
        (include_str!("firewalls/iptables.txt"), include_str!("firewalls/nftables.json"));
    // Each ruleset blocks port 5432 and admits port 22.
    for (query, rules, name) in [
        (iptables, UFW, "ufw"),
        (iptables, ufw_deny, "ufw"),
        (legacy, own_iptables, "iptables chain `databases`"),
        (nftables, firewalld, "firewalld"),
        (nftables, own_nftables, "nftables chain `inet office input`"),
    ] {
        let query_outputs = BTreeMap::from([(query.to_owned(), Fact::Present(rules.to_owned()))]);
        let facts = Facts { query_outputs, ..Facts::default() };
        let blockers = |port| {
            blocking_firewalls(&facts, Packet { source: [10, 0, 0, 11].into(), port, protocol: "tcp" })
        };
        assert_eq!((blockers(5432), blockers(22)), (vec![name.to_owned()], Vec::new()));
    }
}

#[test]
fn a_test_connection_never_reaches_the_service() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let open = listener.local_addr().unwrap().to_string();
    // The listener holds this port, but on another loopback address.
    let closed = open.replace("127.0.0.1", "127.0.0.2");
    let mut perl = Command::new("perl");
    let output =
        perl.env("LC_ALL", "C").args(["-e", CONNECT_PROGRAM, "127.0.0.1", "5", &open, &closed]).output();
    let stdout = String::from_utf8(output.unwrap().stdout).unwrap();
    let mut lines: Vec<&str> = stdout.lines().collect();
    lines.sort_unstable();
    assert_eq!(lines, [format!("{open} open"), format!("{closed} connection refused")]);
    listener.set_nonblocking(true).unwrap();
    assert!(listener.accept().is_err());
}

#[test]
fn a_dns_server_must_respond_over_udp_and_a_lost_query_is_repeated() {
    let workspace = workspace_with(
        "[dns]\nresolver = \"dnsmasq\"\nhosts = [\"n1\"]\nrecords = { \"a.lan\" = \"10.0.0.9\" }\n",
    );
    let found = running(&workspace, "0.0.0.0:53", |_, _| ());
    assert_eq!(connections(&workspace, &found), ["10.0.0.11:53/udp n2,n3", "10.0.0.11:53 n2,n3"]);

    let [server, silent] = [(); 2].map(|()| UdpSocket::bind("127.0.0.1:0").unwrap());
    let [open, blocked] = [&server, &silent].map(|socket| format!("{}/udp", socket.local_addr().unwrap()));
    std::thread::spawn(move || {
        let [_, (_, client)] = [(); 2].map(|()| server.recv_from(&mut [0; 512]).unwrap());
        server.send_to(b"response", client).unwrap();
    });
    let output =
        Command::new("perl").args(["-e", CONNECT_PROGRAM, "127.0.0.1", "3", &open, &blocked]).output();
    let stdout = String::from_utf8(output.unwrap().stdout).unwrap();
    assert_eq!(stdout, format!("{open} open\n{blocked} connection timed out\n"));
}

#[test]
fn the_ingress_vip_is_tested_from_nodes_outside_kubernetes() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("cluster.toml");
    let inventory = INVENTORY
        .replace("[vip]", "[vip]\ningress = \"10.0.0.100\"")
        .replace("[etcd]", "[etcd]\nclient_port = 2479");
    fs::write(&file, inventory + "[k3s]\n[metallb]\n[ingress]\nhostnames = [\"a.example.org\"]\n").unwrap();
    let mut workspace = load_workspace(file);
    let mut found = running(&workspace, "0.0.0.0:22", |_, _| ());
    found.view.services.kubernetes.announcers = Some(["n1".to_owned()].into());
    assert_eq!(connections(&workspace, &found), [""; 0]);
    workspace.cluster.hosts[2].roles.retain(|role| !role.starts_with("k3s"));
    assert_eq!(connections(&workspace, &found), ["10.0.0.100:443 n3"]);
}

#[test]
fn the_redis_standby_is_assessed() {
    let workspace =
        workspace_with("[redis]\nhosts = [\"n1\", \"n2\"]\npersistence = \"1s\"\nstandby = true\n");
    for (reports, expected) in [
        (["slave 2 up master", "master 2 up slave"], json!(["n2", true, "healthy"])),
        (["slave 2 up master", ""], json!(["n2", true, "healthy"])),
        (["master 2 down slave", "slave 2 down master"], json!(["n1", false, "degraded"])),
        (["master 3 down master", "master 3 down master"], json!([null, null, "degraded"])),
        (["", "slave 2 up none"], json!([null, null, "down"])),
    ] {
        let found = running(&workspace, "0.0.0.0:6379", |all, _| {
            for (facts, report) in all.values_mut().zip(reports) {
                facts.query_outputs.insert(report_query(), Fact::Present(report.to_owned()));
            }
        });
        let record = complete_status(&workspace, &found, Vec::new()).json();
        let actual =
            json!([record["redis_primary"], record["redis_standby"]["replicating"], record["state"]]);
        assert_eq!(actual, expected, "{reports:?}");
    }
}

fn stop(host: &str, unit: &str, all: &mut FactsByHost) {
    let failed = UnitFact { active: "failed".into(), ..UnitFact::default() };
    assert!(all.get_mut(host).unwrap().units.insert(unit.to_owned(), Fact::Present(failed)).is_some());
}

#[test]
fn the_state_is_down_only_if_clients_cannot_use_a_service() {
    let workspace = workspace_with("[redis]\nhosts = [\"n2\", \"n3\"]\n[node_exporter]\nhosts = [\"n1\"]\n");
    let state = |change: fn(&mut FactsByHost, &mut UnreachableHosts)| {
        let found = running(&workspace, "0.0.0.0:6379", change);
        let record = complete_status(&workspace, &found, Vec::new()).json();
        json!([record["state"], record["outages"]])
    };
    assert_eq!(state(|_, _| ()), json!(["healthy", []]));
    assert_eq!(state(|all, lost| remove("n3", all, lost)), json!(["unknown", []]));
    assert_eq!(state(|all, _| stop("n2", "redis-server.service", all)), json!(["degraded", []]));
    assert_eq!(state(|all, _| stop("n1", "prometheus-node-exporter.service", all)), json!(["degraded", []]));
    let no_redis = state(|all, _| {
        stop("n2", "redis-server.service", all);
        stop("n3", "redis-server.service", all);
    });
    assert_eq!(no_redis, json!(["down", ["redis"]]));
    let no_vip = state(|all, _| all.get_mut("n1").unwrap().identity.interfaces.clear());
    assert_eq!(no_vip, json!(["down", ["vip.database"]]));
    let no_primary = state(|all, _| {
        let Some(Fact::Present(patroni)) = &mut all.get_mut("n1").unwrap().services.patroni else { panic!() };
        patroni.member.as_mut().unwrap()["state"] = json!("stopped");
    });
    assert_eq!(no_primary, json!(["down", ["postgres"]]));
}

#[test]
fn the_redis_primary_is_shown() {
    let workspace = workspace_with(SENTINEL);
    let query = replication_query(&workspace.inventory).unwrap();
    assert!(group_needs(&workspace)["n3"].queries.contains(&query));
    let primary = |responses: [&str; 3]| {
        let found = running(&workspace, "0.0.0.0:6379", |all, _| {
            for (facts, info) in all.values_mut().zip(responses) {
                facts
                    .query_outputs
                    .insert(query.clone(), Fact::Present(format!("OK\n# Replication\r\n{info}")));
            }
        });
        let record = complete_status(&workspace, &found, Vec::new()).json();
        json!([record["redis_primary"], record["state"]])
    };
    let (master, replica) =
        ("role:master\r\n", "role:slave\r\nmaster_host:10.0.0.12\r\nmaster_link_status:up\r\n");
    let orphan = replica.replace(":up", ":down");
    assert_eq!(primary([replica, master, replica]), json!(["n2", "healthy"]));
    assert_eq!(primary([replica, "", replica]), json!(["n2", "healthy"]));
    assert_eq!(primary([master, master, replica]), json!([null, "degraded"]));
    assert_eq!(primary([&orphan, "", &orphan]), json!([null, "down"]));
    assert_eq!(replication_query(&workspace_with("[redis]\n").inventory), None);
}

#[test]
fn summary_lines_are_aligned_and_count_nodes() {
    let workspace = workspace_with("[postgres_exporter]\n[backup]\nhost = \"n3\"\n");
    let status = complete_status(&workspace, &running(&workspace, "*:9187", |_, _| ()), Vec::new());
    assert!(status.services.iter().filter(|service| service.component == "backup").count() > 3);
    let text = status.text(OutputStyle::default());
    for line in
        ["Patroni leader    n1", "postgres_exporter 3 of 3 healthy", "backup            3 of 3 healthy"]
    {
        assert!(text.lines().any(|printed| printed == line), "{line:?} is missing from:\n{text}");
    }
}
