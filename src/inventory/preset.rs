//! Timing presets, and defaults that depend on another key. They are resolved before validation.

use std::net::Ipv4Addr;

use super::database::Preset;
use super::declared::{PostgresInstance, PostgresUser};
use super::model::BuiltIn;
use super::reader::Places;
use super::time_count::{Milliseconds, Seconds};
use super::value::Switch;
use super::{AddressRange, Cidr, SecretName};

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

/// Keys whose default [`resolve`] derives from another key, each paired with that source key.
pub(super) const TAKEN_FROM: &[(&str, &str)] = &[
    ("postgres.ttl", "postgres.preset"),
    ("postgres.loop_wait", "postgres.preset"),
    ("postgres.retry_timeout", "postgres.preset"),
    ("etcd.heartbeat_interval", "postgres.preset"),
    ("etcd.election_timeout", "postgres.preset"),
    ("etcd.enabled", "postgres.enabled"),
    ("postgres.allow", "network.subnet"),
    ("postgres.data", "postgres.version"),
    ("vip.virtual_router_id", "vip.database"),
    ("metallb.pool", "vip.ingress"),
    ("ingress.hostnames", "cloudflare.hostname"),
];

/// Fills in the defaults that depend on other keys, so that the model holds every effective value.
pub(super) fn resolve(tables: &mut BuiltIn, places: &Places) {
    resolve_database(tables, places);
    resolve_edge(tables);
}

fn resolve_database(tables: &mut BuiltIn, places: &Places) {
    let near = tables.near();
    let (postgres, etcd) = (&mut tables.postgres, &mut tables.etcd);
    let timing = postgres.preset.timing();
    postgres.ttl.get_or_insert(Seconds(timing.ttl));
    postgres.loop_wait.get_or_insert(Seconds(timing.loop_wait));
    postgres.retry_timeout.get_or_insert(Seconds(timing.retry_timeout));
    etcd.heartbeat_interval.get_or_insert(Milliseconds(timing.heartbeat_interval));
    etcd.election_timeout.get_or_insert(Milliseconds(timing.election_timeout));
    if !places.contains_key("etcd.enabled") {
        etcd.enabled = Switch(postgres.enabled.on());
    }
    if postgres.allow.is_empty() {
        postgres.allow = near;
    }
    for user in postgres.user.iter_mut().filter(|user| user.login && user.set_password) {
        user.password = user.password.take().or_else(|| Some(password_of(user)));
    }
    let data = format!("/var/lib/postgresql/{}/{}", postgres.version, tables.cluster.name);
    postgres.data.get_or_insert_with(|| data.as_str().into());
    if let (None, Some(vip)) = (tables.vip.virtual_router_id, tables.vip.database) {
        tables.vip.virtual_router_id = Some(u32::from(vip.octets()[3]));
    }
}

/// Returns the default secret name for a user's password.
pub(super) fn password_of(user: &PostgresUser) -> SecretName {
    let name = user.name.to_lowercase().replace('$', "-");
    let instance =
        if user.instance == PostgresInstance::Cluster { "postgres" } else { user.instance.as_str() };
    format!("secret://{instance}-{name}").as_str().into()
}

fn resolve_edge(tables: &mut BuiltIn) {
    if let (true, Some(vip)) = (tables.metallb.pool.is_empty(), tables.vip.ingress) {
        tables.metallb.pool.push(AddressRange::single(vip));
    }
    if tables.cloudflare.enabled.on() && tables.ingress.hostnames.is_empty() {
        tables.ingress.hostnames.push(tables.cloudflare.hostname.clone());
    }
    if tables.firewall.ssh_from.is_empty() {
        tables.firewall.ssh_from.push(Cidr::new(Ipv4Addr::UNSPECIFIED, 0));
    }
}
