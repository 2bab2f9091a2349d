//! The error for a missing template whose name comes from the inventory.

use crate::base::fix::Fix;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::value::invalid::toml_string;
use crate::playbook::render::Renderer;

/// Moves `problem`, which is about the missing template `name`, to the value of the inventory that names it.
pub(crate) fn locate(problem: Problem, name: &str, inventory: &Inventory, renderer: &Renderer) -> Problem {
    let Some(location) = inventory.location_of_string(name) else { return problem };
    let moved = Problem::error(&location.source, problem.code, location.span.clone(), problem.message);
    let plain = name.trim_start_matches("./").trim_start_matches("templates/");
    let own = renderer.overrides().map(|(name, _)| name);
    match crate::inventory::nearest(plain, own).map(toml_string) {
        Some(near) => moved
            .help(format!("write {near}; the path is relative to templates/"))
            .fix(Fix::suggested(location.span, near)),
        None => moved.help("put the file into templates/ next to the inventory, or correct the name"),
    }
}
