//! `secrets set`, `secrets rotate` and `secrets rekey`. Each rewrites the secrets file atomically.

use super::{Safe, prompt, warn};
use crate::error::{Failure, Reason};
use crate::exec::now;
use crate::inventory::SecretName;
use crate::pki::Authority;
use crate::report::page::count;
use crate::report::ui::Ui;
use crate::secrets::{AUTHORITY, Form, Secrets, SecretsError};

pub(super) fn set(ui: &Ui, safe: &Safe, name: &str) -> Result<(), Failure> {
    SecretName::of(name).map_err(|why| Failure::new(Reason::Usage, format!("the secret name {why}")))?;
    no_authority(name)?;
    let value = prompt::value(name)?;
    let after = safe.secrets.set(name, value);
    safe.keep(ui, &after, &[name])?;
    ui.done(&format!("Saved {name} in {}. {NEXT}\n", safe.shown()))?;
    if !safe.names().iter().any(|known| known == name) {
        ui.note(&format!("This secret is not used yet. Refer to it in the inventory as \"secret://{name}\"."));
    }
    warn(ui, &after);
    Ok(())
}

pub(super) fn rotate(ui: &Ui, safe: &Safe, names: &[String]) -> Result<(), Failure> {
    let known = safe.names();
    if let Some(name) = names.iter().find(|name| *name != AUTHORITY && !known.contains(name)) {
        return Err(safe.unknown(name));
    }
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let (authority, values): (Vec<&str>, Vec<&str>) = names.iter().partition(|name| **name == AUTHORITY);
    let mut after = safe.secrets.rotated(&values);
    if !authority.is_empty() {
        after = succeeded(safe, &after)?;
    }
    safe.keep(ui, &after, &names)?;
    if !values.is_empty() {
        ui.done(&format!("Rotated {} in {}. {NEXT}\n", values.join(", "), safe.shown()))?;
    }
    if !authority.is_empty() {
        ui.done(&format!("Added a new CA to {}. {COURSE}\n", safe.shown()))?;
    }
    Ok(())
}

/// Generates the next CA and starts the rotation to it. Fails if a CA rotation is already in
/// progress.
fn succeeded(safe: &Safe, secrets: &Secrets) -> Result<Secrets, Failure> {
    if let Some(stage) = secrets.stage() {
        let message = format!("a CA rotation is already in progress, {}", stage.now());
        return Err(Failure::new(Reason::Unsafe, message)
            .hint("run `hacluster apply` until the rotation is complete, then rotate the CA again"));
    }
    let next = Authority::generate(&safe.inventory.cluster.name, now()).map_err(SecretsError::from)?;
    Ok(secrets.succeeded_by(next))
}

pub(super) fn rekey(ui: &Ui, safe: &Safe) -> Result<(), Failure> {
    if safe.store.form()? != Some(Form::Sealed) {
        let message = format!("{} is not encrypted", safe.shown());
        return Err(Failure::new(Reason::Secrets, message).hint("encrypt it with `hacluster secrets init`"));
    }
    safe.keep(ui, &safe.secrets, &[])?;
    let recipients = &safe.inventory.secrets.recipients;
    ui.done(&format!("{} is encrypted to {}:\n", safe.shown(), count(recipients.len(), "recipient")))?;
    for recipient in recipients {
        ui.done(&format!("  {recipient}\n"))?;
    }
    ui.note(
        "A removed recipient may still know the current values. Rotate them if you have revoked someone's access.",
    );
    Ok(())
}

const NEXT: &str = "Run `hacluster apply` to roll out the change.";

const COURSE: &str = "The rotation takes three runs of `hacluster apply`: first the hosts trust both CAs, \
     then the certificates are reissued, and finally the hosts trust only the new CA.";

/// Rejects the CA's name. The CA cannot be set like a value, because every certificate depends on
/// it.
fn no_authority(name: &str) -> Result<(), Failure> {
    if name != AUTHORITY {
        return Ok(());
    }
    Err(Failure::new(Reason::Unsafe, "cannot set the CA: hacluster generates it")
        .hint("to replace the CA, run `hacluster secrets rotate authority`"))
}
