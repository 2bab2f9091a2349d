//! A `[[compose]]` table, and the project that it names.

use std::path::Path;
use std::sync::Arc;

use serde_json::Value as Json;

use super::directory::ProjectDirectory;
use super::interpolation::{SECRET, Variables};
use super::project::Project;
use super::rendered_template::RenderedTemplate;
use crate::base::span::SourceLocation;
use crate::inventory::Inventory;
use crate::inventory::tables::DeclaredTable;
use crate::inventory::value::variable_value::{Part, PartKind};

/// The template that prints the variable `it.local_text` unchanged.
pub(super) const FILE_TEMPLATE: &str = "compose/file.j2";

#[derive(Debug)]
pub(super) struct ComposeTable<'t> {
    table: DeclaredTable<'t>,
    pub(super) file_location: SourceLocation,
}

impl<'t> ComposeTable<'t> {
    pub(super) fn all(inventory: &'t Inventory) -> Vec<Self> {
        let tables =
            inventory.enabled_tables("compose").into_iter().filter(|_| inventory.has_built_in("compose"));
        let start = || SourceLocation { source: Arc::clone(inventory.source()), span: 0..0 };
        let locate =
            |table: &DeclaredTable<'_>| inventory.location_of(&table.path_of("file")).unwrap_or_else(start);
        tables.map(|table| Self { file_location: locate(&table), table }).collect()
    }

    pub(super) fn values(&self) -> &'t Json {
        self.table.values
    }

    pub(super) fn name(&self) -> &'t str {
        self.table.text("name")
    }

    pub(super) fn file(&self) -> &'t str {
        self.table.text("file")
    }

    pub(super) fn host(&self) -> &'t str {
        self.table.text("host")
    }

    /// Returns the host, and then the standby if there is one.
    pub(super) fn nodes(&self) -> Vec<&'t str> {
        [self.host()].into_iter().chain(self.values()["standby"].as_str()).collect()
    }

    pub(super) fn directories(&self) -> Vec<&'t str> {
        self.table.texts("directories")
    }

    /// Returns the variables that Compose has on the node, where it runs in `working_directory`.
    pub(super) fn variables(&self, working_directory: &Path) -> Variables {
        let entries = |key: &str| self.values()[key].as_object().into_iter().flatten();
        let text = |value: &Json| match value.as_str() {
            Some(text) if Part::names(text, PartKind::Secret).next().is_some() => SECRET.to_owned(),
            text => text.map_or_else(|| value.to_string(), str::to_owned),
        };
        let mut variables = Variables::from([("PWD".to_owned(), working_directory.display().to_string())]);
        variables.extend(entries("env").map(|(name, value)| (name.clone(), text(value))));
        variables.extend(entries("secrets").map(|(name, _)| (name.clone(), SECRET.to_owned())));
        variables.insert("COMPOSE_PROJECT_NAME".to_owned(), self.name().to_owned());
        variables
    }
}

#[derive(Debug)]
pub(super) struct LoadedProject<'t> {
    pub(super) table: ComposeTable<'t>,
    pub(super) directory: ProjectDirectory,
    pub(super) project: Project,
    /// The rendered Compose file, if it is a template.
    pub(super) template: Option<RenderedTemplate>,
}
