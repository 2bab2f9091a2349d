//! Runs the tests of the recorder's Python modules.

#[test]
fn recorder_passes_its_tests() {
    let output = std::process::Command::new("python3")
        .args(["-B", "tests/playbooks/recorder.py"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .env("PYTHONPATH", "templates/python:templates/recorder:src/component/inspection")
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
