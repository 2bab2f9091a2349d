//! Replaces local files atomically, so that a concurrent reader sees either the old or the new
//! content.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

/// The mode of a newly created file, which only its owner may access.
const NEW_FILE_MODE: u32 = 0o600;

/// Resolves symbolic links in `file`, so that replacing it replaces the target and keeps the link.
pub fn resolve_symlinks(file: &Path) -> PathBuf {
    fs::canonicalize(file).unwrap_or_else(|_| file.to_owned())
}

pub fn parent_dir(file: &Path) -> PathBuf {
    file.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new(".")).to_owned()
}

/// Creates a private directory whose content git ignores in any enclosing repository.
pub fn create_untracked_directory(directory: &Path) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    fs::write(directory.join(".gitignore"), "*\n")
}

/// Replaces `file` by writing a temporary file in the same directory, syncing it and renaming it.
/// The mode and owner are preserved.
pub fn replace_file(file: &Path, text: &str) -> io::Result<()> {
    let file = resolve_symlinks(file);
    let dir = parent_dir(&file);
    let temp_file = dir.join(format!(".hacluster.{:08x}", rand::random::<u32>()));
    let written = write_temp_file(&file, &temp_file, text).and_then(|()| fs::rename(&temp_file, &file));
    if written.is_err() {
        // The cleanup is best effort, because the write error is the one to report.
        let _ = fs::remove_file(&temp_file);
    }
    written?;
    File::open(dir)?.sync_all()
}

fn write_temp_file(file: &Path, temp_file: &Path, text: &str) -> io::Result<()> {
    let old = fs::metadata(file).ok();
    let mode = old.as_ref().map_or(NEW_FILE_MODE, |old| old.permissions().mode() & 0o7777);
    let mut out = OpenOptions::new().write(true).create_new(true).mode(NEW_FILE_MODE).open(temp_file)?;
    if let Some(old) = &old {
        // Preserve the owner, who may not be the user that runs hacluster.
        std::os::unix::fs::fchown(&out, Some(old.uid()), Some(old.gid()))?;
    }
    out.set_permissions(fs::Permissions::from_mode(mode))?;
    out.write_all(text.as_bytes())?;
    out.sync_all()
}
