//! Compose projects: reading their files, and checking them against the inventory.
//!
//! The key `file` names a template (`template`), or a file that is sent unchanged (`local`) together with the files
//! that it uses (`shipment`). In both cases, `project` parses the file as Compose would on the node, with the help of
//! `yaml`, `interpolation`, `dotenv` and `service`. `ports` and `mounts` check the result. The playbook receives it
//! as further keys of the project's table, whose names start with `local_`.
//!
//! Only the parts that concern the node are read. Compose itself checks the rest, before the node installs the file.

mod directory;
pub(crate) mod dotenv;
mod interpolation;
mod keys;
mod local;
mod mounts;
mod ports;
mod problems;
mod project;
mod rendered_template;
mod service;
mod shipment;
mod table;
mod template;

use std::path::{Path, PathBuf};

use serde_json::json;

use crate::base::problem::Problem;
use crate::inventory::{nearest, template_variables};
use crate::playbook::LocalInputs;
use crate::playbook::expand::expand_stores;
use crate::project::local_inputs::LocalRequest;
use table::{ComposeTable, FILE_TEMPLATE};

enum ComposeFile<'a> {
    Template(&'a str),
    Local(PathBuf),
}

/// Reads and checks the files of all Compose projects.
pub(crate) fn read_projects(request: &LocalRequest<'_>) -> LocalInputs {
    let LocalRequest { inventory, renderer, .. } = *request;
    let (tables, mut inputs, mut projects) =
        (ComposeTable::all(inventory), LocalInputs::default(), Vec::new());
    if tables.is_empty() {
        return inputs;
    }
    let context = request.template_context();
    let variables = template_variables(&context);
    // The expansion of the playbooks reports any error in the declarations.
    let stores = expand_stores(request.playbooks, &context, renderer).unwrap_or_default();
    for table in tables {
        let name = table.name();
        // If the file cannot be read, the steps must not also report a missing template.
        inputs.set_variables("compose", name, json!({ "local_template": FILE_TEMPLATE, "local_text": "" }));
        let loaded = find_file(&table, request).and_then(|file| match file {
            ComposeFile::Template(template) => {
                template::load(table, template, (renderer, &variables), &mut inputs)
            }
            ComposeFile::Local(path) => local::load(table, &path, request.file, &mut inputs).map(Some),
        });
        let Ok(Some(mut loaded)) = loaded.map_err(|problem| inputs.add_problem(problem)) else { continue };
        let (unprotected, mut problems) = mounts::check(&loaded, &stores);
        inputs.set_variables(
            "compose",
            name,
            json!({ "local_unprotected": unprotected, "local_ports": ports::ranges(&loaded) }),
        );
        problems.append(&mut loaded.project.problems);
        problems.extend(ports::conflicts(inventory, &loaded, &projects));
        for problem in problems {
            inputs.add_problem(match &loaded.template {
                Some(template) => template.locate(problem, renderer, &loaded.table.file_location),
                None => problem,
            });
        }
        inputs.problems.extend(ports::routes_to_standby(inventory, &loaded));
        inputs.listeners.extend(ports::listeners(&loaded));
        projects.push(loaded);
    }
    inputs
}

/// Finds the file that a table names. A template takes precedence over a local file of the same name.
fn find_file<'t>(table: &ComposeTable<'t>, request: &LocalRequest<'_>) -> Result<ComposeFile<'t>, Problem> {
    let (written, renderer) = (table.file(), request.renderer);
    let name = written.trim_start_matches("./");
    let path: PathBuf = request.file.with_file_name("").join(name).components().collect();
    let candidates = [Some(written), name.strip_prefix("templates/"), (!path.exists()).then_some(name)];
    if let Some(template) = candidates.into_iter().flatten().find(|candidate| renderer.has(candidate)) {
        return Ok(ComposeFile::Template(template));
    }
    let in_directory = |directory: &Path| {
        local::DEFAULT_NAMES.iter().map(|name| directory.join(name)).find(|path| path.exists())
    };
    if let Some(path) = if path.is_dir() { in_directory(&path) } else { path.exists().then(|| path.clone()) }
    {
        return Ok(ComposeFile::Local(path));
    }
    let sibling = path
        .parent()
        .and_then(in_directory)
        .and_then(|found| Some(Path::new(name).with_file_name(found.file_name()?)));
    let near = nearest(name, renderer.overrides().map(|(name, _)| name)).map(PathBuf::from).or(sibling);
    let help = match near {
        Some(near) => format!("write file = \"{}\"", near.display()),
        None => format!(
            "write the path from the inventory to the Compose file, such as \"{}/compose.yaml\"",
            table.name()
        ),
    };
    let message = format!(
        "there is no Compose file at {written:?}, next to the inventory or in its templates directory"
    );
    Err(problems::error(&table.file_location, "HAC-E089", message).help(help))
}
