//! A broad probe request that is shared by the probe tests and the fuzz targets.

use hacluster::facts::services::etcd::EtcdEndpoint;
use hacluster::facts::services::patroni::PatroniEndpoint;
use hacluster::facts::{LanNeeds, Needs};

/// Returns a probe request that covers most sections, including paths with special characters.
pub(crate) fn everything() -> Needs {
    let mut needs = Needs::default();
    for name in ["/etc/a b", "/etc/it's", r"/etc/x\x2dy"] {
        needs.add_file(name);
        needs.contents.insert(name.to_owned());
        needs.public_keys.insert(name.to_owned());
        needs.entries.insert(name.to_owned());
        needs.package_defaults.insert(name.to_owned());
        needs.checks.insert(format!("test -e '{name}'"));
        needs.queries.insert(format!("cat '{name}'"));
        needs.change_times.insert(name.to_owned());
    }
    for name in ["one", "two"] {
        needs.packages.insert(name.to_owned());
        needs.removals.insert(name.to_owned());
        needs.units.insert(format!("{name}.service"));
        needs.users.insert(name.to_owned());
        needs.groups.insert(name.to_owned());
        needs.sysctls.insert(format!("vm.{name}"));
        let endpoint = EtcdEndpoint {
            peer_url: String::new(),
            client_url: "https://127.0.0.1:2479".to_owned(),
            metrics_url: "http://127.0.0.1:2481".to_owned(),
            data: "/var/lib/the etcd".to_owned(),
            identity: "/etc/hacluster/client".to_owned(),
            ca: "/etc/hacluster/ca.crt".to_owned(),
        };
        needs.services.etcd.insert(name.to_owned(), endpoint);
    }
    needs.services.patroni = Some(PatroniEndpoint {
        url: "https://127.0.0.1:8008".to_owned(),
        ca: "/etc/patroni/ca.crt".to_owned(),
        data: "/var/lib/postgresql/17/main".to_owned(),
    });
    needs.lan = Some(LanNeeds { interface: "lo".to_owned(), addresses: vec!["127.0.0.1".to_owned()] });
    needs
}
