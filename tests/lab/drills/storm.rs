//! Endurance drill that injects random faults for 20 minutes under continuous write load.
//!
//! PostgreSQL must lose no acknowledged row, and the balances of the bank workload must stay
//! consistent.

use std::thread::sleep;
use std::time::{Duration, Instant};

use super::sentinel;
use super::sentinel::writer::Writer;
use super::storm_faults::{FAULTS, clocks};
use crate::command::{Result, ensure};
use crate::history;
use crate::inserter::{BANK, Inserter, clock};
use crate::lab::{HOSTS, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};
use crate::watch::Watch;

pub const DRILLS: &[Drill] = &[Drill {
    name: "storm",
    cases: &[],
    tier: Tier::Full,
    ground: Ground::Synchronous,
    disturbs: true,
    expected: "20 minutes of faults by lot: no acknowledged row lost, never two primaries, every sum and the order right; Redis loses what it may",
    run: storm,
}];

const LASTS: Duration = Duration::from_mins(20);
/// The longest acceptable downtime, in seconds. `explain faults` promises 30 for the loss of one
/// host.
const GAP: f64 = 30.0;

/// A xorshift random number generator. The same seed produces the same faults.
struct Lot(u64);

impl Lot {
    /// Returns a number below `bound`, using Marsaglia's xorshift.
    fn draw(&mut self, most: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        usize::try_from(self.0 % most as u64).unwrap_or_default()
    }
}

/// Injects one random fault on one host and waits until all members are healthy again.
fn strike(stage: &mut Stage, lot: &mut Lot) -> Result {
    let (word, begin, end) = FAULTS[lot.draw(FAULTS.len())];
    // Half of the faults target the primary, and the other half any host.
    let leader = stage.cluster()?.wait_healthy(&HOSTS, seconds(150))?;
    let host = if lot.draw(2) == 0 { leader } else { HOSTS[lot.draw(HOSTS.len())].to_owned() };
    let watch = Watch::start(stage)?;
    let long = seconds(2 + lot.draw(24) as u64);
    println!("    {word}: {host}, {} s", long.as_secs());
    begin(stage, &host)?;
    sleep(long);
    end.map_or(Ok(()), |end| end(stage, &host))?;
    stage
        .cluster()?
        .wait_healthy(&HOSTS, seconds(150))
        .map_err(|why| format!("after {word} on {host}: {why}"))?;
    Writer::followed(stage).map_err(|why| format!("after {word} on {host}: {why}"))?;
    // A fault can also stop members on other hosts, so excuse all hosts. Only the checks for two
    // primaries and two VIP holders remain.
    watch.finish(&HOSTS).map_err(|why| format!("{word} on {host}: {why}")).map(drop)
}

fn storm(stage: &mut Stage) -> Result<String> {
    let seed = clock().to_bits();
    println!("    drawn with {seed}");
    sentinel::three(stage)?;
    Writer::followed(stage)?;
    clocks(stage)?;
    let redis = Writer::start(stage)?;
    let inserter = Inserter::start_bank(stage)?;
    let (begun, at, mut draws, mut struck) = (Instant::now(), clock(), Lot(seed), 0);
    while begun.elapsed() < LASTS {
        strike(stage, &mut draws).map_err(|why| format!("{why}; drawn with {seed}"))?;
        struck += 1;
    }
    inserter.wait_acks(clock(), 10, seconds(30))?;
    let log = inserter.finish()?;
    let (lost, _) = log.lost(at);
    ensure!(lost == 0, "{lost} of {} acknowledged rows are lost; drawn with {seed}", log.acked());
    let wrong = stage.sql()?.run(BANK.wrong)?;
    ensure!(wrong == "0", "{wrong} accounts have another sum than their transfers; drawn with {seed}");
    let history = history::wrong(&log, &stage.sql()?)?;
    ensure!(history.is_none(), "{}; drawn with {seed}", history.unwrap_or_default());
    let gap = log.gap(at)?;
    ensure!(gap <= GAP, "nobody could write for {gap:.1} s; drawn with {seed}");
    stage.figure("without a write", gap);
    let (written, gone, waited) = redis.finish(stage).map_err(|why| format!("{why}; drawn with {seed}"))?;
    stage.expect_converged()?;
    Ok(format!(
        "{struck} faults, {} rows acknowledged, 0 lost, longest gap {gap:.1} s; \
        Redis took {written}, lost {gone}, longest gap {waited:.1} s",
        log.acked()
    ))
}
