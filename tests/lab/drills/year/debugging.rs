//! Shortens the investigation of a failure, which a seed may take half an hour to reproduce.

use std::env;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Lines};

use super::invariants::{count_rows, wait_for_members};
use super::model::{Model, Step};
use super::notifications;
use crate::command::{Result, wait_for};
use crate::lab::seconds;
use crate::runner::should_keep_lab;
use crate::stage::Stage;

/// The file in `HACLUSTER_YEAR_STEPS`, with one step on each line, as a failure prints them.
pub struct Script(Lines<BufReader<File>>);

impl Script {
    pub fn open() -> Result<Option<Self>> {
        let Some(path) = env::var_os("HACLUSTER_YEAR_STEPS") else { return Ok(None) };
        let file = File::open(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        Ok(Some(Self(BufReader::new(file).lines())))
    }

    pub fn next_step(&mut self, model: &Model) -> Result<Option<Step>> {
        for line in &mut self.0 {
            let line = line.map_err(|error| format!("HACLUSTER_YEAR_STEPS: {error}"))?;
            let Some(name) = line.split_whitespace().last() else { continue };
            let steps = model.all_steps();
            let step = steps.iter().find(|step| format!("{step:?}") == name).cloned();
            return step
                .map(Some)
                .ok_or_else(|| format!("HACLUSTER_YEAR_STEPS: {name} is not one of {steps:?}"));
        }
        Ok(None)
    }
}

/// With `HACLUSTER_LAB_KEEP=1`, waits until the developer has repaired the cluster, so that one run can find several
/// faults. Returns the primary if the drill can continue.
pub fn wait_for_repair(stage: &Stage, model: &mut Model, failure: &str) -> Option<String> {
    if !should_keep_lab() {
        return None;
    }
    let marker = stage.workdir.path("continue");
    println!("{failure}\npaused for 15 minutes; to continue with the next step, create {}", marker.display());
    let is_requested = || fs::remove_file(&marker).map_err(|error| error.to_string());
    wait_for("the repair", seconds(900), seconds(1), is_requested).ok()?;
    accept_present_state(stage, model).inspect_err(|error| println!("cannot continue: {error}")).ok()
}

fn accept_present_state(stage: &Stage, model: &mut Model) -> Result<String> {
    let primary = wait_for_members(stage, model)?;
    model.rows = count_rows(stage)?;
    model.justified.extend(notifications::read(stage)?.into_iter().map(|sent| sent.alert));
    Ok(primary)
}
