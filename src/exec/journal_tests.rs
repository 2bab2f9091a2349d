//! Tests of what the journal records about an interrupted run.

use super::*;

#[test]
fn an_interrupted_run_lists_its_unfinished_steps() {
    let dir = tempfile::tempdir().unwrap();
    let mut journal = Journal::open(dir.path(), "cold", "run1").unwrap();
    let (run, cluster, text) = ("run1".to_owned(), "cold".to_owned(), String::new());
    journal
        .write(&JournalRecord::RunStarted {
            version: VERSION,
            run: run.clone(),
            cluster,
            time: 1,
            text,
            command: None,
            provenance: Provenance::default(),
        })
        .unwrap();
    let steps = vec!["node1/a".to_owned(), "node1/b".to_owned()];
    let host = "node1".to_owned();
    journal.write(&JournalRecord::BatchStarted { host, unit: "u".into(), steps, time: 2 }).unwrap();
    let ended = JournalRecord::StepEnded { id: "node1/a".into(), outcome: "changed".into(), time: 3 };
    journal.write(&ended).unwrap();
    let interrupted = Some(InterruptedRun { run, steps: vec!["node1/b".into()] });
    assert_eq!(last_interrupted_run(dir.path(), "cold"), interrupted);
    // Append a line that is cut off inside a UTF-8 character, and add a newer run that was killed
    // before its first record.
    std::io::Write::write_all(&mut journal.file, b"{\"record\":\"step_ended\",\"id\":\"\xc3").unwrap();
    Journal::open(dir.path(), "cold", "run2").unwrap();
    assert_eq!(last_interrupted_run(dir.path(), "cold"), interrupted);
    journal.file.write_all(b"\n").unwrap();
    journal.write(&JournalRecord::RunEnded { time: 4 }).unwrap();
    assert_eq!(last_interrupted_run(dir.path(), "cold"), None);
}

#[test]
fn each_outcome_has_a_stable_name() {
    let why = || "why".to_owned();
    let all = [
        (Outcome::Changed, "changed"),
        (Outcome::Unchanged, "unchanged"),
        (Outcome::Failed { why: why() }, "failed"),
        (Outcome::Skipped { because: why() }, "skipped"),
        (Outcome::Deferred { because: why() }, "deferred"),
    ];
    for (outcome, expected) in all {
        assert_eq!(outcome_name(&outcome), expected);
    }
}

#[test]
fn a_torn_last_line_counts_as_not_written() {
    let whole = "{\"record\":\"run_started\",\"run\":\"r\",\"cluster\":\"c\",\"time\":1}\n";
    let torn = format!("{whole}{{\"record\":\"run_en");
    assert_eq!(replay(torn.as_bytes()), Some(InterruptedRun { run: "r".into(), steps: vec![] }));
}
#[test]
fn the_position_lists_one_step_per_host() {
    let position = |steps: &[&str]| {
        let steps = steps.iter().map(|step| (*step).to_owned()).collect();
        InterruptedRun { run: "r".into(), steps }.describe_position()
    };
    assert_eq!(position(&[]), "between two steps");
    assert_eq!(position(&["a/x", "b/x"]), "a/x, b/x");
    assert_eq!(position(&["a/x", "a/y", "b/x", "c/x", "d/x", "e/x"]), "a/x, b/x, c/x, d/x and 2 more");
}

#[test]
fn only_the_newest_runs_are_kept() {
    let state = tempfile::tempdir().unwrap();
    let oldest = Journal::open(state.path(), "cold", "oldest").unwrap();
    oldest.file.set_modified(std::time::UNIX_EPOCH).unwrap();
    let runs = runs_dir(state.path(), "cold");
    for number in 1..KEPT_RUNS {
        File::create(runs.join(format!("{number}.jsonl"))).unwrap();
    }
    Journal::open(state.path(), "cold", "newest").unwrap();
    assert_eq!(
        (fs::read_dir(&runs).unwrap().count(), runs.join("oldest.jsonl").exists()),
        (KEPT_RUNS, false)
    );
}
