//! The loaded configuration that a command starts from. Nothing here connects to a node.
//!
//! `Workspace` holds the inventory, playbooks, templates and secrets, and the resources expanded from them.
//! `tolerant_load` builds it for commands that must work although a local file is missing.
//! Secrets are written only by `plan`, `apply` and the `secrets` commands.

pub(crate) mod checks;
pub(crate) mod deprecations;
pub(crate) mod flatten;
pub(crate) mod former_node;
pub(crate) mod history_entry;
pub(crate) mod missing_secrets;
pub(crate) mod outputs;
pub(crate) mod preview;
pub(crate) mod tolerant_load;
pub(crate) mod user_playbooks;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock};

use crate::base::builtin::SourceFiles;
use crate::base::problem::{Problem, Problems};
use crate::inventory::{self, Inventory, InventoryDraft};
use crate::plan::graph::{ComponentSummary, Graph};
use crate::plan::{Planner, Selection, Selector};
use crate::playbook::expand::{Resource, Store, expand, expand_stores};
use crate::playbook::render::Renderer;
use crate::playbook::{self, Playbook};
use crate::project::build::{Build, SourceAccess};
use crate::project::cluster::Cluster;
use crate::project::options::{Globals, SelectArgs};
use crate::project::secrets_access::{SecretsAccess, SecretsAtStart, load_secrets};
use crate::project::{local_inputs, secrets_access, user_files};
use crate::report::error::Failure;
use crate::secrets::redact::SecretMask;
use crate::secrets::{ExternalValues, Secrets, SecretsStore};
use crate::transport::SudoPassword;
use checks::{alert_settings, limits, named_template, namesakes, plain_secrets, version_pins};
use flatten::flatten_inventory;

/// The inventory, playbooks, templates and secrets, and the resource graph built from them.
#[derive(Debug)]
pub(crate) struct Workspace {
    pub(crate) cluster: Cluster,
    pub(crate) playbooks: Vec<Playbook>,
    pub(crate) playbook_files: SourceFiles,
    pub(crate) resources: Vec<Resource>,
    /// The declared data stores, with one entry for each node of a store.
    pub(crate) stores: Vec<Store>,
    /// The applications that are built from source.
    pub(crate) builds: Vec<Build>,
    pub(crate) graph: Graph,
    pub(crate) renderer: Renderer,
    pub(crate) secrets: Option<Arc<Secrets>>,
    pub(crate) mask: SecretMask,
    pub(crate) store: SecretsStore,
    /// The reason why existing secrets were not loaded.
    pub(crate) secrets_unavailable: Option<String>,
    /// Whether the workspace was prepared for the `destroy` command.
    pub(crate) is_destroying: bool,
    /// Whether the command may store generated secrets and pin host keys.
    pub(crate) can_write_files: bool,
    /// The secrets that were generated for this command only, because it may not store them.
    pub(crate) unsaved_secrets: Vec<String>,
    pub(crate) sudo_password: OnceLock<SudoPassword>,
    /// The warnings about the checkout that this command has already printed.
    pub(crate) printed_warnings: Mutex<BTreeSet<String>>,
    external_secrets: ExternalValues,
    templates: Option<PathBuf>,
}

/// A function that needs only the inventory and its nodes takes a `&Cluster`, to which a `&Workspace` coerces.
impl Deref for Workspace {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        &self.cluster
    }
}

impl Workspace {
    pub(crate) fn load(globals: &Globals, secrets_access: SecretsAccess) -> Result<Self, Failure> {
        let (workspace, mut problems) = Self::examine(globals, secrets_access)?;
        if !problems.is_empty() {
            problems.extend(workspace.warnings());
        }
        Problems::check(problems)?;
        Ok(workspace)
    }

    /// Loads the files and collects the errors of all of them. If a file has an error, the secrets are
    /// not decrypted and the playbooks are not expanded.
    pub(crate) fn examine(
        globals: &Globals,
        secrets_access: SecretsAccess,
    ) -> Result<(Self, Vec<Problem>), Failure> {
        Self::examine_with(globals, secrets_access, SourceAccess::Read)
    }

    fn examine_with(
        globals: &Globals,
        secrets_access: SecretsAccess,
        source_access: SourceAccess,
    ) -> Result<(Self, Vec<Problem>), Failure> {
        let (files, catalog, mut problems) = user_files::read_playbooks(globals)?;
        let (inventory, inventory_problems) = inventory::examine(&globals.file, catalog);
        problems.extend(inventory_problems);
        let templates = user_files::resolve_dir(globals.templates.as_deref(), &globals.file, "templates")?;
        let playbooks = ok_or_record(playbook::read(&files), &mut problems);
        let Some(mut inventory) = inventory else { return Err(sorted_problems(problems).into()) };
        problems.extend(playbooks.iter().flat_map(|playbooks| check_names(&inventory, playbooks)));
        let store = secrets_access::secrets_store(globals, &inventory);
        let builds = Build::read_all(&mut inventory, &globals.file, store.path(), source_access);
        let access = if problems.is_empty() { secrets_access } else { SecretsAccess::Skip };
        let SecretsAtStart { secrets, external, unavailable } =
            load_secrets(&store, (&inventory, &globals.file), access)?;
        let renderer = Renderer::new(templates.as_deref(), secrets.clone());
        problems.extend(renderer.read_errors.iter().cloned());
        let playbooks = playbooks.filter(|_| problems.is_empty()).unwrap_or_default();
        let renderer = local_inputs::read(renderer, &globals.file, &inventory, &playbooks);
        let context = secrets_access::template_context(&inventory, secrets.as_deref());
        let mut resources =
            ok_or_record(expand(&playbooks, &context, &renderer), &mut problems).unwrap_or_default();
        user_files::attach_local_files(&mut resources, &globals.file, &inventory, &files, &renderer);
        check_pins(&inventory, &resources, &mut problems);
        // `expand` has reported any error in the declarations.
        let stores = expand_stores(&playbooks, &context, &renderer).unwrap_or_default();
        check_stores(&inventory, &stores, &mut problems);
        let workspace = Self {
            graph: Graph::build(&resources, &playbooks)?,
            playbooks,
            playbook_files: files,
            resources,
            stores,
            builds,
            mask: secrets.as_deref().map_or_default(Secrets::mask),
            secrets,
            secrets_unavailable: unavailable,
            external_secrets: external,
            templates,
            ..Self::without_resources(globals.file.clone(), inventory, renderer, store)?
        };
        problems.extend(local_inputs::errors(&workspace.renderer).chain(workspace.missing_templates()));
        Ok((workspace, problems))
    }

    /// Returns a workspace with only the connection settings of an inventory that `init` has not written
    /// yet.
    pub(crate) fn from_draft(globals: &Globals, sketch: &InventoryDraft) -> Result<Self, Failure> {
        let inventory = sketch.connection_inventory()?;
        let store = secrets_access::secrets_store(globals, &inventory);
        Self::without_resources(globals.file.clone(), inventory, Renderer::new(None, None), store)
    }

    /// Returns a workspace with only the connection settings for each of the other regions.
    pub(crate) fn other_regions(&self) -> Result<Vec<Self>, Failure> {
        let load = |(name, _): &(String, _)| {
            let file = self.file.with_file_name(name);
            let inventory = inventory::load(&file, self.inventory.catalog)?;
            let workspace =
                Self::without_resources(file, inventory, Renderer::new(None, None), self.store.clone())?;
            Ok(Self { can_write_files: self.can_write_files, secrets: self.secrets.clone(), ..workspace })
        };
        self.inventory.other_regions.iter().map(load).collect()
    }

    fn without_resources(
        file: PathBuf,
        inventory: Inventory,
        renderer: Renderer,
        store: SecretsStore,
    ) -> Result<Self, Failure> {
        Ok(Self {
            cluster: Cluster { file, hosts: inventory.hosts(), inventory },
            graph: Graph::build(&[], &[])?,
            playbooks: Vec::new(),
            playbook_files: SourceFiles::new(),
            resources: Vec::new(),
            stores: Vec::new(),
            builds: Vec::new(),
            renderer,
            secrets: None,
            mask: SecretMask::default(),
            store,
            secrets_unavailable: None,
            external_secrets: ExternalValues::new(),
            is_destroying: false,
            can_write_files: true,
            unsaved_secrets: Vec::new(),
            sudo_password: OnceLock::new(),
            printed_warnings: Mutex::default(),
            templates: None,
        })
    }

    /// Removes all resources, so that a plan treats everything on the nodes as orphaned.
    pub(crate) fn prepare_destroy(&mut self) -> Result<(), Failure> {
        self.is_destroying = true;
        self.resources.clear();
        self.stores.clear();
        self.graph = Graph::build(&self.resources, &self.playbooks)?;
        Ok(())
    }

    /// Returns an error for each step that refers to a template that does not exist.
    fn missing_templates(&self) -> Vec<Problem> {
        let missing = self.resources.iter().filter_map(|resource| {
            let mut names = resource.kind.manage().templates().into_iter();
            let name = names.find(|name| !self.renderer.has(name))?;
            let location = &resource.location;
            let message = format!("template {name} does not exist");
            let problem = Problem::error(&location.source, "HAC-E089", location.span.clone(), message);
            let problem =
                problem.help("create the template in templates/ next to the inventory, or correct the name");
            Some(named_template::locate(problem, name, &self.inventory, &self.renderer))
        });
        let mut problems: Vec<Problem> = missing.collect();
        problems.dedup();
        problems
    }

    /// Returns the errors that stop `plan` and `apply`, but not the commands that operate a running cluster.
    pub(crate) fn input_problems(&self) -> Vec<Problem> {
        let choices = self.inventory.open_choices().iter().cloned();
        choices
            .chain(plain_secrets::exposed_to_git(&self.store))
            .chain(Build::problems(&self.builds))
            .collect()
    }

    /// Fails if a checksum is not pinned, or if there are [`Self::input_problems`].
    pub(crate) fn check_inputs(&self) -> Result<(), Problems> {
        version_pins::check_locked(self, &self.resources)?;
        Problems::check(self.input_problems()).map(drop)
    }

    pub(crate) fn planner(&self) -> Planner<'_> {
        Planner {
            resources: &self.resources,
            graph: &self.graph,
            renderer: &self.renderer,
            secrets: self.secrets.as_deref(),
        }
    }

    /// Returns a renderer with the same templates and different secrets.
    pub(crate) fn renderer_with(&self, secrets: Option<Arc<Secrets>>) -> Renderer {
        Renderer::new(self.templates.as_deref(), secrets)
    }

    pub(crate) fn secrets_path(&self) -> PathBuf {
        self.store.path().to_owned()
    }

    /// Returns the inventory as flat keys and values, the form stored in ledgers.
    pub(crate) fn flat_inventory(&self) -> BTreeMap<String, String> {
        flatten_inventory(&self.inventory)
    }

    /// Builds the selection from the flags, and fails on an unknown node. Resource patterns are checked
    /// later by `check_selection`, because they may match only a ledger entry.
    pub(crate) fn select(&self, args: &SelectArgs) -> Result<Selection, Failure> {
        // Treat an empty environment variable as unset.
        let words = |list: &[String]| list.iter().filter(|word| !word.is_empty()).cloned().collect();
        let selector =
            Selector { target: words(&args.target), exclude: words(&args.exclude), on: words(&args.on) };
        Selection::new(selector, &self.hosts).map_err(Failure::from)
    }

    /// Fails if a pattern of `selection` matches nothing. `unreachable` lists the nodes whose ledgers
    /// could not be read.
    pub(crate) fn check_selection<'h>(
        &self,
        selection: &Selection,
        unreachable: impl IntoIterator<Item = &'h String>,
    ) -> Result<(), Failure> {
        let unreachable = unreachable.into_iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        selection.check(&self.resources).map_err(|unknown| match &*unreachable {
            "" => Failure::from(unknown),
            unreachable => Failure::from(unknown).hint(format!(
                "the --target or --exclude pattern may match an orphaned resource on an unreachable node: {unreachable}"
            )),
        })
    }

    /// Returns `text` with all secrets redacted.
    pub(crate) fn masked(&self, text: &str) -> String {
        self.mask.redact(text)
    }

    /// Summarizes the components in dependency order, with custom playbooks last. `is_selected` filters
    /// the resources by index.
    pub(crate) fn components(&self, is_selected: impl Fn(usize) -> bool) -> Vec<ComponentSummary> {
        let known = inventory::components(&self.inventory);
        let mut playbooks: Vec<&Playbook> = self.playbooks.iter().collect();
        let position = |name: &str| known.iter().position(|component| component.name == name);
        playbooks.sort_by_key(|playbook| position(&playbook.name).unwrap_or(known.len()));
        let resources = self.resources.iter().enumerate();
        ComponentSummary::all(
            &playbooks,
            resources.filter(|(index, _)| is_selected(*index)).map(|(_, resource)| resource),
        )
    }
}

/// Reports the limits and alerts that the inventory names but no playbook declares, and the names that both a
/// custom playbook and an enabled built-in component need.
fn check_names(inventory: &Inventory, playbooks: &[Playbook]) -> Vec<Problem> {
    [
        limits::check_unused_limits(inventory, playbooks),
        alert_settings::check(inventory, playbooks),
        namesakes::conflicts(inventory),
    ]
    .concat()
}

/// Reports unused version pins, unpinned downloads and invalid repositories, unless there are other problems already.
fn check_pins(inventory: &Inventory, resources: &[Resource], problems: &mut Vec<Problem>) {
    if problems.is_empty() {
        problems.extend(version_pins::unused_version_pins(inventory, resources));
        problems.extend(version_pins::unpinned_downloads(inventory, resources));
        problems.extend(version_pins::invalid_repositories(resources));
    }
}

/// Reports the errors of the data stores, unless there are other problems already.
fn check_stores(inventory: &Inventory, stores: &[Store], problems: &mut Vec<Problem>) {
    if problems.is_empty() {
        problems.extend(checks::stores::errors(inventory, stores));
    }
}

/// Returns the value of `read`, or appends its errors to `problems`.
fn ok_or_record<T>(read: Result<T, Problems>, problems: &mut Vec<Problem>) -> Option<T> {
    read.map_err(|Problems(more)| problems.extend(more)).ok()
}

/// Sorts `problems` by location.
fn sorted_problems(problems: Vec<Problem>) -> Problems {
    Problems::check(problems).map_or_else(|problems| problems, Problems)
}
