//! Recognizes the files of any cluster, which must not enter an image or reach a node with a Compose project.
//!
//! A name alone is not enough, because an application can have its own `secrets.toml`.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::Path;

use super::bundle_dir::BUNDLE_DIR;
use super::lock_file::LOCK_FILE;

/// Returns whether `path` is an inventory, or a file or directory that hacluster has written for one.
pub(crate) fn is_private(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let secrets_of = name.strip_suffix("secrets.toml").or_else(|| name.strip_suffix("secrets.age"));
    let inventory =
        secrets_of.map(|prefix| format!("{}toml", if prefix.is_empty() { "cluster." } else { prefix }));
    let siblings = || fs::read_dir(path.with_file_name(".")).into_iter().flatten().flatten();
    if inventory.is_some_and(|inventory| is_inventory(&path.with_file_name(inventory)))
        || ([LOCK_FILE, BUNDLE_DIR, "secrets.replaced"].contains(&&*name)
            && siblings().any(|one| is_inventory(&one.path())))
    {
        return true;
    }
    let start = read_start(path, 64);
    let is_plan =
        start.strip_prefix('{').is_some_and(|rest| rest.trim_start().starts_with("\"hacluster_plan\""));
    let is_own_gitignore = name == ".gitignore" && start.trim_start_matches("*.") == "secrets.toml\n";
    is_plan || is_own_gitignore || start.starts_with("# The cluster's secrets.") || is_inventory(path)
}

fn is_inventory(path: &Path) -> bool {
    let text =
        if path.to_string_lossy().contains(".toml") { read_start(path, 1 << 20) } else { String::new() };
    let has_line =
        |start: &str| text.lines().any(|line| line.trim_start_matches(['\u{feff}', ' ']).starts_with(start));
    has_line("[cluster]") && (has_line("[[node]]") || has_line("extends"))
}

/// Returns nothing for a directory, a pipe or an unreadable file.
fn read_start(path: &Path, limit: u64) -> String {
    let mut bytes = Vec::new();
    if path.is_file() {
        let _ = File::open(path).and_then(|file| file.take(limit).read_to_end(&mut bytes));
    }
    String::from_utf8_lossy(&bytes).into_owned()
}
