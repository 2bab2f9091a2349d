//! The section of `status` with the age of each store's backup and restore test, and the data without a backup.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::json;

use crate::base::node_package;
use crate::base::printed_command::HACLUSTER;
use crate::facts::{Facts, Needs};
use crate::playbook::expand::Store;
use crate::report::section::{LineSeverity, StatusSection};
use crate::report::text::describe_age;

pub(crate) const PROGRAM: &str = "data_backup.main";

/// The name of each scheduled task, and the subcommand of `data` that runs it now.
const TASKS: [(&str, &str); 2] = [("backup", "backup"), ("restore test", "test")];

/// The output of `hacluster-data report`.
#[derive(Debug, Deserialize)]
struct NodeReport {
    /// The reason why the guard keeps the service from starting.
    refusal: Option<String>,
    /// Whether the repository no longer has the backups that the node has taken.
    #[serde(default)]
    has_lost_backups: bool,
    backup: TaskReport,
    test: TaskReport,
}

#[derive(Debug, Deserialize)]
struct TaskReport {
    /// The time of the last success.
    time: Option<u64>,
    has_failed: bool,
    is_overdue: bool,
}

fn report_query(store: &Store) -> String {
    node_package::query(PROGRAM, ["report", &store.name])
}

fn omissions_query(store: &Store) -> Option<&String> {
    Some(&store.declared.omitted).filter(|query| !query.is_empty() && !store.is_standby)
}

/// Adds the queries of the stores on `node`. A command of the user's playbook runs only if `can_run_own` is set.
pub(crate) fn add_needs(
    stores: &[Store],
    node: &str,
    can_run_own: impl Fn(&Store) -> bool,
    needs: &mut Needs,
) {
    for store in stores.iter().filter(|store| store.node == node) {
        needs.queries.extend(store.is_backed_up.then(|| report_query(store)));
        needs
            .queries
            .extend(omissions_query(store).filter(|_| store.is_built_in || can_run_own(store)).cloned());
    }
}

pub(crate) fn section(stores: &[Store], facts: &BTreeMap<String, Facts>, now: u64) -> StatusSection {
    let output = |store: &Store, query: &str| facts.get(&store.node)?.query_outputs.get(query)?.present();
    let (mut section, mut values) = (StatusSection::default(), Vec::new());
    // A replicated store has one history of backups, and any other store has one on each node.
    let mut histories: BTreeMap<String, Vec<(&Store, Option<NodeReport>)>> = BTreeMap::new();
    for store in stores.iter().filter(|store| store.is_backed_up) {
        let report = output(store, &report_query(store)).and_then(|text| serde_json::from_str(text).ok());
        if report.is_none() && facts.contains_key(&store.node) {
            section
                .findings
                .unknown
                .push(format!("cannot read the backups of {} on {}", store.name, store.node));
        }
        let has_one_history = store.is_replicated || store.nodes.len() == 1;
        let label =
            if has_one_history { store.name.clone() } else { format!("{} on {}", store.name, store.node) };
        histories.entry(label).or_default().push((store, report));
    }
    for (label, reports) in &histories {
        let [backup, test] = add_history(&mut section, label, reports, now);
        let nodes: Vec<&str> = reports.iter().map(|(store, _)| &*store.node).collect();
        values.push(
            json!({ "store": reports[0].0.name, "nodes": nodes, "last_backup": backup, "last_test": test }),
        );
    }
    let mut unprotected: Vec<String> = unprotected_names(stores).into_iter().map(str::to_owned).collect();
    for store in stores {
        let omitted = omissions_query(store).and_then(|query| output(store, query));
        unprotected.extend(
            omitted.iter().flat_map(|text| text.lines()).map(|path| format!("{path} of {}", store.name)),
        );
    }
    section.values.extend((!values.is_empty()).then(|| ("data_backups", json!(values))));
    if !unprotected.is_empty() {
        section.lines.push(("no backup", unprotected.join(", "), LineSeverity::Warning));
        section.values.insert("unprotected_data", json!(unprotected));
    }
    section
}

/// Returns the names of the stores that have no backup and are not recreated automatically.
pub(crate) fn unprotected_names(stores: &[Store]) -> BTreeSet<&str> {
    let is_protected = |store: &Store| {
        store.is_backed_up
            || store.is_standby
            || store.declared.recreated
            || !store.declared.backup.is_empty()
    };
    stores.iter().filter(|store| !is_protected(store)).map(|store| &*store.name).collect()
}

/// Adds the line and the problems of one history, and returns the times of its last backup and restore test.
fn add_history(
    section: &mut StatusSection,
    label: &str,
    nodes: &[(&Store, Option<NodeReport>)],
    now: u64,
) -> [Option<u64>; 2] {
    let reports = || nodes.iter().filter_map(|(store, report)| Some((*store, report.as_ref()?)));
    let mut problems: Vec<String> = reports().filter_map(|(_, report)| report.refusal.clone()).collect();
    if reports().any(|(_, report)| report.has_lost_backups) {
        problems.push(format!("the repository has no backup of {label}; run `{HACLUSTER} apply`"));
    }
    let times = TASKS.map(|(noun, command)| {
        let tasks =
            || reports().map(|(store, one)| (store, if noun == "backup" { &one.backup } else { &one.test }));
        let repeat =
            |store: &Store| format!("`{HACLUSTER} data {command} {} --on {}`", store.name, store.node);
        let newest = tasks().max_by_key(|(_, report)| report.time);
        for (store, _) in tasks().filter(|(_, report)| report.has_failed) {
            problems.push(format!(
                "the last {noun} of {} failed on {}; {} shows why",
                store.name,
                store.node,
                repeat(store)
            ));
        }
        // An unreachable replica may have a newer backup.
        if let Some((store, _)) =
            newest.filter(|(_, newest)| newest.is_overdue && reports().count() == nodes.len())
        {
            problems.push(format!(
                "the {noun} of {label} is overdue; run `{HACLUSTER} data {command} {}`",
                store.name
            ));
        }
        newest.and_then(|(_, report)| report.time)
    });
    let [backup, test] =
        times.map(|time| time.map_or_else(|| "none yet".to_owned(), |time| describe_age(now, time)));
    let (ages, severity) = match (reports().count(), problems.is_empty()) {
        (0, _) => ("unknown".to_owned(), LineSeverity::Warning),
        (_, true) => (format!("{backup}; restore test: {test}"), LineSeverity::Normal),
        (_, false) => (format!("{backup}; restore test: {test}"), LineSeverity::Critical),
    };
    section.lines.push(("data backup", format!("{label}: {ages}"), severity));
    section.findings.problems.extend(problems);
    times
}
