//! Runs the tests of the metrics collectors in `collectors.py`.

use std::process::Command;

#[test]
fn collectors_report_faults_and_timeouts() {
    let root = env!("CARGO_MANIFEST_DIR");
    let output = Command::new("python3")
        .args(["-B", &format!("{root}/tests/playbooks/collectors.py")])
        .env("PYTHONPATH", format!("{root}/templates/monitoring/collectors:{root}/templates/python"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
