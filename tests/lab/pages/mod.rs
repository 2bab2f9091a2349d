//! The pages of the manual that show the recorded results of the drills.

mod guarantees;
mod support;

use std::fs;

pub use self::guarantees::promised_drills;
use crate::command::{Result, ensure};
use crate::lab::repository_root;
use crate::operator_dir::read;
use crate::runner::Drill;

pub const TEST_NAME: &str = "support-table";

fn render(drills: &[Drill]) -> Result<[(&'static str, String); 2]> {
    Ok([
        ("docs/reference/support.md", support::render(drills)?),
        ("docs/reference/guarantees.md", guarantees::render(drills)?),
    ])
}

pub fn write(drills: &[Drill]) -> Result {
    for (name, page) in render(drills)? {
        fs::write(repository_root().join(name), page).map_err(|error| format!("{name}: {error}"))?;
    }
    Ok(())
}

/// Fails if a page is out of date. With `HACLUSTER_CASES=update`, writes the pages first.
pub fn check(drills: &[Drill]) -> Result {
    if std::env::var("HACLUSTER_CASES").as_deref() == Ok("update") {
        write(drills)?;
    }
    for (name, page) in render(drills)? {
        ensure!(
            read(&repository_root().join(name))? == page,
            "{name} is out of date; run HACLUSTER_CASES=update cargo test --test lab -- {TEST_NAME}"
        );
    }
    Ok(())
}
