//! The lab suite: end-to-end drills that run hacluster against real hosts.
//!
//! A `Drill` is one scenario. It declares a `StartState`, and the runner brings the hosts into that
//! state before it passes the drill a `Stage`: the lab, an operator's working directory, and a
//! scanner for leaked secrets. A drill returns a one-line summary if it passes and an error message
//! if it fails. `plan` selects and orders the drills, and parallel labs take them from one `Queue`. The `Recorder`
//! adds each result to `tests/lab/results`, from which `backlog` derives what is left and `pages` generates the manual.
//!
//! Drills that cover cases of the fault matrix (`matrix`) also run under the checks of `observed`.
//! A drill must either leave the hosts as it found them or declare that it modifies them; the next
//! drill then starts from a snapshot or from fresh hosts.
//!
//! Drills need root and run in a fixed order, so they are not listed as tests. `--list` prints only
//! the two tests that need no lab. They check that each case of the fault matrix is covered exactly
//! once, and that the generated pages match the drills and their results.
#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    clippy::exit,
    reason = "this program prints a table and sets an exit code"
)]
#![allow(unreachable_pub, reason = "a binary exports nothing")]

mod artifacts;
mod backlog;
mod binary;
mod browser;
mod bucket;
mod capture;
mod cluster;
mod command;
mod drills;
mod failure;
mod fixture;
mod history;
mod https_load;
mod inserter;
mod internet;
mod invariant_monitor;
#[path = "../compat/releases.rs"]
mod releases;
mod kubernetes;
mod lab;
mod lock_contention;
mod matrix;
mod observed;
mod operator;
mod operator_dir;
mod page;
mod pages;
mod plan;
mod priority;
mod private_registry;
mod queue;
mod recorder;
mod run_record;
mod runner;
mod saved_fixtures;
mod secret_patterns;
mod secret_scanner;
mod seed;
mod signals;
mod sql;
mod stage;
mod table;
mod test_certificate;
mod tier;

use std::process::{Command, exit};

use command::Result;
use plan::{Request, RunPlan};
use runner::{Drill, coverage_problems, run_suite};
use tier::Tier;

const HELP: &str = "cargo test --test lab [-- OPTION... NAME...]

Runs the drills that match a NAME: a drill name, part of one, or the ID of a case in the
fault matrix (F23). Without NAME, runs all drills of the tier. tests/drills is a shorter way to
run the full and soak tiers, whose results are recorded.
--minutes=90            run the failed drills, then those that never ran, then the oldest, for this time
--since=COMMIT          count older results as not run, and repeat no drill that has passed since
--left                  list the drills that have failed or not run, and run none
--alone, --shared       run only the drills that need the whole machine, or only the others
--names                 list the drills of the full tier
HACLUSTER_LAB=full      run every scenario once
HACLUSTER_LAB=soak      run the repetitions, the long waits and the timing drills
HACLUSTER_LAB=vagrant   run vagrant/test on this machine instead of the drills
HACLUSTER_LAB_SLOWER=5  multiply all time limits, for emulated machines
HACLUSTER_LAB_KEEP=1    leave the lab running at the end
HACLUSTER_LAB_PARALLEL=2 use that many labs
HACLUSTER_LAB_PHASES='install disk_full'  run only these phases of a drill that is a shell script
HACLUSTER_LAB_TIMES=3   repeat each drill
HACLUSTER_YEAR_STEPS=F  perform the steps in F in the year drill
HACLUSTER_SEED=7        use this seed in drills with random steps
HACLUSTER_LAB_BINARY=F  test this hacluster binary instead of the one just built
HACLUSTER_LAB_ARTIFACTS=DIR  K3s and other files that no registry has, with an index.toml";

const COVERAGE_TEST: &str = "every_case_of_the_matrix_is_in_one_place";

fn run_vagrant_test() -> ! {
    use std::os::unix::process::CommandExt as _;
    let binaries = std::path::Path::new(env!("CARGO_BIN_EXE_hacluster")).with_file_name("");
    let path = format!("{}:{}", binaries.display(), std::env::var("PATH").unwrap_or_default());
    let error =
        std::process::Command::new(lab::repository_root().join("vagrant/test")).env("PATH", path).exec();
    exit_with_error(&format!("cannot run vagrant/test: {error}"))
}

fn main() {
    hacluster::component::register();
    let args: Vec<String> = std::env::args().skip(1).collect();
    if args.iter().any(|a| a == "--list") {
        if !args.iter().any(|a| a == "--ignored") {
            println!("{COVERAGE_TEST}: test\n{}: test", pages::TEST_NAME);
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
    if std::env::var("HACLUSTER_LAB").is_ok_and(|lab| lab == "vagrant") {
        run_vagrant_test();
    }
    let request = parse_request(&args).unwrap_or_else(|error| exit_with_error(&error));
    let (names, all) = (&request.names[..], drills::all());
    if args.iter().any(|a| a == "--names") {
        let full = all.iter().filter(|drill| !matches!(drill.tier, Tier::Soak | Tier::Artifacts));
        return full.for_each(|drill| println!("{}", drill.name));
    }
    let problems = coverage_problems(&all);
    if !problems.is_empty() {
        exit_with_error(&format!("the fault matrix is inconsistent:\n{}", problems.join("\n")));
    }
    let tested = failure::self_test().and(plan::self_test(&all)).and(queue::self_test(&all));
    tested.unwrap_or_else(|error| exit_with_error(&error));
    // A run with a time limit rewrites the pages.
    if names.is_empty() && request.minutes.is_none() || names == [pages::TEST_NAME] {
        pages::check(&all).unwrap_or_else(|error| exit_with_error(&error));
    }
    if names != [COVERAGE_TEST] && names != [pages::TEST_NAME] {
        match run_selected_drills(&all, &request, args.iter().any(|a| a == "--left")) {
            Ok(true) => {}
            Ok(false) => exit(1),
            Err(error) => exit_with_error(&error),
        }
    }
}

/// Ignores the other options, which `cargo test` passes to every test binary.
fn parse_request(args: &[String]) -> Result<Request> {
    let value = |option: &str| args.iter().find_map(|arg| arg.strip_prefix(option));
    let parse_minutes = |text: &str| text.parse().map_err(|_| format!("'{text}' is not a number of minutes"));
    Ok(Request {
        names: args.iter().filter(|arg| !arg.starts_with("--")).cloned().collect(),
        minutes: value("--minutes=").map(parse_minutes).transpose()?,
        since: value("--since=").map(str::to_owned),
        runs_alone: value("--alone").map(|_| true).or(value("--shared").map(|_| false)),
    })
}

/// Runs the client that `args` names, if any. Drills start this binary in the lab's network for that purpose.
fn run_client(args: &[String]) -> Option<Result> {
    match args {
        [mode, cache_dir, times] if mode == "contend" => {
            Some(lock_contention::main(cache_dir, times.parse().unwrap_or(0)))
        }
        [mode, stop_file, ca_file, address, name, rate] if mode == https_load::MODE => {
            Some(https_load::main(stop_file, ca_file, address, name, rate))
        }
        _ => None,
    }
}

/// Runs or lists the requested drills. Returns whether none failed.
fn run_selected_drills(all: &[Drill], request: &Request, only_lists: bool) -> Result<bool> {
    let Some(plan) = RunPlan::new(all, request)? else {
        println!("no drill's name contains {}\n0 passed, 0 failed, 0 skipped", request.names.join(" or "));
        // `cargo test FILTER` passes the filter of other tests to this binary too.
        return Ok(Tier::of_run() == Tier::Quick);
    };
    if only_lists {
        plan.print_backlog();
        return Ok(true);
    }
    if !is_root() {
        exit_with_error(
            "the lab needs root: namespaces, overlay mounts and containers; run `sudo -E cargo test --test lab`",
        );
    }
    signals::install_handler(plan.lab_count);
    run_suite(&plan)
}

fn is_root() -> bool {
    Command::new("id").arg("-u").output().is_ok_and(|o| o.stdout == b"0\n")
}

fn exit_with_error(message: &str) -> ! {
    eprintln!("lab suite: {message}");
    exit(1);
}
