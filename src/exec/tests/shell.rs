//! Runs `shellcheck` on the scripts that the executor wraps around steps. The tests of each
//! resource kind check the scripts of the steps themselves.

use std::fs;
use std::process::Command;

use crate::exec::batch::{BatchStep, batch_script, launch_script, reattach_script, revert_timer};
use crate::exec::lock;
use crate::exec::worker::ledgers;
use crate::facts::RunningBatch;
use crate::plan::ledger::Ledger;
use crate::playbook::resource::Script;

fn generated_scripts() -> Vec<String> {
    let plain = Script::new("echo 'it is'");
    let step = |script: Script, requires: &[usize]| BatchStep {
        ids: vec!["n1/one".to_owned()],
        script,
        requires: requires.to_vec(),
        pending_restarts: vec![("ssh.service".to_owned(), "reload")],
    };
    let confirmed = revert_timer::with_revert_timer("0af3", Some("ssh.service"), &plain);
    let steps = [step(plain.clone(), &[]), step(confirmed, &[0]), step(plain.clone(), &[0, 1])];
    let running =
        RunningBatch { unit: "hacluster-r-1".into(), nonce: "b7c1e0".into(), ..RunningBatch::default() };
    let body = batch_script(&steps, &running, Some(7), None);
    vec![
        launch_script(&body, &running.unit, 60),
        body,
        reattach_script(&running.unit),
        revert_timer::revert_script(),
        revert_timer::confirm_script("0af3"),
        ledgers::write_ledger_script("r", 7, &Ledger::new("it's", "5a17".into())),
        lock::lock_script("eve on laptop"),
    ]
}

/// The disabled `shellcheck` rules: shared functions that a script does not call (2317), a `$` in
/// single quotes (2016), and a `\` before a closing quote (1003). The tests of the resource kinds
/// disable the same rules.
const EXCLUDED_CHECKS: &str = "SC1003,SC2016,SC2317";

#[test]
fn shellcheck_finds_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let mut check = Command::new("shellcheck");
    check.args(["-s", "sh", "-f", "gcc", "-e", EXCLUDED_CHECKS]);
    for (at, text) in generated_scripts().iter().enumerate() {
        let path = dir.path().join(format!("{at}.sh"));
        fs::write(&path, text).unwrap();
        check.arg(path);
    }
    let output = check.output().unwrap_or_else(|error| panic!("shellcheck is missing: {error}"));
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
}
