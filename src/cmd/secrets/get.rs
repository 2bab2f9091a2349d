//! `secrets get`: prints one secret. Only this command and `output` print secret values.

use std::path::Path;

use serde_json::json;

use super::LoadedSecrets;
use crate::base::printed_command::HACLUSTER;
use crate::project::external_secrets;
use crate::report::error::{Failure, Reason};
use crate::report::ui::Ui;
use crate::secrets::CA_SECRET_NAME;

pub(super) fn run(ui: &Ui, loaded: &LoadedSecrets, file: &Path, name: &str) -> Result<(), Failure> {
    let external = external_secrets::read_one(&loaded.inventory, file, name)?;
    let Some(value) = external.as_ref().or_else(|| loaded.secrets.get(name)) else {
        if name == CA_SECRET_NAME {
            let failure = Failure::new(Reason::Usage, "the private key of the CA cannot be printed");
            return Err(
                failure.hint(format!("print the CA certificate with `{HACLUSTER} output ca_certificate`"))
            );
        }
        if loaded.known_names().iter().any(|known| known == name) {
            let failure = Failure::new(Reason::Secrets, format!("{name} has no value yet"));
            return Err(failure.hint(format!("the next `{HACLUSTER} plan` generates the value")));
        }
        return Err(loaded.unknown_secret_error(name));
    };
    ui.json(&json!({ "type": "secret", "name": name, "value": value.expose() }))?;
    Ok(ui.print(value.expose())?)
}
