//! The list of built-in inventory tables, and the components that they enable.

use std::collections::BTreeMap;

use crate::inventory::drift::{Drift, KnownDrift};
use crate::inventory::firewall::{Firewall, FirewallAllow, FirewallRestrict};
use crate::inventory::key::Key;
use crate::inventory::product::cloudflare::Cloudflare;
use crate::inventory::product::etcd::Etcd;
use crate::inventory::product::ingress::Ingress;
use crate::inventory::product::k3s::{K3s, K3sRegistry};
use crate::inventory::product::metallb::Metallb;
use crate::inventory::product::postgres::Postgres;
use crate::inventory::product::postgres::objects::{
    PostgresDatabase, PostgresGrant, PostgresHba, PostgresSchema, PostgresSlot, PostgresUser,
};
use crate::inventory::s3::S3;
use crate::inventory::table::{Table, optional, table};

use crate::inventory::cluster::{
    Cluster, Container, ExternalSecret, Network, Node, Pinned, Secrets, Site, Ssh, Truenas, Vip,
};

table! {
    /// All built-in tables, with their defaults.
    BuiltIn {
        /// cluster name and general settings
        cluster: Cluster;
        /// the LAN that the nodes share; with several sites, the LAN of the first site
        network: Network;
        /// one entry per additional site, each with its own LAN
        site: Vec<Site>;
        /// SSH connection settings
        ssh: Ssh = optional();
        /// storage of passwords and keys
        secrets: Secrets;
        /// one entry per node
        node: Vec<Node>;
        /// a NAS that joins the cluster as an additional node
        truenas: Truenas = optional();
        /// virtual IP addresses (VIPs) that fail over between nodes
        vip: Vip = optional();
        /// etcd, which Patroni uses to elect the PostgreSQL primary
        etcd: Etcd = optional();
        /// PostgreSQL, managed by Patroni
        postgres: Postgres = optional();
        /// S3 bucket for off-site copies of backups and snapshots
        s3: S3 = optional();
        /// Kubernetes (K3s)
        k3s: K3s = optional();
        /// load balancer addresses for Kubernetes services
        metallb: Metallb = optional();
        /// HTTPS ingress for Kubernetes
        ingress: Ingress = optional();
        /// Cloudflare Tunnel for access from the Internet
        cloudflare: Cloudflare = optional();
        /// firewall rules for incoming connections
        firewall: Firewall = optional();
        /// package version pins
        packages: Pinned = optional();
        /// known drift that `drift-check` ignores temporarily
        drift: Drift = optional();
        /// maximum number of nodes that work at once: `hosts` for all steps, or a limit that steps name
        limits: BTreeMap<String, u32>;
    }
}

macro_rules! built_in_tables {
    ($($path:literal => $table:ty,)+) => {
        /// The keys of every built-in table, in the order of the fields of [`BuiltIn`].
        pub(crate) const TABLES: &[(&str, &[Key])] = &[$(($path, <$table>::KEYS)),+];

        /// Returns the path and the default values of every built-in table.
        pub(crate) fn table_defaults() -> impl Iterator<Item = (String, serde_json::Value)> {
            [$(($path.to_owned(), serde_json::json!(<$table>::defaults()))),+].into_iter()
        }
    };
}

built_in_tables! {
    "cluster" => Cluster,
    "network" => Network,
    "site" => Site,
    "ssh" => Ssh,
    "secrets" => Secrets,
    "secrets.external" => ExternalSecret,
    "node" => Node,
    "node.container" => Container,
    "truenas" => Truenas,
    "vip" => Vip,
    "etcd" => Etcd,
    "postgres" => Postgres,
    "postgres.user" => PostgresUser,
    "postgres.database" => PostgresDatabase,
    "postgres.schema" => PostgresSchema,
    "postgres.grant" => PostgresGrant,
    "postgres.hba" => PostgresHba,
    "postgres.slot" => PostgresSlot,
    "s3" => S3,
    "k3s" => K3s,
    "k3s.registry" => K3sRegistry,
    "metallb" => Metallb,
    "ingress" => Ingress,
    "cloudflare" => Cloudflare,
    "firewall" => Firewall,
    "firewall.allow" => FirewallAllow,
    "firewall.restrict" => FirewallRestrict,
    "packages" => Pinned,
    "drift" => Drift,
    "drift.known" => KnownDrift,
}

/// A component's name, its table, and the condition that enables it.
pub(crate) type BuiltInComponent = (&'static str, &'static str, fn(&BuiltIn) -> bool);

pub(crate) const BUILT_IN_COMPONENTS: &[BuiltInComponent] = &[
    ("base", "cluster", |_| true),
    ("sshd", "ssh", |t| t.ssh.hardened),
    ("firewall", "firewall", |t| t.firewall.enabled.on()),
    ("pki", "postgres", |t| t.etcd.enabled.on() || t.postgres.enabled.on() || t.ingress.enabled.on()),
    ("etcd", "etcd", |t| t.etcd.enabled.on()),
    ("postgres", "postgres", |t| t.postgres.enabled.on()),
    ("patroni", "postgres", |t| t.postgres.enabled.on()),
    ("databases", "postgres", |t| t.postgres.enabled.on() && t.postgres.declares_objects()),
    ("keepalived", "vip", |t| !t.virtual_routers().is_empty()),
    ("k3s", "k3s", |t| t.k3s.enabled.on()),
    ("metallb", "metallb", |t| t.metallb.enabled.on()),
    ("ingress", "ingress", |t| t.ingress.enabled.on()),
    ("cloudflare", "cloudflare", |t| t.cloudflare.enabled.on()),
];

/// The playbooks that cannot have a namesake. Any file with such a name replaces the built-in playbook.
#[rustfmt::skip]
pub(crate) const RESERVED_PLAYBOOKS: &[&str] = &[
    "backup", "backup-repository", "base", "cert-manager", "cloudflare", "databases", "dns", "dumps",
    "etcd", "firewall", "haproxy", "ingress", "k3s", "k3s-address", "keepalived", "manifests",
    "metallb", "node_exporter", "patroni", "pgbouncer", "pihole", "pki", "postgres", "postgres_exporter",
    "public-certificate", "redis", "sentinel", "sshd", "timescaledb", "truenas",
];
