//! Reads the files of earlier releases from the git history.

use std::collections::BTreeMap;
use std::io;
use std::process::Command;

/// Returns the text of each file at or below `paths`, by its path.
pub(super) fn released_files(release: &str, paths: &[&str]) -> BTreeMap<String, String> {
    let git = Command::new("git")
        .args(["-C", env!("CARGO_MANIFEST_DIR"), "archive", release])
        .args(paths)
        .output()
        .unwrap();
    assert!(git.status.success(), "commit {release} is not in this clone; run `git fetch --unshallow`");
    let mut files = BTreeMap::new();
    for mut entry in tar::Archive::new(&git.stdout[..]).entries().unwrap().map(Result::unwrap) {
        if entry.header().entry_type().is_file() {
            let path = entry.path().unwrap().display().to_string();
            files.insert(path, io::read_to_string(&mut entry).unwrap());
        }
    }
    files
}
