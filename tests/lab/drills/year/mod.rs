//! A year in the life of one cluster, as a seeded sequence of operations and faults.
//!
//! The cluster has a NAS, backups, pooling, Redis, an application behind the edge, and monitoring. `model` holds the
//! state that the cluster should be in and draws the steps, `steps` performs them, and `invariants` compares the
//! cluster with the model after each one. `notifications` reads the alerts that were delivered, and `debugging`
//! helps to investigate a failure.

mod debugging;
mod installation;
mod invariants;
mod model;
mod notifications;
mod steps;

use std::time::Instant;

use self::debugging::Script;
use self::model::{Kind, Model};
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::runner::Drill;
use crate::seed::{chosen_seed, seed};
use crate::stage::Stage;
use crate::tier::Tier;

const SHORT: Drill = Drill {
    name: "year",
    cases: &[],
    tier: Tier::Quick,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "after each step: no row is lost, WAL is archived, the URL responds, the plan is empty, and the alerts equal the faults",
    run: short_year,
};

pub const DRILLS: &[Drill] = &[
    SHORT,
    Drill { name: "year-1", tier: Tier::Soak, run: |stage| whole_year(stage, 1), ..SHORT },
    Drill { name: "year-2", tier: Tier::Soak, run: |stage| whole_year(stage, 2), ..SHORT },
    Drill { name: "year-3", tier: Tier::Soak, run: |stage| whole_year(stage, 3), ..SHORT },
];

/// A release, a delivered alert, a rolling restart and a restore.
const ESSENTIAL: [Kind; 5] = [Kind::Release, Kind::Kill, Kind::Boot, Kind::Interrupt, Kind::Restore];
/// The steps that the full tier adds. The quick tier ends with one of them, which depends on the commit.
const ROUTINE: [Kind; 5] =
    [Kind::Switchover, Kind::Switchover, Kind::ToggleFeature, Kind::Rotate, Kind::Patch];

fn short_year(stage: &mut Stage) -> Result<String> {
    if Tier::of_run() == Tier::Quick {
        run(stage, 0, &ESSENTIAL, Some(seed()))
    } else {
        run(stage, chosen_seed().unwrap_or(0), &[ESSENTIAL, ROUTINE].concat(), None)
    }
}

/// Performs 40 steps, among them every kind.
fn whole_year(stage: &mut Stage, default_seed: u64) -> Result<String> {
    let counts = [
        (Kind::ToggleFeature, 8),
        (Kind::Switchover, 5),
        (Kind::Release, 4),
        (Kind::Rotate, 5),
        (Kind::Kill, 3),
        (Kind::Boot, 3),
        (Kind::Interrupt, 2),
        (Kind::Patch, 2),
        (Kind::Replace, 2),
        (Kind::Restore, 2),
        (Kind::StopRepository, 2),
        (Kind::RepairRepository, 2),
    ];
    let kinds: Vec<Kind> = counts.into_iter().flat_map(|(kind, count)| vec![kind; count]).collect();
    run(stage, chosen_seed().unwrap_or(default_seed), &kinds, None)
}

/// Performs `kinds` in an order, and with arguments, that `seed` determines, and then the routine step that `sample_seed`
/// selects. If `HACLUSTER_YEAR_STEPS` names a file, performs its steps instead.
fn run(stage: &mut Stage, seed: u64, kinds: &[Kind], mut sample_seed: Option<u64>) -> Result<String> {
    let mut model = Model::new(seed, kinds)?;
    // This is the value of `HACLUSTER_SEED` that repeats the run.
    let seed = sample_seed.unwrap_or(seed);
    let mut script = Script::open()?;
    let start = Instant::now();
    installation::install(stage)?;
    let took = start.elapsed().as_secs();
    let (mut history, mut failures) = (Vec::new(), Vec::new());
    let mut result = invariants::check(stage, &model);
    println!("    installation: {took} s, checked in {} s", start.elapsed().as_secs() - took);
    loop {
        let primary = match result {
            Ok(primary) => primary,
            Err(cause) => {
                let step = history.last().map_or("the installation", String::as_str);
                let failure = format!("seed {seed}, after {step}: {cause}");
                let repaired = debugging::wait_for_repair(stage, &mut model, &failure);
                failures.push(failure);
                let Some(primary) = repaired else { break };
                primary
            }
        };
        let next = match &mut script {
            Some(script) => script.next_step(&model)?,
            None => model.draw(&primary).or_else(|| model.sample(sample_seed.take()?, &ROUTINE, &primary)),
        };
        let Some(step) = next else { break };
        let title = format!("{}. {step:?}", history.len() + 1);
        let start = Instant::now();
        let performed = steps::perform(stage, &mut model, &step, &primary);
        let took = start.elapsed().as_secs();
        result = performed.and_then(|()| invariants::check(stage, &model));
        println!("    {title}: {took} s, checked in {} s", start.elapsed().as_secs() - took);
        history.push(title);
    }
    ensure!(failures.is_empty(), "{}\nsteps:\n{}", failures.join("\n"), history.join("\n"));
    if script.is_none() {
        invariants::check_history(stage, &model)?;
    }
    Ok(format!("{} steps of seed {seed}; {} notifications", history.len(), notifications::read(stage)?.len()))
}
