//! The ports of the built-in components: which service listens where, and who may connect.
//!
//! This table is the source for the port conflict checks, the firewall rules, the port reference and the
//! port scan.

use crate::inventory::port_map::AllowedClients::{Clients, Lan, Operators, Pods, Role, SshUsers};
use crate::inventory::port_map::Number::{Application, Fixed, FixedIf, Key, Member, Setting, Ssh, Temporary};
use crate::inventory::port_map::{AllowedClients, PortRule, row};

const ETCD: AllowedClients = Role("etcd");
const PATRONI: AllowedClients = Role("patroni");
const K3S: AllowedClients = Role("k3s");
const K3S_NODE: AllowedClients = Role("k3s_node");
const METALLB: AllowedClients = Role("metallb");

const NONE: &str = "none";
const CERTIFICATE: &str = "client certificate";
const KUBERNETES: &str = "client certificate or token";

const fn local(service: &'static str, on: &'static str, port: u16) -> PortRule {
    row("local", service, on, "tcp").at(Fixed(port)).open(&[], "listens on 127.0.0.1").authenticated_by(NONE)
}

/// The built-in ports. K3s has no options to change the ports that are listed as fixed.
///
/// The service name of an open port is a comment in the firewall rules, so renaming it changes a file on
/// the nodes.
pub(crate) const PORT_MAP: &[PortRule] = &[
    row("ssh", "sshd", "base", "tcp")
        .at(Ssh)
        .open(&[SshUsers], "SSH access for operators and hacluster")
        .authenticated_by("SSH key, or a password if sshd allows it"),
    row("ntp", "chrony", "base", "udp")
        .at(Fixed(123))
        .open(&[Lan], "time synchronisation")
        .authenticated_by(NONE),
    row("local", "chrony's status", "base", "udp")
        .at(Fixed(323))
        .open(&[], "listens on 127.0.0.1")
        .authenticated_by(NONE),
    row("etcd-clients", "etcd's clients", "etcd", "tcp")
        .at(Member("etcd.client_port", |t| t.etcd.client_port))
        .open(
            &[ETCD, PATRONI, Role("docker")],
            "Patroni stores its leader lock in etcd, and applications their jobs' runs",
        )
        .authenticated_by("client certificate and etcd user"),
    row("etcd-peers", "etcd's peers", "etcd", "tcp")
        .at(Member("etcd.peer_port", |t| t.etcd.peer_port))
        .open(&[ETCD], "Raft traffic between members")
        .authenticated_by(CERTIFICATE),
    row("etcd-metrics", "etcd's metrics", "etcd", "tcp")
        .at(Member("etcd.metrics_port", |t| t.etcd.metrics_port))
        .open(&[], "listens on 127.0.0.1")
        .authenticated_by(NONE),
    row("postgres", "PostgreSQL", "postgres", "tcp")
        .at(Key("postgres.port", |t| Some(t.postgres.port)))
        .open(&[PATRONI, Clients], "client connections and streaming replication")
        .authenticated_by("password, or as in [[postgres.hba]]"),
    row("postgres-branches", "branches", "patroni", "tcp")
        .at(Temporary(15450, 15457, "backup"))
        .open(&[Role("docker"), Clients], "client connections to the branches that run on the node")
        .authenticated_by("the branch's own password"),
    row("patroni", "Patroni's REST API", "patroni", "tcp")
        .at(Key("postgres.rest_port", |t| Some(t.postgres.rest_port)))
        .open(
            &[PATRONI, Clients],
            "members and load balancers look up the primary; changes require a certificate and a password",
        )
        .authenticated_by("none to read; certificate and password to change"),
    row("vrrp", "keepalived", "keepalived", "vrrp")
        .at(Fixed(112))
        .open(&[Role("keepalived")], "election of the node that holds a VIP")
        .authenticated_by(NONE),
    row("edge-vrrp", "the edge's keepalived", "edge", "vrrp")
        .at(Key("vip.edge", |t| t.vip.edge.map(|_| 112)))
        .open(&[Role("edge")], "election of the node that holds the edge VIP")
        .authenticated_by(NONE),
    row("docker-apps", "applications", "docker", "tcp")
        .at(Application)
        .open(&[Role("edge"), Role("docker")], "the edge forwards requests; nodes agree on who runs a job")
        .authenticated_by("the application's own"),
    row("kubernetes", "the Kubernetes API", "k3s", "tcp")
        .at(Key("k3s.port", |t| Some(t.k3s.port)))
        .open(
            &[K3S_NODE, Role("monitoring"), Operators, Pods],
            "API access for nodes, probes, operators and pods",
        )
        .authenticated_by(KUBERNETES),
    row("k3s-etcd-clients", "K3s's etcd", "k3s", "tcp")
        .at(Fixed(2379))
        .open(&[K3S], "datastore access for K3s servers")
        .authenticated_by(CERTIFICATE),
    row("k3s-etcd-peers", "K3s's etcd", "k3s", "tcp")
        .at(Fixed(2380))
        .open(&[K3S], "Raft traffic between members")
        .authenticated_by(CERTIFICATE),
    row("k3s-etcd-metrics", "K3s's etcd", "k3s", "tcp")
        .at(Fixed(2381))
        .open(&[], "listens on 127.0.0.1")
        .authenticated_by(NONE),
    row("k3s-etcd-http", "K3s's etcd", "k3s", "tcp")
        .at(Fixed(2382))
        .open(&[], "listens on 127.0.0.1")
        .authenticated_by(CERTIFICATE),
    row("local", "kube-apiserver", "k3s", "tcp")
        .at(Key("k3s.port", |t| t.k3s.port.checked_add(1)))
        .open(&[], "listens on 127.0.0.1, one above `k3s.port`")
        .authenticated_by(KUBERNETES),
    local("K3s's API load balancer", "k3s_agent", 6444).authenticated_by(KUBERNETES),
    local("kube-controller-manager", "k3s", 10257).authenticated_by(KUBERNETES),
    local("cloud-controller-manager", "k3s", 10258).authenticated_by(KUBERNETES),
    local("kube-scheduler", "k3s", 10259).authenticated_by(KUBERNETES),
    local("containerd", "k3s_node", 10010).authenticated_by("single-use URL"),
    local("kubelet's health", "k3s_node", 10248),
    local("kube-proxy", "k3s_node", 10249),
    local("kube-proxy's health", "k3s_node", 10256),
    row("kubelet", "kubelet", "k3s_node", "tcp")
        .at(Fixed(10250))
        .open(&[K3S_NODE, Pods], "logs, exec, metrics")
        .authenticated_by(KUBERNETES),
    row("flannel", "flannel", "k3s_node", "udp")
        .at(Fixed(8472))
        .open(&[K3S_NODE], "pod traffic between nodes")
        .authenticated_by(NONE),
    row("metallb", "MetalLB", "metallb", "tcp")
        .at(Fixed(7946))
        .open(&[METALLB], "membership traffic between speakers")
        .authenticated_by("shared key"),
    row("metallb-udp", "MetalLB", "metallb", "udp")
        .at(Fixed(7946))
        .open(&[METALLB], "membership traffic between speakers")
        .authenticated_by("shared key"),
    row("metallb-metrics", "MetalLB's metrics", "metallb", "tcp")
        .at(Fixed(9120))
        .open(&[], "use `[[firewall.allow]]` to admit Prometheus")
        .authenticated_by("depends on MetalLB's manifest"),
    row("metallb-health", "MetalLB's health", "metallb", "tcp")
        .at(Fixed(17472))
        .open(&[], "probed only by the local node")
        .authenticated_by(NONE),
    row("metrics-gateway", "metrics gateway", "metrics_gateway", "tcp")
        .at(Setting("monitoring.gateway_port"))
        .open(&[Role("monitoring")], "Prometheus scrapes all metrics of the node with a client certificate")
        .authenticated_by(CERTIFICATE),
    row("local", "Alloy", "base", "tcp")
        .at(FixedIf(9431, "logs.store", "loki"))
        .open(&[], "listens on 127.0.0.1, if `logs.store` is \"loki\"")
        .authenticated_by(NONE),
    local("node exporter", "metrics_gateway", 19100),
    local("Redis exporter", "metrics_gateway", 19121),
    local("PgBouncer exporter", "metrics_gateway", 19127),
    local("PostgreSQL exporter", "metrics_gateway", 19187),
    local("TimescaleDB exporter", "metrics_gateway", 19188),
];

/// Returns true if a port is known to listen only on 127.0.0.1. Other ports without clients may listen on
/// every address.
pub(crate) fn is_loopback_only(rule: &PortRule) -> bool {
    rule.from.is_empty()
        && (rule.name == "local"
            || ["consul", "edge", "etcd", "k3s", "logs", "monitoring", "pgcat", "traces"].contains(&rule.on))
}
