//! Refuses a reference to a secret in a key that would pass it on as text.

use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::key::without_indices;

/// The keys that resolve references, apart from those whose type is a secret.
const RESOLVING: [&str; 4] = ["app.env.", "app.files.", "app.build_args.", "compose.env."];

pub(crate) fn problems(inventory: &Inventory) -> Vec<Problem> {
    let (schema, text) = (inventory.catalog.schema(), &inventory.source().text);
    let is_text = |path: &str, written: &str| {
        let key = without_indices(path);
        let table = key.split('.').next().unwrap_or_default();
        // The templates of a custom playbook can resolve any of its settings.
        let is_custom =
            inventory.catalog.components().any(|one| one.name == table && !one.source.is_built_in);
        let mut declared = key.match_indices('.').map(|(at, _)| &key[..at]).chain([&*key]).rev();
        let declared = declared.find_map(|name| schema.key_at(name)).map(|(_, declared)| declared);
        let is_secret = |accepts: fn(&str) -> bool| {
            let shapes = ["\"#\"", "[\"#\"]", "{ A = \"#\" }", "{ a = \"#\" }"];
            shapes
                .iter()
                .any(|shape| accepts(&shape.replace('#', "secret://a")) && !accepts(&shape.replace('#', "a")))
        };
        written.starts_with(['"', '\''])
            && written.contains("secret://")
            && !is_custom
            && key != "secrets.external.name"
            && !RESOLVING.iter().any(|start| key.starts_with(start))
            && declared.is_some_and(|declared| !is_secret(declared.accepts))
    };
    let found = inventory
        .spans
        .iter()
        .filter(|(path, span)| is_text(path, text.get((*span).clone()).unwrap_or_default()));
    let problem = |(path, _): (&String, _)| {
        let message = format!("`{path}` refers to a secret, but would pass the reference on as text");
        let help =
            "pass the secret in `env`, `secrets` or `files` of an application, or in a key for secrets";
        inventory.problem("HAC-E061", path, message).help(help)
    };
    found.map(problem).collect()
}
