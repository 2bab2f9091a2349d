//! Locates the local state directories, which hold journals and other per-cluster records.

use std::path::{Path, PathBuf};

use crate::base::format_version::NewerFormat;
use crate::base::replace::{parent_dir, resolve_symlinks};
use crate::exec::{PastRun, check_journal_formats, history};
use crate::playbook::resource::sha256;

/// Returns the XDG state directory of hacluster. State belongs to the user, not to the repository.
fn state_dir() -> PathBuf {
    let xdg = std::env::var_os("XDG_STATE_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    let home = || std::env::home_dir().unwrap_or_default().join(".local/state");
    xdg.unwrap_or_else(home).join("hacluster")
}

/// Returns the state directory of an inventory. It is keyed by the file's path, because two
/// clusters may have the same name.
pub(crate) fn inventory_state_dir(inventory: &Path) -> PathBuf {
    let path = std::fs::canonicalize(inventory).unwrap_or_else(|_| inventory.to_owned());
    state_dir().join(&sha256(&path.to_string_lossy())[..16])
}

/// Returns the applies that this machine recorded for the cluster, oldest first.
pub(crate) fn recorded_runs(inventory: &Path, cluster: &str) -> Result<Vec<PastRun>, NewerFormat> {
    let state = inventory_state_dir(inventory);
    check_journal_formats(&state, cluster)?;
    let mut runs = history(&state, cluster);
    // The first release stored its journals in a directory named only after the cluster.
    runs.extend(history(&state_dir(), cluster));
    runs.sort_by(|one, other| one.run.cmp(&other.run));
    runs.dedup_by(|one, other| one.run == other.run);
    Ok(runs)
}

/// Returns the state directory like `inventory_state_dir`, but without following a symlink in the
/// file name, so that the directory stays the same while the inventory is missing.
pub(crate) fn inventory_state_dir_by_name(inventory: &Path) -> PathBuf {
    let path = resolve_symlinks(&parent_dir(inventory)).join(inventory.file_name().unwrap_or_default());
    state_dir().join(&sha256(&path.to_string_lossy())[..16])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clusters_with_the_same_name_have_separate_state() {
        let dir = tempfile::tempdir().unwrap();
        let file = |subdir: &str| {
            std::fs::create_dir(dir.path().join(subdir)).unwrap();
            let file = dir.path().join(subdir).join("cluster.toml");
            std::fs::write(&file, "").unwrap();
            file
        };
        let (one, other) = (file("one"), file("other"));
        assert_ne!(inventory_state_dir(&one), inventory_state_dir(&other));
        assert_eq!(
            inventory_state_dir(&one),
            inventory_state_dir(&dir.path().join("other/../one/cluster.toml"))
        );
    }
}
