//! Checks the local files named by the inventory and the command line: private keys and
//! `known_hosts`.
//!
//! Only the file type and permissions are checked. No file is parsed and no node is contacted.

use std::fs::File;
use std::io::{Error, ErrorKind};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use super::targets::local_path;
use crate::base::problem::Problem;
use crate::base::shell::quote;
use crate::project::cluster::Cluster;
use crate::project::options::Globals;
use crate::report::error::{Failure, Reason};

/// Returns a problem for `ssh.key` and for `ssh.known_hosts` if the file is unusable.
pub(crate) fn ssh_file_problems(cluster: &Cluster) -> Vec<Problem> {
    let ssh = &cluster.inventory.ssh;
    let key = ssh
        .key
        .iter()
        .filter_map(|path| Some(("ssh.key", path, private_key_problem(&local_path(&cluster.file, path))?)));
    let hosts = ssh.known_hosts.iter();
    let hosts = hosts.filter_map(|path| {
        Some(("ssh.known_hosts", path, known_hosts_problem(&local_path(&cluster.file, path))?))
    });
    let problem = |(key, path, (fault, help)): (&str, &crate::inventory::LocalPath, (String, String))| {
        let location = cluster.inventory.location_of(key)?;
        let message = format!("`{key}` is \"{path}\": {fault}");
        // A missing SSH key file is only a warning, because a machine that only runs `validate`, such as a
        // CI runner, does not need the key.
        let is_missing = matches!(local_path(&cluster.file, path).try_exists(), Ok(false));
        let code = if is_missing { "HAC-W115" } else { "HAC-E065" };
        let problem = Problem::error(&location.source, code, location.span, message).help(help);
        Some(if is_missing { problem.warning() } else { problem })
    };
    key.chain(hosts).filter_map(problem).collect()
}

/// Fails if the file given with `--identity` does not exist, even if the command reads no secrets.
pub(crate) fn check_identity_exists(globals: &Globals) -> Result<(), Failure> {
    let Some(path) = globals.identity.as_ref().filter(|path| !path.exists()) else { return Ok(()) };
    let message = format!("the --identity file {} does not exist", path.display());
    Err(Failure::new(Reason::Usage, message)
        .hint("set --identity or HACLUSTER_AGE_KEY_FILE to the private key that decrypts secrets.age"))
}

/// The description of a problem with a file, and the suggested fix.
type FileProblem = (String, String);

fn private_key_problem(path: &Path) -> Option<FileProblem> {
    let file_name = path.display();
    let default_fix = || "use a private SSH key that the nodes accept".to_owned();
    match check_readable_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            let fix = format!(
                "use a key that the nodes accept, or create one with `ssh-keygen -t ed25519 -f {}`",
                quote(&path.to_string_lossy())
            );
            return Some((format!("{file_name} does not exist"), fix));
        }
        Err(error) => return Some((error.to_string(), default_fix())),
        Ok(()) => {}
    }
    let mode = path.metadata().ok()?.permissions().mode() & 0o7777;
    if mode & 0o077 != 0 {
        return Some((
            format!("the key file is accessible by other users (mode {mode:04o})"),
            format!("run `chmod 600 {file_name}`"),
        ));
    }
    path.extension().is_some_and(|extension| extension == "pub").then(|| {
        let private = path.with_extension("");
        (
            "this is a public key, but SSH needs the private key".to_owned(),
            format!("use {}", private.display()),
        )
    })
}

/// Checks the `known_hosts` file. It may be missing, because trusting a host creates it.
fn known_hosts_problem(path: &Path) -> Option<FileProblem> {
    match check_readable_file(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Some((error.to_string(), "use a file that the current user can read".to_owned()))
        }
        _ => None,
    }
}

fn check_readable_file(path: &Path) -> Result<(), Error> {
    let kind = path.metadata()?.file_type();
    if kind.is_dir() {
        return Err(Error::other("it is a directory, not a file"));
    }
    if !kind.is_file() {
        return Err(Error::other("it is a pipe or device, not a file"));
    }
    File::open(path).map(drop).map_err(|error| match error.kind() {
        ErrorKind::PermissionDenied => Error::other("the current user cannot read it"),
        _ => error,
    })
}
