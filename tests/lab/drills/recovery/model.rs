//! Runs a seeded sequence of random operations and checks the result against a model of the rows
//! over time.

use std::thread::sleep;
use std::time::Duration;

use jiff::Timestamp;
use rand::rngs::Xoshiro256PlusPlus;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};

use super::{insert, query, restore, rotate_passwords, rows, wait_for_cleanup, wait_healthy};
use crate::command::{Result, ensure, signal, wait_for};
use crate::lab::{HOSTS, seconds};
use crate::stage::{APPLY_TIMEOUT, Stage};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Write,
    Backup,
    Switchover,
    Rotate,
    Kill,
    Restore,
    Interrupt,
}

/// The 30 operations of the drill, each kind with its count. The seed determines their order.
const STEPS: [(Step, usize); 7] = [
    (Step::Write, 12),
    (Step::Backup, 2),
    (Step::Switchover, 3),
    (Step::Rotate, 2),
    (Step::Kill, 2),
    (Step::Restore, 6),
    (Step::Interrupt, 3),
];

/// A time span during which the rows of the test table did not change.
struct Period {
    from: Timestamp,
    to: Timestamp,
    rows: String,
}

struct Model {
    random: Xoshiro256PlusPlus,
    rows: String,
    past: Vec<Period>,
}

pub fn run(stage: &mut Stage, seed: u64) -> Result<String> {
    let mut model =
        Model { random: Xoshiro256PlusPlus::seed_from_u64(seed), rows: String::new(), past: Vec::new() };
    let mut steps: Vec<Step> = STEPS.iter().flat_map(|(step, count)| vec![*step; *count]).collect();
    steps.shuffle(&mut model.random);
    model.remember(Timestamp::now());
    for (number, step) in steps.iter().enumerate() {
        let began = Timestamp::now();
        let failed = |cause: String| format!("step {number} ({step:?}) of {steps:?}: {cause}");
        model.perform(stage, *step, number).map_err(failed)?;
        let found = rows(stage).map_err(failed)?;
        ensure!(found == model.rows, "{}", failed(format!("rows are {found:?} instead of {:?}", model.rows)));
        // If a step does not change the rows, any time during that step is also a valid recovery
        // target.
        let keeps_rows = !matches!(step, Step::Write | Step::Restore | Step::Interrupt);
        model.remember(if keeps_rows { began } else { Timestamp::now() });
        println!("seed {seed}, step {number}: {step:?}, rows {:?}", model.rows);
    }
    Ok(format!("{} steps of seed {seed}, ending on timeline {}", steps.len(), query(stage, TIMELINE)?))
}

const TIMELINE: &str = "select timeline_id from pg_control_checkpoint()";
const REPLICAS_HAVE_ALL: &str =
    "select count(*) from pg_stat_replication where flush_lsn >= pg_current_wal_flush_lsn()";

impl Model {
    fn remember(&mut self, from: Timestamp) {
        self.past.push(Period { from, to: Timestamp::now(), rows: self.rows.clone() });
    }

    /// Returns a random earlier time, and the rows at that time.
    fn earlier_time(&mut self) -> (String, String) {
        let period = &self.past[self.random.random_range(0..self.past.len())];
        let time = period.from + period.to.duration_since(period.from).mul_f64(self.random.random());
        (time.to_string(), period.rows.clone())
    }

    fn perform(&mut self, stage: &mut Stage, step: Step, number: usize) -> Result {
        match step {
            Step::Write => {
                self.rows += &format!("{}w{number}", if self.rows.is_empty() { "" } else { " " });
                insert(stage, &format!("w{number}"))
            }
            Step::Backup => stage.expect(0, &["backup", "now"]).map(drop),
            Step::Switchover => {
                stage.expect(0, &["switchover"])?;
                stage.cluster()?.wait_healthy(&HOSTS, seconds(120)).map(drop)
            }
            Step::Rotate => rotate_passwords(stage),
            Step::Kill => self.kill(stage),
            Step::Restore => {
                let (time, expected) = self.earlier_time();
                self.rows = expected;
                restore(stage, &[&time], &self.rows).map(drop)
            }
            Step::Interrupt => self.interrupt(stage),
        }
    }

    fn kill(&mut self, stage: &mut Stage) -> Result {
        // Wait for the replicas, because replication is asynchronous and the model assumes that no
        // commit is lost.
        wait_for("the replicas to catch up", seconds(60), Duration::from_millis(200), || {
            ensure!(query(stage, REPLICAS_HAVE_ALL)? == "3", "some are behind");
            Ok(())
        })?;
        let leader = stage.cluster()?.leader("node1")?;
        let any = HOSTS.choose(&mut self.random).copied().unwrap_or_default();
        let victim = if self.random.random() { leader.as_str() } else { any };
        stage.lab.control(&["kill", victim])?;
        let others: Vec<&str> = HOSTS.into_iter().filter(|host| *host != victim).collect();
        stage.cluster()?.wait_healthy(&others, seconds(120))?;
        stage.lab.control(&["boot", victim])?;
        wait_healthy(stage)
    }

    /// Presses Ctrl-C at a random time. The restore must then either complete or change nothing.
    fn interrupt(&mut self, stage: &mut Stage) -> Result {
        let (time, restored) = self.earlier_time();
        let command =
            stage.workdir.hacluster(&stage.lab, APPLY_TIMEOUT, &["restore", &time, "--confirm", "cold"]);
        let running = command.start()?;
        sleep(Duration::from_millis(self.random.random_range(1000..9000)));
        signal("INT", stage.workdir.find_pid("restore")?)?;
        let output = running.wait()?;
        if output.stdout.contains("is the primary on timeline") {
            self.rows = restored;
        }
        wait_for_cleanup(stage)?;
        wait_healthy(stage)
    }
}
