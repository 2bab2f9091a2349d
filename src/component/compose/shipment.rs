//! The local files that a project uses, which its nodes receive.
//!
//! Containers own the contents of a writable mount. A file for such a mount is therefore only staged on the node, and
//! `hacluster-compose` copies it into place without replacing a container's changes.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use super::directory::{ProjectDirectory, is_reserved, read_source, unreadable};
use super::dotenv;
use super::problems::{unsendable, warning};
use super::project::Project;
use super::service::{Reference, Service};
use crate::base::plain_file;
use crate::base::problem::Problem;
use crate::base::span::SourceLocation;
use crate::playbook::LocalFile;
use crate::project::private_files::is_private;

const MAX_FILES: usize = 1000;
const MAX_FILE_BYTES: u64 = 8 << 20;
const MAX_BYTES: usize = 16 << 20;
/// A database refuses to initialize a directory that has such a file.
const SKIPPED_NAMES: [&str; 5] = [".git", ".gitignore", ".gitkeep", ".keep", ".DS_Store"];

#[derive(Debug)]
pub(super) struct ShippedFile {
    pub(super) file: LocalFile,
    pub(super) is_staged: bool,
}

/// All paths are relative to the project's directory.
#[derive(Debug, Default)]
pub(super) struct Shipment {
    pub(super) files: BTreeMap<PathBuf, ShippedFile>,
    /// The mounted directories that exist locally, even if they are empty.
    pub(super) directories: BTreeSet<PathBuf>,
    pub(super) writable: BTreeSet<PathBuf>,
    /// The services whose images are built from shipped files.
    pub(super) built: Vec<String>,
    pub(super) problems: Vec<Problem>,
}

pub(super) struct Collector<'a> {
    pub(super) directory: &'a ProjectDirectory,
    /// The local path of the main Compose file.
    pub(super) main: &'a Path,
    pub(super) inventory: &'a Path,
    pub(super) shipment: Shipment,
}

impl Collector<'_> {
    pub(super) fn collect(mut self, project: &Project) -> Shipment {
        let writable = project.writable_paths().filter_map(|source| self.directory.name_of(source));
        self.shipment.writable = writable.map(Path::to_owned).collect();
        let mut results: Vec<_> = project.files.iter().map(|file| self.add_input(file)).collect();
        // The files that Compose reads must be in place before the project starts.
        self.shipment.files.values_mut().for_each(|file| file.is_staged = false);
        results
            .extend(project.bind_mounts().map(|(source, is_writable)| self.add_mount(source, is_writable)));
        results.extend(project.services.iter().map(|(name, service)| self.add_build(name, service)));
        // Once a limit is exceeded, every further path has the same error.
        let mut messages = BTreeSet::new();
        let problems = results.into_iter().filter_map(Result::err);
        self.shipment.problems.extend(problems.filter(|problem| messages.insert(problem.message.clone())));
        self.shipment
    }

    /// Returns the path of `reference` in the project, or `None` if the node supplies that path.
    fn name_of<'r>(&self, reference: &'r Reference) -> Result<Option<&'r Path>, Problem> {
        let (name, Reference { written, at, .. }) = (self.directory.name_of(reference), reference);
        if written.contains('\\') && reference.is_relative() {
            let problem = unsendable(at, format!("{written} is a Windows path"));
            return Err(problem.help(format!("write {}", written.replace('\\', "/"))));
        }
        if name.is_none() && reference.is_relative() && !reference.depends_on_secret() {
            return Err(unsendable(at, format!("{written} is outside the directory of the Compose file"))
                .help("move it into that directory, or write an absolute path of the node"));
        }
        Ok(name)
    }

    fn add_input(&mut self, file: &Reference) -> Result<(), Problem> {
        let Some(name) = self.name_of(file)?.filter(|name| *name != Path::new(".env")) else { return Ok(()) };
        match self.directory.find(file) {
            Some(path) if file.is_env_file => dotenv::parse(&read_source(&path, &file.at)?).map(drop)?,
            Some(_) => {}
            None if file.is_required => return Err(self.missing(name, &file.at)),
            None => return Ok(()),
        }
        self.add_tree(name, &file.at, &mut Vec::new())
    }

    fn add_mount(&mut self, source: &Reference, is_writable: bool) -> Result<(), Problem> {
        let Some(name) = self.name_of(source)? else { return Ok(()) };
        if let Some(path) = self.directory.find(source) {
            self.shipment.directories.extend(path.is_dir().then(|| name.to_owned()));
            return self.add_tree(name, &source.at, &mut Vec::new());
        }
        let is_data =
            self.shipment.writable.iter().any(|data| name.starts_with(data) || data.starts_with(name));
        let looks_like_file = is_writable && name.extension().is_some_and(|extension| extension != "d");
        if !is_reserved(name) && (!is_data || looks_like_file) {
            let message = format!("{} does not exist, so Docker mounts an empty directory", source.written);
            let help = "create the file; if it is a directory, create it with a file named .gitkeep";
            return Err(warning(&source.at, "HAC-W441", message).help(help));
        }
        Ok(())
    }

    fn add_build(&mut self, name: &str, service: &Service) -> Result<(), Problem> {
        let Some(build) = service.build.as_ref().filter(|build| !build.is_remote()) else { return Ok(()) };
        let context = &build.context;
        let dockerfile =
            build.dockerfile.as_ref().map(|file| Reference::new(&context.path, file, &context.at));
        // Compose pulls the image if it can, so such a service does not depend on its sources.
        if service.has_image && self.directory.find(dockerfile.as_ref().unwrap_or(context)).is_none() {
            return Ok(());
        }
        let Some(directory) = self.name_of(context)? else { return Ok(()) };
        let dockerfile = dockerfile.as_ref().map(|file| self.name_of(file)).transpose()?.flatten();
        let further =
            build.further.iter().map(|context| self.name_of(context)).collect::<Result<Vec<_>, _>>()?;
        for path in dockerfile.into_iter().chain([directory]).chain(further.into_iter().flatten()) {
            if !self.local(path).exists() {
                return Err(self.missing(path, &context.at));
            }
            self.add_tree(path, &context.at, &mut Vec::new())?;
        }
        self.shipment.built.push(name.to_owned());
        Ok(())
    }

    fn local(&self, name: &Path) -> PathBuf {
        self.directory.local_path(name).unwrap_or_default()
    }

    fn missing(&self, name: &Path, at: &SourceLocation) -> Problem {
        unsendable(at, format!("{} does not exist", self.local(name).display()))
            .help("create the file, or correct the path")
    }

    /// Adds a file, or a directory with its contents. `parents` holds the real paths of the directories above it.
    fn add_tree(
        &mut self,
        name: &Path,
        at: &SourceLocation,
        parents: &mut Vec<PathBuf>,
    ) -> Result<(), Problem> {
        let path = self.local(name);
        if name == Path::new(".env")
            || self.shipment.files.contains_key(name)
            || (is_reserved(name) && path == self.main)
        {
            return Ok(());
        }
        let real = self.check_location(name, at)?;
        if !real.is_dir() {
            return self.add_file(name, at);
        }
        if parents.contains(&real) {
            return Err(
                unsendable(at, format!("the symlink {} forms a loop", path.display())).help("remove it")
            );
        }
        let entries =
            path.read_dir().and_then(|entries| entries.map(|entry| Ok(entry?.file_name())).collect());
        let entries: BTreeSet<_> = entries.map_err(|error| unreadable(&path, at, &error))?;
        parents.push(real);
        for entry in entries.iter().filter(|entry| !SKIPPED_NAMES.iter().any(|skipped| entry == skipped)) {
            self.add_tree(&name.join(entry), at, parents)?;
        }
        parents.pop();
        Ok(())
    }

    /// Returns the real local path of `name`, if the nodes may receive it.
    fn check_location(&self, name: &Path, at: &SourceLocation) -> Result<PathBuf, Problem> {
        let path = self.local(name);
        let resolve = |path: &Path| path.canonicalize().map_err(|error| unreadable(path, at, &error));
        let real = resolve(&path)?;
        let (reason, help) = if is_reserved(name) {
            ("has a name that hacluster uses on the node", "rename it")
        } else if name.to_str().is_none_or(|name| name.contains(char::is_control)) {
            ("has a name that is not printable UTF-8", "rename it")
        } else if !real.starts_with(resolve(&self.local(Path::new("")))?) {
            ("is a symlink that leaves the directory of the Compose file", "replace it with a copy")
        } else if resolve(self.inventory)?.starts_with(&real) {
            ("contains the inventory and its secrets", "move the project into a directory of its own")
        } else if is_private(&real) {
            ("belongs to a cluster, and can contain its secrets", "move it out of the project")
        } else {
            return Ok(real);
        };
        Err(unsendable(at, format!("the path {:?} {reason}", path.to_string_lossy())).help(help))
    }

    fn add_file(&mut self, name: &Path, at: &SourceLocation) -> Result<(), Problem> {
        let path = self.local(name);
        let file = read_file(&path).map_err(|error| unreadable(&path, at, &error))?;
        let Shipment { files, writable, problems, .. } = &mut self.shipment;
        let bytes = files.values().map(|other| other.file.bytes.len()).sum::<usize>() + file.bytes.len();
        if files.len() >= MAX_FILES || bytes > MAX_BYTES {
            return Err(unsendable(
                at,
                format!("the project's files exceed {MAX_FILES} files or {} MiB", MAX_BYTES >> 20),
            )
            .help("move the data of local runs out of the project, and put large files into an image"));
        }
        problems.extend(unusable_script(&path, &file.bytes).map(|reason| {
            warning(at, "HAC-W446", format!("the script {} {reason}, so Linux cannot run it", path.display()))
                .help("save it as UTF-8 without a byte order mark, and with LF line ends")
        }));
        let is_staged = writable.iter().any(|mount| name.starts_with(mount));
        files.insert(name.to_owned(), ShippedFile { file, is_staged });
        Ok(())
    }
}

/// Reads a file, and reduces its mode to whether it is executable and whether it is private. The other bits depend on
/// the umask of each checkout.
pub(super) fn read_file(path: &Path) -> std::io::Result<LocalFile> {
    let (bytes, local) =
        (plain_file::read_limited(path, MAX_FILE_BYTES)?, path.metadata()?.permissions().mode());
    let mode = if local & 0o100 == 0 { 0o644 } else { 0o755 };
    Ok(LocalFile { bytes, mode: if local & 0o044 == 0 { mode & 0o700 } else { mode } })
}

fn unusable_script(path: &Path, bytes: &[u8]) -> Option<&'static str> {
    let is_shell = path.extension().is_some_and(|extension| extension == "sh");
    let first_line = bytes.split(|byte| *byte == b'\n').next().unwrap_or_default();
    if (is_shell || bytes.starts_with(b"#!")) && first_line.ends_with(b"\r") {
        Some("has Windows line ends")
    } else if bytes.starts_with("\u{feff}#!".as_bytes()) {
        Some("starts with a byte order mark")
    } else {
        (is_shell && bytes.starts_with(&[0xff, 0xfe])).then_some("is encoded as UTF-16")
    }
}
