//! The `[postgres]` table of the inventory, which also configures Patroni.
//!
//! `objects` has the nested tables for users, databases and the like, and `contents` turns them into
//! template variables. `existing` converts the settings of an existing cluster into these tables.
//! `server` derives the parameters and packages that all nodes share, and `sizing` collects the input
//! for those that depend on a node.

pub(crate) mod contents;
pub mod existing;
pub(crate) mod extensions;
pub(crate) mod locale;
pub mod objects;
pub(crate) mod percentage;
pub(crate) mod replication;
pub(crate) mod rotation;
pub(crate) mod server;
pub(crate) mod sizing;

use std::collections::BTreeMap;

use crate::inventory::table::table;
use crate::inventory::time_count::Seconds;
use crate::inventory::value::Switch;
use crate::inventory::value::address::Cidr;
use crate::inventory::value::choice::{Scalar, choice};
use crate::inventory::value::counts::Bytes;
use crate::inventory::value::major::Major;
use crate::inventory::value::text::{Capacity, DnsName, HostPath, SecretName, Text};
use objects::{
    PostgresDatabase, PostgresGrant, PostgresHba, PostgresInstance, PostgresSchema, PostgresSlot,
    PostgresUser,
};

choice! {
    /// A timing preset, which trades failure detection speed against tolerance of network jitter.
    Preset: "\"normal\" or \"fast\"" { Normal = "normal", Fast = "fast" }
    /// The workload for which `PostgreSQL` is sized.
    Tuning: "\"oltp\", \"analytics\" or \"off\"" { Oltp = "oltp", Analytics = "analytics", Off = "off" }
    /// The source of the `PostgreSQL` and Patroni packages.
    Packages: "\"debian\" or \"pgdg\"" { Debian = "debian", Pgdg = "pgdg" }
    /// The distributed configuration store (DCS) that holds Patroni's leader lock.
    Dcs: "\"etcd\"" { Etcd = "etcd" }
    /// How the standbys that must confirm a commit are chosen.
    SynchronousMode: "\"priority\" or \"quorum\"" { Priority = "priority", Quorum = "quorum" }
    /// Use of a hardware or software watchdog by Patroni.
    Watchdog: "\"automatic\", \"software\", \"required\" or \"off\"" {
        Automatic = "automatic", Software = "software", Required = "required", Off = "off",
    }
}

table! {
    /// `[postgres]`
    Postgres {
        /// enable the component; true if the table is present
        enabled: Switch;
        /// major version, 14 to 18
        version: Major = Major::default();
        /// package source: "debian" for the node's distribution, "pgdg" for the PostgreSQL project's
        /// repository
        packages: Packages = Packages::Debian;
        /// PostgreSQL port
        port: u16 = 5432;
        /// port of Patroni's REST API
        rest_port: u16 = 8008;
        /// distributed configuration store that holds Patroni's leader lock
        dcs: Dcs = Dcs::Etcd;
        /// timing preset: "normal" tolerates network jitter, "fast" fails over sooner
        preset: Preset = Preset::Normal;
        /// TTL of the leader lock; the default depends on `preset`
        ttl: Option<Seconds>;
        /// interval between runs of Patroni's HA loop; the default depends on `preset`
        loop_wait: Option<Seconds>;
        /// time for which Patroni retries etcd and PostgreSQL operations; the default depends on `preset`
        retry_timeout: Option<Seconds>;
        /// commits wait for a standby; true if a member can be one
        synchronous: bool = false;
        /// with `synchronous`: "quorum" waits for the fastest standbys, "priority" for those that Patroni chose; "quorum" from
        /// version 17 or with "pgdg", otherwise "priority"
        synchronous_mode: SynchronousMode = SynchronousMode::Priority;
        /// with `synchronous`: commits block while no standby is available; true if losing the standbys' nodes stops etcd anyway
        synchronous_mode_strict: bool = false;
        /// with `synchronous`: number of standbys that must confirm a commit; 2 with five etcd votes and four members, otherwise 1
        synchronous_node_count: u32 = 1;
        /// replace an unreachable primary within seconds instead of waiting for `ttl`; true with quorum commit and three etcd votes
        fast_failover: bool = false;
        /// with `fast_failover`: time without a response after which the primary counts as failed; 3 s, or 10 s
        /// across sites
        fast_failover_timeout: Option<Seconds>;
        /// maximum replication lag in bytes at which a replica can be promoted
        maximum_lag_on_failover: Bytes = Bytes(33_554_432);
        /// maximum number of connections; the same on every member
        max_connections: u32 = 100;
        /// size PostgreSQL for each node's hardware: "oltp" for many short queries, "analytics" for few large
        /// ones, or "off"
        tuning: Tuning = Tuning::Oltp;
        /// with `tuning`: memory budget of PostgreSQL on each node; by default, a share of the node's memory
        memory: Option<Capacity>;
        /// additional PostgreSQL parameters; memory sizes can be percentages of a node's memory, such as "25%"
        parameters: BTreeMap<String, Scalar>;
        /// packages by extension name, such as `{ hll = ["postgresql-VERSION-hll"] }`; well-known extensions
        /// need no entry
        extension_packages: BTreeMap<String, Vec<Text>>;
        /// install and preload the TimescaleDB extension on every member; implied if a database declares it
        timescaledb: bool = false;
        /// networks that may connect; defaults to the LAN and the pod network
        allow: Vec<Cidr>;
        /// additional names and addresses (SANs) for the certificates of PostgreSQL and its connection pooler
        tls_san: Vec<DnsName>;
        /// secret with the root certificates, in PEM format, of the CA that issues `tls_certificate`
        tls_ca: Option<SecretName>;
        /// secret with your own certificate for PostgreSQL and its pooler, followed by the intermediate certificates
        tls_certificate: Option<SecretName>;
        /// secret with the private key of `tls_certificate`
        tls_key: Option<SecretName>;
        /// allow a planned move of the primary although it empties unlogged tables that have rows
        discard_unlogged_tables: bool = false;
        /// whether a watchdog resets the node if Patroni hangs; "software" loads the kernel's own if there is no other;
        /// "software" with several members, otherwise "automatic"
        watchdog: Watchdog = Watchdog::Automatic;
        /// data directory; /var/lib/postgresql/VERSION/CLUSTER by default
        data: Option<HostPath>;
        /// roles to create and keep as declared
        user: Vec<PostgresUser>;
        /// databases to create; they are dropped only with `--allow-destroy`
        database: Vec<PostgresDatabase>;
        /// schemas to create in the declared databases
        schema: Vec<PostgresSchema>;
        /// privileges of users on databases that they do not own
        grant: Vec<PostgresGrant>;
        /// `pg_hba.conf` rules, placed before the default rules
        hba: Vec<PostgresHba>;
        /// replication slots that survive a switchover
        slot: Vec<PostgresSlot>;
    }
}

impl Postgres {
    pub fn is_tuned(&self) -> bool {
        self.tuning != Tuning::Off
    }

    /// Returns true if a user, database or grant is declared for the Patroni cluster.
    pub fn declares_objects(&self) -> bool {
        let is_cluster = |instance: PostgresInstance| instance == PostgresInstance::Cluster;
        self.user.iter().any(|user| is_cluster(user.instance))
            || self.database.iter().any(|database| is_cluster(database.instance))
            || self.grant.iter().any(|grant| is_cluster(grant.instance))
    }
}

/// The timing values of a preset, chosen from lab measurements. Patroni's are in seconds, etcd's in
/// milliseconds, and the VRRP interval is in hundredths of a second.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    pub ttl: u32,
    pub loop_wait: u32,
    pub retry_timeout: u32,
    pub heartbeat_interval: u32,
    pub election_timeout: u32,
    pub vrrp_advert: u32,
}

impl Preset {
    pub fn timing(self) -> Timing {
        match self {
            Self::Normal => Timing {
                ttl: 30,
                loop_wait: 5,
                retry_timeout: 10,
                heartbeat_interval: 200,
                election_timeout: 2000,
                vrrp_advert: 100,
            },
            Self::Fast => Timing {
                ttl: 20,
                loop_wait: 5,
                retry_timeout: 5,
                heartbeat_interval: 100,
                election_timeout: 1000,
                vrrp_advert: 30,
            },
        }
    }
}
