//! Replaces local files atomically, so that a concurrent reader sees either the old or the new
//! content.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

/// The mode of a newly created file, which only its owner may access.
const MODE: u32 = 0o600;

/// Resolves symbolic links in `file`, so that replacing it replaces the target and keeps the link.
pub fn target_of(file: &Path) -> PathBuf {
    fs::canonicalize(file).unwrap_or_else(|_| file.to_owned())
}

pub fn folder_of(file: &Path) -> PathBuf {
    file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new(".")).to_owned()
}

/// Creates a private directory whose content git ignores in any enclosing repository.
pub fn create_untracked_directory(directory: &Path) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    fs::write(directory.join(".gitignore"), "*\n")
}

/// Replaces `file` by writing a temporary file in the same directory, syncing it and renaming it.
/// The mode and owner are preserved.
pub fn replace(file: &Path, text: &str) -> io::Result<()> {
    let file = target_of(file);
    let folder = folder_of(&file);
    let fresh = folder.join(format!(".hacluster.{:08x}", rand::random::<u32>()));
    let written = write(&file, &fresh, text).and_then(|()| fs::rename(&fresh, &file));
    if written.is_err() {
        // The cleanup is best effort, because the write error is the one to report.
        let _ = fs::remove_file(&fresh);
    }
    written?;
    File::open(folder)?.sync_all()
}

fn write(file: &Path, fresh: &Path, text: &str) -> io::Result<()> {
    let old = fs::metadata(file).ok();
    let mode = old.as_ref().map_or(MODE, |old| old.permissions().mode() & 0o7777);
    let mut out = OpenOptions::new().write(true).create_new(true).mode(MODE).open(fresh)?;
    if let Some(old) = &old {
        // Preserve the owner, who may not be the user that runs hacluster.
        std::os::unix::fs::fchown(&out, Some(old.uid()), Some(old.gid()))?;
    }
    out.set_permissions(fs::Permissions::from_mode(mode))?;
    out.write_all(text.as_bytes())?;
    out.sync_all()
}
