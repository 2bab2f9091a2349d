//! The linters of configuration files, by the value of a step's `lint` key.

use crate::component::{etcd, haproxy, k3s, keepalived, patroni, redis};
use crate::playbook::lint::{Lint, nftables, settings, sshd, systemd, yaml};

pub(super) const ALL: &[Lint] = &[
    Lint::new("etcd", |text, _| etcd::lint::check(text))
        .with_values(|text| Some(settings::values(&settings::parse_environment(text).0))),
    Lint::new("haproxy", |text, _| haproxy::lint::check(text)),
    Lint::new("keepalived", |text, _| keepalived::lint::check(text)),
    k3s::lint::KUBERNETES,
    Lint::new("nftables", nftables::check),
    Lint::new("patroni", |text, _| patroni::lint::check(text)).with_values(yaml::values),
    Lint::new("redis", |text, _| redis::lint::check(text)),
    Lint::new("sshd", sshd::check),
    Lint::new("systemd", |text, _| systemd::check(text)),
];
