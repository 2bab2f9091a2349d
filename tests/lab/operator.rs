//! Methods of `Stage` that run hacluster as an operator would, check its exit status, and record
//! its output for the secret scan.

use crate::command::{Output, Result, TimedCommand, ensure};
use crate::operator_dir::plan_counts;
use crate::stage::{APPLY_TIMEOUT, Stage};

impl Stage {
    /// Runs hacluster and returns its output for any exit status. The output is recorded for the
    /// secret scan.
    pub fn hacluster(&mut self, args: &[&str]) -> Result<Output> {
        let call = self.workdir.hacluster(&self.lab, APPLY_TIMEOUT, args);
        self.run_scanned(call)
    }

    /// Runs hacluster with `input` on its standard input.
    pub fn hacluster_with_stdin(&mut self, args: &[&str], input: &str) -> Result<Output> {
        let call = self.workdir.hacluster(&self.lab, APPLY_TIMEOUT, args).stdin(input);
        self.run_scanned(call)
    }

    fn run_scanned(&mut self, call: TimedCommand) -> Result<Output> {
        let output = self.scanner.scan_during(&self.workdir, || call.run())?;
        self.scanner.record_output(&output);
        self.last_output = Some(output.clone());
        output.ensure_no_panic_or_escapes()?;
        Ok(output)
    }

    /// Runs hacluster and fails unless it exits with `status`.
    pub fn expect(&mut self, status: i32, args: &[&str]) -> Result<Output> {
        let output = self.hacluster(args)?;
        ensure!(output.status == status, "exit {} instead of {status}: {}", output.status, output.describe());
        Ok(output)
    }

    /// Runs `plan` and fails unless both its exit status and its output report no changes.
    pub fn expect_converged(&mut self) -> Result<Output> {
        let output = self.expect(0, &["plan", "--detailed-exitcode"])?;
        let found = plan_counts(&output.stdout)?;
        ensure!(found.is_none_or(|c| c == [0; 3]), "exit 0 with a plan of {found:?}");
        Ok(output)
    }

    /// Runs `work` as a second operator, who has an editable copy of `cluster.toml` and
    /// `secrets.toml` in a separate directory.
    pub fn as_second_operator<T>(&mut self, work: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let other = self.workdir.fresh_clone(&self.lab)?;
        let original = std::mem::replace(&mut self.workdir, other);
        let result = work(self);
        self.scanner.scan_operator_files(&self.workdir, "state");
        self.workdir = original;
        result
    }
}
