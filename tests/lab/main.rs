//! The lab suite: end-to-end drills that run hacluster against real hosts.
//!
//! A `Drill` is one scenario. It declares a `StartState`, and the runner brings the hosts into that
//! state before it passes the drill a `Stage`: the lab, an operator's working directory, and a
//! scanner for leaked secrets. A drill returns a one-line summary if it passes and an error message
//! if it fails. A lane is a sequence of drills with its own lab. A run of all drills uses two lanes
//! in parallel, unless the lab is to be kept.
//!
//! Drills that cover cases of the fault matrix (`matrix`) also run under the checks of `observed`.
//! A drill must either leave the hosts as it found them or declare that it modifies them; the next
//! drill then starts from a snapshot or from fresh hosts.
//!
//! Drills need root and run in a fixed order, so they are not listed as tests. `--list` prints only
//! the two tests that need no lab. They check that each case of the fault matrix is covered exactly
//! once, and that the support table matches the drills.
#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    clippy::exit,
    reason = "this program prints a table and sets an exit code"
)]
#![allow(unreachable_pub, reason = "a binary exports nothing")]

mod artifacts;
mod browser;
mod bucket;
mod capture;
mod cluster;
mod command;
mod lock_contention;
mod drills;
mod measurements;
mod secret_patterns;
mod history;
mod inserter;
mod internet;
#[path = "../compat/json_fields.rs"]
mod json_fields;
mod kubernetes;
mod lab;
mod matrix;
mod metallb;
mod observed;
mod operator;
mod page;
mod priority;
mod private_registry;
mod progress;
mod operator_dir;
mod runner;
mod measurement_file;
mod signals;
mod test_certificate;
mod sql;
mod stage;
mod support;
mod secret_scanner;
mod table;
mod invariant_monitor;

use std::process::{Command, exit};

use runner::{Drill, Tier, coverage_problems, run_suite, should_keep_lab};

const HELP: &str = "cargo test --test lab [-- NAME...]

Runs the drills that match a NAME: a drill name, part of one, or the ID of a case in the
fault matrix (F23). Without NAME, runs all drills of the tier.
HACLUSTER_LAB=full      include the slow drills
HACLUSTER_LAB=vagrant   use virtual machines, and skip drills that Vagrant cannot run
HACLUSTER_LAB_SLOWER=5  multiply all time limits, for emulated machines
HACLUSTER_LAB_KEEP=1    leave the lab running at the end
HACLUSTER_LAB_SHARD=2/6 run the second of six parts, in one lab
HACLUSTER_LAB_RESULTS=F append the results to F, and do not repeat drills that passed at this commit
HACLUSTER_LAB_TIMES=3   repeat each drill
HACLUSTER_LAB_RECORD=1  add the measurements to tests/lab/measurements.toml
HACLUSTER_LAB_FROM=DIR  start from the snapshot of a kept lab; DIR contains its secrets
HACLUSTER_LAB_BINARY=F  test this hacluster binary instead of the one just built
HACLUSTER_LAB_ARTIFACTS=DIR  K3s and other files that no registry has, with an index.toml";

const COVERAGE_TEST: &str = "every_case_of_the_matrix_is_in_one_place";

fn main() {
    let args: Vec<String> = std::env::args().skip(1).collect();
    if args.iter().any(|a| a == "--list") {
        if !args.iter().any(|a| a == "--ignored") {
            println!("{COVERAGE_TEST}: test\n{}: test", support::TEST_NAME);
        }
        return;
    }
    if args.iter().any(|a| a == "--help" || a == "-h") {
        println!("{HELP}");
        return;
    }
    if let [mode, cache_dir, times] = &args[..]
        && mode == "contend"
    {
        let times = times.parse().unwrap_or(0);
        lock_contention::main(cache_dir, times).unwrap_or_else(|error| exit_with_error(&error));
        return;
    }
    let names: Vec<String> = args.into_iter().filter(|a| !a.starts_with("--")).collect();
    let all = [drills::lanes().concat(), drills::LAST.to_vec()].concat();
    let problems = coverage_problems(&all);
    if !problems.is_empty() {
        exit_with_error(&format!("the fault matrix is inconsistent:\n{}", problems.join("\n")));
    }
    if names.is_empty() || names == [support::TEST_NAME] {
        support::check(&all).unwrap_or_else(|error| exit_with_error(&error));
    }
    if names != [COVERAGE_TEST] && names != [support::TEST_NAME] {
        run_selected_drills(&all, &names);
    }
}

/// Runs the drills that match `names` by drill name or case ID, or all drills if `names` is empty.
fn run_selected_drills(all: &[Drill], names: &[String]) {
    // If every argument is a complete drill name, match names exactly instead of by substring.
    let is_drill_name = |name: &String| all.iter().any(|drill| drill.name == *name);
    let is_exact = names.iter().all(is_drill_name);
    let is_match = |text: &str, name: &str| if is_exact { text == name } else { text.contains(name) };
    let is_requested = |text: &str| names.iter().any(|name| is_match(text, name));
    let is_selected =
        |d: &Drill| names.is_empty() || is_requested(d.name) || d.cases.iter().any(|case| is_requested(case));
    let (tier, mut lanes) = (selected_tier(names), drills::lanes().to_vec());
    let shard = std::env::var("HACLUSTER_LAB_SHARD").ok();
    if let Some(shard) = &shard {
        lanes = vec![progress::shard(&lanes.concat(), shard).unwrap_or_else(|error| exit_with_error(&error))];
    }
    let is_full_run = names.is_empty() && tier == Tier::Full && shard.is_none();
    if !is_full_run || should_keep_lab() {
        lanes = vec![lanes.concat()];
    }
    for lane in &mut lanes {
        lane.extend(drills::LAST);
        lane.retain(is_selected);
        *lane = lane.iter().flat_map(|drill| vec![*drill; repetitions()]).collect();
    }
    if lanes.concat().is_empty() {
        println!("no drill's name contains {}\n0 passed, 0 failed, 0 skipped", names.join(" or "));
        return;
    }
    if !is_root() {
        exit_with_error(
            "the lab needs root: namespaces, overlay mounts and containers; run `sudo -E cargo test --test lab`",
        );
    }
    signals::install_handler(lanes.len());
    if !run_suite(&lanes, tier, is_full_run) {
        exit(1);
    }
}

fn selected_tier(names: &[String]) -> Tier {
    match std::env::var("HACLUSTER_LAB").as_deref() {
        Ok("full") => Tier::Full,
        // The `lab` script reads the same variable and creates virtual machines. A drill that is
        // requested by name runs there regardless of whether it is in the quick tier.
        Ok("vagrant") if !names.is_empty() => Tier::Full,
        Ok("quick" | "vagrant" | "") | Err(_) => Tier::Quick,
        Ok(other) => exit_with_error(&format!("HACLUSTER_LAB is quick, full or vagrant, not '{other}'")),
    }
}

/// Returns how many times each drill runs: `HACLUSTER_LAB_TIMES`, or 1 by default.
fn repetitions() -> usize {
    match std::env::var("HACLUSTER_LAB_TIMES").map(|times| times.parse()) {
        Err(_) => 1,
        Ok(Ok(times)) if times > 0 => times,
        Ok(_) => exit_with_error("HACLUSTER_LAB_TIMES is a number from 1"),
    }
}

fn is_root() -> bool {
    Command::new("id").arg("-u").output().is_ok_and(|o| o.stdout == b"0\n")
}

fn exit_with_error(message: &str) -> ! {
    eprintln!("lab suite: {message}");
    exit(1);
}
