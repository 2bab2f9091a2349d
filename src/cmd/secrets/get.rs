//! `secrets get`: prints one secret. No other command prints a secret value.

use serde_json::json;

use super::Safe;
use crate::error::{Failure, Reason};
use crate::report::ui::Ui;

pub(super) fn run(ui: &Ui, safe: &Safe, name: &str) -> Result<(), Failure> {
    let Some(value) = safe.secrets.get(name) else {
        if safe.names().iter().any(|known| known == name) {
            let failure = Failure::new(Reason::Secrets, format!("{name} has no value yet"));
            return Err(failure.hint("the next `hacluster plan` generates it"));
        }
        return Err(safe.unknown(name));
    };
    ui.json(&json!({ "type": "secret", "name": name, "value": value.expose() }))?;
    Ok(ui.say(value.expose())?)
}
