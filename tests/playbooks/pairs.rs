//! Tests every pair of optional features without a node. See "Pair tests" in `CONTRIBUTING.md`.
//!
//! `factors` turns a choice of levels into an inventory, and `covering` finds few choices that contain all
//! pairs. `refusals` records the combinations that hacluster refuses. Every other choice must be accepted:
//! `rendering` describes its nodes, and `check.py` checks that description.

mod covering;
mod factors;
mod ignored_keys;
mod project;
mod refusals;
mod removals;
mod rendering;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use hacluster::facts::release::RELEASES;
use hacluster::inventory::{Catalog, Inventory};
use hacluster::playbook;
use hacluster::playbook::expand::expand;
use hacluster::playbook::render::Renderer;

use factors::{Choice, Factors};
use project::Project;

const DIRECTORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/playbooks/pairs");

/// Applies `work` to all items, with one thread for each core.
fn map_in_parallel<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let next = AtomicUsize::new(0);
    let drain = || -> Vec<(usize, R)> {
        let indexes = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        indexes.map_while(|index| Some((index, work(items.get(index)?)))).collect()
    };
    let mut results: Vec<_> = std::thread::scope(|scope| {
        let cores = std::thread::available_parallelism().unwrap().get();
        let threads: Vec<_> = (0..cores).map(|_| scope.spawn(drain)).collect();
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}

/// Returns the inventories that must be accepted if `refused.txt` is up to date.
fn recorded_choices(factors: &Factors) -> Vec<Choice> {
    covering::cover(factors, &refusals::recorded_conflicts(factors)).rows
}

#[test]
fn every_table_playbook_and_system_has_a_factor() {
    let factors = Factors::load();
    let (mut tables, mut roles) = (BTreeSet::new(), BTreeSet::new());
    for choice in recorded_choices(&factors) {
        tables.extend(factors::table_names(&factors.inventory(&choice)));
        let inventory = Project::new(&factors, &choice).load("cluster.toml");
        roles.extend(inventory.iter().flat_map(Inventory::hosts).flat_map(|host| host.roles));
    }
    let known: BTreeSet<&str> = Catalog::built_in().schema().tables().map(|(name, _)| name).collect();
    let unused = known.into_iter().filter(|name| !name.is_empty() && !tables.contains(*name));
    let exempt: Vec<&str> = factors.exempt_tables.iter().map(String::as_str).collect();
    assert_eq!(unused.collect::<Vec<_>>(), exempt, "add a level for each new table to factors.toml");
    for playbook in playbook::built_in().unwrap() {
        assert!(roles.contains(&*playbook.on), "no level in factors.toml runs {}", playbook.name);
    }
    let systems: BTreeSet<&str> = factors.systems().collect();
    assert_eq!(systems, RELEASES.iter().map(|release| release.system).collect());
}

#[test]
fn every_pair_is_refused_or_passes_the_checks() {
    let (factors, start) = (Factors::load(), Instant::now());
    let rows = refusals::accepted_choices(&factors);
    println!("{:?}: validated {} inventories", start.elapsed(), rows.len());

    // The descriptions stay after the test, so that a failure can be examined.
    let output = Path::new(env!("CARGO_TARGET_TMPDIR")).join("pairs");
    let lock = File::create(output.with_extension("lock")).unwrap();
    lock.lock().unwrap();
    if output.exists() {
        fs::remove_dir_all(&output).unwrap();
    }
    let renderer = rendering::ClusterRenderer::new();
    let numbered: Vec<_> = rows.iter().enumerate().collect();
    let written = map_in_parallel(&numbered, |(number, choice)| {
        let directory = output.join(format!("{number:03}"));
        renderer.write(&Project::new(&factors, choice), &factors.describe(choice), directory)
    });
    println!("{:?}: rendered the inventories", start.elapsed());
    for playbook in playbook::built_in().unwrap().iter().filter(|playbook| !playbook.steps().is_empty()) {
        let is_used = written.iter().any(|cluster| cluster.playbooks.contains(&*playbook.name));
        assert!(is_used, "no level in factors.toml runs a step of {}", playbook.name);
    }

    let directories: Vec<PathBuf> = written.iter().map(|cluster| cluster.directory.clone()).collect();
    run_checks("static", &directories);
    println!("{:?}: checked ports, paths, connections and alerts", start.elapsed());
    run_checks("programs", &directories);
    check_objects(written.into_iter().flat_map(|cluster| cluster.objects).collect());
    println!("{:?}: ran the real programs", start.elapsed());
}

fn run_checks(group: &str, directories: &[PathBuf]) {
    let script = Path::new(DIRECTORY).join("check.py");
    let output = Command::new("python3").arg("-B").arg(script).arg(group).args(directories).output().unwrap();
    let [report, errors] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    assert!(output.status.success(), "{report}{errors}");
    print!("{report}");
}

/// Validates the Kubernetes objects against their schemas.
fn check_objects(objects: BTreeSet<String>) {
    let report = super::schemas::validate_objects(&Vec::from_iter(objects).join("\n---\n"));
    assert!(report.lines().count() == 1 && report.trim_end().ends_with("all known"), "{report}");
    print!("{report}");
}

/// A file step does not create its directory, and in a large inventory some other feature always does.
#[test]
fn each_feature_alone_creates_the_directories_of_its_files() {
    let factors = Factors::load();
    let conflicts = refusals::recorded_conflicts(&factors);
    let solver = covering::Solver::new(&factors, &conflicts);
    let choices: BTreeSet<Choice> =
        (0..factors.levels.len()).filter_map(|id| solver.smallest(&[id])).collect();
    let missing = map_in_parallel(&Vec::from_iter(choices), |choice| {
        let Ok(inventory) = Project::new(&factors, choice).load("cluster.toml") else { return None };
        Some((files_without_directory(&inventory), factors.describe(choice)))
    });
    let (complete, missing): (Vec<_>, Vec<_>) =
        missing.into_iter().flatten().partition(|(files, _)| files.is_empty());
    assert!(missing.is_empty(), "{missing:#?}");
    assert!(complete.len() > factors.names.len());
}

/// Returns the files in directories of hacluster that no step on their node creates.
fn files_without_directory(inventory: &Inventory) -> BTreeSet<String> {
    let playbooks = playbook::built_in().unwrap();
    let resources = expand(&playbooks, &inventory.context(), &Renderer::new(None, None)).unwrap();
    let ids: BTreeSet<&str> = resources.iter().map(|resource| &*resource.id).collect();
    let lacks_directory = |id: &&&str| {
        let Some((directory, _)) = id.rsplit_once('/') else { return false };
        // On TrueNAS, the directory is a dataset.
        id.contains("/file:")
            && !id.contains(":/mnt/")
            && directory.contains("hacluster")
            && !ids.contains(&*directory.replacen("/file:", "/directory:", 1))
            && !ids.contains(&*directory.replacen("/file:/etc/hacluster", "/command:config-directory", 1))
    };
    ids.iter().filter(lacks_directory).map(|id| (*id).to_owned()).collect()
}
