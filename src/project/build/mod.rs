//! The applications that are built from source.
//!
//! The tag of such an application's image is a digest of its source, so a plan shows a change of the source without
//! building it. `image` beside `build` pins an earlier build.

mod context;
mod dockerignore;

use std::fs;
use std::path::{Component, Path, PathBuf};

use super::bundle_dir::BUNDLE_DIR;
use super::lock_file::LOCK_FILE;
use crate::base::printed_command::HACLUSTER;
use crate::base::problem::Problem;
use crate::base::replace::parent_dir;
use crate::inventory::Inventory;
use crate::inventory::product::app::DockerApp;
use crate::inventory::product::built_image::built_image;
use crate::inventory::tables::DeclaredTable;
pub(crate) use context::BuildContext;

const CODE: &str = "HAC-E460";

/// Whether a command needs to know which images the current source stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SourceAccess {
    Read,
    Skip,
}

/// An application with `build`.
#[derive(Debug, Clone)]
pub(crate) struct Build {
    pub(crate) app: String,
    /// The image that the application is to run.
    pub(crate) image: String,
    /// Whether the inventory names that image.
    pub(crate) is_pinned: bool,
    /// The node that builds the image, or `None` for this machine.
    pub(crate) builder: Option<String>,
    /// The source, with the image that it stands for.
    pub(crate) source: Result<(BuildContext, String), Problem>,
}

impl Build {
    /// Reads the source of each application, and sets `image` where the inventory does not.
    pub(crate) fn read_all(
        inventory: &mut Inventory,
        file: &Path,
        secrets: &Path,
        access: SourceAccess,
    ) -> Vec<Self> {
        let mut builds: Vec<Self> = Vec::new();
        for DockerApp { table, .. } in DockerApp::standalone(inventory) {
            if access == SourceAccess::Skip || table.text("build").is_empty() {
                continue;
            }
            let source = locate(inventory, &table, file, secrets).and_then(|context| {
                let known =
                    builds.iter().flat_map(|build| &build.source).find(|(other, _)| *other == context);
                let image = match known {
                    Some((_, image)) => image.clone(),
                    None => built_image(
                        table.text("build"),
                        &context.tag().map_err(|why| unreadable(inventory, &table, why))?,
                    ),
                };
                Ok((context, image))
            });
            let is_pinned = inventory.is_written(&table.path_of("image"));
            let current = source.as_ref().ok().filter(|_| !is_pinned);
            builds.push(Self {
                app: table.text("name").to_owned(),
                image: current.map_or(table.text("image"), |(_, image)| image).to_owned(),
                is_pinned,
                builder: table.values["build_on"].as_str().map(str::to_owned),
                source,
            });
        }
        for build in &builds {
            inventory.set_built_image(&build.app, &build.image);
        }
        builds
    }

    /// Returns the errors of the sources that determine an image.
    pub(crate) fn problems(builds: &[Self]) -> Vec<Problem> {
        builds
            .iter()
            .filter(|build| !build.is_pinned)
            .filter_map(|build| build.source.clone().err())
            .collect()
    }
}

fn unreadable(inventory: &Inventory, app: &DeclaredTable<'_>, why: String) -> Problem {
    inventory.problem(CODE, &app.path_of("build"), why).help("correct the file, or list it in .dockerignore")
}

fn locate(
    inventory: &Inventory,
    app: &DeclaredTable<'_>,
    file: &Path,
    secrets: &Path,
) -> Result<BuildContext, Problem> {
    let (written, name) = (app.text("build"), app.text("name"));
    let directory = fs::canonicalize(parent_dir(file).join(written)).ok().filter(|path| path.is_dir());
    let directory = directory.ok_or_else(|| {
        inventory.problem(CODE, &app.path_of("build"), format!("the directory {written} does not exist")).help(format!(
            "name the directory of the Dockerfile, relative to the inventory; without the source, add `image` from `{HACLUSTER} app releases {name}`"
        ))
    })?;
    let dockerfile = app.values["dockerfile"].as_str().unwrap_or("Dockerfile").trim_start_matches("./");
    let is_inside = Path::new(dockerfile).components().all(|part| matches!(part, Component::Normal(_)));
    if !is_inside || !directory.join(dockerfile).is_file() {
        let key = if app.values["dockerfile"].is_null() { "build" } else { "dockerfile" };
        return Err(inventory
            .problem(CODE, &app.path_of(key), format!("the directory {written} has no {dockerfile}"))
            .help("create the file, or set `dockerfile` to its path within that directory"));
    }
    let text = |value: &serde_json::Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let arguments = app.values["build_args"].as_object().into_iter().flatten();
    Ok(BuildContext {
        directory,
        dockerfile: dockerfile.to_owned(),
        arguments: arguments.map(|(name, value)| format!("{name}={}", text(value))).collect(),
        private: cluster_files(file, secrets),
    })
}

/// Returns the cluster's own files, which are inside the source if the inventory is part of the application.
fn cluster_files(file: &Path, secrets: &Path) -> Vec<PathBuf> {
    let beside =
        [file.with_extension("toml.old"), file.with_file_name(LOCK_FILE), file.with_file_name(BUNDLE_DIR)];
    let absolute = |path: &Path| Some(fs::canonicalize(parent_dir(path)).ok()?.join(path.file_name()?));
    beside.iter().map(PathBuf::as_path).chain([file, secrets]).filter_map(absolute).collect()
}
