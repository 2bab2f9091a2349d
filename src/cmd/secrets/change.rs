//! `secrets set`, `secrets rotate` and `secrets rekey`. Each rewrites the secrets file atomically.

use super::{LoadedSecrets, prompt, warn_about_weak_secrets};
use crate::base::printed_command::{HACLUSTER, static_message};
use crate::exec::now;
use crate::inventory::SecretName;
use crate::report::error::{Failure, Reason};
use crate::report::text::pluralize;
use crate::report::ui::Ui;
use crate::secrets::pki::CertificateAuthority;
use crate::secrets::{CA_SECRET_NAME, Secrets, SecretsError, SecretsFileForm};

pub(super) fn set(ui: &Ui, loaded: &LoadedSecrets, name: &str) -> Result<(), Failure> {
    SecretName::of(name).map_err(|why| Failure::new(Reason::Usage, format!("the secret name {why}")))?;
    reject_ca_name(name)?;
    loaded.check_not_external(name)?;
    let value = prompt::read_secret(name)?;
    let after = loaded.secrets.set(name, value);
    loaded.save(ui, &after, &[name])?;
    ui.print_success(&format!("Saved {name} in {}. {}\n", loaded.display_path(), apply_hint()))?;
    if !loaded.known_names().iter().any(|known| known == name) {
        ui.note(&format!(
            "This secret is not used yet. Refer to it in the inventory as \"secret://{name}\"."
        ));
    }
    warn_about_weak_secrets(ui, &after);
    Ok(())
}

pub(super) fn rotate(ui: &Ui, loaded: &LoadedSecrets, names: &[String]) -> Result<(), Failure> {
    let known = loaded.known_names();
    if let Some(name) = names.iter().find(|name| *name != CA_SECRET_NAME && !known.contains(name)) {
        return Err(loaded.unknown_secret_error(name));
    }
    names.iter().try_for_each(|name| loaded.check_not_external(name))?;
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let (authority, values): (Vec<&str>, Vec<&str>) = names.iter().partition(|name| **name == CA_SECRET_NAME);
    let mut after = loaded.secrets.rotated(&values);
    if !authority.is_empty() {
        after = start_ca_rotation(loaded, &after)?;
    }
    loaded.save(ui, &after, &names)?;
    if !values.is_empty() {
        ui.print_success(&format!(
            "Rotated {} in {}. {}\n",
            values.join(", "),
            loaded.display_path(),
            apply_hint()
        ))?;
    }
    if !authority.is_empty() {
        ui.print_success(&format!("Added a new CA to {}. {}\n", loaded.display_path(), ca_rotation_steps()))?;
    }
    Ok(())
}

/// Generates the next CA and starts the rotation to it. Fails if a CA rotation is already in
/// progress.
fn start_ca_rotation(loaded: &LoadedSecrets, secrets: &Secrets) -> Result<Secrets, Failure> {
    if let Some(stage) = secrets.ca_rotation_stage() {
        let message = format!("a CA rotation is already in progress, {}", stage.description());
        return Err(Failure::new(Reason::Unsafe, message).hint(format!(
            "run `{HACLUSTER} apply` until the rotation is complete, then rotate the CA again"
        )));
    }
    let next =
        CertificateAuthority::generate(&loaded.inventory.cluster.name, now()).map_err(SecretsError::from)?;
    Ok(secrets.with_next_ca(next))
}

pub(super) fn rekey(ui: &Ui, loaded: &LoadedSecrets) -> Result<(), Failure> {
    if loaded.store.form()? != Some(SecretsFileForm::Encrypted) {
        let message = format!("{} is not encrypted", loaded.display_path());
        return Err(Failure::new(Reason::Secrets, message)
            .hint(format!("encrypt the secrets file with `{HACLUSTER} secrets init`")));
    }
    loaded.save(ui, &loaded.secrets, &[])?;
    let recipients = &loaded.inventory.secrets.recipients;
    ui.print_success(&format!(
        "{} is encrypted to {}:\n",
        loaded.display_path(),
        pluralize(recipients.len(), "recipient")
    ))?;
    for recipient in recipients {
        ui.print_success(&format!("  {recipient}\n"))?;
    }
    ui.note(
        "A removed recipient may still know the current values. Rotate them if you have revoked someone's access.",
    );
    Ok(())
}

fn apply_hint() -> &'static str {
    static_message!("Run `{HACLUSTER} apply` to roll out the change.")
}

fn ca_rotation_steps() -> &'static str {
    static_message!(
        "The rotation takes three runs of `{HACLUSTER} apply`: first the hosts trust both CAs, \
     then the certificates are reissued, and finally the hosts trust only the new CA."
    )
}

/// Fails if `name` is the CA. The CA cannot be set like other secrets, because every certificate depends on
/// it.
pub(super) fn reject_ca_name(name: &str) -> Result<(), Failure> {
    if name != CA_SECRET_NAME {
        return Ok(());
    }
    Err(Failure::new(Reason::Unsafe, "cannot set the CA: hacluster generates it")
        .hint(format!("to replace the CA, run `{HACLUSTER} secrets rotate authority`")))
}
