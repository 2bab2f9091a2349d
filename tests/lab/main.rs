//! The lab suite: end-to-end drills that run hacluster against real hosts.
//!
//! A `Drill` is one scenario. It declares a `StartState`, and the runner brings the hosts into that
//! state before it passes the drill a `Stage`: the lab, an operator's working directory, and a
//! scanner for leaked secrets. A drill returns a one-line summary if it passes and an error message
//! if it fails. `plan` selects and orders the drills, and parallel labs take them from one `Queue`.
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
mod binary;
mod browser;
mod bucket;
mod capture;
mod cluster;
mod command;
mod drills;
mod fixture;
mod history;
mod https_load;
mod inserter;
mod internet;
mod invariant_monitor;
#[path = "../compat/json_fields.rs"]
mod json_fields;
mod kubernetes;
mod lab;
mod lock_contention;
mod matrix;
mod observed;
mod operator;
mod operator_dir;
mod page;
mod plan;
mod priority;
mod private_registry;
mod progress;
mod queue;
mod run_record;
mod runner;
mod secret_patterns;
mod secret_scanner;
mod seed;
mod signals;
mod sql;
mod stage;
mod support;
mod table;
mod test_certificate;
mod tier;

use std::process::{Command, exit};

use command::Result;
use plan::RunPlan;
use runner::{Drill, coverage_problems, run_suite};

const HELP: &str = "cargo test --test lab [-- NAME...]

Runs the drills that match a NAME: a drill name, part of one, or the ID of a case in the
fault matrix (F23). Without NAME, runs all drills of the tier.
HACLUSTER_LAB=full      run every scenario once
HACLUSTER_LAB=soak      run the repetitions, the long waits and the timing drills
HACLUSTER_LAB=vagrant   use virtual machines, and skip drills that Vagrant cannot run
HACLUSTER_LAB_SLOWER=5  multiply all time limits, for emulated machines
HACLUSTER_LAB_KEEP=1    leave the lab running at the end
HACLUSTER_LAB_PARALLEL=2 use that many labs
HACLUSTER_LAB_SHARD=2/6 run the second of six parts
HACLUSTER_LAB_RESULTS=F append the results to F, and do not repeat drills that passed at this commit
HACLUSTER_LAB_PHASES='install disk_full'  run only these phases of a drill that is a shell script
HACLUSTER_LAB_TIMES=3   repeat each drill
HACLUSTER_LAB_MINUTES=90 start no drill after this time
HACLUSTER_LAB_RECORD=1  write the tier's file in tests/lab/results, or continue it at the same commit
HACLUSTER_YEAR_STEPS=F  perform the steps in F in the year drill
HACLUSTER_SEED=7        use this seed in drills with random steps
HACLUSTER_LAB_BINARY=F  test this hacluster binary instead of the one just built
HACLUSTER_LAB_ARTIFACTS=DIR  K3s and other files that no registry has, with an index.toml";

const COVERAGE_TEST: &str = "every_case_of_the_matrix_is_in_one_place";

fn main() {
    hacluster::component::register();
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
    if let Some(result) = run_client(&args) {
        return result.unwrap_or_else(|error| exit_with_error(&error));
    }
    let names: Vec<String> = args.into_iter().filter(|a| !a.starts_with("--")).collect();
    let all = [drills::alone(), drills::shared(), drills::LAST.to_vec()].concat();
    let problems = coverage_problems(&all);
    if !problems.is_empty() {
        exit_with_error(&format!("the fault matrix is inconsistent:\n{}", problems.join("\n")));
    }
    if names.is_empty() || names == [support::TEST_NAME] {
        support::check(&all).unwrap_or_else(|error| exit_with_error(&error));
    }
    if names != [COVERAGE_TEST] && names != [support::TEST_NAME] {
        match run_selected_drills(&all, &names) {
            Ok(true) => {}
            Ok(false) => exit(1),
            Err(error) => exit_with_error(&error),
        }
    }
}

/// Runs the client that `args` names, if any. Drills start this binary in the lab's network for that purpose.
fn run_client(args: &[String]) -> Option<Result> {
    match args {
        [mode, cache_dir, times] if mode == "contend" => {
            Some(lock_contention::main(cache_dir, times.parse().unwrap_or(0)))
        }
        [mode, stop_file, ca_file, address, name] if mode == https_load::MODE => {
            Some(https_load::main(stop_file, ca_file, address, name))
        }
        _ => None,
    }
}

/// Runs the drills that match `names`, or all drills of the tier. Returns whether none failed.
fn run_selected_drills(all: &[Drill], names: &[String]) -> Result<bool> {
    let Some(plan) = RunPlan::new(all, names)? else {
        println!("no drill's name contains {}\n0 passed, 0 failed, 0 skipped", names.join(" or "));
        return Ok(true);
    };
    if !is_root() {
        exit_with_error(
            "the lab needs root: namespaces, overlay mounts and containers; run `sudo -E cargo test --test lab`",
        );
    }
    signals::install_handler(plan.lab_count);
    run_suite(plan)
}

fn is_root() -> bool {
    Command::new("id").arg("-u").output().is_ok_and(|o| o.stdout == b"0\n")
}

fn exit_with_error(message: &str) -> ! {
    eprintln!("lab suite: {message}");
    exit(1);
}
