//! Owns the files of this machine that the inventory names: the key, the known hosts.
//! Must not read what is in them, nor contact a host.

use std::fs::File;
use std::io::{Error, ErrorKind};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use super::reach::local;
use super::world::World;
use crate::cli::Globals;
use crate::error::{Failure, Reason};
use crate::problem::Problem;

/// What stands against logging in with what the inventory names.
pub(super) fn problems(world: &World) -> Vec<Problem> {
    let ssh = &world.inventory.ssh;
    let key = ssh.key.iter().filter_map(|path| Some(("ssh.key", path, key_fault(&local(world, path))?)));
    let hosts = ssh.known_hosts.iter();
    let hosts = hosts.filter_map(|path| Some(("ssh.known_hosts", path, hosts_fault(&local(world, path))?)));
    let problem = |(key, path, (fault, help)): (&str, &crate::inventory::LocalPath, (String, String))| {
        let place = world.inventory.place_of(key)?;
        let message = format!("`{key}` is \"{path}\": {fault}");
        // A machine that only validates, such as a CI runner, does not need the key.
        let is_missing = matches!(local(world, path).try_exists(), Ok(false));
        let code = if is_missing { "HAC-W115" } else { "HAC-E065" };
        let problem = Problem::error(&place.source, code, place.span, message).help(help);
        Some(if is_missing { problem.warning() } else { problem })
    };
    key.chain(hosts).filter_map(problem).collect()
}

/// A key file that was asked for must be there, whether a command opens secrets or not.
pub(super) fn identity(globals: &Globals) -> Result<(), Failure> {
    let Some(path) = globals.identity.as_ref().filter(|path| !path.exists()) else { return Ok(()) };
    let message = format!("--identity names {}, and there is no such file", path.display());
    Err(Failure::new(Reason::Usage, message)
        .hint("name the private key that opens secrets.age (also in HACLUSTER_AGE_KEY_FILE)"))
}

type Fault = (String, String);

fn key_fault(path: &Path) -> Option<Fault> {
    let shown = path.display();
    let another = || "name the private key that hosts know".to_owned();
    match kind_fault(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            let fix =
                format!("`ssh-keygen -t ed25519 -f {shown}` makes one; or name the key that hosts know");
            return Some((format!("there is no file {shown}"), fix));
        }
        Err(error) => return Some((error.to_string(), another())),
        Ok(()) => {}
    }
    let mode = path.metadata().ok()?.permissions().mode() & 0o7777;
    if mode & 0o077 != 0 {
        return Some((format!("others can read it (mode {mode:04o})"), format!("run `chmod 600 {shown}`")));
    }
    path.extension().is_some_and(|ending| ending == "pub").then(|| {
        let private = path.with_extension("");
        (
            "it is the public key, and the private one logs in".to_owned(),
            format!("name {}", private.display()),
        )
    })
}

/// A file that is not there yet is made when a host is trusted.
fn hosts_fault(path: &Path) -> Option<Fault> {
    match kind_fault(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Some((error.to_string(), "name a file that this user can read".to_owned()))
        }
        _ => None,
    }
}

fn kind_fault(path: &Path) -> Result<(), Error> {
    let kind = path.metadata()?.file_type();
    if kind.is_dir() {
        return Err(Error::other("it is a folder, not a file"));
    }
    if !kind.is_file() {
        return Err(Error::other("it is a pipe or device, not a file"));
    }
    File::open(path).map(drop).map_err(|error| match error.kind() {
        ErrorKind::PermissionDenied => Error::other("this user cannot read it"),
        _ => error,
    })
}
