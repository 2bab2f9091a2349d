//! Drills that inject random faults under continuous write load. PostgreSQL must lose no acknowledged row.
//!
//! `random-faults` has priority-based synchronous replication and Redis, and the balances of its bank workload must
//! stay consistent. The other two have quorum commit, and combine faults with operations.

use std::thread::sleep;
use std::time::{Duration, Instant};

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt as _, SeedableRng as _};

use super::sentinel::writer::BackgroundRedisWriter;
use super::storm_faults::{FAULTS, enable_clock_faults};
use super::{scenario, sentinel};
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::history;
use crate::inserter::{BANK, Inserter, unix_time};
use crate::invariant_monitor::InvariantMonitor;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::seed::seed;
use crate::stage::Stage;
use crate::tier::{Tier, unless_soaking};

pub const DRILLS: &[Drill] = &[
    generated("random-faults-three-nodes", |stage| run_rounds(stage, "three-nodes")),
    generated("random-faults-nas", |stage| run_rounds(stage, "nas")),
    Drill {
        name: "random-faults",
        cases: &[],
        tier: Tier::Repeated,
        start_state: StartState::Synchronous,
        modifies_hosts: true,
        expected: "random faults: no acknowledged row lost, no split brain, sums and order correct; Redis within its loss limit",
        run: run_storm,
    },
];

const fn generated(name: &'static str, run: fn(&mut Stage) -> Result<String>) -> Drill {
    Drill {
        name,
        cases: &[],
        tier: Tier::Repeated,
        start_state: StartState::Fresh,
        modifies_hosts: true,
        expected: "faults during operations: no acknowledged row lost, writes within 15 s of one fault, status and why agree",
        run,
    }
}

/// Runs the rounds of `random_faults/rounds.py` on a layout that `init` writes.
fn run_rounds(stage: &Stage, layout: &str) -> Result<String> {
    let (seed, rounds) = (seed(), unless_soaking(6, 150));
    println!("    drawn with {seed}");
    let phases = "install protections no_chain known_faults without_strict_mode lost_primaries random_faults";
    let arguments = format!("{layout} {seed} {rounds} {phases}");
    scenario::run(stage, "random_faults", &arguments, seconds(2400 + 120 * rounds))
}

/// The longest acceptable downtime, in seconds. `explain faults` promises 30 for the loss of one
/// host.
const MAX_DOWNTIME_SECS: f64 = 30.0;

/// Injects one random fault on one host and waits until all members are healthy again.
fn inject_random_fault(stage: &mut Stage, rng: &mut Xoshiro256PlusPlus) -> Result {
    let (fault_name, begin, end) = FAULTS[rng.random_range(0..FAULTS.len())];
    // Half of the faults target the primary, and the other half any host.
    let leader = stage.cluster()?.wait_healthy(&HOSTS, seconds(150))?;
    let host = if rng.random_bool(0.5) { leader } else { HOSTS[rng.random_range(0..HOSTS.len())].to_owned() };
    let watch = InvariantMonitor::start(stage)?;
    let duration = seconds(rng.random_range(2..26));
    println!("    {fault_name}: {host}, {} s", duration.as_secs());
    begin(stage, &host)?;
    sleep(duration);
    end.map_or(Ok(()), |end| end(stage, &host))?;
    stage
        .cluster()?
        .wait_healthy(&HOSTS, seconds(150))
        .map_err(|why| format!("after {fault_name} on {host}: {why}"))?;
    BackgroundRedisWriter::wait_for_replicas(stage)
        .map_err(|why| format!("after {fault_name} on {host}: {why}"))?;
    // A fault can also stop members on other hosts, so allow outages on all hosts. The monitor then
    // checks only for two primaries and two VIP holders.
    watch.finish(&HOSTS).map_err(|why| format!("{fault_name} on {host}: {why}")).map(drop)
}

fn run_storm(stage: &mut Stage) -> Result<String> {
    let seed = seed();
    println!("    drawn with {seed}");
    sentinel::enable_sentinel(stage)?;
    BackgroundRedisWriter::wait_for_replicas(stage)?;
    enable_clock_faults(stage)?;
    let redis = BackgroundRedisWriter::start(stage)?;
    let inserter = Inserter::start_bank(stage)?;
    let (begun, started_at, mut rng, mut fault_count) =
        (Instant::now(), unix_time(), Xoshiro256PlusPlus::seed_from_u64(seed), 0);
    while begun.elapsed() < Duration::from_mins(unless_soaking(4, 20)) {
        inject_random_fault(stage, &mut rng).map_err(|why| format!("{why}; seed {seed}"))?;
        fault_count += 1;
    }
    inserter.wait_acks(unix_time(), 10, seconds(30))?;
    let log = inserter.finish()?;
    let (lost, _) = log.lost(started_at);
    ensure!(lost == 0, "{lost} of {} acknowledged rows are lost; seed {seed}", log.acked());
    let inconsistent_accounts = stage.sql()?.run(BANK.violations_query)?;
    ensure!(
        inconsistent_accounts == "0",
        "{inconsistent_accounts} accounts have another sum than their transfers; seed {seed}"
    );
    let history = history::find_anomaly(&log, &stage.sql()?)?;
    ensure!(history.is_none(), "{}; seed {seed}", history.unwrap_or_default());
    let gap = log.longest_gap(started_at)?;
    ensure!(gap <= MAX_DOWNTIME_SECS, "writes were down for {gap:.1} s; seed {seed}");
    stage.record_measurement("write downtime", gap);
    let (written, redis_lost, redis_gap) =
        redis.finish(stage).map_err(|why| format!("{why}; seed {seed}"))?;
    stage.expect_converged()?;
    Ok(format!(
        "{fault_count} faults, {} rows acknowledged, 0 lost, longest gap {gap:.1} s; \
        Redis took {written}, lost {redis_lost}, longest gap {redis_gap:.1} s",
        log.acked()
    ))
}
