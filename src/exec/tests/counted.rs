//! Counts the instructions of planning with valgrind, so that a slowdown is detected even on a
//! noisy machine.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;

use super::TestModel;
use super::plans::{converge, observe_empty_hosts, plan};
use crate::playbook;
use crate::span::Source;

/// The file with the baseline for each cluster size, in millions of instructions.
/// `HACLUSTER_CASES=update` rewrites it.
const BASELINE_FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/exec/tests/counted.toml");
/// The 1.3 kB template that the benchmark uses.
const TEMPLATE: &str = include_str!("../../../tests/bench/work/service.conf.j2");
/// The compiler version with which the baselines were recorded.
const COMPILER: &str = "rustc 1.95.";
const SIZES: &str = "HACLUSTER_COUNTED_SIZES";
const SIZE: &str = "HACLUSTER_COUNTED";

/// Returns a model with the given number of hosts and of steps per host.
fn large_model(hosts: usize, steps: usize) -> TestModel {
    let templates = tempfile::tempdir().unwrap();
    fs::write(templates.path().join("service.j2"), TEMPLATE).unwrap();
    let mut inventory =
        "[cluster]\nname = \"many\"\n[network]\nsubnet = \"10.0.0.0/16\"\ngateway = \"10.0.0.1\"\n\
        [etcd]\nenabled = false\n[postgres]\nenabled = false\n"
            .to_owned();
    for n in 1..=hosts {
        inventory += &format!("[[node]]\nname = \"n{n}\"\naddress = \"10.0.1.{n}\"\n");
    }
    let mut text = "[playbook]\nname = \"base\"\ntitle = \"many steps\"\non = \"base\"\n\
        [[step]]\nname = \"packages\"\npackage = [\"curl\"]\n"
        .to_owned();
    for n in 1..=5 {
        text += &format!(
            "[[step]]\nname = \"u{n}\"\nunit = {{ name = \"u{n}\", state = \"started\", enabled = true }}\n"
        );
    }
    for n in 1..=steps - 6 {
        let path = format!("/etc/hac/{}/{n}.conf", n / 8);
        text += &format!(
            "[[step]]\nname = \"f{n}\"\nfile = {{ path = \"{path}\", template = \"service.j2\" }}\n"
        );
    }
    let playbook = playbook::parse(&Source::new("base.toml", text)).unwrap();
    TestModel::new(&inventory, &[playbook], Some(templates.path()))
}

/// The workload that valgrind measures. Run by itself, it plans two small hosts.
#[test]
fn a_cluster_with_many_steps_has_converged() {
    let size = std::env::var(SIZE).unwrap_or_else(|_| "2x12".to_owned());
    let (hosts, steps) = size.split_once('x').unwrap();
    let world = large_model(hosts.parse().unwrap(), steps.parse().unwrap());
    let mut observed = observe_empty_hosts(&world);
    let first = plan(&world, &observed);
    converge(&first, &mut observed);
    assert!(plan(&world, &observed).is_empty());
}

/// The largest size takes minutes, so only the full tier of `tests/all` includes it.
#[test]
fn instruction_count_of_planning_matches_the_baseline() {
    let mut baselines: BTreeMap<String, u64> =
        toml::from_str(&fs::read_to_string(BASELINE_FILE).unwrap()).unwrap();
    for size in std::env::var(SIZES).as_deref().unwrap_or("4x44 16x44").split(' ') {
        let measured = count_million_instructions(size);
        if std::env::var("HACLUSTER_CASES").is_ok_and(|mode| mode == "update") {
            baselines.insert(size.to_owned(), measured);
            fs::write(BASELINE_FILE, toml::to_string(&baselines).unwrap()).unwrap();
        }
        let baseline = baselines[size];
        assert!(
            measured.abs_diff(baseline) * 100 <= baseline * tolerance_percent(),
            "{size}: {measured} million instructions, {baseline} before"
        );
    }
}

/// Returns the allowed deviation in percent, which is larger with a different compiler version.
fn tolerance_percent() -> u64 {
    let version = Command::new("rustc").arg("--version").output().unwrap().stdout;
    if String::from_utf8(version).unwrap().starts_with(COMPILER) { 5 } else { 30 }
}

fn count_million_instructions(size: &str) -> u64 {
    let mut command = Command::new("valgrind");
    command.args(["--tool=callgrind", "--callgrind-out-file=/dev/null"]).env(SIZE, size);
    command.arg(std::env::current_exe().unwrap());
    command.args(["--exact", "exec::tests::counted::a_cluster_with_many_steps_has_converged"]);
    let output = command.output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stderr}");
    let count = stderr.lines().find_map(|line| line.split_once("Collected : ")?.1.trim().parse::<u64>().ok());
    count.unwrap() / 1_000_000
}
