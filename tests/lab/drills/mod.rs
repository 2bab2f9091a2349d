//! The drills of the lab suite.
//!
//! Each module covers one subject and exports its `Drill` values, usually as `DRILLS`. A drill
//! declares the state that the hosts must start in (`start_state`) and whether it leaves them changed
//! (`modifies_hosts`). The runner prepares that state and calls the drill with a `Stage`. The drill
//! returns a one-line summary, or an error that explains the failure.
//!
//! No drill may depend on what another drill left behind, because any drill can be run alone.

mod adopt;
mod alter_system;
mod app_operations;
mod apps;
mod apt_lock;
mod restore_from_s3;
mod member_commands;
mod drill_command;
mod rotate_ca;
mod bookworm;
mod debian_testing;
mod ssh_setups;
mod boot_order;
mod busy_database;
mod s3_faults;
mod disruption_budget;
mod second_year;
mod fast_failover;
mod secret_canary;
mod public_address;
mod public_certificate;
mod cgroup_v2;
mod leased_hosts;
mod real_kernel;
mod scenario;
mod checks;
mod clients;
mod components;
mod confirmation;
mod consul_nomad;
mod partition;
mod daily_work;
mod data_disk;
mod data_stores;
mod database;
mod database_options;
mod databases;
mod destroyed;
mod dirty;
mod split_brain;
mod docs_nodes;
mod docs_quick_start;
mod docs_rented_servers;
mod docs_secrets;
mod drift;
mod drift_postgres;
mod drift_table;
mod drift_timer;
mod encryption;
mod faults;
mod rolling_degraded;
mod geodns;
mod growth;
mod hand_back;
mod host;
mod idempotent;
mod import;
mod inspection;
mod init;
mod install;
mod k3s;
mod k3s_bundled;
mod k3s_hardened;
mod k3s_availability;
mod k3s_ingress;
mod k3s_objects;
mod k3s_operations;
mod killed;
mod kubernetes_platform;
mod last_man_standing;
mod lock;
mod lockout;
mod main_design;
mod major_upgrade;
mod masked_copy;
mod mistakes;
mod online_upgrade;
mod members;
mod node_down;
mod node_outage;
mod patch;
mod pitr;
mod ports;
mod monitoring;
mod mount_point;
mod object_lock;
mod offsite;
mod outputs;
mod power;
mod promotion_hook;
mod prune;
mod file_rollback;
mod quorum_lost;
mod jump_host;
mod reachability;
mod readonly;
mod real_apps;
mod rebuilt;
mod recovery;
mod redis_standby;
mod regions;
mod rehearsal;
mod rejoin;
mod releases;
mod replica_pair;
mod reset;
mod restored;
mod rolled_back;
mod rolling;
mod rotate;
mod scanners;
mod secret_leaks;
mod secrets_recover;
mod selected;
mod sentinel;
mod clock_skew;
mod sites;
mod slots;
mod slow_node;
mod speed;
mod backup_copies;
mod backup_faults;
mod interrupted;
mod storm;
mod storm_faults;
mod address_conflicts;
mod switchover;
mod synchronous;
mod telemetry;
mod three_sites;
mod timescaledb;
mod diagnostics;
mod restore_tests;
mod truenas;
mod tuning;
mod two_servers;
mod unreachable;
mod updates;
mod url;
mod vagrant;
mod vendor_repository;
mod vip_provider;
mod year;
mod settings_rollback;
mod invalid_inventory;

use crate::fixture::StartState;
use crate::runner::Drill;

/// The recipes of the fixtures.
pub mod fixtures {
    pub use super::import::install_with_source;
    pub use super::k3s::install_kubernetes;
    pub use super::monitoring::install_monitoring;
    pub use super::recovery::enable_backups;
    pub use super::regions::install_regions;
    pub use super::restored::enable_bucket_backups;
    pub use super::second_year::install_pooled;
    pub use super::sentinel::enable_sentinel;
}

pub fn all() -> Vec<Drill> {
    [OTHERS.concat(), faults::drills(), MONITORED.concat()].concat()
}

/// Returns whether the drill installs its own platform with containers, which needs both cores.
pub fn runs_alone(drill: &Drill) -> bool {
    drill.start_state == StartState::FreshWithContainers
}

/// Returns whether the drill has monitoring or a bare Kubernetes. It tolerates a second lab, unless that is heavy too.
pub fn is_heavy(drill: &Drill) -> bool {
    drill.start_state == StartState::Kubernetes
        || MONITORED.iter().copied().flatten().any(|other| other.name == drill.name)
}

const MONITORED: &[&[Drill]] = &[
    data_stores::MONITORED,
    online_upgrade::MONITORED,
    monitoring::DRILLS,
    telemetry::DRILLS,
    vip_provider::DRILLS,
];

/// The first installation comes first, because the next drills can use its cluster. No other `apply` may come
/// between it and the check for idempotence.
const OTHERS: &[&[Drill]] = &[
    database::DRILLS,
    idempotent::DRILLS,
    address_conflicts::DRILLS,
    adopt::DRILLS,
    alter_system::DRILLS,
    apps::DRILLS,
    real_apps::DRILLS,
    app_operations::DRILLS,
    daily_work::DRILLS,
    node_down::DRILLS,
    slow_node::DRILLS,
    vagrant::DRILLS,
    real_kernel::DRILLS,
    apt_lock::DRILLS,
    backup_copies::DRILLS,
    backup_faults::DRILLS,
    bookworm::DRILLS,
    debian_testing::DRILLS,
    ssh_setups::DRILLS,
    boot_order::DRILLS,
    busy_database::DRILLS,
    cgroup_v2::DRILLS,
    clients::DRILLS,
    clock_skew::DRILLS,
    components::DRILLS,
    confirmation::DRILLS,
    consul_nomad::DRILLS,
    data_disk::DRILLS,
    data_stores::DRILLS,
    database_options::DRILLS,
    databases::DRILLS,
    destroyed::DRILLS,
    diagnostics::DRILLS,
    dirty::DRILLS,
    disruption_budget::DRILLS,
    docs_nodes::DRILLS,
    docs_quick_start::DRILLS,
    docs_rented_servers::DRILLS,
    docs_secrets::DRILLS,
    drift::DRILLS,
    drift_postgres::DRILLS,
    drift_table::DRILLS,
    drift_timer::DRILLS,
    drill_command::DRILLS,
    encryption::DRILLS,
    file_rollback::DRILLS,
    geodns::DRILLS,
    growth::DRILLS,
    hand_back::DRILLS,
    host::DRILLS,
    import::DRILLS,
    inspection::DRILLS,
    init::DRILLS,
    init::FRESH,
    init::PRODUCTION,
    install::DRILLS,
    interrupted::DRILLS,
    invalid_inventory::DRILLS,
    jump_host::DRILLS,
    k3s::DRILLS,
    k3s_availability::DRILLS,
    k3s_bundled::DRILLS,
    k3s_hardened::DRILLS,
    k3s_ingress::DRILLS,
    kubernetes_platform::DRILLS,
    main_design::DRILLS,
    k3s_objects::DRILLS,
    k3s_operations::DRILLS,
    killed::DRILLS,
    last_man_standing::DRILLS,
    leased_hosts::DRILLS,
    lock::DRILLS,
    lockout::DRILLS,
    major_upgrade::DRILLS,
    online_upgrade::DRILLS,
    masked_copy::DRILLS,
    mistakes::DRILLS,
    member_commands::DRILLS,
    members::DRILLS,
    mount_point::DRILLS,
    node_outage::DRILLS,
    public_address::DRILLS,
    object_lock::DRILLS,
    offsite::DRILLS,
    outputs::DRILLS,
    partition::DRILLS,
    patch::DRILLS,
    pitr::DRILLS,
    ports::DRILLS,
    power::DRILLS,
    promotion_hook::DRILLS,
    second_year::DRILLS,
    fast_failover::DRILLS,
    prune::DRILLS,
    public_certificate::DRILLS,
    quorum_lost::DRILLS,
    reachability::DRILLS,
    checks::DRILLS,
    readonly::DRILLS,
    rebuilt::DRILLS,
    recovery::DRILLS,
    redis_standby::DRILLS,
    regions::DRILLS,
    rehearsal::DRILLS,
    rejoin::DRILLS,
    replica_pair::DRILLS,
    reset::DRILLS,
    restore_from_s3::DRILLS,
    restored::DRILLS,
    rolled_back::DRILLS,
    rolling::DRILLS,
    rolling_degraded::DRILLS,
    rotate::DRILLS,
    rotate_ca::DRILLS,
    s3_faults::DRILLS,
    scanners::DRILLS,
    secret_canary::DRILLS,
    secret_leaks::DRILLS,
    secrets_recover::DRILLS,
    selected::DRILLS,
    sentinel::DRILLS,
    sentinel::start_guard::DRILLS,
    settings_rollback::DRILLS,
    sites::DRILLS,
    slots::DRILLS,
    speed::DRILLS,
    split_brain::DRILLS,
    storm::DRILLS,
    switchover::DRILLS,
    synchronous::DRILLS,
    three_sites::DRILLS,
    timescaledb::DRILLS,
    truenas::DRILLS,
    tuning::DRILLS,
    two_servers::DRILLS,
    unreachable::DRILLS,
    updates::DRILLS,
    url::DRILLS,
    vendor_repository::DRILLS,
    year::DRILLS,
];
