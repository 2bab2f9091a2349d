//! Checks the model of promotions, and the decisions of the programs that it describes.

use std::process::Command;

/// Returns Spin's report for the model with the given macros defined.
fn verify(macros: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("model.pml"), include_str!("fast_failover.pml")).unwrap();
    let script =
        format!("spin {macros} -a model.pml && gcc -w -O1 -DSAFETY -o pan pan.c && ./pan -b -w24 -m1000000");
    let output = Command::new("sh").args(["-c", &script]).current_dir(&directory).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn assert_safe(layout: &str) {
    let report = verify(layout);
    assert!(report.contains("errors: 0") && !report.contains("not completed"), "{report}");
    assert!(verify(&format!("{layout} -DFIND_PROMOTION")).contains("assertion violated  !(is_acknowledged)"));
}

#[test]
fn no_acknowledged_commit_is_missing_on_the_next_primary() {
    assert_safe("");
    assert_safe("-DNAS");
}

#[test]
fn the_model_loses_a_commit_without_any_one_safeguard() {
    for safeguard in [
        "DETACH",
        "FETCH",
        "SYNC_REWRITE",
        "SETTLING",
        "SWITCHOVER_CHECK",
        "DROPPED_VOTERS",
        "INTERMEDIATE_VOTERS",
        "WAIT_FOR_VOTERS",
    ] {
        let report = verify(&format!("-DWITHOUT_{safeguard}"));
        assert!(report.contains("assertion violated (((promoted=="), "{safeguard}: {report}");
    }
}
