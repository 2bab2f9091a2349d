//! Selects the drills of a run, and decides their order and the number of labs.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::env;
use std::time::{Duration, Instant};

use crate::backlog::{Backlog, Urgency};
use crate::command::{Result, ensure};
use crate::pages::promised_drills;
use crate::run_record::Verdict;
use crate::runner::{Drill, DrillResult, should_keep_lab};
use crate::tier::Tier;
use crate::{artifacts, drills};

/// The arguments of a run.
#[derive(Default)]
pub struct Request {
    /// Drill names, parts of them, or case IDs. Empty for all drills.
    pub names: Vec<String>,
    pub minutes: Option<u64>,
    /// The commit since which a drill that has passed is not repeated.
    pub since: Option<String>,
    /// Selects only the drills that must run alone, or only the others.
    pub runs_alone: Option<bool>,
}

/// Drills that are equally urgent. The labs finish one batch before they start the next.
pub struct Batch {
    pub drills: Vec<Drill>,
    pub lab_count: usize,
    /// Whether the drills have passed before, and only fill the time that the more urgent ones leave.
    pub is_repetition: bool,
}

pub struct RunPlan {
    pub batches: Vec<Batch>,
    /// The results of the selected drills that do not belong to the run's tier.
    pub skipped: Vec<DrillResult>,
    pub lab_count: usize,
    pub is_whole_tier: bool,
    /// The selected drills of the run's tier, whether or not they are due.
    drills: Vec<Drill>,
    backlog: Backlog,
    deadline: Option<Instant>,
}

impl RunPlan {
    /// Returns `None` if no drill matches the request.
    pub fn new(all: &[Drill], request: &Request) -> Result<Option<Self>> {
        let tier = env::var("HACLUSTER_LAB").unwrap_or_default();
        let is_known = ["", "quick", "full", "soak", "vagrant"].contains(&tier.as_str());
        ensure!(is_known, "HACLUSTER_LAB is quick, full, soak or vagrant, not '{tier}'");
        let (mut selected, is_whole_tier) = (select(all, &request.names), request.names.is_empty());
        selected.retain(|drill| request.runs_alone.is_none_or(|wanted| drills::runs_alone(drill) == wanted));
        if selected.is_empty() {
            return Ok(None);
        }
        let is_parallel = is_whole_tier && Tier::of_run() == Tier::Full && !should_keep_lab();
        let lab_count = count_from("HACLUSTER_LAB_PARALLEL", if is_parallel { 2 } else { 1 })?;
        let (promised, backlog) = (promised_drills()?, Backlog::read(request.since.as_deref())?);
        let (mut drills, mut skipped) = (Vec::new(), Vec::new());
        for drill in selected {
            match skip_reason(&drill, !is_whole_tier, &promised) {
                Some(reason) => skipped.push(DrillResult::skipped(drill, reason)),
                None => drills.push(drill),
            }
        }
        let times = count_from("HACLUSTER_LAB_TIMES", 1)?;
        let repeated = drills.iter().flat_map(|drill| vec![*drill; times]).collect();
        let batches = into_batches(repeated, request, &backlog, lab_count);
        let deadline = request.minutes.map(|minutes| Instant::now() + Duration::from_mins(minutes));
        Ok(Some(Self { batches, skipped, lab_count, is_whole_tier, drills, backlog, deadline }))
    }

    /// Returns whether the drill is expected to end within the run's minutes.
    pub fn has_time_for(&self, drill: &Drill) -> bool {
        self.deadline.is_none_or(|deadline| Instant::now() + self.backlog.estimate(drill) <= deadline)
    }

    pub fn print_backlog(&self) {
        self.backlog.print(&self.drills, self.lab_count);
    }
}

/// Omits the drills that are not due, and orders the others.
fn into_batches(drills: Vec<Drill>, request: &Request, backlog: &Backlog, lab_count: usize) -> Vec<Batch> {
    let mut groups: BTreeMap<_, Vec<Drill>> = BTreeMap::new();
    for drill in drills {
        let urgency = backlog.urgency(&drill);
        if request.since.is_none() || !matches!(urgency, Urgency::Passed(_)) {
            let key = (request.minutes.map(|_| urgency), drills::runs_alone(&drill));
            groups.entry(key).or_default().push(drill);
        }
    }
    let batch = |((urgency, is_alone), mut drills): ((_, bool), Vec<Drill>)| {
        let lab_count = if is_alone { 1 } else { lab_count };
        if lab_count > 1 {
            // The labs finish together if they start with the longest drills.
            drills.sort_by_key(|drill| Reverse(backlog.estimate(drill)));
        }
        Batch { drills, lab_count, is_repetition: matches!(urgency, Some(Urgency::Passed(_))) }
    };
    groups.into_iter().map(batch).collect()
}

/// Checks the order in which a run with a time limit takes the drills, with and without a commit.
pub fn self_test(all: &[Drill]) -> Result {
    let drills =
        select(all, &["second-apply", "drift-file", "drift-unit", "diagnostics", "year"].map(String::from));
    let results = [
        ("second-apply", Verdict::Passed, "new", "2027-01-02T10:00Z"),
        ("drift-file", Verdict::Passed, "old", "2027-01-01T10:00Z"),
        ("year", Verdict::Failed, "new", "2027-01-02T11:00Z"),
        ("diagnostics", Verdict::Passed, "new", "2027-01-02T09:00Z"),
    ];
    let cases = [
        (None, "year drift-unit drift-file diagnostics second-apply"),
        (Some(&["new"][..]), "year drift-file drift-unit"),
    ];
    for (recent, expected) in cases {
        let request = Request { minutes: Some(60), since: recent.map(<[_]>::concat), ..Request::default() };
        let batches = into_batches(drills.clone(), &request, &Backlog::of(&results, recent), 1);
        let order: Vec<&str> =
            batches.iter().flat_map(|batch| &batch.drills).map(|drill| drill.name).collect();
        ensure!(order.join(" ") == expected, "the order since {recent:?} is {order:?}");
    }
    Ok(())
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
        (Tier::Quick | Tier::Full, Tier::Soak) => Some("soak tier only"),
        (Tier::Quick, _) => Some("full tier only"),
        (Tier::Soak, _) if !is_named && !is_promised => Some("measures no guarantee"),
        _ => None,
    }
}

fn count_from(variable: &str, default: usize) -> Result<usize> {
    let Ok(text) = env::var(variable) else { return Ok(default) };
    text.parse().ok().filter(|count| *count > 0).ok_or_else(|| format!("{variable} is a number from 1"))
}
