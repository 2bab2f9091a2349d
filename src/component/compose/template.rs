//! A project whose Compose file is a template. Its nodes receive only that file.
//!
//! Such a project may run with files that reach the node in another way, and is rendered here without secrets or facts.
//! All its problems are therefore warnings.

use std::path::Path;

use minijinja::context;
use minijinja::value::{Serde, Value};
use serde_json::json;

use super::directory::{ProjectDirectory, decode_text, is_reserved};
use super::interpolation::SECRET;
use super::problems::warning;
use super::project::{Loader, Project};
use super::rendered_template::RenderedTemplate;
use super::service::Reference;
use super::table::{ComposeTable, LoadedProject};
use crate::base::problem::Problem;
use crate::base::span::Source;
use crate::facts::Facts;
use crate::playbook::LocalInputs;
use crate::playbook::render::Renderer;

/// Reads the project of the template `name`. Returns `None` if the template cannot be rendered, which `validate` and
/// `plan` report.
pub(super) fn load<'t>(
    table: ComposeTable<'t>,
    name: &str,
    (renderer, variables): (&Renderer, &Value),
    inputs: &mut LocalInputs,
) -> Result<Option<LoadedProject<'t>>, Problem> {
    inputs.set_variables("compose", table.name(), json!({ "local_template": name }));
    let original = renderer.sources().find(|(known, _)| *known == name).map(|(_, source)| source);
    let Some(original) = original else { return Ok(None) };
    decode_text(&original.name, original.text.as_bytes())?;
    let Some(text) = render(&table, name, renderer, variables) else { return Ok(None) };
    let template = RenderedTemplate { name: name.to_owned(), source: Source::new(&*original.name, text) };
    let directory = ProjectDirectory::new(table.name(), None);
    let project = Loader::new(&directory).load(&template.source, &[], &table.variables(Path::new("/")));
    for file in needed_files(&project, &directory, name, renderer) {
        let message =
            format!("the nodes do not receive {}, because the Compose file is a template", file.written);
        let problem = warning(&file.at, "HAC-W441", message).help(format!(
            "move the Compose file and its files to the directory {0} next to the inventory, and write file = \"{0}/compose.yaml\"",
            table.name()
        ));
        inputs
            .needed_paths
            .push((file.path.clone(), template.locate(problem, renderer, &table.file_location)));
    }
    Ok(Some(LoadedProject { table, directory, project, template: Some(template) }))
}

fn render(table: &ComposeTable<'_>, name: &str, renderer: &Renderer, variables: &Value) -> Option<String> {
    let is_host = |host: &Value| host.get_attr("name").is_ok_and(|name| name.as_str() == Some(table.host()));
    let host = variables.get_attr("hosts").ok()?.try_iter().ok()?.find(is_host)?;
    let host = context! { facts => Value::from(Serde(&Facts::default().identity)), ..host };
    let context = context! { host => host, it => Value::from(Serde(table.values())), ..variables.clone() };
    renderer.clone().with_secret_lookup(|_| SECRET.to_owned()).template(name, &context).ok()
}

/// Returns the paths in the project's directory that neither hacluster nor a container creates.
fn needed_files<'p>(
    project: &'p Project,
    directory: &ProjectDirectory,
    template: &str,
    renderer: &Renderer,
) -> Vec<&'p Reference> {
    let is_input = |source: &&Reference| {
        let beside =
            Path::new(template).with_file_name("").join(directory.name_of(source).unwrap_or(&source.path));
        let overlaps =
            |data: &Reference| source.path.starts_with(&data.path) || data.path.starts_with(&source.path);
        renderer.overrides().any(|(name, _)| Path::new(name).starts_with(&beside))
            || !project.writable_paths().any(overlaps)
    };
    let builds = project
        .services
        .values()
        .filter(|service| !service.has_image)
        .filter_map(|service| service.build.as_ref());
    let contexts = builds.filter(|build| !build.is_remote()).map(|build| &build.context);
    let mounts = project.bind_mounts().map(|(source, _)| source).filter(is_input);
    let all = project.files.iter().filter(|file| file.is_required).chain(contexts).chain(mounts);
    all.filter(|file| directory.name_of(file).is_some_and(|name| !is_reserved(name))).collect()
}
