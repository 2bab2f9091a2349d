//! The recovery key: a second age key for the secrets file, meant to be stored offline.
//!
//! `init` writes the key outside the inventory's directory, so that it is not committed. `plan` and
//! `apply` warn until the file has been moved off this machine.

use std::path::{Path, PathBuf};
use std::{env, fs};

use crate::base::printed_command::HACLUSTER;
use crate::base::replace::{create_untracked_directory, replace_file};
use crate::inventory::Inventory;
use crate::report::ui::Ui;
use crate::secrets::age;

/// The number of characters from the end of the public key that identify the key's file.
const ID_LENGTH: usize = 8;

#[derive(Debug)]
pub(crate) struct RecoveryKey {
    pub(crate) recipient: String,
    pub(crate) path: PathBuf,
}

fn directory() -> PathBuf {
    let xdg = env::var_os("XDG_DATA_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    xdg.unwrap_or_else(|| env::home_dir().unwrap_or_default().join(".local/share"))
        .join("hacluster/recovery-keys")
}

fn file_suffix(recipient: &str) -> String {
    format!("-{}.txt", recipient.get(recipient.len().saturating_sub(ID_LENGTH)..).unwrap_or(recipient))
}

impl RecoveryKey {
    pub(crate) fn create(cluster: &str) -> Result<Self, String> {
        let (recipient, key) = age::generate_key();
        let directory = directory();
        let path = directory.join(format!("{cluster}{}", file_suffix(&recipient)));
        let text = format!(
            "# Recovery key of the cluster {cluster}. Store it offline.\n\
             # To use it: hacluster --identity THIS_FILE secrets rekey\n{}",
            key.expose()
        );
        let written = create_untracked_directory(&directory).and_then(|()| replace_file(&path, &text));
        written.map_err(|error| format!("cannot write {}: {error}", path.display()))?;
        Ok(Self { recipient, path })
    }
}

/// Warns about each recovery key of this inventory that is still where `init` wrote it.
pub(crate) fn warn_if_local(ui: &Ui, inventory: &Inventory) {
    let suffixes: Vec<String> = inventory.secrets.recipients.iter().map(|key| file_suffix(key)).collect();
    let is_own = |path: &Path| suffixes.iter().any(|suffix| path.to_string_lossy().ends_with(suffix));
    let files = fs::read_dir(directory()).into_iter().flatten().flatten().map(|entry| entry.path());
    for path in files.filter(|path| is_own(path)) {
        ui.note(&format!(
            "warning: the recovery key is still on this machine; store {} offline, then delete it here",
            path.display()
        ));
    }
}

/// Warns if the loss of a single key would make the encrypted secrets file unreadable.
pub(crate) fn warn_if_single_recipient(ui: &Ui, inventory: &Inventory) {
    if inventory.secrets.recipients.len() == 1 {
        ui.note(&format!(
            "warning: only one key can decrypt the secrets; add a recovery key to `recipients` in [secrets] \
             and run `{HACLUSTER} secrets rekey`"
        ));
    }
}
