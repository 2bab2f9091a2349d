//! Runs `hacluster import` as the source's administrator.

use crate::command::{Output, Result, TimedCommand, ensure};
use crate::lab::seconds;
use crate::stage::Stage;

pub(super) const SOURCE: &str = "nas";
pub(super) const STAGING: &str = "select datname from pg_database where datname like 'hacluster%'";
const PASSWORD: &str = r"it's a: \ secret";

pub(super) fn command(stage: &Stage, args: &[&str]) -> TimedCommand {
    stage
        .workdir
        .hacluster(&stage.lab, seconds(900), &[&["import"], args].concat())
        .env("PGPASSWORD", PASSWORD)
}

/// Runs `hacluster import`, and checks its exit status and that its output contains `text`.
pub(super) fn import(stage: &Stage, args: &[&str], status: i32, text: &str) -> Result<Output> {
    let output = command(stage, args).run()?;
    let printed = output.combined();
    ensure!(
        output.status == status && printed.contains(text),
        "expected {status} and {text:?}: {}",
        output.describe()
    );
    ensure!(!printed.contains(" secret"), "the password was printed: {}", output.describe());
    Ok(output)
}

pub(super) fn primary(stage: &Stage) -> Result<String> {
    stage.cluster()?.leader("node1")
}

/// Fails unless the output of a command contains each of `texts`.
pub(super) fn expect_texts(output: &Output, texts: &[&str]) -> Result {
    let printed = output.combined();
    let missing: Vec<_> = texts.iter().filter(|text| !printed.contains(**text)).collect();
    ensure!(missing.is_empty(), "{missing:?} is missing: {}", output.describe());
    Ok(())
}
