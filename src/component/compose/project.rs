//! A Compose project after interpolation, with its override files, `extends` and `include` merged.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;

use super::directory::{ProjectDirectory, read_source};
use super::dotenv;
use super::interpolation::{Interpolation, SECRET, Variables};
use super::keys::check_top_level_key;
use super::problems::{invalid, warning};
use super::service::{MountSource, Name, Reference, Service};
use crate::base::problem::Problem;
use crate::base::span::{Source, SourceLocation};
use crate::playbook::yaml::{self, Merge, Node};

/// The top-level keys whose entries a service refers to by name, under the same key.
const NAMED_OBJECTS: [&str; 3] = ["networks", "configs", "secrets"];
/// The limit on chains of `extends` and `include`, which stops a cycle.
const MAX_DEPTH: usize = 16;
const MAX_FILES: usize = 500;

/// A named volume.
#[derive(Debug, Default)]
pub(super) struct Volume {
    /// Whether a driver keeps the data outside Docker's directory.
    pub(super) is_elsewhere: bool,
    /// The directory of the node that the driver's options bind.
    pub(super) device: Option<String>,
}

#[derive(Debug, Default)]
pub(super) struct Project {
    /// The services of the active profiles.
    pub(super) services: BTreeMap<String, Service>,
    pub(super) volumes: BTreeMap<String, Volume>,
    /// The further files that Compose itself reads.
    pub(super) files: Vec<Reference>,
    pub(super) problems: Vec<Problem>,
}

impl Project {
    /// Returns the source of each bind mount, and whether the mount is writable.
    pub(super) fn bind_mounts(&self) -> impl Iterator<Item = (&Reference, bool)> {
        let mounts = self.services.values().flat_map(|service| service.mounts.values());
        mounts.filter_map(|mount| match &mount.source {
            MountSource::Bind(source) if !source.depends_on_secret() => Some((source, mount.is_writable)),
            _ => None,
        })
    }

    pub(super) fn writable_paths(&self) -> impl Iterator<Item = &Reference> {
        self.bind_mounts().filter_map(|(source, is_writable)| is_writable.then_some(source))
    }
}

/// The context in which one Compose file is read.
#[derive(Clone, Copy)]
struct Scope<'a> {
    /// The directory on the node to which its paths are relative.
    directory: &'a Path,
    variables: &'a Variables,
    depth: usize,
}

pub(super) struct Loader<'a> {
    directory: &'a ProjectDirectory,
    project: Project,
    /// The first definition of each service.
    definitions: BTreeMap<String, SourceLocation>,
    /// The files of the top-level `configs` and `secrets`, by that key and their names.
    objects: BTreeMap<(&'static str, String), Reference>,
    /// The key and name of each of the [`NAMED_OBJECTS`].
    declared: BTreeSet<(String, String)>,
    unset: BTreeMap<String, SourceLocation>,
    /// Whether a file could not be read, so that services and volumes may be missing.
    is_incomplete: bool,
}

impl<'a> Loader<'a> {
    pub(super) fn new(directory: &'a ProjectDirectory) -> Self {
        Self {
            directory,
            project: Project::default(),
            definitions: BTreeMap::new(),
            objects: BTreeMap::new(),
            declared: BTreeSet::from([("networks".to_owned(), "default".to_owned())]),
            unset: BTreeMap::new(),
            is_incomplete: false,
        }
    }

    fn record<T>(&mut self, result: Result<T, Problem>) -> Option<T> {
        self.is_incomplete |= result.is_err();
        result.map_err(|problem| self.project.problems.push(problem)).ok()
    }

    /// Adds the variables of a `.env` file that `variables` lacks, and returns the text of the file without the others.
    pub(super) fn add_variables(&mut self, file: &Reference, variables: &mut Variables) -> String {
        let source = self.directory.find(file).and_then(|path| self.record(read_source(&path, &file.at)));
        let Some(source) = source else { return String::new() };
        let (given, mut kept, mut start) = (variables.clone(), String::new(), 0);
        for assignment in self.record(dotenv::parse(&source)).unwrap_or_default() {
            if given.contains_key(&assignment.name) {
                kept.push_str(&source.text[start..assignment.lines.start]);
                start = assignment.lines.end;
                continue;
            }
            let value = Interpolation { variables, at: &assignment.at, unset: &mut self.unset }
                .apply(&assignment.value);
            variables.insert(assignment.name, self.record(value).unwrap_or_default());
        }
        kept + &source.text[start..]
    }

    /// Reads the main file, and then the files that override it.
    pub(super) fn load(
        mut self,
        main: &Arc<Source>,
        overrides: &[Reference],
        variables: &Variables,
    ) -> Project {
        let scope = Scope { directory: &self.directory.on_node, variables, depth: 0 };
        let documents = self.parse(main, variables);
        if documents.iter().all(|document| document.get("services").or(document.get("include")).is_none()) {
            let at = SourceLocation { source: Arc::clone(main), span: 0..main.text.find('\n').unwrap_or(0) };
            let problem =
                invalid(&at, "the file has no `services`").help("check that this is the Compose file");
            self.project.problems.extend((!self.is_incomplete).then_some(problem));
        }
        self.merge(&documents, scope);
        for file in overrides {
            let documents = self.read(file, variables);
            self.merge(&documents, scope);
        }
        self.select_profiles(variables.get("COMPOSE_PROFILES").map_or("", String::as_str));
        self.check_definitions();
        self.warn_about_undeclared_names();
        self.interpolate_env_files(variables);
        self.warn_about_unset_variables();
        self.project
    }

    fn parse(&mut self, source: &Arc<Source>, variables: &Variables) -> Vec<Rc<Node>> {
        let mut failures = Vec::new();
        let documents = yaml::parse(source, &mut |text, at| {
            let value = Interpolation { variables, at, unset: &mut self.unset }.apply(text);
            value.map_err(|problem| failures.push(problem)).unwrap_or_default()
        });
        let documents = self.record(documents).unwrap_or_default();
        if failures.is_empty() {
            return documents;
        }
        self.is_incomplete = true;
        self.project.problems.extend(failures);
        Vec::new()
    }

    fn read(&mut self, file: &Reference, variables: &Variables) -> Vec<Rc<Node>> {
        self.project.files.push(file.clone());
        let source = self.directory.find(file).and_then(|path| self.record(read_source(&path, &file.at)));
        self.is_incomplete |= source.is_none();
        source.map_or_default(|source| self.parse(&source, variables))
    }

    fn descend<'s>(&mut self, scope: Scope<'s>, at: &SourceLocation) -> Option<Scope<'s>> {
        if scope.depth < MAX_DEPTH && self.project.files.len() < MAX_FILES {
            return Some(Scope { depth: scope.depth + 1, ..scope });
        }
        self.record(Err(invalid(at, "`extends` or `include` refers to itself, or to too many files")
            .help("remove the cycle")))
    }

    fn merge(&mut self, documents: &[Rc<Node>], scope: Scope<'_>) {
        for document in documents {
            for entry in document.get("include").map_or_default(Node::items) {
                self.include(entry, scope);
            }
            for (key, at, node) in document.entries() {
                if NAMED_OBJECTS.contains(&key) {
                    self.declared
                        .extend(node.entries().iter().map(|entry| (key.to_owned(), entry.0.to_owned())));
                }
                match key {
                    "services" => self.merge_services(at, node, scope),
                    "volumes" => self.merge_volumes(node),
                    "configs" => self.merge_objects("configs", node, scope),
                    "secrets" => self.merge_objects("secrets", node, scope),
                    _ => self.project.problems.extend(check_top_level_key(key, at)),
                }
            }
        }
    }

    fn include(&mut self, entry: &Node, scope: Scope<'_>) {
        let Some(scope) = self.descend(scope, &entry.at) else { return };
        let references = |node: &Node| -> Vec<Reference> {
            node.items()
                .into_iter()
                .filter_map(|item| Reference::read(scope.directory, item, "path"))
                .collect()
        };
        let files = references(entry.get("path").unwrap_or(entry));
        let Some(first) = files.first() else { return };
        if first.written.contains("://") || first.written.starts_with("git@") {
            self.is_incomplete = true;
            return;
        }
        let named = entry.get("project_directory").and_then(|node| references(node).pop());
        let directory = named.map_or_else(|| first.path.with_file_name(""), |named| named.path);
        let default = Reference { is_required: false, ..Reference::new(&directory, ".env", &entry.at) };
        let mut variables = scope.variables.clone();
        for file in entry.get("env_file").map_or_else(|| vec![default], references).into_iter().rev() {
            self.add_variables(&file, &mut variables);
            self.project.files.push(Reference { is_env_file: true, ..file });
        }
        for file in &files {
            let documents = self.read(file, &variables);
            self.merge(&documents, Scope { directory: &directory, variables: &variables, ..scope });
        }
    }

    fn merge_services(&mut self, at: &SourceLocation, services: &Node, scope: Scope<'_>) {
        if !services.is_map() {
            let problem =
                invalid(at, "`services` is not a mapping").help("indent the name of each service below it");
            self.record::<()>(Err(problem));
        }
        for (name, at, definition) in services.entries() {
            let earlier = self.project.services.remove(name).filter(|_| definition.merge == Merge::Extend);
            if definition.merge != Merge::Reset {
                let mut service = earlier.unwrap_or_default();
                self.define(&mut service, definition, services, scope);
                self.project.services.insert(name.to_owned(), service);
                self.definitions.entry(name.to_owned()).or_insert_with(|| at.clone());
            }
        }
    }

    /// Merges `definition`, which is one of `services`, after the service that it extends.
    fn define(&mut self, service: &mut Service, definition: &Node, services: &Node, scope: Scope<'_>) {
        if let Some(extends) = definition.get("extends")
            && let Some(inner) = self.descend(scope, &extends.at)
        {
            let name = extends.text_of("service").or(extends.text()).unwrap_or_default();
            let file = extends.get("file").and_then(|file| Reference::read(scope.directory, file, "file"));
            let documents = file.as_ref().map_or_default(|file| self.read(file, scope.variables));
            let directory = file.as_ref().and_then(|file| file.path.parent()).unwrap_or(scope.directory);
            let others = if file.is_some() {
                documents.first().and_then(|first| first.get("services"))
            } else {
                Some(services)
            };
            match others.and_then(|others| Some((others.get(name)?, others))) {
                Some((base, others)) => self.define(service, base, others, Scope { directory, ..inner }),
                None if self.is_incomplete => {}
                None => {
                    let problem =
                        invalid(&extends.at, format!("the extended service {name:?} does not exist"));
                    self.record::<()>(Err(problem.help("correct `service` or `file`")));
                }
            }
        }
        self.project.problems.extend(service.merge(definition, scope.directory));
    }

    fn merge_volumes(&mut self, volumes: &Node) {
        for (name, _, definition) in volumes.entries() {
            let volume = self.project.volumes.entry(name.to_owned()).or_default();
            volume.is_elsewhere |= definition.text_of("driver").is_some_and(|driver| driver != "local");
            if let Some(options) =
                definition.get("driver_opts").filter(|options| !options.entries().is_empty())
            {
                volume.is_elsewhere = options.text_of("type") != Some("tmpfs");
                let is_bind = options.text_of("o").is_some_and(|flags| flags.contains("bind"));
                volume.device = options.text_of("device").filter(|_| is_bind).map(str::to_owned);
            }
        }
    }

    fn merge_objects(&mut self, key: &'static str, objects: &Node, scope: Scope<'_>) {
        for (name, _, definition) in objects.entries() {
            let file = Reference::read(scope.directory, definition, "file");
            self.objects.extend(file.map(|file| ((key, name.to_owned()), file)));
        }
    }

    /// Drops the services of inactive profiles, and collects the files of the others.
    fn select_profiles(&mut self, active: &str) {
        let is_active =
            |(profile, _): &Name| active.split(',').map(str::trim).any(|one| one == "*" || one == profile);
        let Project { services, files, .. } = &mut self.project;
        services.retain(|_, service| {
            service.names("profiles").is_empty() || service.names("profiles").iter().any(is_active)
        });
        for service in services.values() {
            files.extend(service.files.values().flatten().cloned());
            let used = self
                .objects
                .iter()
                .filter(|((key, name), _)| service.names(key).iter().any(|(used, _)| used == name));
            files.extend(used.map(|(_, file)| file.clone()));
        }
    }

    fn check_definitions(&mut self) {
        let Project { services, volumes, problems, .. } = &mut self.project;
        for (name, service) in services.iter().filter(|_| !self.is_incomplete) {
            if let Some(at) =
                self.definitions.get(name).filter(|_| !service.has_image && service.build.is_none())
            {
                let problem = invalid(at, format!("the service {name} has neither `image` nor `build`"));
                problems.push(problem.help("add `image`, or correct the indentation"));
            }
            for mount in service.mounts.values() {
                if let MountSource::Volume(volume, at) = &mount.source
                    && !volumes.contains_key(volume)
                {
                    problems.push(invalid(at, format!("the volume {volume} is not declared")).help(format!(
                        "add it to the top-level `volumes`, or write ./{volume} for a directory"
                    )));
                }
            }
        }
    }

    fn warn_about_undeclared_names(&mut self) {
        for service in self.project.services.values().filter(|_| !self.is_incomplete) {
            for key in NAMED_OBJECTS {
                let is_missing = |(name, _): &&Name| {
                    !name.contains(SECRET) && !self.declared.contains(&(key.to_owned(), name.clone()))
                };
                self.project.problems.extend(service.names(key).iter().filter(is_missing).map(
                    |(name, at)| {
                        warning(at, "HAC-W440", format!("{name:?} is not declared in the top-level `{key}`"))
                            .help("declare it there, or correct the name")
                    },
                ));
            }
        }
    }

    /// Finds the unset variables in the services' environment files. The shipment reports their other errors.
    fn interpolate_env_files(&mut self, variables: &Variables) {
        let mut failures = Vec::new();
        for service in self.project.services.values() {
            let mut variables = variables.clone();
            for file in service.files.values().flatten().filter(|file| file.is_env_file) {
                let source = self.directory.find(file).and_then(|path| read_source(&path, &file.at).ok());
                for dotenv::Assignment { name, value, at, .. } in
                    source.iter().flat_map(dotenv::parse).flatten()
                {
                    let value = Interpolation { variables: &variables, at: &at, unset: &mut self.unset }
                        .apply(&value);
                    let value = value.map_err(|problem| failures.push(problem));
                    variables.insert(name, value.unwrap_or_default());
                }
            }
        }
        failures.dedup();
        self.project.problems.append(&mut failures);
    }

    fn warn_about_unset_variables(&mut self) {
        let Some(at) = self.unset.values().min_by_key(|at| (&at.source.name, at.span.start)) else { return };
        let names = self.unset.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
        let problem = warning(
            at,
            "HAC-W445",
            format!("Compose uses an empty value for these unset variables: {names}"),
        );
        self.project
            .problems
            .push(problem.help("set them in `env` or `secrets` of [[compose]]; for a literal $, write $$"));
    }
}
