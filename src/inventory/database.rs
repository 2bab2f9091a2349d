//! Owns the tables about data: etcd, PostgreSQL.
//! Must not know how any of them is installed or checked.

use std::collections::BTreeMap;

use super::address::Cidr;
use super::choice::{Scalar, choice};
use super::declared::{Of, PostgresDatabase, PostgresGrant, PostgresHba, PostgresSlot, PostgresUser};
use super::major::Major;
use super::table::table;
use super::text::HostPath;
use super::value::Switch;

choice! {
    /// How fast a failure is noticed, against how much jitter is forgiven.
    Preset: "\"norm\" or \"fast\"" { Norm = "norm", Fast = "fast" }
    /// Whose packages of `PostgreSQL` and Patroni a host gets.
    Packages: "\"debian\" or \"pgdg\"" { Debian = "debian", Pgdg = "pgdg" }
    /// Where Patroni keeps its lock.
    Dcs: "\"etcd\"" { Etcd = "etcd" }
    /// How the standbys that must confirm a commit are chosen.
    SynchronousMode: "\"priority\" or \"quorum\"" { Priority = "priority", Quorum = "quorum" }
    /// Use of a hardware or software watchdog by Patroni.
    Watchdog: "\"automatic\", \"required\" or \"off\"" {
        Automatic = "automatic", Required = "required", Off = "off",
    }
}

table! {
    /// `[etcd]`: Patroni's own; K3s keeps another one on 2379-2382.
    Etcd {
        /// on when PostgreSQL is
        enabled: Switch;
        /// port for clients; the second member on the NAS takes 10 more
        client_port: u16 = 2479;
        /// port between members
        peer_port: u16 = 2480;
        /// port for metrics and health, plain HTTP
        metrics_port: u16 = 2481;
        /// milliseconds; by preset
        heartbeat_interval: Option<u32>;
        /// milliseconds; by preset
        election_timeout: Option<u32>;
        /// data directory; one below it per member
        data: HostPath = "/var/lib/etcd-patroni".into();
        /// votes of machines that are gone for a minute are taken out, so that more may go one after another
        last_man_standing: bool = false;
    }
}

table! {
    /// `[postgres]`
    Postgres {
        /// off without the table
        enabled: Switch;
        /// major version, 14 to 18
        version: Major = Major::default();
        /// "debian" for those of the host's own system, "pgdg" for the PostgreSQL project's repository
        packages: Packages = Packages::Debian;
        /// port of PostgreSQL
        port: u16 = 5432;
        /// port of Patroni's REST API
        rest_port: u16 = 8008;
        /// where the leader lock is kept
        dcs: Dcs = Dcs::Etcd;
        /// timing: "norm" forgives jitter, "fast" fails over sooner
        preset: Preset = Preset::Norm;
        /// seconds a leader lock lives; by preset
        ttl: Option<u32>;
        /// seconds between two looks of Patroni; by preset
        loop_wait: Option<u32>;
        /// seconds Patroni retries etcd and PostgreSQL; by preset
        retry_timeout: Option<u32>;
        /// a commit waits for a standby while one is available
        synchronous: bool = false;
        /// with `synchronous`: "priority" waits for the standbys that Patroni chose, "quorum" for the fastest ones
        synchronous_mode: SynchronousMode = SynchronousMode::Priority;
        /// with `synchronous`: commits block while no standby is available
        synchronous_mode_strict: bool = false;
        /// with `synchronous`: number of standbys that must confirm a commit
        synchronous_node_count: u32 = 1;
        /// bytes a member may lag and still become leader
        maximum_lag_on_failover: u64 = 33_554_432;
        /// connections, the same on every member
        max_connections: u32 = 100;
        /// further parameters of PostgreSQL
        parameters: BTreeMap<String, Scalar>;
        /// install and preload the TimescaleDB extension on every member; implied if a database declares it
        timescaledb: bool = false;
        /// networks that may connect; the LAN and pods by default
        allow: Vec<Cidr>;
        /// whether a watchdog resets a host whose Patroni hangs
        watchdog: Watchdog = Watchdog::Automatic;
        /// data directory; /var/lib/postgresql/VERSION/CLUSTER by default
        data: Option<HostPath>;
        /// roles that are made, and kept as they are declared
        user: Vec<PostgresUser>;
        /// databases that are made, and never dropped
        database: Vec<PostgresDatabase>;
        /// what users may do with databases that are not theirs
        grant: Vec<PostgresGrant>;
        /// who may connect from where, before the general rules
        hba: Vec<PostgresHba>;
        /// logical replication slots that a switchover keeps
        slot: Vec<PostgresSlot>;
    }
}

impl Postgres {
    /// Something inside of the cluster's own is declared.
    pub fn declares(&self) -> bool {
        let own = |of: Of| of == Of::Cluster;
        self.user.iter().any(|user| own(user.of))
            || self.database.iter().any(|database| own(database.of))
            || self.grant.iter().any(|grant| own(grant.of))
    }
}
