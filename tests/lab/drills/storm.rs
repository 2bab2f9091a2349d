//! Endurance drill that injects random faults for 20 minutes under continuous write load.
//!
//! PostgreSQL must lose no acknowledged row, and the balances of the bank workload must stay
//! consistent.

use std::thread::sleep;
use std::time::{Duration, Instant};

use super::sentinel;
use super::sentinel::writer::BackgroundRedisWriter;
use super::storm_faults::{FAULTS, enable_clock_faults};
use crate::command::{Result, ensure};
use crate::history;
use crate::inserter::{BANK, Inserter, unix_time};
use crate::invariant_monitor::InvariantMonitor;
use crate::lab::{HOSTS, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Stage, StartState};

pub const DRILLS: &[Drill] = &[Drill {
    name: "storm",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Synchronous,
    modifies_hosts: true,
    expected: "20 minutes of random faults: no acknowledged row lost, no split brain, sums and order correct; Redis within its loss limit",
    run: run_storm,
}];

const STORM_DURATION: Duration = Duration::from_mins(20);
/// The longest acceptable downtime, in seconds. `explain faults` promises 30 for the loss of one
/// host.
const MAX_DOWNTIME_SECS: f64 = 30.0;

/// A xorshift random number generator. The same seed produces the same faults.
struct XorshiftRng(u64);

impl XorshiftRng {
    /// Returns a number below `bound`, using Marsaglia's xorshift.
    fn next_below(&mut self, bound: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        usize::try_from(self.0 % bound as u64).unwrap_or_default()
    }
}

/// Injects one random fault on one host and waits until all members are healthy again.
fn inject_random_fault(stage: &mut Stage, rng: &mut XorshiftRng) -> Result {
    let (fault_name, begin, end) = FAULTS[rng.next_below(FAULTS.len())];
    // Half of the faults target the primary, and the other half any host.
    let leader = stage.cluster()?.wait_healthy(&HOSTS, seconds(150))?;
    let host = if rng.next_below(2) == 0 { leader } else { HOSTS[rng.next_below(HOSTS.len())].to_owned() };
    let watch = InvariantMonitor::start(stage)?;
    let duration = seconds(2 + rng.next_below(24) as u64);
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
    let seed = unix_time().to_bits();
    println!("    drawn with {seed}");
    sentinel::enable_sentinel(stage)?;
    BackgroundRedisWriter::wait_for_replicas(stage)?;
    enable_clock_faults(stage)?;
    let redis = BackgroundRedisWriter::start(stage)?;
    let inserter = Inserter::start_bank(stage)?;
    let (begun, started_at, mut rng, mut fault_count) = (Instant::now(), unix_time(), XorshiftRng(seed), 0);
    while begun.elapsed() < STORM_DURATION {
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
