//! Locates and reads the secrets for a command. Nothing here writes them.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{external_secrets, state_dir};
use crate::base::registry::Registry;
use crate::exec::now;
use crate::inventory::Inventory;
use crate::inventory::product::app::gradual_passwords;
use crate::inventory::product::dr::region_files;
use crate::project::options::Globals;
use crate::report::debug_log;
use crate::report::error::Failure;
use crate::report::passphrase::prompt_on_controlling_terminal;
use crate::secrets::{DecryptionPaths, ExternalValues, Secrets, SecretsStore};

/// Adds the fields that the components compute to the template variable `computed`.
pub(crate) static COMPONENT_VARIABLES: Registry<AddVariables> = Registry::new();

type AddVariables = dyn Fn(&Inventory, &mut serde_json::Value) + Sync;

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
        prompt: Some(prompt_on_controlling_terminal),
    };
    let recipients = inventory.secrets.recipients.iter().map(ToString::to_string).collect();
    // Regions share the secrets of the first, because passwords replicate with the data.
    let first_region = region_files(inventory).first().map(|file| globals.file.with_file_name(file));
    SecretsStore::for_inventory(first_region.as_ref().unwrap_or(&globals.file), recipients, keys)
}

/// The note for a secrets file that was created without contact to the nodes.
pub(crate) const PROVISIONAL_NOTE: &str =
    "The nodes were not checked. The first `plan` refuses this file if they were set up with other secrets.";

/// Generates the secrets of a cluster whose nodes have not been checked. Returns `None` if this machine has
/// applied the cluster, which therefore has secrets.
pub(crate) fn provisional_secrets(file: &Path, cluster: &str) -> Result<Option<Secrets>, Failure> {
    let is_new = state_dir::recorded_runs(file, cluster)?.is_empty();
    Ok(is_new.then(|| Secrets::generate_provisional(cluster, now())).transpose()?)
}

/// Returns the playbooks' template context: the inventory, and whether a rotation of secrets is in
/// progress.
pub(crate) fn template_context(inventory: &Inventory, secrets: Option<&Secrets>) -> serde_json::Value {
    let mut context = inventory.context();
    context["computed"]["rotating"] = secrets.is_some_and(Secrets::is_rotating_built_ins).into();
    COMPONENT_VARIABLES(inventory, &mut context["computed"]);
    context
}

/// Returns the values that the nodes are to have.
pub(crate) fn effective_secrets(
    stored: Secrets,
    external: &ExternalValues,
    inventory: &Inventory,
) -> Secrets {
    stored.with_external(external.clone()).holding(&gradual_passwords(inventory))
}

/// The secrets that a command starts with.
#[derive(Debug, Default)]
pub(crate) struct SecretsAtStart {
    /// The stored and the external secrets, or `None` if the file does not exist or was skipped.
    pub(crate) secrets: Option<Arc<Secrets>>,
    /// The external secrets, which are needed again if the command creates or changes the file.
    pub(crate) external: ExternalValues,
    /// The reason why `IfReadable` skipped the secrets.
    pub(crate) unavailable: Option<String>,
}

/// Reads the secrets of the inventory `file` as `access` requires.
pub(crate) fn load_secrets(
    store: &SecretsStore,
    (inventory, file): (&Inventory, &Path),
    access: SecretsAccess,
) -> Result<SecretsAtStart, Failure> {
    if access == SecretsAccess::Skip {
        return Ok(SecretsAtStart::default());
    }
    let is_optional = access == SecretsAccess::IfReadable;
    let skipped = |why: String| Ok(SecretsAtStart { unavailable: Some(why), ..SecretsAtStart::default() });
    let stored = match store.load() {
        Err(error) if is_optional && error.is_missing_key() => return skipped(error.to_string()),
        Ok(None) if is_optional => return Ok(SecretsAtStart::default()),
        stored => stored?,
    };
    let external = match external_secrets::read_all(inventory, file) {
        Err(problems) if is_optional => {
            return skipped(problems.0.iter().map(|problem| &*problem.message).collect());
        }
        external => external?,
    };
    let secrets = stored.map(|stored| effective_secrets(stored, &external, inventory));
    secrets.iter().for_each(debug_log::register_secrets);
    Ok(SecretsAtStart { secrets: secrets.map(Arc::new), external, unavailable: None })
}
