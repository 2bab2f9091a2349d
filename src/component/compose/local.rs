//! A project whose Compose file is in a directory of its own, and is sent unchanged with the files that it uses.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use data_encoding::BASE64;
use serde_json::{Value as Json, json};

use super::directory::{ProjectDirectory, is_reserved, read_source};
use super::project::Loader;
use super::service::Reference;
use super::shipment::{Collector, Shipment, ShippedFile, read_file};
use super::table::{ComposeTable, FILE_TEMPLATE, LoadedProject};
use crate::base::problem::Problem;
use crate::playbook::LocalInputs;

/// The names that Compose looks for, in its order.
pub(super) const DEFAULT_NAMES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];

/// Reads the project whose Compose file is `path`, and adds its files and template variables to `inputs`.
pub(super) fn load<'t>(
    table: ComposeTable<'t>,
    path: &Path,
    inventory: &Path,
    inputs: &mut LocalInputs,
) -> Result<LoadedProject<'t>, Problem> {
    let source = read_source(path, &table.file_location)?;
    let directory = ProjectDirectory::new(table.name(), path.parent().map(Path::to_owned));
    let reference = |name: &str| Reference::new(&directory.on_node, name, &table.file_location);
    let (mut loader, mut variables) = (Loader::new(&directory), table.variables(&directory.on_node));
    let dotenv = loader.add_variables(&reference(".env"), &mut variables);
    let main = path.file_name().and_then(OsStr::to_str).unwrap_or_default();
    let overrides: Vec<Reference> = match variables.get("COMPOSE_FILE") {
        Some(names) => {
            names.split(':').map(reference).filter(|file| file.path != reference(main).path).collect()
        }
        None => default_overrides(main)
            .iter()
            .map(|name| reference(name))
            .find(|file| directory.find(file).is_some())
            .into_iter()
            .collect(),
    };
    let mut project = loader.load(&source, &overrides, &variables);
    let collector = Collector { directory: &directory, main: path, inventory, shipment: Shipment::default() };
    let mut shipment = collector.collect(&project);
    project.problems.append(&mut shipment.problems);
    let overrides: Vec<&Path> = overrides.iter().map(|file| file.path.as_path()).collect();
    let variables = json!({
        "local_template": FILE_TEMPLATE,
        "local_text": source.text,
        "local_dotenv": dotenv,
        "local_data": data_directories(&directory, &shipment),
    });
    inputs.set_variables("compose", table.name(), variables);
    inputs.set_variables("compose", table.name(), file_variables(&shipment, &overrides));
    let local = shipment.files.into_iter().map(|(name, shipped)| (path.with_file_name(name), shipped.file));
    let own = [path.to_owned(), path.with_file_name(".env")].into_iter();
    for (path, file) in local.chain(own.filter_map(|path| read_file(&path).ok().map(|file| (path, file)))) {
        let name = inventory.parent().and_then(|parent| path.strip_prefix(parent).ok()).unwrap_or(&path);
        inputs.files.insert(name.display().to_string(), file);
    }
    Ok(LoadedProject { table, directory, project, template: None })
}

/// Returns the names of the file that Compose merges into `main` by default.
fn default_overrides(main: &str) -> Vec<String> {
    let stems = ["compose", "docker-compose"].into_iter().filter(|_| DEFAULT_NAMES.contains(&main));
    stems.flat_map(|stem| ["yml", "yaml"].map(|extension| format!("{stem}.override.{extension}"))).collect()
}

/// Returns the writable mounts that are empty until the project first starts, so that a guard can tell whether a
/// node has their data.
fn data_directories(directory: &ProjectDirectory, shipment: &Shipment) -> Vec<PathBuf> {
    let is_data = |mount: &&PathBuf| {
        let is_filled = |(name, file): (&PathBuf, &ShippedFile)| {
            name == *mount || (!file.is_staged && name.starts_with(mount))
        };
        !mount.as_os_str().is_empty() && !is_reserved(mount) && !shipment.files.iter().any(is_filled)
    };
    shipment.writable.iter().filter(is_data).map(|mount| directory.on_node.join(mount)).collect()
}

/// Returns the items of the playbook's steps, and the manifest for `hacluster-compose`.
fn file_variables(shipment: &Shipment, overrides: &[&Path]) -> Json {
    let (mut files, mut directories) = (Vec::new(), BTreeSet::from([PathBuf::from(".hacluster")]));
    for (name, ShippedFile { file, is_staged }) in &shipment.files {
        let path = Path::new(if *is_staged { ".hacluster/staged" } else { "" }).join(name);
        directories.extend(
            path.ancestors().skip(1).filter(|parent| !parent.as_os_str().is_empty()).map(Path::to_owned),
        );
        let is_binary = |c: char| c.is_control() && !"\t\n\r".contains(c);
        let text = std::str::from_utf8(&file.bytes).ok().filter(|text| !text.contains(is_binary));
        files.push(json!({
            "name": name,
            "path": path,
            "mode": format!("{:04o}", file.mode),
            "is_staged": is_staged,
            "is_binary": text.is_none(),
            "local_text": text.map_or_else(|| BASE64.encode(&file.bytes), str::to_owned),
        }));
    }
    let staged: BTreeMap<_, _> = shipment.files.iter().map(|(name, file)| (name, file.is_staged)).collect();
    json!({
        "local_files": files,
        "local_directories": directories,
        "local_manifest": {
            "overrides": overrides,
            "is_staged": staged,
            "directories": shipment.directories,
            "writable": shipment.writable,
            "built": shipment.built,
        },
    })
}
