//! `secrets init`: creates the secrets file, or encrypts an existing plaintext one.

use crate::cli::Globals;
use crate::cmd::block_on;
use crate::connection::connect;
use crate::error::{Exit, Failure, Reason};
use crate::expand::needs;
use crate::pipeline::snapshot;
use crate::report::Reporter;
use crate::report::ui::Ui;
use crate::secrets::SecretsFileForm;
use crate::workspace::secrets_access::SecretsAccess;
use crate::workspace::world::World;
use crate::workspace::{operator_key, recovery_key};

pub(super) fn run(ui: &Ui, globals: &Globals) -> Result<Exit, Failure> {
    let world = World::load(globals, SecretsAccess::Required)?;
    match (&world.secrets, world.store.form()?) {
        (Some(_), Some(SecretsFileForm::Encrypted)) => {
            let message = format!("{} already exists; nothing was changed", world.secrets_path().display());
            Err(Failure::new(Reason::Secrets, message)
                .hint("to encrypt it to the current recipients, run `hacluster secrets rekey`"))
        }
        (Some(_), Some(SecretsFileForm::Plain)) => encrypt(ui, &world),
        _ => create_secrets(ui, world),
    }
}

fn encrypt(ui: &Ui, world: &World) -> Result<Exit, Failure> {
    let (from, to) = (world.store.file(SecretsFileForm::Plain), world.store.file(SecretsFileForm::Encrypted));
    if world.inventory.secrets.recipients.is_empty() {
        let message =
            format!("{} already exists and cannot be encrypted: [secrets] has no recipients", from.display());
        return Err(Failure::new(Reason::Secrets, message).hint(recipients_hint()));
    }
    let _lock = world.store.lock()?;
    if let Some(current) = world.store.load()? {
        world.store.encrypt(&current)?;
    }
    ui.print_success(&format!(
        "Encrypted the secrets to {} and deleted {}. Earlier copies (backups, git) are not encrypted.\n",
        to.display(),
        from.display()
    ))?;
    recovery_key::warn_if_single_recipient(ui, &world.inventory);
    Ok(Exit::Clean)
}

/// Returns a `[secrets]` table that the user can paste into the inventory.
fn recipients_hint() -> String {
    let key = operator_key::default_public_key().unwrap_or_else(|| "age1...".to_owned());
    format!("add to the inventory:\n[secrets]\nrecipients = [\"{key}\"]")
}

/// Creates the secrets as the first `plan` does: only if no host has been set up with other
/// secrets.
fn create_secrets(ui: &Ui, mut world: World) -> Result<Exit, Failure> {
    let reporter = Reporter::for_read_only(ui);
    let observed = block_on(async {
        let reached =
            connect::connect_probers(&world, &snapshot::managed_host_names(&world), &reporter).await?;
        connect::observe(&world, &reached, &needs(&world.resources), &reporter).await
    });
    reporter.finish();
    let observed = observed??;
    observed.check_ledger_formats()?;
    world.init_secrets(&observed, ui)?;
    Ok(Exit::Clean)
}
