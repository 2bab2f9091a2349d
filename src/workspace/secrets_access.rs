//! Locates and reads the secrets for a command. Nothing here creates or changes them.

use std::path::PathBuf;

use crate::cli::Globals;
use crate::inventory::Inventory;
use crate::report::debug_log;
use crate::secrets::{DecryptionPaths, Secrets, SecretsError, SecretsStore};

/// Whether a command reads the secrets file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SecretsAccess {
    Skip,
    Required,
    /// Reads the secrets if they can be decrypted on this machine, and otherwise continues without
    /// them.
    IfReadable,
}

/// Returns the store that holds this inventory's secrets.
pub(crate) fn secrets_store(globals: &Globals, inventory: &Inventory) -> SecretsStore {
    let home = std::env::home_dir().unwrap_or_default();
    let xdg = std::env::var_os("XDG_CONFIG_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    let keys = DecryptionPaths {
        identity_file: globals.identity.clone(),
        config: xdg.unwrap_or_else(|| home.join(".config")),
        home,
        path: std::env::var_os("PATH"),
    };
    let recipients = inventory.secrets.recipients.iter().map(ToString::to_string).collect();
    SecretsStore::for_inventory(&globals.file, recipients, keys)
}

/// Returns the playbooks' template context: the inventory, and whether a rotation of secrets is in
/// progress.
pub(crate) fn template_context(inventory: &Inventory, secrets: Option<&Secrets>) -> serde_json::Value {
    let mut context = inventory.context();
    context["computed"]["rotating"] = secrets.is_some_and(|secrets| secrets.after_rollout().is_some()).into();
    if inventory.is_monitored() {
        context["computed"]["node_loss_impact"] =
            serde_json::json!(super::node_loss_impact::by_node(inventory));
    }
    context
}

/// Reads the secrets as `access` requires. If `IfReadable` skips them, the second value is the
/// reason.
pub(crate) fn load_secrets(
    store: &SecretsStore,
    access: SecretsAccess,
) -> Result<(Option<Secrets>, Option<String>), SecretsError> {
    if access == SecretsAccess::Skip {
        return Ok((None, None));
    }
    match store.load() {
        Err(error) if access == SecretsAccess::IfReadable && error.is_missing_key() => {
            Ok((None, Some(error.to_string())))
        }
        loaded => {
            let secrets = loaded?;
            secrets.iter().for_each(debug_log::register_secrets);
            Ok((secrets, None))
        }
    }
}
