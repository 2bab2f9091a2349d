//! The `secrets` subcommands.
//!
//! `init` and `recover` create the secrets file and probe the hosts. The other subcommands work
//! locally on `LoadedSecrets`: the inventory and the decrypted file. Those that make changes hold the
//! store's lock from reading to writing. `set` creates a provisional file if there is none.
//!
//! No subcommand changes a host; the next `apply` rolls out new values. Only `get` prints a value.

mod change;
mod edit;
mod get;
mod import;
mod init;
mod list;
mod prompt;
mod recover;
pub(crate) mod args;

use std::fs::File;

use serde_json::json;

pub(super) use self::prompt::read_secret;
use crate::base::printed_command::HACLUSTER;
use crate::cmd::secrets::args::SecretsCommand;
use crate::inventory::product::app::gradual_passwords;
use crate::inventory::{Inventory, nearest};
use crate::project::options::Globals;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::secrets::secret::Secret;
use crate::secrets::{BUILTIN_SECRETS, Secrets, SecretsStore, recover_hint};

use crate::project::{external_secrets, recovery_key, secrets_access};

pub(super) fn run(ui: &Ui, globals: &Globals, command: &SecretsCommand) -> Result<Exit, Failure> {
    match command {
        SecretsCommand::Init => return init::run(ui, globals),
        SecretsCommand::Recover { allow_missing } => return recover::run(ui, globals, *allow_missing),
        _ => {}
    }
    let loaded = LoadedSecrets::open(globals, command)?;
    match command {
        SecretsCommand::Init | SecretsCommand::Recover { .. } | SecretsCommand::List => {
            list::run(ui, &loaded)?;
        }
        SecretsCommand::Get { name } => get::run(ui, &loaded, &globals.file, name)?,
        SecretsCommand::Set { name } => change::set(ui, &loaded, name)?,
        SecretsCommand::Import(args) => import::run(ui, &loaded, args)?,
        SecretsCommand::Edit => edit::run(ui, &loaded)?,
        SecretsCommand::Rotate { names } => change::rotate(ui, &loaded, names)?,
        SecretsCommand::Rekey => change::rekey(ui, &loaded)?,
    }
    Ok(Exit::Clean)
}

/// Stores a secret for a new inventory, and creates the secrets file if necessary.
pub(super) fn store(globals: &Globals, name: &str, value: Secret) -> Result<(), Failure> {
    let loaded = LoadedSecrets::open(globals, &SecretsCommand::Set { name: name.to_owned() })?;
    Ok(loaded.store.replace(&loaded.secrets.set(name, value))?)
}

/// The decrypted secrets of an inventory, with the store's lock if they are to be changed.
struct LoadedSecrets {
    inventory: Inventory,
    store: SecretsStore,
    secrets: Secrets,
    _lock: Option<File>,
}

impl LoadedSecrets {
    fn open(globals: &Globals, command: &SecretsCommand) -> Result<Self, Failure> {
        let is_for_writing = !matches!(command, SecretsCommand::List | SecretsCommand::Get { .. });
        let inventory = crate::project::user_files::inventory(globals)?;
        let store = secrets_access::secrets_store(globals, &inventory);
        let guard = if is_for_writing { Some(store.lock()?) } else { None };
        let secrets = match (store.load()?, command) {
            (None, SecretsCommand::Set { .. } | SecretsCommand::Import(_)) => {
                secrets_access::provisional_secrets(&globals.file, &inventory.cluster.name)?
            }
            (stored, _) => stored,
        };
        let Some(secrets) = secrets else {
            let message = format!("the secrets file {} does not exist", store.path().display());
            return Err(Failure::new(Reason::Secrets, message)
                .hint(format!("copy the secrets file from the machine that set up this cluster; for a new cluster, `{HACLUSTER} secrets init` or the first `plan` creates it"))
.hint(recover_hint()));
        };
        Ok(Self { inventory, store, secrets, _lock: guard })
    }

    fn display_path(&self) -> String {
        self.store.path().display().to_string()
    }

    /// Writes the new secrets, and reports the changed `names` in the JSON output.
    fn save(&self, ui: &Ui, after: &Secrets, names: &[&str]) -> Result<(), Failure> {
        let is_new = self.store.form()?.is_none();
        self.store.replace(&after.remembering(&self.secrets, &gradual_passwords(&self.inventory)))?;
        if is_new {
            ui.note(&format!(
                "Created {} with new secrets. {}",
                self.display_path(),
                secrets_access::PROVISIONAL_NOTE
            ));
            recovery_key::warn_if_single_recipient(ui, &self.inventory);
        }
        ui.json(&json!({ "type": "secrets", "file": self.display_path(), "changed": names }))?;
        Ok(())
    }

    /// Fails if `name` is external, because a stored value would have no effect.
    fn check_not_external(&self, name: &str) -> Result<(), Failure> {
        let Some(source) = external_secrets::source_of(&self.inventory, name) else { return Ok(()) };
        let message = format!("cannot change {name}: its value comes from {source}");
        Err(Failure::new(Reason::Usage, message)
            .hint("change the value at its source, or remove the secret from [[secrets.external]]"))
    }

    /// Returns every known secret name: stored, built in, or referred to by the inventory.
    fn known_names(&self) -> Vec<String> {
        let stored = self.secrets.iter().map(|(name, _)| name.to_owned());
        let mut names: Vec<String> = stored.chain(BUILTIN_SECRETS.map(str::to_owned)).collect();
        names.extend(self.inventory.secrets_referred().into_iter().map(|one| one.name));
        names.extend(self.inventory.secrets.external.iter().map(|secret| secret.name.to_string()));
        names.sort();
        names.dedup();
        names
    }

    /// Returns the error for an unknown secret name, with a suggestion.
    fn unknown_secret_error(&self, name: &str) -> Failure {
        let names = self.known_names();
        let near = nearest(name, names.iter().map(String::as_str));
        let message =
            format!("unknown secret {name}: it is neither in {} nor in the inventory", self.display_path());
        Failure::new(Reason::Usage, message).hint(match near {
            Some(near) => format!("did you mean {near}?"),
            None => format!("known secrets: {}", names.join(", ")),
        })
    }
}

/// Prints a warning to stderr for each short or reused secret.
fn warn_about_weak_secrets(ui: &Ui, secrets: &Secrets) {
    for weak in secrets.weakness_warnings() {
        ui.note(&format!("warning: {weak}"));
    }
}
