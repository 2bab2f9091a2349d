//! Runs a test in a process of its own.
//!
//! Tests that measure process-wide state, such as peak memory, need this so that other tests in the
//! same runner cannot affect the result.

use std::process::Command;

const ISOLATION_VARIABLE: &str = "HACLUSTER_TEST_ALONE";

/// Returns true if this process was started to run only the test `name` of `module`.
///
/// Otherwise starts such a process, panics if the test fails there, and returns false.
pub(crate) fn alone(module: &str, name: &str) -> bool {
    if std::env::var_os(ISOLATION_VARIABLE).is_some() {
        return true;
    }
    let (_, module) = module.split_once("::").unwrap();
    let test_binary = std::env::current_exe().unwrap();
    let test = format!("{module}::{name}");
    let output = Command::new(test_binary)
        .args(["--exact", &test, "--nocapture"])
        .env(ISOLATION_VARIABLE, "1")
        .output()
        .unwrap();
    let log =
        [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).concat();
    // A name that matches no test also exits successfully, so check that one test ran.
    assert!(output.status.success() && log.contains("1 passed"), "{test}:\n{log}");
    false
}
