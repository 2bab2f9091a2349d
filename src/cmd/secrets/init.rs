//! `secrets init`: creates the secrets file, or encrypts an existing plaintext one.

use crate::cli::Globals;
use crate::cmd::unlock::Vault;
use crate::cmd::world::World;
use crate::cmd::{block_on, own_key, reach, reading, recovery_key};
use crate::error::{Exit, Failure, Reason};
use crate::expand::needs;
use crate::report::Reporter;
use crate::report::ui::Ui;
use crate::secrets::Form;

pub(super) fn run(ui: &Ui, globals: &Globals) -> Result<Exit, Failure> {
    let world = World::load(globals, Vault::Open)?;
    match (&world.secrets, world.store.form()?) {
        (Some(_), Some(Form::Sealed)) => {
            let message = format!("{} already exists; nothing was changed", world.secrets_path().display());
            Err(Failure::new(Reason::Secrets, message)
                .hint("to encrypt it to the current recipients, run `hacluster secrets rekey`"))
        }
        (Some(_), Some(Form::Plain)) => encrypt(ui, &world),
        _ => make(ui, world),
    }
}

fn encrypt(ui: &Ui, world: &World) -> Result<Exit, Failure> {
    let (from, to) = (world.store.file(Form::Plain), world.store.file(Form::Sealed));
    if world.inventory.secrets.recipients.is_empty() {
        let message =
            format!("{} already exists and cannot be encrypted: [secrets] has no recipients", from.display());
        return Err(Failure::new(Reason::Secrets, message).hint(whom()));
    }
    let _held = world.store.lock()?;
    if let Some(now) = world.store.load()? {
        world.store.encrypt(&now)?;
    }
    ui.done(&format!(
        "Encrypted the secrets to {} and deleted {}. Earlier copies (backups, git) are not encrypted.\n",
        to.display(),
        from.display()
    ))?;
    recovery_key::warn_if_single_recipient(ui, &world.inventory);
    Ok(Exit::Clean)
}

/// Returns a `[secrets]` table that the user can paste into the inventory.
fn whom() -> String {
    let key = own_key::public().unwrap_or_else(|| "age1...".to_owned());
    format!("add to the inventory:\n[secrets]\nrecipients = [\"{key}\"]")
}

/// Creates the secrets as the first `plan` does: only if no host has been set up with other
/// secrets.
fn make(ui: &Ui, mut world: World) -> Result<Exit, Failure> {
    let reporter = Reporter::reading(ui);
    let observed = block_on(async {
        let reached = reach::probers(&world, &reading::names(&world), &reporter).await?;
        reach::observe(&world, &reached, &needs(&world.resources), &reporter).await
    });
    reporter.finish();
    let observed = observed??;
    observed.check_ledger_formats()?;
    world.init_secrets(&observed, ui)?;
    Ok(Exit::Clean)
}
