//! Runs a test in a process of its own.
//!
//! Tests that measure process-wide state, such as peak memory, need this so that other tests in the
//! same runner cannot affect the result.

use std::process::Command;

const ALONE: &str = "HACLUSTER_TEST_ALONE";

/// Returns true if this process was started to run only the test `name` of `module`.
///
/// Otherwise starts such a process, panics if the test fails there, and returns false.
pub(crate) fn alone(module: &str, name: &str) -> bool {
    if std::env::var_os(ALONE).is_some() {
        return true;
    }
    let (_, module) = module.split_once("::").unwrap();
    let own = std::env::current_exe().unwrap();
    let test = format!("{module}::{name}");
    let output = Command::new(own).args(["--exact", &test, "--nocapture"]).env(ALONE, "1").output().unwrap();
    let said =
        [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).concat();
    // A name that matches no test also exits successfully, so check that one test ran.
    assert!(output.status.success() && said.contains("1 passed"), "{test}:\n{said}");
    false
}
