//! Renders the summary at the end of a run: what changed, what failed with its last output lines,
//! and what was skipped as a result.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use serde_json::{Value, json};

use super::event_text::format_duration;
use super::sanitize::sanitize_line;
use super::text::{group_in_order, indented, push_line};
use super::ui::OutputStyle;
use crate::exec::RunSummary;

/// The maximum number of ids that are listed under one reason. The rest are counted.
const MAX_NAMED_IDS: usize = 8;

pub fn json(summary: &RunSummary) -> Value {
    let pairs = |list: &[(String, String)]| -> Vec<Value> {
        list.iter().map(|(id, why)| json!({ "id": id, "message": why })).collect()
    };
    let [added, changed, removed] = summary.counts();
    json!({
        "type": "apply_summary",
        "run": summary.run,
        "added": added, "changed": changed, "removed": removed,
        "failed": pairs(&summary.failed),
        "skipped": pairs(&summary.skipped),
        "deferred": pairs(&summary.deferred),
        "unconverged": summary.unconverged,
        "interrupted": summary.interrupted,
        "millis": summary.millis,
    })
}

pub fn text(summary: &RunSummary, paint: OutputStyle) -> String {
    let mut text = String::new();
    // Steps with the same error, such as all packages of one transaction, are listed together.
    for (why, failed) in group_in_order(&summary.failed, |failure| failure.1.as_str()) {
        let ids: Vec<&str> = failed.iter().map(|(id, _)| id.as_str()).collect();
        push_line(&mut text, &format!("\n{} {} failed:", paint.red("error:"), format_ids(&ids)));
        text.push_str(&indented(why));
    }
    let many = summary.skipped.len() > MAX_NAMED_IDS;
    if many {
        let counted =
            summary.skipped_by_playbook.iter().map(|(playbook, number)| format!("{number} in {playbook}"));
        let counted = sanitize_line(&counted.collect::<Vec<_>>().join(", "));
        push_line(
            &mut text,
            &format!("\n{} because a dependency failed: {counted}", paint.yellow("Skipped")),
        );
    }
    let skipped = if many { &[][..] } else { &summary.skipped };
    for (title, list) in [("Skipped", skipped), ("Deferred", &summary.deferred)] {
        for (why, ids) in group_by_reason(list) {
            let why = why.lines().next().unwrap_or_default();
            push_line(&mut text, &format!("\n{} (cause: {}):", paint.yellow(title), sanitize_line(why)));
            push_line(&mut text, &format!("    {}", format_ids(&ids)));
        }
    }
    if !summary.unconverged.is_empty() {
        let ids: Vec<&str> = summary.unconverged.iter().map(String::as_str).collect();
        push_line(
            &mut text,
            &format!(
                "\n{} these resources still differ after the run, so their steps are not idempotent; please report this:\n    {}",
                paint.red("bug:"),
                format_ids(&ids)
            ),
        );
    }
    paint.wrap(&format!("{text}\n{}", totals_line(summary, paint)))
}

fn totals_line(summary: &RunSummary, paint: OutputStyle) -> String {
    let counts = [
        (summary.failed.len(), "failed"),
        (summary.skipped.len(), "skipped"),
        (summary.deferred.len(), "deferred"),
        (summary.unconverged.len(), "not idempotent"),
    ];
    let [added, changed, removed] = summary.counts();
    let mut counted = format!("{added} added, {changed} changed, {removed} removed");
    for (number, what) in counts.into_iter().filter(|(number, _)| *number > 0) {
        let _ = write!(counted, ", {number} {what}");
    }
    // Steps that a selection leaves out are deferred too, but on request.
    let has_missed_node = summary.unreachable && !summary.deferred.is_empty();
    let is_complete = summary.failed.is_empty()
        && summary.skipped.is_empty()
        && summary.unconverged.is_empty()
        && !has_missed_node;
    let headline = match (summary.interrupted, is_complete) {
        (true, _) => paint.yellow("Apply interrupted: the next run resumes from here."),
        (false, true) => paint.green("Apply complete!"),
        (false, false) => paint.red("Apply incomplete."),
    };
    let took =
        paint.dim(&format!("({}, run {})", format_duration(summary.millis), sanitize_line(&summary.run)));
    format!("{} {counted}. {took}\n", paint.bold(&headline))
}

fn group_by_reason(list: &[(String, String)]) -> BTreeMap<&str, Vec<&str>> {
    let mut reasons: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (id, why) in list {
        reasons.entry(why).or_default().push(id);
    }
    reasons
}

fn format_ids(ids: &[&str]) -> String {
    let more = ids.len().saturating_sub(MAX_NAMED_IDS);
    let named = sanitize_line(&ids[..ids.len().min(MAX_NAMED_IDS)].join(", "));
    if more > 0 { format!("{named} and {more} more") } else { named }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exec::StepAction;

    #[test]
    fn a_run_that_misses_a_node_is_incomplete() {
        let headline = |unreachable| {
            let deferred = vec![("n1/file:a".to_owned(), "a reason".to_owned())];
            totals_line(
                &RunSummary { deferred, unreachable, ..RunSummary::default() },
                OutputStyle::default(),
            )
        };
        assert!(headline(true).starts_with("Apply incomplete."));
        assert!(headline(false).starts_with("Apply complete!"));
    }

    #[test]
    fn failed_transaction_is_reported_once() {
        let pairs = |kind: &str, number: usize, why: &str| -> Vec<(String, String)> {
            (0..number).map(|at| (format!("n1/{kind}:{at}"), why.to_owned())).collect()
        };
        let summary = RunSummary {
            run: "r1".into(),
            failed: pairs("package", 10, "odd: no port is free"),
            skipped: pairs("unit", 9, "n1/package:0"),
            skipped_by_playbook: [("etcd".to_owned(), 3), ("patroni".to_owned(), 6)].into(),
            ..RunSummary::default()
        };
        insta::assert_snapshot!(text(&summary, OutputStyle::default()), @"

        error: n1/package:0, n1/package:1, n1/package:2, n1/package:3, n1/package:4, n1/package:5, n1/package:6, n1/package:7 and 2 more failed:
            odd: no port is free

        Skipped because a dependency failed: 3 in etcd, 6 in patroni

        Apply incomplete. 0 added, 0 changed, 0 removed, 10 failed, 9 skipped. (0.0 s, run r1)
        ");
    }

    #[test]
    fn failures_are_listed_with_the_steps_they_skipped() {
        let actions = || {
            let all = [("a", StepAction::Replaced), ("b", StepAction::Rotated), ("c", StepAction::Removed)];
            all.map(|(id, action)| (id.to_owned(), action)).into()
        };
        let pair = |id: &str, why: &str| (id.to_owned(), why.to_owned());
        let summary = RunSummary {
            run: "r1".into(),
            changed: 3,
            actions: actions(),
            failed: vec![pair("n1/unit:a", "Job failed\n\u{1b}[31mexit 1")],
            skipped: vec![pair("n1/unit:b", "n1/unit:a"), pair("n1/unit:c", "n1/unit:a")],
            millis: 12_345,
            ..RunSummary::default()
        };
        insta::assert_snapshot!(text(&summary, OutputStyle::default()), @"

        error: n1/unit:a failed:
            Job failed
            exit 1

        Skipped (cause: n1/unit:a):
            n1/unit:b, n1/unit:c

        Apply incomplete. 1 added, 1 changed, 1 removed, 1 failed, 2 skipped. (12 s, run r1)
        ");
        let clean = RunSummary {
            run: "r2".into(),
            changed: 3,
            actions: actions(),
            millis: 900,
            ..RunSummary::default()
        };
        assert_eq!(
            text(&clean, OutputStyle::default()),
            "\nApply complete! 1 added, 1 changed, 1 removed. (0.9 s, run r2)\n"
        );
    }
}
