//! Selects the drills of a run, and decides their order and the number of labs.

use std::env;
use std::time::{Duration, Instant};

use crate::command::{Result, ensure};
use crate::lab::{is_vagrant, repository_root};
use crate::operator_dir::read;
use crate::run_record::RunRecord;
use crate::runner::{Drill, DrillResult, should_keep_lab};
use crate::tier::Tier;
use crate::{artifacts, drills, progress};

pub struct RunPlan {
    /// The drills that run first, while no other lab runs.
    pub alone: Vec<Drill>,
    /// The drills that the labs divide among themselves.
    pub shared: Vec<Drill>,
    /// The drills that every lab runs at its end.
    pub last: Vec<Drill>,
    /// The results of the drills that are skipped, or that passed before the run was resumed.
    pub settled: Vec<DrillResult>,
    pub lab_count: usize,
    pub is_whole_tier: bool,
    /// The time after which only the last drills start.
    deadline: Option<Instant>,
}

impl RunPlan {
    /// Plans the drills that match `names`, or all drills if `names` is empty. Returns `None` if none matches.
    pub fn new(all: &[Drill], names: &[String]) -> Result<Option<Self>> {
        let tier = env::var("HACLUSTER_LAB").unwrap_or_default();
        let is_known = ["", "quick", "full", "soak", "vagrant"].contains(&tier.as_str());
        ensure!(is_known, "HACLUSTER_LAB is quick, full, soak or vagrant, not '{tier}'");
        let selected = progress::shard(select(all, names))?;
        if selected.is_empty() {
            return Ok(None);
        }
        let has_phases =
            ["HACLUSTER_LAB_PHASES", "HACLUSTER_YEAR_STEPS"].iter().any(|name| env::var_os(name).is_some());
        let is_recorded =
            ["HACLUSTER_LAB_RESULTS", "HACLUSTER_LAB_RECORD"].iter().any(|name| env::var_os(name).is_some());
        ensure!(!(has_phases && is_recorded), "the result of a part of a drill cannot be recorded");
        let is_whole_tier = selected.len() == all.len();
        let is_parallel = names.is_empty() && Tier::of_run() == Tier::Full && !should_keep_lab();
        let lab_count = count_from("HACLUSTER_LAB_PARALLEL", if is_parallel { 2 } else { 1 })?;
        let (times, promises) = (count_from("HACLUSTER_LAB_TIMES", 1)?, promised_drills()?);
        let unknown = promises.iter().find(|name| all.iter().all(|drill| drill.name != *name));
        ensure!(unknown.is_none(), "tests/promises.toml names the unknown drill {unknown:?}");
        let mut settled = Vec::new();
        let mut pending = |drills: &[Drill], can_resume: bool| -> Vec<Drill> {
            let mut pending = Vec::new();
            for drill in drills.iter().filter(|drill| selected.iter().any(|other| other.name == drill.name)) {
                let skipped = skip_reason(drill, !names.is_empty(), &promises);
                let skipped = skipped.map(|reason| DrillResult::skipped(*drill, reason));
                match skipped.or_else(|| progress::earlier_pass(drill).filter(|_| can_resume)) {
                    Some(result) => settled.push(result),
                    None => pending.extend(vec![*drill; times]),
                }
            }
            pending
        };
        let (alone, mut shared) = (pending(&drills::alone(), true), pending(&drills::shared(), true));
        // The last drills inspect the output of the others, so they run again if any of those runs.
        let last = pending(drills::LAST, alone.is_empty() && shared.is_empty());
        if lab_count > 1 {
            sort_longest_first(&mut shared)?;
        }
        let minutes = count_from("HACLUSTER_LAB_MINUTES", 0)? as u64;
        let deadline = (minutes > 0).then(|| Instant::now() + Duration::from_mins(minutes));
        Ok(Some(Self { alone, shared, last, settled, lab_count, is_whole_tier, deadline }))
    }

    pub fn has_time_left(&self) -> bool {
        self.deadline.is_none_or(|deadline| Instant::now() < deadline)
    }
}

/// Returns the drills that match `names` by drill name or case ID.
fn select(all: &[Drill], names: &[String]) -> Vec<Drill> {
    // If every argument is a complete drill name, match names exactly instead of by substring.
    let is_exact = names.iter().all(|name| all.iter().any(|drill| drill.name == *name));
    let is_match = |text: &str, name: &str| if is_exact { text == name } else { text.contains(name) };
    let is_requested = |text: &str| names.iter().any(|name| is_match(text, name));
    let is_selected = |drill: &&Drill| {
        names.is_empty() || is_requested(drill.name) || drill.cases.iter().any(|case| is_requested(case))
    };
    all.iter().filter(is_selected).copied().collect()
}

/// Returns why a drill does not run. Missing vendor files are the only reason to skip a drill of the full tier.
fn skip_reason(drill: &Drill, is_named: bool, promised: &[String]) -> Option<&'static str> {
    let is_promised = promised.iter().any(|name| name == drill.name);
    match (Tier::of_run(), drill.tier) {
        (_, Tier::Artifacts) if artifacts::directory().is_none() => Some("no HACLUSTER_LAB_ARTIFACTS"),
        (Tier::Quick, Tier::Quick) | (Tier::Soak, Tier::Soak | Tier::Repeated) => None,
        (Tier::Quick, _) if is_named && is_vagrant() => None,
        (Tier::Quick | Tier::Full, Tier::Soak) => Some("soak tier only"),
        (Tier::Quick, _) => Some("full tier only"),
        (Tier::Soak, _) if !is_named && !is_promised => Some("measures no guarantee"),
        _ => None,
    }
}

/// Returns the drills whose results `docs/reference/guarantees.md` shows.
fn promised_drills() -> Result<Vec<String>> {
    let text = read(&repository_root().join("tests/promises.toml"))?;
    let table: toml::Table = text.parse().map_err(|error| format!("tests/promises.toml: {error}"))?;
    let promises = table.get("promise").and_then(toml::Value::as_array).into_iter().flatten();
    Ok(promises.filter_map(|promise| Some(promise.get("drill")?.as_str()?.to_owned())).collect())
}

/// Sorts by the recorded durations, so that the labs finish together. A drill without a record counts as long.
fn sort_longest_first(drills: &mut [Drill]) -> Result {
    let run = RunRecord::read("full")?;
    let duration = |drill: &Drill| run.drills.get(drill.name).map_or(f64::MAX, |record| record.run_seconds);
    drills.sort_by(|first, second| duration(second).total_cmp(&duration(first)));
    Ok(())
}

fn count_from(variable: &str, default: usize) -> Result<usize> {
    let Ok(text) = env::var(variable) else { return Ok(default) };
    text.parse().ok().filter(|count| *count > 0).ok_or_else(|| format!("{variable} is a number from 1"))
}
