//! `secrets edit`: opens the secret values in an editor.
//!
//! The plaintext is written only to a memory-backed file system, and is deleted when the editor
//! exits. macOS has no such file system, so there the user's private temporary directory is used.

use std::fs::{self, File};
use std::io::{self, IsTerminal as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use tokio::signal::unix::{SignalKind, signal};

use super::{LoadedSecrets, warn_about_weak_secrets};
use crate::base::printed_command::HACLUSTER;
use crate::cmd::runtime::block_on;
use crate::inventory::SecretName;
use crate::report::error::{Failure, Reason};
use crate::report::ui::Ui;
use crate::secrets::secret::Secret;
use crate::secrets::{BUILTIN_SECRETS, Secrets};

/// The comment at the top of the file being edited.
const FILE_HEADER: &str = "# Write one NAME = \"value\" per line. Save and quit to store your changes, or quit\n\
    # without saving to discard them. `hacluster apply` rolls out the new values.\n\n";

pub(super) fn run(ui: &Ui, loaded: &LoadedSecrets) -> Result<(), Failure> {
    let before =
        loaded.secrets.to_editable_text().map_err(|error| io_failure("serialize the secrets", &error))?;
    let scratch = ScratchDir::new(&Secret::new(format!("{FILE_HEADER}{}", before.expose())))?;
    run_editor(&scratch.file)?;
    let text = fs::read_to_string(&scratch.file)
        .map(Secret::new)
        .map_err(|error| io_failure("read the edited file", &error))?;
    drop(scratch);
    let edited = loaded.secrets.edited(text.expose()).map_err(|line| {
        Failure::new(
            Reason::Secrets,
            format!("syntax error on line {line}: expected NAME = \"value\"; nothing was changed"),
        )
    })?;
    if edited == loaded.secrets {
        ui.print_success("Nothing was changed.\n")?;
        return Ok(());
    }
    let names = changed_names(&loaded.secrets, &edited);
    validate_edit(&edited, &names)?;
    names
        .iter()
        .filter(|name| edited.get(name).is_some())
        .try_for_each(|name| loaded.check_not_external(name))?;
    loaded.save(ui, &edited, &names.iter().map(String::as_str).collect::<Vec<_>>())?;
    ui.print_success(&format!("Changed {} in {}.\n", names.join(", "), loaded.display_path()))?;
    warn_about_weak_secrets(ui, &edited);
    Ok(())
}

/// Returns the names of the secrets that were changed, added or removed.
fn changed_names(before: &Secrets, after: &Secrets) -> Vec<String> {
    let names = before.iter().chain(after.iter()).map(|(name, _)| name);
    let mut names: Vec<String> =
        names.filter(|name| before.get(name) != after.get(name)).map(str::to_owned).collect();
    names.sort();
    names.dedup();
    names
}

/// Checks that the changed names are valid and that no built-in secret was removed.
fn validate_edit(after: &Secrets, names: &[String]) -> Result<(), Failure> {
    for name in names {
        SecretName::of(name).map_err(|why| {
            Failure::new(Reason::Usage, format!("the secret name {why}; nothing was changed"))
        })?;
    }
    if let Some(name) = BUILTIN_SECRETS.iter().find(|name| after.get(name).is_none()) {
        let message = format!("cannot remove the required secret {name}; nothing was changed");
        return Err(Failure::new(Reason::Secrets, message));
    }
    Ok(())
}

/// The name prefix of scratch directories.
const SCRATCH_PREFIX: &str = "hacluster-edit.";

/// A private, memory-backed directory that is deleted on drop. The process that created the directory holds a
/// lock on it until the process exits.
struct ScratchDir {
    path: PathBuf,
    file: PathBuf,
    lock_file: File,
}

impl ScratchDir {
    fn new(text: &Secret) -> Result<Self, Failure> {
        let runtime = std::env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from);
        let mounts = fs::read_to_string("/proc/self/mountinfo").unwrap_or_default();
        let all = [runtime, Some(PathBuf::from("/dev/shm"))].into_iter().flatten();
        let memory: Vec<PathBuf> = all
            .filter(|dir| dir.canonicalize().is_ok_and(|dir| dir.is_dir() && is_memory_backed(&mounts, &dir)))
            .chain(cfg!(target_os = "macos").then(std::env::temp_dir))
            .collect();
        for parent in &memory {
            remove_stale_scratch_dirs(parent);
        }
        let Some(memory) = memory.first() else {
            return Err(Failure::new(
                Reason::Usage,
                "cannot edit the secrets without writing them to disk: neither $XDG_RUNTIME_DIR nor /dev/shm is a tmpfs",
            )
            .hint(format!("`{HACLUSTER} secrets set NAME` changes one value without an editor")));
        };
        let path = memory.join(format!("{SCRATCH_PREFIX}{:08x}", rand::random::<u32>()));
        let file = path.join("secrets.toml");
        let created = fs::DirBuilder::new().mode(0o700).create(&path).and_then(|()| File::open(&path));
        let lock = created.map_err(|error| io_failure("create a temporary directory", &error))?;
        let scratch = Self { path, file, lock_file: lock };
        scratch.lock_file.lock().map_err(|error| io_failure("lock the temporary directory", &error))?;
        let mut options = fs::OpenOptions::new();
        let opened = options.write(true).create_new(true).mode(0o600).open(&scratch.file);
        opened
            .and_then(|mut file| std::io::Write::write_all(&mut file, text.expose().as_bytes()))
            .map_err(|error| io_failure("write the temporary file", &error))?;
        Ok(scratch)
    }
}

impl Drop for ScratchDir {
    /// Deletes the directory, including any swap or backup files of the editor.
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.path);
    }
}

/// Deletes the scratch directories that a killed `secrets edit` left behind. Such a directory is not locked.
fn remove_stale_scratch_dirs(memory: &Path) {
    let uid = rustix::process::geteuid().as_raw();
    for path in memory.read_dir().into_iter().flatten().flatten().map(|entry| entry.path()) {
        let has_prefix = path
            .file_name()
            .is_some_and(|name| name.as_encoded_bytes().starts_with(SCRATCH_PREFIX.as_bytes()));
        // `/dev/shm` is world-writable, so check that each entry is a directory that this user owns.
        let is_own_dir = |found: fs::Metadata| found.is_dir() && found.uid() == uid;
        if has_prefix
            && fs::symlink_metadata(&path).is_ok_and(is_own_dir)
            && File::open(&path).is_ok_and(|dir| dir.try_lock().is_ok())
        {
            let _ = fs::remove_dir_all(&path);
        }
    }
}

/// Returns whether the canonical `path` is on a tmpfs or ramfs. `mounts` is the content of
/// `/proc/self/mountinfo`, in which the last mount on the longest matching mount point applies.
fn is_memory_backed(mounts: &str, path: &Path) -> bool {
    let mount = |line: &str| {
        let (mount, system) = line.split_once(" - ")?;
        // Octal escapes in the mount point, such as for spaces, are not decoded, because the scratch
        // locations contain no such characters.
        let point = PathBuf::from(mount.split(' ').nth(4)?);
        path.starts_with(&point).then(|| {
            (
                point.components().count(),
                system.split(' ').next() == Some("tmpfs") || system.starts_with("ramfs "),
            )
        })
    };
    mounts.lines().filter_map(mount).max_by_key(|(depth, _)| *depth).is_some_and(|(_, memory)| memory)
}

/// Runs the user's editor on `file`. Signals such as Ctrl-C are left to the editor, because this
/// process must survive to clean up.
fn run_editor(file: &Path) -> Result<(), Failure> {
    let configured =
        ["VISUAL", "EDITOR"].into_iter().find_map(|name| std::env::var(name).ok().filter(|v| !v.is_empty()));
    // Without a terminal, the editor's output could put the secrets into a log.
    let has_terminal = io::stdin().is_terminal() && io::stdout().is_terminal();
    if !has_terminal && configured.is_none() {
        return Err(Failure::new(
            Reason::Usage,
            "cannot start an editor without a terminal; nothing was changed",
        )
        .hint(format!(
            "change one value with `{HACLUSTER} secrets set NAME <FILE`, or set $EDITOR to a graphical editor"
        )));
    }
    let stdio = || if has_terminal { Stdio::inherit() } else { Stdio::null() };
    let editor = configured.unwrap_or_else(|| "vi".to_owned());
    let result = block_on(async {
        let kinds =
            [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup(), SignalKind::quit()];
        let _handlers: Vec<_> = kinds.into_iter().map(signal).collect();
        let mut command = tokio::process::Command::new("sh");
        // Run the editor through a shell, as git does, because the editor setting may contain arguments and
        // quotes.
        command.args(["-c", &format!("{editor} \"$1\""), "sh"]).arg(file);
        command.stdin(stdio()).stdout(stdio()).stderr(stdio()).status().await
    })?;
    match result {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => {
            let message = format!("the editor failed ({status}); nothing was changed");
            Err(Failure::new(Reason::Usage, message))
        }
        Err(error) => Err(io_failure("start the editor", &error)),
    }
}

fn io_failure(action: &str, error: &std::io::Error) -> Failure {
    Failure::new(Reason::Internal, format!("cannot {action}: {error}; nothing was changed"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leftovers_of_a_killed_edit_are_removed() {
        let memory = tempfile::tempdir().unwrap();
        let at = |name: &str| memory.path().join(name);
        for name in ["hacluster-edit.dead", "hacluster-edit.live", "other"] {
            fs::create_dir(at(name)).unwrap();
            fs::write(at(name).join("secrets.toml"), "x").unwrap();
        }
        std::os::unix::fs::symlink(at("other"), at("hacluster-edit.link")).unwrap();
        let live = File::open(at("hacluster-edit.live")).unwrap();
        live.lock().unwrap();
        remove_stale_scratch_dirs(memory.path());
        let left = ["dead", "live", "link"].map(|name| at(&format!("hacluster-edit.{name}")).exists());
        assert_eq!((left, at("other/secrets.toml").exists()), ([false, true, true], true));
    }

    #[test]
    fn memory_backed_paths_are_detected_from_mounts() {
        let mounts = "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n\
            23 22 0:20 / /run rw,nosuid shared:5 - tmpfs tmpfs rw\n\
            24 23 0:21 / /run/user/0 rw - tmpfs tmpfs rw\n\
            25 23 8:2 / /run/disk rw - ext4 /dev/sdb rw\n\
            26 22 0:22 / /dev/shm rw - tmpfs tmpfs rw\n\
            27 26 8:3 / /dev/shm rw - ext4 /dev/sdc rw\n";
        let is = |path: &str| is_memory_backed(mounts, Path::new(path));
        assert!(is("/run/user/0") && is("/run/x"));
        assert!(!is("/run/disk/x") && !is("/root") && !is("/runner"));
        assert!(!is("/dev/shm"), "another one was mounted over it");
        assert!(!is_memory_backed("", Path::new("/dev/shm")));
    }
}
