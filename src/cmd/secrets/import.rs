//! `secrets import`: stores the secrets of a `.env` file, and prints its variables as a table of the inventory.

use std::collections::BTreeMap;
use std::io::{self, Read as _};

use serde_json::json;

use super::args::ImportArgs;
use super::{LoadedSecrets, change, warn_about_weak_secrets};
use crate::base::plain_file::{self, MAX_FILE_BYTES};
use crate::base::span::Source;
use crate::component::compose::dotenv;
use crate::inventory::{Inventory, SecretName, redacted};
use crate::report::error::{Failure, Reason};
use crate::report::text::pluralize;
use crate::report::ui::Ui;
use crate::secrets::redact::{can_be_secret, is_secret_name};
use crate::secrets::secret::Secret;

/// Stands for a `$` that starts no reference. No variable can contain this character.
const LITERAL_DOLLAR: &str = "\0";

pub(super) fn run(ui: &Ui, loaded: &LoadedSecrets, args: &ImportArgs) -> Result<(), Failure> {
    let mut variables = read_variables(args)?;
    let omitted: Vec<String> = variables
        .extract_if(.., |name, _| is_provided(&loaded.inventory, name))
        .map(|(name, _)| name)
        .collect();
    let (mut after, mut stored) = (loaded.secrets.clone(), BTreeMap::new());
    for (variable, value) in variables.iter_mut().filter(|(name, value)| is_confidential(name, value)) {
        let name = secret_name(loaded, args, variable)?;
        let secret = Secret::new(std::mem::replace(value, format!("secret://{name}")));
        if let Some(other) = stored.insert(name.clone(), variable.clone()) {
            return Err(usage(format!("{other} and {variable} would both be stored as {name}"))
                .hint("rename one of them"));
        }
        if !args.overwrite && after.get(&name).is_some_and(|known| *known != secret) {
            return Err(usage(format!(
                "the secret {name} has another value than {variable}; nothing was stored"
            ))
            .hint("replace it with --overwrite, or choose other names with --app APP"));
        }
        after = after.set(&name, secret);
    }
    let names: Vec<&str> = stored.keys().map(String::as_str).collect();
    if stored.keys().any(|name| loaded.secrets.get(name) != after.get(name)) {
        loaded.save(ui, &after, &names)?;
    }
    ui.json(&json!({ "type": "variables", "env": variables, "omitted": omitted }))?;
    let lines: String = variables.iter().map(|(name, value)| assignment(name, value) + "\n").collect();
    ui.print(&format!("[app.env]\n{lines}"))?;
    ui.note(&format!(
        "Stored {} in {}. Check that the printed values are not confidential, and add the lines below the application's [[app]].",
        pluralize(names.len(), "secret"),
        loaded.display_path()
    ));
    if !omitted.is_empty() {
        ui.note(&format!("Left out {}, which hacluster sets.", omitted.join(", ")));
    }
    warn_about_weak_secrets(ui, &after);
    Ok(())
}

fn usage(message: String) -> Failure {
    Failure::new(Reason::Usage, message)
}

/// Reads the file, and expands `${NAME}` with its earlier variables. An error quotes no line, which could hold a secret.
fn read_variables(args: &ImportArgs) -> Result<BTreeMap<String, String>, Failure> {
    let file = args.file.display().to_string();
    let text = if file == "-" {
        io::read_to_string(io::stdin().take(MAX_FILE_BYTES))
    } else {
        plain_file::read_text(&args.file, MAX_FILE_BYTES)
    };
    let text = text.map_err(|error| usage(format!("cannot read {file}: {error}")))?;
    let source = Source::new(&file, plain_file::normalized(&text));
    let assignments = dotenv::parse_with(&source, LITERAL_DOLLAR).map_err(|problem| {
        problem.help.iter().fold(usage(format!("{}: {}", problem.location(), problem.message)), Failure::hint)
    })?;
    let mut variables = BTreeMap::<String, String>::new();
    for dotenv::Assignment { name, value, at, .. } in assignments {
        let mut parts = value.split("${");
        let mut expanded = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let known =
                part.split_once('}').and_then(|(name, rest)| Some([variables.get(name)?.as_str(), rest]));
            expanded.extend(known.ok_or_else(|| {
                usage(format!("{at}: {name} refers to a variable that no earlier line sets"))
                    .hint("write the value, and put it in single quotes if it contains ${")
            })?);
        }
        variables.insert(name, expanded.replace(LITERAL_DOLLAR, "$"));
    }
    if variables.is_empty() { Err(usage(format!("{file} sets no variable"))) } else { Ok(variables) }
}

/// Returns whether the imported value would lead the application to its previous port or servers.
fn is_provided(inventory: &Inventory, name: &str) -> bool {
    name == "PORT"
        || (name == "DATABASE_URL" && inventory.postgres.enabled.on())
        || (name == "REDIS_URL" && inventory.has_built_in("redis"))
}

/// Returns whether a value is stored. That includes the values that `env` would read as references.
fn is_confidential(name: &str, value: &str) -> bool {
    let line = assignment(name, value);
    let is_login = value.contains("://") && value.contains(['@', '?']);
    let has_secret_field = value.split([';', '&', ' ', ',']).any(|field| {
        field.split_once(['=', ':']).is_some_and(|(key, _)| is_secret_name(key.trim_matches(['{', '"'])))
    });
    let is_special = value.contains(['\n', '$']) || value.contains("secret://");
    !value.is_empty()
        && (can_be_secret(name, value)
            || is_login
            || has_secret_field
            || is_special
            || redacted(&line) != line)
}

fn assignment(name: &str, value: &str) -> String {
    format!("{} = {}", toml_edit::Key::new(name), toml_edit::Value::from(value))
}

fn secret_name(loaded: &LoadedSecrets, args: &ImportArgs, variable: &str) -> Result<String, Failure> {
    let prefix = args.app.as_ref().map_or_default(|app| format!("{app}-"));
    let name = prefix + &variable.to_lowercase().replace('_', "-");
    SecretName::of(&name).map_err(|why| usage(format!("the secret name for {variable} {why}")))?;
    change::reject_ca_name(&name)?;
    loaded.check_not_external(&name)?;
    Ok(name)
}
