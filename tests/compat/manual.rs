//! Tests that everything in the manual of the last release still works, or has an upgrade step in the changelog.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::history::released_files;
use super::releases::LAST_RELEASE;
use crate::cli::TestProject;
use crate::overrides::write;
use crate::tier::sample;

/// The pages that list names. Other tests keep them equal to the program.
const REFERENCES: [&str; 4] = [
    "docs/reference/cli.md",
    "docs/reference/cluster-toml.md",
    "docs/reference/playbooks.md",
    "docs/reference/template-variables.md",
];

fn read(path: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap()
}

/// Returns each command, flag, key and variable of a page, with the heading of its section.
fn names(page: &str) -> BTreeSet<(&str, &str)> {
    let (mut heading, mut names) = ("", BTreeSet::new());
    for line in page.lines() {
        if line.starts_with("##") {
            heading = line.trim_start_matches(['#', ' ']);
            names.extend(heading.strip_prefix("hacluster ").map(|command| ("", command)));
        } else if (line.starts_with("- `") || line.starts_with("| `")) && !heading.starts_with("Deprecated") {
            let first_cell = line[2..].split(['|', ':']).next().unwrap();
            let quoted = first_cell.split('`').skip(1).step_by(2);
            names.extend(quoted.map(|name| (heading, name.split(" <").next().unwrap())));
        }
    }
    names
}

#[test]
fn every_name_still_exists_or_has_an_upgrade_step() {
    let changelog = read("CHANGELOG.md");
    let unreleased = changelog.split(LAST_RELEASE).next().unwrap();
    for (path, released) in released_files(LAST_RELEASE, &REFERENCES) {
        let (current, released) = (read(&path), names(&released));
        assert!(released.len() > 50, "{path}");
        let current = names(&current);
        let lost =
            released.difference(&current).filter(|(_, name)| !unreleased.contains(&format!("`{name}`")));
        assert_eq!(lost.collect::<Vec<_>>(), [&("", ""); 0], "{path}");
    }
}

#[test]
fn every_example_is_still_valid() {
    let (project, files) = (TestProject::new(""), released_files(LAST_RELEASE, &["inventories"]));
    for (path, text) in &files {
        // The upgrade step for a Redis without `persistence`.
        let is_open = !text.contains("persistence");
        let chosen = text.replacen("[redis]\n", "[redis]\npersistence = 'cache'\n", is_open.into());
        // The upgrade step for a database without backups.
        let lacks_backups =
            text.contains("[postgres]") && !text.contains("[backup]") && !text.contains("extends");
        write(&project, path, &(chosen + if lacks_backups { "\n[backup]\nenabled = false\n" } else { "" }));
    }
    let is_example = |path: &&String| {
        path.matches('/').count() == 1 && Path::new(path).extension() == Some("toml".as_ref())
    };
    for path in sample(files.keys().filter(is_example), 5) {
        let ended = project.run(&["--file", path, "validate"]);
        assert_eq!(ended.code, 0, "{path}: {}", ended.err);
    }
}

#[test]
fn every_toml_block_still_parses() {
    let pages =
        released_files(LAST_RELEASE, &["README.md", "docs/getting-started", "docs/guides", "docs/concepts"]);
    crate::readme::assert_toml_blocks_parse(pages);
}
