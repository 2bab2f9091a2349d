//! `secrets init`: creates the secrets file, or encrypts an existing plaintext one.

use crate::base::printed_command::HACLUSTER;
use crate::cmd::runtime::block_on;
use crate::connection::connect;
use crate::playbook::expand::needs;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::project::{operator_key, recovery_key};
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::secrets::SecretsFileForm;
use crate::workspace::Workspace;

pub(super) fn run(ui: &Ui, globals: &Globals) -> Result<Exit, Failure> {
    let workspace = Workspace::load(globals, SecretsAccess::Required)?;
    match (&workspace.secrets, workspace.store.form()?) {
        (Some(_), Some(SecretsFileForm::Encrypted)) => {
            let message = format!(
                "the secrets file {} already exists; nothing was changed",
                workspace.secrets_path().display()
            );
            Err(Failure::new(Reason::Secrets, message)
                .hint(format!("to re-encrypt the secrets file for the keys listed in `recipients` in [secrets], run `{HACLUSTER} secrets rekey`")))
        }
        (Some(_), Some(SecretsFileForm::Plain)) => encrypt(ui, &workspace),
        _ => create_secrets(ui, workspace),
    }
}

fn encrypt(ui: &Ui, workspace: &Workspace) -> Result<Exit, Failure> {
    let (from, to) =
        (workspace.store.file(SecretsFileForm::Plain), workspace.store.file(SecretsFileForm::Encrypted));
    if workspace.inventory.secrets.recipients.is_empty() {
        let message = format!(
            "the secrets file {} already exists and cannot be encrypted: [secrets] has no recipients",
            from.display()
        );
        return Err(Failure::new(Reason::Secrets, message).hint(recipients_hint()));
    }
    let _lock = workspace.store.lock()?;
    if let Some(current) = workspace.store.load()? {
        workspace.store.encrypt(&current)?;
    }
    ui.print_success(&format!(
        "Encrypted the secrets to {} and deleted {}. Earlier copies (backups, git) are not encrypted.\n",
        to.display(),
        from.display()
    ))?;
    recovery_key::warn_if_single_recipient(ui, &workspace.inventory);
    Ok(Exit::Clean)
}

/// Returns a `[secrets]` table that the user can paste into the inventory.
fn recipients_hint() -> String {
    let key = operator_key::default_public_key().unwrap_or_else(|| "age1...".to_owned());
    format!("add to the inventory:\n[secrets]\nrecipients = [\"{key}\"]")
}

/// Creates the secrets, unless a host has already been set up with other secrets. The first `plan` applies
/// the same rule. If too few hosts can be checked, the file is provisional.
fn create_secrets(ui: &Ui, mut workspace: Workspace) -> Result<Exit, Failure> {
    let unchecked = match block_on(connect::observe_hosts(ui, &workspace, &needs(&workspace.resources)))? {
        Ok(observed) => {
            observed.check_ledger_formats()?;
            let has_ledger = observed.facts.values().any(|facts| facts.ledger.is_some());
            match workspace.check_hosts_are_new(&observed) {
                Ok(()) => return workspace.init_secrets(&observed, ui).map(|()| Exit::Clean),
                Err(failure) if has_ledger => return Err(failure),
                Err(failure) => failure,
            }
        }
        Err(failure) => failure,
    };
    workspace.init_provisional_secrets(unchecked, ui)?;
    Ok(Exit::Clean)
}
