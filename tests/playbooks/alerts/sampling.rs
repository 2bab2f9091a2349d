//! Shortens the slow alert tests while their inputs are those with which all cases have passed.
//!
//! `HACLUSTER_CASES=update` records the digest of the inputs in `passed/`. An outdated digest only costs time.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};

const SOURCES: [&str; 4] = [
    include_str!("../alert_cases.toml"),
    include_str!("../alerts.rs"),
    include_str!("promtool.rs"),
    include_str!("series.rs"),
];

pub(super) struct Sampling {
    path: PathBuf,
    digest: String,
}

impl Sampling {
    pub(super) fn new(test: &str, rules: &str) -> Self {
        let output = Command::new("promtool").arg("--version").output().unwrap();
        let version = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let inputs = [&SOURCES.concat(), rules, version.lines().next().unwrap()].concat();
        let path = format!("{}/tests/playbooks/alerts/passed/{test}", env!("CARGO_MANIFEST_DIR"));
        Self { path: path.into(), digest: HEXLOWER.encode(&Sha256::digest(inputs)) + "\n" }
    }

    /// Returns all cases if an input has changed, and otherwise a quarter.
    pub(super) fn select<T>(&self, cases: Vec<T>) -> Vec<T> {
        let has_passed = fs::read_to_string(&self.path).is_ok_and(|recorded| recorded == self.digest);
        if has_passed { crate::tier::sample(cases, 4) } else { cases }
    }

    pub(super) fn record_pass(&self) {
        if std::env::var("HACLUSTER_CASES").as_deref() == Ok("update") {
            fs::write(&self.path, &self.digest).unwrap();
        }
    }
}
