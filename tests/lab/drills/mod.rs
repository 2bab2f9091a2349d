//! The drills of the lab suite, and the order in which they run.
//!
//! Each module covers one subject and exports its `Drill` values, usually as `DRILLS`. A drill
//! declares the state that the hosts must start in (`ground`) and whether it leaves them changed
//! (`disturbs`). The runner prepares that state and calls the drill with a `Stage`. The drill
//! returns a one-line summary, or an error that explains the failure.
//!
//! The drills are divided into two lanes. A lane is a sequence of drills with its own lab, and a
//! full run executes both lanes in parallel. `LAST` runs at the end of each lane.
//!
//! No drill may depend on what another drill left behind, because any drill can be run alone. The
//! order only reduces how often the cluster has to be rebuilt.

mod adopt;
mod alter_system;
mod apps;
mod apt_lock;
mod restore_from_s3;
mod member_commands;
mod drill_command;
mod rotate_ca;
mod bookworm;
mod boot_order;
mod s3_faults;
mod disruption_budget;
mod secret_canary;
mod public_certificate;
mod clients;
mod components;
mod confirmation;
mod consul_nomad;
mod partition;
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
mod docs_secrets;
mod drift;
mod drift_postgres;
mod drift_table;
mod drift_timer;
mod faults;
mod rolling_degraded;
mod geodns;
mod growth;
mod hand_back;
mod host;
mod idempotent;
mod import;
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
mod last_man_standing;
mod lock;
mod lockout;
mod major_upgrade;
mod members;
mod node_outage;
mod patch;
mod pitr;
mod ports;
mod monitoring;
mod mount_point;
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
mod rebuilt;
mod recovery;
mod redis_standby;
mod regions;
mod rehearsal;
mod rejoin;
mod releases;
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
mod vendor_repository;
mod settings_rollback;
mod invalid_inventory;

use crate::runner::Drill;

/// Returns the two lanes (sequences of drills that run in parallel), which take about the same
/// time.
pub fn lanes() -> [Vec<Drill>; 2] {
    [[FIRST_LANE.concat(), faults::drills()].concat(), SECOND_LANE.concat()]
}

/// The drills that run last in each lab, because they inspect the output of all earlier drills.
pub const LAST: &[Drill] = secret_leaks::DRILLS;

/// The drills of the first of the two parallel labs. The first apply needs fresh hosts, so it
/// comes first.
const FIRST_LANE: &[&[Drill]] = &[
    database::DRILLS,
    idempotent::DRILLS,
    readonly::DRILLS,
    releases::JSON,
    invalid_inventory::DRILLS,
    init::DRILLS,
    speed::DRILLS,
    drift::DRILLS,
    drift_postgres::DRILLS,
    drift_table::DRILLS,
    unreachable::DRILLS,
    selected::DRILLS,
    lock::DRILLS,
    clock_skew::DRILLS,
    rebuilt::DRILLS,
    ports::DRILLS,
    reachability::DRILLS,
    interrupted::DRILLS,
    jump_host::DRILLS,
    apt_lock::DRILLS,
    scanners::DRILLS,
    split_brain::DRILLS,
    diagnostics::DRILLS,
    secret_canary::DRILLS,
    components::DRILLS,
    clients::DRILLS,
    disruption_budget::DRILLS,
    outputs::DRILLS,
    sentinel::DRILLS,
    sentinel::start_guard::DRILLS,
    synchronous::DRILLS,
    mount_point::DRILLS,
    rolling::DRILLS,
    switchover::DRILLS,
    rejoin::DRILLS,
];

/// The drills of the second of the two parallel labs. Drills that need fresh hosts come first,
/// because any drill after one of them has to rebuild the cluster.
const SECOND_LANE: &[&[Drill]] = &[
    reset::DRILLS,
    init::FRESH,
    install::DRILLS,
    docs_quick_start::DRILLS,
    releases::UPGRADES,
    adopt::DRILLS,
    import::DRILLS,
    major_upgrade::DRILLS,
    tuning::DRILLS,
    growth::DRILLS,
    two_servers::DRILLS,
    bookworm::DRILLS,
    k3s_objects::DRILLS,
    k3s::DRILLS,
    k3s_bundled::DRILLS,
    k3s_hardened::DRILLS,
    k3s_availability::DRILLS,
    k3s_ingress::DRILLS,
    k3s_operations::DRILLS,
    apps::DRILLS,
    consul_nomad::DRILLS,
    url::DRILLS,
    public_certificate::DRILLS,
    truenas::DRILLS,
    sites::DRILLS,
    redis_standby::DRILLS,
    regions::DRILLS,
    rehearsal::DRILLS,
    backup_copies::DRILLS,
    data_stores::DRILLS,
    vendor_repository::DRILLS,
    geodns::DRILLS,
    three_sites::DRILLS,
    monitoring::DRILLS,
    telemetry::DRILLS,
    dirty::DRILLS,
    killed::DRILLS,
    address_conflicts::DRILLS,
    power::DRILLS,
    drill_command::DRILLS,
    rolled_back::DRILLS,
    storm::DRILLS,
    boot_order::DRILLS,
    partition::DRILLS,
    hand_back::DRILLS,
    last_man_standing::DRILLS,
    data_disk::DRILLS,
    databases::DRILLS,
    database_options::DRILLS,
    restored::DRILLS,
    pitr::DRILLS,
    offsite::DRILLS,
    restore_from_s3::DRILLS,
    s3_faults::DRILLS,
    backup_faults::DRILLS,
    destroyed::DRILLS,
    timescaledb::DRILLS,
    prune::DRILLS,
    drift_timer::DRILLS,
    confirmation::DRILLS,
    quorum_lost::DRILLS,
    promotion_hook::DRILLS,
    alter_system::DRILLS,
    host::DRILLS,
    lockout::DRILLS,
    file_rollback::DRILLS,
    rotate::DRILLS,
    rotate_ca::DRILLS,
    secrets_recover::DRILLS,
    docs_secrets::DRILLS,
    members::DRILLS,
    docs_nodes::DRILLS,
    member_commands::DRILLS,
    slots::DRILLS,
    updates::DRILLS,
    patch::DRILLS,
    node_outage::DRILLS,
    settings_rollback::DRILLS,
    rolling_degraded::DRILLS,
    recovery::DRILLS,
];
