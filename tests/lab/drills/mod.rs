//! The drills of the lab suite, and the order in which they run.
//!
//! Each module covers one subject and exports its `Drill` values, usually as `DRILLS`. A drill
//! declares the state that the hosts must start in (`ground`) and whether it leaves them changed
//! (`disturbs`). The runner prepares that state and calls the drill with a `Stage`. The drill
//! returns a one-line summary, or an error that explains the failure.
//!
//! The drills are divided into two lanes, which a full run executes in parallel, each in its own
//! lab. `LAST` runs at the end of each lane.
//!
//! No drill may depend on what another drill left behind, because any drill can be run alone. The
//! order only reduces how often the cluster has to be rebuilt.

mod adopted;
mod alter_system;
mod apt;
mod archive_alone;
mod asked;
mod asked_for;
mod authority;
mod bookworm;
mod boot;
mod bucket_fails;
mod budget;
mod canary;
mod certificate;
mod components;
mod confirmation;
mod cut_off;
mod data_disk;
mod database;
mod databases;
mod destroyed;
mod dirty;
mod divided;
mod docs_nodes;
mod docs_quick_start;
mod docs_secrets;
mod drift;
mod drift_postgres;
mod drift_table;
mod drift_timer;
mod faults;
mod guard;
mod hand_back;
mod idempotent;
mod init;
mod k3s;
mod k3s_bundled;
mod k3s_hardened;
mod k3s_kept;
mod k3s_objects;
mod killed;
mod last;
mod lock;
mod lockout;
mod major;
mod members;
mod pitr;
mod ports;
mod mount_point;
mod offsite;
mod power;
mod promotion_hook;
mod prune;
mod put_back;
mod quorum_lost;
mod reach;
mod readonly;
mod rebuilt;
mod recovery;
mod rejoin;
mod releases;
mod reset;
mod restored;
mod rolled_back;
mod rolling;
mod rotate;
mod scanners;
mod secret;
mod secrets_recover;
mod selected;
mod sentinel;
mod skew;
mod slots;
mod speed;
mod spoiled;
mod stamps;
mod stopped;
mod storm;
mod storm_faults;
mod strangers;
mod switchover;
mod synchronous;
mod systemd;
mod timescaledb;
mod told;
mod trial;
mod truenas;
mod unreachable;
mod updates;
mod url;
mod way_back;
mod wrong;

use crate::runner::Drill;

/// Returns the drills of the two lanes, which are balanced to take about the same time.
pub fn lanes() -> [Vec<Drill>; 2] {
    [[FIRST.concat(), faults::drills()].concat(), SECOND.concat()]
}

/// The drills that run at the end of each lane, because they inspect the output of all the others.
pub const LAST: &[Drill] = secret::DRILLS;

/// The first lane. The K3s drill and the first apply both need fresh hosts, so they come first.
const FIRST: &[&[Drill]] = &[
    k3s_objects::DRILLS,
    database::DRILLS,
    idempotent::DRILLS,
    readonly::DRILLS,
    releases::JSON,
    wrong::DRILLS,
    init::DRILLS,
    speed::DRILLS,
    systemd::DRILLS,
    drift::DRILLS,
    stamps::DRILLS,
    drift_postgres::DRILLS,
    drift_table::DRILLS,
    unreachable::DRILLS,
    selected::DRILLS,
    lock::DRILLS,
    skew::DRILLS,
    rebuilt::DRILLS,
    ports::DRILLS,
    stopped::DRILLS,
    reach::DRILLS,
    apt::DRILLS,
    scanners::DRILLS,
    divided::DRILLS,
    told::DRILLS,
    canary::DRILLS,
    components::DRILLS,
    budget::DRILLS,
    sentinel::DRILLS,
    sentinel::start_guard::DRILLS,
    synchronous::DRILLS,
    mount_point::DRILLS,
    rolling::DRILLS,
    switchover::DRILLS,
    rejoin::DRILLS,
];

/// The second lane. Drills that need fresh hosts come first, because any drill after one of them
/// has to rebuild the cluster.
const SECOND: &[&[Drill]] = &[
    reset::DRILLS,
    init::FRESH,
    docs_quick_start::DRILLS,
    releases::UPGRADES,
    adopted::DRILLS,
    major::DRILLS,
    bookworm::DRILLS,
    k3s::DRILLS,
    k3s_bundled::DRILLS,
    k3s_hardened::DRILLS,
    k3s_kept::DRILLS,
    url::DRILLS,
    certificate::DRILLS,
    truenas::DRILLS,
    dirty::DRILLS,
    killed::DRILLS,
    strangers::DRILLS,
    power::DRILLS,
    asked_for::DRILLS,
    rolled_back::DRILLS,
    storm::DRILLS,
    boot::DRILLS,
    cut_off::DRILLS,
    hand_back::DRILLS,
    last::DRILLS,
    data_disk::DRILLS,
    databases::DRILLS,
    restored::DRILLS,
    pitr::DRILLS,
    offsite::DRILLS,
    archive_alone::DRILLS,
    bucket_fails::DRILLS,
    spoiled::DRILLS,
    destroyed::DRILLS,
    timescaledb::DRILLS,
    prune::DRILLS,
    drift_timer::DRILLS,
    confirmation::DRILLS,
    quorum_lost::DRILLS,
    promotion_hook::DRILLS,
    alter_system::DRILLS,
    lockout::DRILLS,
    put_back::DRILLS,
    rotate::DRILLS,
    authority::DRILLS,
    secrets_recover::DRILLS,
    docs_secrets::DRILLS,
    members::DRILLS,
    docs_nodes::DRILLS,
    asked::DRILLS,
    slots::DRILLS,
    updates::DRILLS,
    way_back::DRILLS,
    guard::DRILLS,
    recovery::DRILLS,
];
