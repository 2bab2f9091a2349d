//! The private directory in which the files for the sandbox are collected.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, symlink};
use std::path::{Path, PathBuf};

use super::shared::{INVENTORY, PENDING_INVENTORY, local_error, passphrase_name};
use super::{adapt, network};
use crate::base::builtin;
use crate::cmd::rehearse::args::SandboxArgs;
use crate::cmd::rehearse::sandbox::Sandbox;
use crate::exec::now;
use crate::inventory::Inventory;
use crate::playbook::resource::Kind;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::project::state_dir::inventory_state_dir;
use crate::project::user_files;
use crate::report::error::{Failure, Reason};
use crate::secrets::Secrets;
use crate::secrets::secret::Secret;
use crate::workspace::Workspace;

/// The packages that drills and upgrades use, although no step may declare them.
const TOOLS: [&str; 2] = ["nftables", "rsync"];

/// The input directory of a sandbox, which is deleted when this value is dropped.
pub(super) struct Staging {
    path: PathBuf,
    globals: Globals,
    _lock: File,
}

impl Staging {
    /// Creates the directory, with this program and copies of the user's playbooks and templates.
    pub(super) fn create(globals: &Globals) -> Result<Self, Failure> {
        let path = Self::path_for(globals);
        let create = |path: &Path| DirBuilder::new().recursive(true).mode(0o700).create(path);
        let lock =
            create(&path).and_then(|()| File::create(path.with_extension("lock"))).map_err(local_error)?;
        lock.try_lock()
            .map_err(|_| Failure::new(Reason::Locked, "another rehearsal of this inventory is running"))?;
        let project = path.join("project");
        fs::remove_dir_all(&path)
            .and_then(|()| create(&project.join("bin")))
            .and_then(|()| symlink(std::env::current_exe()?, project.join("bin/hacluster")))
            .map_err(local_error)?;
        for (name, named) in [("playbooks", &globals.playbooks), ("templates", &globals.templates)] {
            if let Some(directory) = user_files::resolve_dir(named.as_deref(), &globals.file, name)? {
                copy_tree(&directory, &project.join(name)).map_err(local_error)?;
            }
        }
        let globals =
            Globals { file: project.join(INVENTORY), playbooks: None, templates: None, ..globals.clone() };
        Ok(Self { path, globals, _lock: lock })
    }

    pub(super) fn path_for(globals: &Globals) -> PathBuf {
        inventory_state_dir(&globals.file).join("rehearsal")
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Writes the sandbox's version of an inventory, and loads it.
    pub(super) fn add_inventory(&self, name: &str, inventory: &Inventory) -> Result<Workspace, Failure> {
        let file = self.globals.file.with_file_name(name);
        fs::write(&file, adapt::sandbox_inventory(inventory)?).map_err(local_error)?;
        Workspace::load(&Globals { file, ..self.globals.clone() }, SecretsAccess::Skip).map_err(|failure| {
            failure.hint("the inventory depends on something that a rehearsal leaves out; see docs/guides/rehearsal.md")
        })
    }

    /// Makes the pending inventory the first and only one that is applied.
    pub(super) fn start_from_pending(&self) -> Result<(), Failure> {
        fs::rename(self.globals.file.with_file_name(PENDING_INVENTORY), &self.globals.file)
            .map_err(local_error)
    }

    /// Returns a sandbox with the nodes and the packages of both workspaces.
    pub(super) fn describe_sandbox(
        &self,
        workspaces: [&Workspace; 2],
        args: &SandboxArgs,
    ) -> Result<Sandbox, Failure> {
        let system = if args.os == "bookworm" { "debian12" } else { "debian13" };
        let resources = workspaces.iter().flat_map(|workspace| &workspace.resources);
        let packages = resources.filter_map(|resource| match &resource.kind {
            Kind::Package(package) if !package.absent && package.on.contains(system) => Some(&*package.name),
            _ => None,
        });
        let mut apt_sources = args.apt_source.clone();
        let uses_pgdg =
            |workspace: &&Workspace| workspace.inventory.context()["postgres"]["packages"] == "pgdg";
        if apt_sources.is_empty() && workspaces.iter().any(uses_pgdg) {
            let (key, url) = (self.path.join("pgdg.asc"), "http://apt.postgresql.org/pub/repos/apt");
            fs::write(&key, builtin::template("postgres/pgdg.asc.j2")).map_err(local_error)?;
            apt_sources.push(format!("deb [signed-by={}] {url} {}-pgdg main", key.display(), args.os));
        }
        Ok(Sandbox {
            suite: args.os.clone(),
            hosts: network::sandbox_hosts(&workspaces.map(|workspace| &workspace.inventory))?,
            packages: packages.chain(TOOLS).map(str::to_owned).collect(),
            apt_sources,
            payload_host: None,
        })
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        // If this fails, the next rehearsal tries again and reports the error.
        let _ = fs::remove_dir_all(&self.path);
    }
}

/// Generates new secrets. The backup passphrase is the only real one that the copy receives.
pub(super) fn add_secrets(workspaces: [&Workspace; 2], passphrase: Option<Secret>) -> Result<(), Failure> {
    let mut secrets = Secrets::generate(workspaces[0].name(), now())?;
    if let Some((name, value)) = passphrase_name(&workspaces[1].inventory).zip(passphrase) {
        secrets = secrets.set(name, value);
    }
    let given: Vec<_> = workspaces.iter().flat_map(|workspace| workspace.inventory.secrets_given()).collect();
    let given: Vec<&str> = given.iter().map(|secret| secret.name.as_str()).collect();
    Ok(workspaces[0].store.create(&secrets.with_generated(&given))?)
}

fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    if from.is_file() {
        fs::copy(from, to)?;
    } else if from.is_dir() {
        fs::create_dir(to)?;
        for entry in fs::read_dir(from)? {
            let name = entry?.file_name();
            copy_tree(&from.join(&name), &to.join(&name))?;
        }
    }
    Ok(())
}
