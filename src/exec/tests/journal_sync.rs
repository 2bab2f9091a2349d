//! Uses `strace` to check that each journal record is synced to disk before the run continues.

use std::fs;
use std::process::Command;

/// The name of a test that writes four records to a new journal.
const JOURNAL_WRITING_TEST: &str = "exec::journal::tests::an_interrupted_run_lists_its_unfinished_steps";

#[test]
fn each_record_is_synced_before_the_next_is_written() {
    let trace = tempfile::NamedTempFile::new().unwrap();
    let mut command = Command::new("strace");
    command.args(["-f", "-y", "-qq", "-e", "trace=write,fsync,fdatasync", "-o"]).arg(trace.path());
    let output = command
        .arg(std::env::current_exe().unwrap())
        .args(["--exact", JOURNAL_WRITING_TEST])
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
    let text = fs::read_to_string(trace.path()).unwrap();
    let call = |line: &str| {
        let call = line.split_once(' ')?.1.trim_start();
        let known = [
            ("write(", "{\\\"record", "record"),
            ("fdatasync(", ".jsonl>", "sync"),
            ("fsync(", "/runs>", "folder"),
        ];
        known
            .iter()
            .find(|(name, about, _)| call.starts_with(name) && call.contains(about))
            .map(|(.., label)| *label)
    };
    let calls: Vec<&str> = text.lines().filter_map(call).collect();
    assert_eq!(calls[..7], ["folder", "record", "sync", "record", "sync", "record", "sync"], "{text}");
}
