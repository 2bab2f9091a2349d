//! Checks the model of fast failover, and the decisions of its agent and of the promotion hook.

use std::process::Command;

/// Returns Spin's report for the model with the macro `variant` defined.
fn verify(variant: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("model.pml"), include_str!("fast_failover.pml")).unwrap();
    let script =
        format!("spin -D{variant} -a model.pml && gcc -w -O1 -DSAFETY -o pan pan.c && ./pan -b -w22");
    let output = Command::new("sh").args(["-c", &script]).current_dir(&directory).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn no_acknowledged_commit_is_missing_on_the_next_primary() {
    let report = verify("COMPLETE");
    assert!(report.contains("errors: 0") && !report.contains("not completed"), "{report}");
    assert!(verify("FIND_PROMOTION").contains("assertion violated  !(acknowledged)"));
}

#[test]
fn the_model_loses_a_commit_without_any_one_safeguard() {
    for variant in ["WITHOUT_DETACH", "WITHOUT_COMPARISON", "WITHOUT_SYNC_REWRITE", "WITHOUT_SETTLING"] {
        let report = verify(variant);
        assert!(report.contains("assertion violated ((promoted==3)"), "{variant}: {report}");
    }
}

#[test]
fn the_agent_and_the_hook_pass_their_tests() {
    let output = Command::new("unshare")
        .args(["-rn", "sh", "-c", "ip link set lo up && python3 -B tests/playbooks/patroni/fast_failover.py"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .env("PYTHONPATH", "templates/python:templates/patroni")
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
