//! Chooses how `init` logs in, so that it reaches whatever `ssh` reaches.

use std::path::Path;

use super::args::InitArgs;
use crate::connection::ssh_config::Hop;
use crate::inventory::InventoryDraft;

const USER_CONFIG: &str = "~/.ssh/config";

/// Sets the user and the OpenSSH configuration of the draft.
pub(super) fn choose(draft: &mut InventoryDraft, args: &InitArgs) {
    draft.user.clone_from(&args.user);
    if let Some(file) = &args.ssh_config {
        draft.ssh_config = Some(portable_path(file));
        return;
    }
    let file = std::env::home_dir().unwrap_or_default().join(".ssh/config");
    let evaluate = |file: &Path| -> Vec<_> {
        draft.all().map(|machine| Hop::evaluate(file, &[], &machine.destination())).collect()
    };
    if !file.exists() {
        return;
    }
    let (configured, plain) = (evaluate(&file), evaluate(Path::new("/dev/null")));
    if configured == plain {
        return;
    }
    // Without `User`, OpenSSH logs in under the local name, which a new server seldom has.
    let names_user =
        configured.iter().flatten().zip(plain.iter().flatten()).any(|(one, other)| one.user != other.user);
    if !names_user && draft.all().all(|machine| machine.alias.is_none()) {
        draft.user.get_or_insert_with(|| "root".to_owned());
    }
    draft.ssh_config = Some(USER_CONFIG.to_owned());
}

/// Returns an absolute path with `~` for the home directory, so that it also fits colleagues.
fn portable_path(path: &Path) -> String {
    let path =
        if path.starts_with("~") { path.to_owned() } else { std::path::absolute(path).unwrap_or_default() };
    let below_home = std::env::home_dir().and_then(|home| path.strip_prefix(home).ok());
    below_home.map_or_else(|| path.display().to_string(), |rest| format!("~/{}", rest.display()))
}
