//! The `[etcd]` table of the inventory.

use crate::inventory::table::table;
use crate::inventory::time_count::Milliseconds;
use crate::inventory::value::Switch;
use crate::inventory::value::text::HostPath;

table! {
    /// `[etcd]`: the etcd cluster for Patroni. K3s runs a separate one on ports 2379-2382.
    Etcd {
        /// enable the component; true if PostgreSQL is enabled
        enabled: Switch;
        /// client port; the second member on the NAS uses this port plus 10
        client_port: u16 = 2479;
        /// port for traffic between members
        peer_port: u16 = 2480;
        /// port for metrics and health checks, over plain HTTP
        metrics_port: u16 = 2481;
        /// heartbeat interval; the default depends on `postgres.preset`
        heartbeat_interval: Option<Milliseconds>;
        /// election timeout; the default depends on `postgres.preset`
        election_timeout: Option<Milliseconds>;
        /// data directory; each member uses a subdirectory
        data: HostPath = "/var/lib/etcd-patroni".into();
        /// evict members that are unreachable for a minute, so that quorum survives sequential failures
        last_man_standing: bool = false;
    }
}
