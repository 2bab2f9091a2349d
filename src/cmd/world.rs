//! Owns what every command begins with: the inventory, the playbooks, the
//! resources and their graph, the secrets. Must not contact a host.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use super::moved::flatten_inventory;
use super::unlock::{self, SecretsAccess};
use super::{beside, limits, pins};
use crate::builtin::SourceFiles;
use crate::cli::{Globals, SelectArgs};
use crate::error::{Failure, Reason};
use crate::expand::{Resource, expand};
use crate::graph::{ComponentSummary, Graph};
use crate::inventory::{self, Host, Inventory, InventoryDraft, VirtualRouter};
use crate::plan::{ObservedState, Planner, Selection, Selector, SystemCompatibility};
use crate::playbook::{self, Playbook};
use crate::problem::{Problem, Problems};
use crate::render::Renderer;
use crate::secrets::{SecretMask, Secrets, SecretsStore};

/// Everything that follows from the files.
#[derive(Debug)]
pub(super) struct World {
    pub(super) inventory: Inventory,
    pub(super) hosts: Vec<Host>,
    pub(super) playbooks: Vec<Playbook>,
    pub(super) playbook_files: SourceFiles,
    pub(super) resources: Vec<Resource>,
    pub(super) graph: Graph,
    pub(super) renderer: Renderer,
    pub(super) secrets: Option<Arc<Secrets>>,
    pub(super) mask: SecretMask,
    pub(super) store: SecretsStore,
    /// Why secrets that are there were not read.
    pub(super) blind: Option<String>,
    pub(super) file: PathBuf,
    /// The cluster itself goes from its hosts.
    pub(super) goes: bool,
    templates: Option<PathBuf>,
}

impl World {
    pub(super) fn load(globals: &Globals, vault: SecretsAccess) -> Result<Self, Failure> {
        let (world, mut problems) = Self::examine(globals, vault)?;
        if !problems.is_empty() {
            problems.extend(world.warnings());
        }
        Problems::check(problems)?;
        Ok(world)
    }

    /// What the files come to, and every error in them: one that a file has hides none
    /// of another. Where something is wrong, nothing is unlocked and no step is made.
    pub(super) fn examine(globals: &Globals, vault: SecretsAccess) -> Result<(Self, Vec<Problem>), Failure> {
        Self::examine_skipping(globals, vault, &[])
    }

    /// Like [`World::examine`], but with the inventory tables and keys in `skipped` disabled.
    pub(super) fn examine_skipping(
        globals: &Globals,
        vault: SecretsAccess,
        skipped: &[&str],
    ) -> Result<(Self, Vec<Problem>), Failure> {
        let (files, catalog, mut problems) = beside::read(globals)?;
        let (inventory, wrong) = inventory::examine_skipping(&globals.file, catalog, skipped);
        problems.extend(wrong);
        let templates = beside::folder(globals.templates.as_deref(), &globals.file, "templates")?;
        let playbooks = kept(playbook::read(&files), &mut problems);
        let Some(inventory) = inventory else { return Err(all(problems).into()) };
        problems.extend(
            playbooks.iter().flat_map(|playbooks| limits::check_unused_limits(&inventory, playbooks)),
        );
        let store = unlock::secrets_store(globals, &inventory);
        let sound = problems.is_empty();
        let (secrets, blind) = unlock::load_secrets(&store, if sound { vault } else { SecretsAccess::Skip })?;
        let secrets = secrets.map(Arc::new);
        let renderer = Renderer::new(templates.as_deref(), secrets.clone());
        problems.extend(renderer.read_errors.iter().cloned());
        let playbooks = playbooks.filter(|_| problems.is_empty()).unwrap_or_default();
        let context = unlock::template_context(&inventory, secrets.as_deref());
        let mut resources = kept(expand(&playbooks, &context, &renderer), &mut problems).unwrap_or_default();
        beside::tell(&mut resources, &globals.file, &files, &renderer);
        if problems.is_empty() {
            problems.extend(pins::unused_version_pins(&inventory, &resources));
            problems.extend(pins::unpinned_downloads(&inventory, &resources));
        }
        let world = Self {
            hosts: inventory.hosts(),
            file: globals.file.clone(),
            graph: Graph::build(&resources, &playbooks)?,
            inventory,
            playbooks,
            playbook_files: files,
            resources,
            renderer,
            mask: secrets.as_deref().map(Secrets::mask).unwrap_or_default(),
            secrets,
            store,
            blind,
            goes: false,
            templates,
        };
        problems.extend(world.missing_templates());
        Ok((world, problems))
    }

    /// Only the ways to the machines of a file that is still to be written.
    pub(super) fn sketched(globals: &Globals, sketch: &InventoryDraft) -> Result<Self, Failure> {
        let inventory = sketch.connection_inventory()?;
        Ok(Self {
            hosts: inventory.hosts(),
            file: globals.file.clone(),
            graph: Graph::build(&[], &[])?,
            playbooks: Vec::new(),
            playbook_files: SourceFiles::new(),
            resources: Vec::new(),
            renderer: Renderer::new(None, None),
            secrets: None,
            mask: SecretMask::default(),
            store: unlock::secrets_store(globals, &inventory),
            blind: None,
            goes: false,
            templates: None,
            inventory,
        })
    }

    /// As if the file named no component: all that hosts have of it is one to remove.
    pub(super) fn ask_for_nothing(&mut self) -> Result<(), Failure> {
        self.goes = true;
        self.resources.clear();
        self.graph = Graph::build(&self.resources, &self.playbooks)?;
        Ok(())
    }

    /// Steps that name a template nobody has.
    fn missing_templates(&self) -> Vec<Problem> {
        let missing = self.resources.iter().filter_map(|resource| {
            let mut names = resource.kind.manage().templates().into_iter();
            let name = names.find(|name| !self.renderer.has(name))?;
            let place = &resource.place;
            let message = format!("there is no template {name}");
            let problem = Problem::error(&place.source, "HAC-E089", place.span.clone(), message);
            Some(problem.help("put it into templates/ beside the inventory, or name another"))
        });
        let mut problems: Vec<Problem> = missing.collect();
        problems.dedup();
        problems
    }

    pub(super) fn planner(&self) -> Planner<'_> {
        Planner {
            resources: &self.resources,
            graph: &self.graph,
            renderer: &self.renderer,
            secrets: self.secrets.as_deref(),
        }
    }

    /// What the hosts that answered run.
    pub(super) fn systems<'a>(&'a self, observed: &'a ObservedState) -> SystemCompatibility<'a> {
        SystemCompatibility { inventory: &self.inventory, hosts: &self.hosts, facts: &observed.facts }
    }

    /// The same templates with other secrets.
    pub(super) fn renderer_with(&self, secrets: Option<Arc<Secrets>>) -> Renderer {
        Renderer::new(self.templates.as_deref(), secrets)
    }

    pub(super) fn name(&self) -> &str {
        &self.inventory.cluster.name
    }

    pub(super) fn secrets_path(&self) -> PathBuf {
        self.store.path().to_owned()
    }

    /// The address that follows the leader, where some host may carry it.
    pub(super) fn vip(&self) -> Option<String> {
        let routers = self.virtual_routers();
        routers.iter().find(|router| router.name == "database").map(|router| router.address.to_string())
    }

    /// Addresses that some host may carry.
    pub(super) fn virtual_routers(&self) -> Vec<VirtualRouter> {
        let carried = self.hosts.iter().any(|host| host.has("keepalived"));
        self.inventory.virtual_routers().into_iter().filter(|_| carried).collect()
    }

    /// Flat inventory values, as ledgers keep them.
    pub(super) fn flat_inventory(&self) -> BTreeMap<String, String> {
        flatten_inventory(&self.inventory)
    }

    /// Names of hosts must be known.
    pub(super) fn check_hosts<'n>(&self, names: impl IntoIterator<Item = &'n String>) -> Result<(), Failure> {
        for name in names {
            if !self.hosts.iter().any(|host| &host.name == name) {
                let known: Vec<&str> = self.hosts.iter().map(|host| host.name.as_str()).collect();
                let message = format!("there is no host {name} in {}", self.file.display());
                return Err(Failure::new(Reason::Usage, message).hint(format!("it has {}", known.join(", "))));
            }
        }
        Ok(())
    }

    /// What the flags select; every host must be known. What else they name may be
    /// known to a host's ledger alone: see `check_selection`.
    pub(super) fn select(&self, args: &SelectArgs) -> Result<Selection, Failure> {
        // An empty variable is none.
        let words = |list: &[String]| list.iter().filter(|word| !word.is_empty()).cloned().collect();
        let wish =
            Selector { target: words(&args.target), exclude: words(&args.exclude), on: words(&args.on) };
        Selection::new(wish, &self.hosts).map_err(Failure::from)
    }

    /// Every word of a selection must mean something. `silent`: hosts whose ledgers
    /// were not read.
    pub(super) fn check_selection<'h>(
        &self,
        selection: &Selection,
        silent: impl IntoIterator<Item = &'h String>,
    ) -> Result<(), Failure> {
        let silent = silent.into_iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        selection.check(&self.resources).map_err(|unknown| match &*silent {
            "" => Failure::from(unknown),
            silent => Failure::from(unknown)
                .hint(format!("what only the ledger of {silent} holds is not known: no answer from there")),
        })
    }

    /// Secrets taken out of a text that people will read.
    pub(super) fn masked(&self, text: &str) -> String {
        self.mask.redact(text)
    }

    /// What the cluster is made of, in the order in which it builds upon each other; the
    /// user's own come last. `asked`: by the resource's number.
    pub(super) fn components(&self, asked: impl Fn(usize) -> bool) -> Vec<ComponentSummary> {
        let known = inventory::components(&self.inventory);
        let mut playbooks: Vec<&Playbook> = self.playbooks.iter().collect();
        let place = |name: &str| known.iter().position(|component| component.name == name);
        playbooks.sort_by_key(|playbook| place(&playbook.name).unwrap_or(known.len()));
        let resources = self.resources.iter().enumerate();
        ComponentSummary::all(
            &playbooks,
            resources.filter(|(index, _)| asked(*index)).map(|(_, resource)| resource),
        )
    }
}

/// What was read, or its problems among the others.
fn kept<T>(read: Result<T, Problems>, problems: &mut Vec<Problem>) -> Option<T> {
    read.map_err(|Problems(more)| problems.extend(more)).ok()
}

/// In the order of their places.
fn all(problems: Vec<Problem>) -> Problems {
    Problems::check(problems).map_or_else(|problems| problems, Problems)
}
