//! Keeps local files out of git.

use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::Command;

use super::replace::parent_dir;

/// Returns the path of the `.gitignore` in the directory of `file`.
pub fn beside(file: &Path) -> PathBuf {
    file.with_file_name(".gitignore")
}

/// Appends the missing patterns to a `.gitignore`. The existing text is kept in any encoding.
pub fn add(gitignore: &Path, patterns: &[&str]) -> io::Result<()> {
    let bytes = fs::read(gitignore).unwrap_or_default();
    let existing = String::from_utf8_lossy(&bytes);
    let missing: Vec<&str> =
        patterns.iter().copied().filter(|pattern| existing.lines().all(|line| line != *pattern)).collect();
    if missing.is_empty() {
        return Ok(());
    }
    let newline = if existing.is_empty() || existing.ends_with('\n') { "" } else { "\n" };
    writeln!(OpenOptions::new().append(true).create(true).open(gitignore)?, "{newline}{}", missing.join("\n"))
}

/// Returns whether `git add .` would store `file` as it is. A filter such as that of git-crypt counts as protection.
pub fn is_exposed(file: &Path) -> bool {
    let git = |arguments: [&str; 3]| {
        Command::new("git").arg("-C").arg(parent_dir(file)).args(arguments).args(file.file_name()).output()
    };
    // The status is 1 also for a tracked file, and 128 outside a repository.
    git(["check-ignore", "--quiet", "--"]).is_ok_and(|output| output.status.code() == Some(1))
        && git(["check-attr", "filter", "--"]).is_ok_and(|output| output.stdout.ends_with(b": unspecified\n"))
}
