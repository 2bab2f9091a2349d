//! Reads the secrets that `[[secrets.external]]` declares.

use std::path::Path;

use crate::base::problem::{Problem, Problems};
use crate::base::replace::parent_dir;
use crate::inventory::{ExternalSecret, Inventory};
use crate::secrets::secret::Secret;
use crate::secrets::{ExternalValues, SecretSource};

/// The name of the external secret for `ssh.sudo`. Templates cannot read it.
pub(crate) const SUDO_PASSWORD: &str = "sudo-password";

/// Returns the source of the secret `name`, or `None` if that secret is not external.
pub(crate) fn source_of<'a>(inventory: &'a Inventory, name: &str) -> Option<SecretSource<'a>> {
    let secret = inventory.secrets.external.iter().find(|secret| *secret.name == *name)?;
    let ExternalSecret { env, command, vault, field, .. } = secret;
    let program = command.split_first().map(|(name, arguments)| SecretSource::Program {
        name,
        arguments: arguments.iter().map(|argument| &**argument).collect(),
    });
    let vault =
        vault.as_deref().zip(field.as_deref()).map(|(path, field)| SecretSource::Vault { path, field });
    env.as_deref().map(SecretSource::Variable).or(program).or(vault)
}

/// Reads the secret `name` of the inventory `file`. Returns `Ok(None)` if that secret is not external.
pub(crate) fn read_one(inventory: &Inventory, file: &Path, name: &str) -> Result<Option<Secret>, Problems> {
    let Some(source) = source_of(inventory, name) else { return Ok(None) };
    let dir = std::path::absolute(parent_dir(file)).unwrap_or_default();
    source.read(&dir).map(Some).map_err(|why| problem(inventory, name, &source, &why).into())
}

/// Reads all external secrets. Stops at the first failure, because a locked password manager or an
/// unreachable server would fail again for each secret.
pub(crate) fn read_all(inventory: &Inventory, file: &Path) -> Result<ExternalValues, Problems> {
    let mut values = ExternalValues::new();
    for name in
        inventory.secrets.external.iter().map(|secret| &*secret.name).filter(|name| *name != SUDO_PASSWORD)
    {
        values.extend(read_one(inventory, file, name)?.map(|value| (name.to_owned(), value)));
    }
    Ok(values)
}

fn problem(inventory: &Inventory, name: &str, source: &SecretSource<'_>, why: &str) -> Problem {
    let (key, help) = match source {
        SecretSource::Variable(variable) => {
            ("env", format!("export {variable} with the value of the secret"))
        }
        SecretSource::Program { .. } => (
            "command",
            "check that the command prints the value when you run it in the inventory's directory".to_owned(),
        ),
        SecretSource::Vault { path, .. } => {
            ("vault", format!("check the access with `vault read {path}` or `bao read {path}`"))
        }
    };
    let index =
        inventory.secrets.external.iter().position(|secret| *secret.name == *name).unwrap_or_default();
    let message = format!("cannot read the secret {name}: {why}");
    inventory.problem("HAC-E245", &format!("secrets.external[{index}].{key}"), message).help(help)
}
