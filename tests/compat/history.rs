//! Reads the files of earlier releases from the git history.

use std::collections::BTreeMap;
use std::process::Command;
use std::{fs, io};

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

/// Returns the valid inventories of a release by file name. `RELEASE/inventories.txt` lists its examples and test cases.
/// `RELEASE/inventories` holds the TOML blocks of its documentation, each merged into its quick start.
pub(super) fn inventories(release: &str) -> BTreeMap<String, String> {
    let directory = format!("{}/tests/compat/{release}/inventories", env!("CARGO_MANIFEST_DIR"));
    let list = fs::read_to_string(format!("{directory}.txt")).unwrap();
    let mut files = released_files(release, &list.lines().collect::<Vec<_>>());
    for path in fs::read_dir(directory).into_iter().flatten().map(|entry| entry.unwrap().path()) {
        files.insert(path.display().to_string(), fs::read_to_string(path).unwrap());
    }
    files.into_iter().map(|(path, text)| (path.rsplit('/').next().unwrap().to_owned(), text)).collect()
}
