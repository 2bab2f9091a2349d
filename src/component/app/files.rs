//! Checks the configuration files of applications, and passes them to the templates as `local_files`.

use std::collections::BTreeMap;

use serde_json::json;

use super::environment::{TextProblem, text_problem};
use crate::base::problem::{Problem, Severity};
use crate::inventory::Inventory;
use crate::inventory::product::app::built_in_apps;
use crate::inventory::product::app_files::AppFile;
use crate::inventory::tables::DeclaredTable;
use crate::inventory::value::variable_value;
use crate::playbook::{LocalFile, LocalInputs};

const CODE: &str = "HAC-E467";
/// A Secret holds 1 MiB, and the references in the files grow.
const MAX_SECRET_BYTES: usize = 960 << 10;

pub(crate) fn add_inputs(inventory: &Inventory, inputs: &mut LocalInputs) {
    for app in built_in_apps(inventory) {
        let mut texts = BTreeMap::new();
        for file in inventory.app_files.iter().filter(|file| file.app == app.text("name")) {
            let found = problems(inventory, &app, file);
            // The templates must not report an invalid file a second time.
            let is_valid = found.iter().all(|problem| problem.severity == Severity::Warning);
            texts.insert(&file.target, if is_valid { file.template() } else { "" });
            inputs.problems.extend(found);
            if let Some(source) = file.source.clone() {
                inputs
                    .files
                    .entry(source)
                    .or_insert_with(|| LocalFile { bytes: file.template().into(), mode: 0o600 });
            }
        }
        if inventory.k3s.enabled.on()
            && texts.values().map(|text| text.len()).sum::<usize>() > MAX_SECRET_BYTES
        {
            let message = "the files exceed 960 KiB together, and Kubernetes keeps them in one Secret";
            let problem = inventory.problem(CODE, &app.path_of("files"), message);
            inputs.problems.push(problem.help("put the large files into the image"));
        }
        if !texts.is_empty() {
            inputs.set_variables("app", app.text("name"), json!({ "local_files": texts }));
        }
    }
}

/// The problems name a line without quoting it, because it may hold a password.
fn problems(inventory: &Inventory, app: &DeclaredTable<'_>, file: &AppFile) -> Vec<Problem> {
    let source = file.source.as_deref().unwrap_or("the value");
    if let Err(why) = &file.text {
        let problem = inventory.problem(CODE, &file.key, format!("cannot read {source}: {why}"));
        return vec![problem.help(if source.ends_with(":ro") {
            "remove :ro, because these files are always read-only"
        } else {
            "name a text file by its path from the inventory; put other files into the image"
        })];
    }
    let check = |(line, number): (&str, usize)| {
        let found = if variable_value::check(line).is_ok() {
            text_problem(inventory, app, line)?
        } else {
            let help = "write ${secret://NAME} or ${hacluster.NAME}, optionally with |url before the brace"
                .to_owned();
            TextProblem { code: CODE, message: "a reference is malformed".to_owned(), help }
        };
        let message = format!("line {number} of {source}: {}", found.message);
        Some(TextProblem { message, ..found }.at(inventory, &file.key))
    };
    file.template().lines().zip(1..).filter_map(check).collect()
}
