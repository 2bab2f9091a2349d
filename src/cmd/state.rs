//! Locates the local state directories, which hold journals and other per-cluster records.

use std::path::{Path, PathBuf};

use crate::exec::{Past, check_journal_formats, history};
use crate::format_version::NewerFormat;
use crate::replace::{folder_of, target_of};
use crate::resource::sha256;

/// Returns the XDG state directory of hacluster. State belongs to the user, not to the repository.
fn state_dir() -> PathBuf {
    let xdg = std::env::var_os("XDG_STATE_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    let home = || std::env::home_dir().unwrap_or_default().join(".local/state");
    xdg.unwrap_or_else(home).join("hacluster")
}

/// Returns the state directory of an inventory. It is keyed by the file's path, because two
/// clusters may have the same name.
pub(super) fn state_of(inventory: &Path) -> PathBuf {
    let path = std::fs::canonicalize(inventory).unwrap_or_else(|_| inventory.to_owned());
    state_dir().join(&sha256(&path.to_string_lossy())[..16])
}

/// Returns the applies that this machine recorded for the cluster, oldest first.
pub(super) fn recorded_runs(inventory: &Path, cluster: &str) -> Result<Vec<Past>, NewerFormat> {
    let state = state_of(inventory);
    check_journal_formats(&state, cluster)?;
    let mut runs = history(&state, cluster);
    // The first release filed its journals under the cluster's name alone.
    runs.extend(history(&state_dir(), cluster));
    runs.sort_by(|one, other| one.run.cmp(&other.run));
    runs.dedup_by(|one, other| one.run == other.run);
    Ok(runs)
}

/// Returns the state directory like `inventory_state_dir`, but without following a symlink in the
/// file name, so that the directory stays the same while the inventory is missing.
pub(super) fn state_of_name(inventory: &Path) -> PathBuf {
    let path = target_of(&folder_of(inventory)).join(inventory.file_name().unwrap_or_default());
    state_dir().join(&sha256(&path.to_string_lossy())[..16])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_clusters_of_one_name_have_journals_of_their_own() {
        let dir = tempfile::tempdir().unwrap();
        let file = |folder: &str| {
            std::fs::create_dir(dir.path().join(folder)).unwrap();
            let file = dir.path().join(folder).join("cluster.toml");
            std::fs::write(&file, "").unwrap();
            file
        };
        let (one, other) = (file("one"), file("other"));
        assert_ne!(state_of(&one), state_of(&other));
        assert_eq!(state_of(&one), state_of(&dir.path().join("other/../one/cluster.toml")));
    }
}
