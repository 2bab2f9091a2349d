//! Methods of `Stage` that run hacluster as an operator would, check its exit status, and record
//! its output for the secret scan.

use crate::command::{Call, Output, Result, ensure};
use crate::product::counts;
use crate::stage::{APPLY_LIMIT, Stage};

impl Stage {
    /// Runs hacluster and returns its output for any exit status. The output is recorded for the
    /// secret scan.
    pub fn hacluster(&mut self, words: &[&str]) -> Result<Output> {
        let call = self.folder.hacluster(&self.lab, APPLY_LIMIT, words);
        self.watched(call)
    }

    /// Runs hacluster with `input` on its standard input.
    pub fn told(&mut self, words: &[&str], input: &str) -> Result<Output> {
        let call = self.folder.hacluster(&self.lab, APPLY_LIMIT, words).stdin(input);
        self.watched(call)
    }

    fn watched(&mut self, call: Call) -> Result<Output> {
        let output = self.sweep.during(&self.folder, || call.run())?;
        self.sweep.said(&output);
        self.last = Some(output.clone());
        output.calm()?;
        Ok(output)
    }

    /// Runs hacluster and fails unless it exits with `status`.
    pub fn expect(&mut self, status: i32, words: &[&str]) -> Result<Output> {
        let output = self.hacluster(words)?;
        ensure!(output.status == status, "exit {} instead of {status}: {}", output.status, output.describe());
        Ok(output)
    }

    /// Runs `plan` and fails unless both its exit status and its output report no changes.
    pub fn expect_converged(&mut self) -> Result<Output> {
        let output = self.expect(0, &["plan", "--detailed-exitcode"])?;
        let found = counts(&output.stdout)?;
        ensure!(found.is_none_or(|c| c == [0; 3]), "exit 0 with a plan of {found:?}");
        Ok(output)
    }

    /// Runs `work` as a second operator, who has an editable copy of `cluster.toml` and
    /// `secrets.toml` in a separate directory.
    pub fn as_another<T>(&mut self, work: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let other = self.folder.fresh_clone(&self.lab)?;
        let own = std::mem::replace(&mut self.folder, other);
        let done = work(self);
        self.folder = own;
        done
    }
}
