//! Keeps the snapshots of fixtures in the lab's cache, so that a later run does not build them again.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::binary::tested_binary_digest;
use crate::command::{Result, slowdown_factor};
use crate::fixture::{Fixture, StartState};
use crate::lab::{Lab, repository_root, seconds};
use crate::operator_dir::read;

/// The backups of an older fixture would soon count as overdue.
const MAX_AGE: Duration = Duration::from_hours(12);

/// The operator's files that belong to a snapshot of the hosts.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SavedFixture {
    pub inventory: String,
    pub secrets: String,
    /// The inputs that must be equal for the snapshot to be used at all.
    basis: String,
    /// The digest of the hacluster binary that built the fixture and its parent.
    built_by: String,
}

impl SavedFixture {
    pub fn new(lab: &Lab, inventory: String, secrets: String, parent: Option<&Self>) -> Result<Self> {
        let built_by = parent.map_or_else(tested_binary_digest, |parent| Ok(parent.built_by.clone()))?;
        Ok(Self { inventory, secrets, basis: basis(lab)?, built_by })
    }

    pub fn is_built_by_tested_binary(&self) -> bool {
        tested_binary_digest().as_ref() == Ok(&self.built_by)
    }

    /// Saves the lab's snapshot. A fixture that is built from new hosts replaces all others, because they contain it.
    pub fn save(&self, lab: &Lab, fixture: &Fixture) -> Result {
        let directory = directory(lab);
        let failure = |error: std::io::Error| format!("{}: {error}", directory.display());
        if fixture.parent == StartState::Fresh && directory.exists() {
            fs::remove_dir_all(&directory).map_err(failure)?;
        }
        lab.control(&["save", fixture.name])?;
        let text = toml::to_string(self).map_err(|error| error.to_string())?;
        fs::write(description(lab, fixture), text).map_err(failure)
    }

    /// Returns the saved fixture, unless it is too old or has another image or inventory.
    pub fn find(lab: &Lab, fixture: &Fixture) -> Option<Self> {
        let path = description(lab, fixture);
        let age = path.metadata().ok()?.modified().ok()?.elapsed().ok()?;
        let saved: Self = toml::from_str(&read(&path).ok()?).ok()?;
        (age < MAX_AGE && saved.basis == basis(lab).ok()?).then_some(saved)
    }

    pub fn forget(lab: &Lab, fixture: &Fixture) {
        let _ = fs::remove_file(description(lab, fixture));
    }
}

fn directory(lab: &Lab) -> PathBuf {
    lab.cache.join("fixtures")
}

fn description(lab: &Lab, fixture: &Fixture) -> PathBuf {
    directory(lab).join(fixture.name).with_extension("toml")
}

fn basis(lab: &Lab) -> Result<String> {
    let image = lab.run(seconds(900), &["image"])?.stdout;
    Ok(format!("{image}{}\n{}", slowdown_factor(), read(&repository_root().join("inventories/lab.toml"))?))
}
