//! The lab suite: end-to-end drills that run hacluster against real hosts.
//!
//! A `Drill` is one scenario. It declares a `StartState`, and the runner brings the hosts into that
//! state before it passes the drill a `Stage`: the lab, an operator's working directory, and a
//! scanner for leaked secrets. A drill returns a one-line summary if it passes and an error message
//! if it fails. Drills run in sequence within a lane, and each lane has its own lab. A run of the
//! whole full tier uses two lanes in parallel, unless the lab is to be kept.
//!
//! Drills that cover cases of the fault matrix (`matrix`) also run under the checks of `observed`.
//! A drill must either leave the hosts as it found them or declare that it modifies them; the next
//! drill then starts from a snapshot or from fresh hosts.
//!
//! Drills need root and run in a fixed order, so they are not listed as tests. `--list` prints only
//! the one test that needs no lab, which checks that each case of the fault matrix is covered
//! exactly once.
#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    clippy::exit,
    reason = "a table for people and an exit code are what this program is for"
)]
#![allow(unreachable_pub, reason = "nothing of a program can be reached from outside")]

mod artifacts;
mod asker;
mod bucket;
mod capture;
mod cluster;
mod command;
mod contend;
mod drills;
mod figures;
mod forms;
mod history;
mod inserter;
mod internet;
#[path = "../compat/json_fields.rs"]
mod json_fields;
mod kubernetes;
mod lab;
mod matrix;
mod observed;
mod operator;
mod page;
mod product;
mod runner;
mod seen;
mod signals;
mod signed;
mod sql;
mod stage;
mod sweep;
mod table;
mod watch;

use std::process::{Command, exit};

use runner::{Drill, Tier, kept, misplaced, run};

const HELP: &str = "cargo test --test lab [-- NAME...]

Runs the drills of these names, or whose name contains one of NAME, or that show a case
of the matrix of faults of that NAME (F23); all of the tier without NAME.
HACLUSTER_LAB=full      also the slow ones
HACLUSTER_LAB=vagrant   on virtual machines; what Vagrant cannot do is skipped
HACLUSTER_LAB_SLOWER=5  all limits of time are so many times as long: for emulated machines
HACLUSTER_LAB_KEEP=1    leave the lab as it is at the end
HACLUSTER_LAB_TIMES=3   each drill so many times
HACLUSTER_LAB_RECORD=1  add what was measured to tests/lab/figures.toml
HACLUSTER_LAB_FROM=DIR  start from the snapshot in a lab that was left; DIR has its secrets
HACLUSTER_LAB_BINARY=F  another hacluster than the one just built
HACLUSTER_LAB_ARTIFACTS=DIR  K3s and others that no registry has, with an index.toml";

const PLACES: &str = "every_case_of_the_matrix_is_in_one_place";

fn main() {
    let args: Vec<String> = std::env::args().skip(1).collect();
    if args.iter().any(|a| a == "--list") {
        if !args.iter().any(|a| a == "--ignored") {
            println!("{PLACES}: test");
        }
        return;
    }
    if args.iter().any(|a| a == "--help" || a == "-h") {
        println!("{HELP}");
        return;
    }
    if let [mode, cache, times] = &args[..]
        && mode == "contend"
    {
        let times = times.parse().unwrap_or(0);
        contend::main(cache, times).unwrap_or_else(|why| refuse(&why));
        return;
    }
    let names: Vec<String> = args.into_iter().filter(|a| !a.starts_with("--")).collect();
    let misplaced = misplaced(&[drills::lanes().concat(), drills::LAST.to_vec()].concat());
    if !misplaced.is_empty() {
        refuse(&format!("the matrix of faults:\n{}", misplaced.join("\n")));
    }
    if names != [PLACES] {
        drill(&names);
    }
}

/// Runs the drills that match `names` by drill name or case ID, or all drills if `names` is empty.
fn drill(names: &[String]) {
    // If every argument is a complete drill name, substring matches are not wanted.
    let is_one = |name: &String| drills::lanes().concat().iter().any(|drill| drill.name == *name);
    let exact = names.iter().all(is_one);
    let fits = |text: &str, name: &str| if exact { text == name } else { text.contains(name) };
    let asked = |text: &str| names.iter().any(|name| fits(text, name));
    let wanted = |d: &Drill| names.is_empty() || asked(d.name) || d.cases.iter().any(|case| asked(case));
    let (tier, mut lanes) = (tier(names), drills::lanes().to_vec());
    let whole = names.is_empty() && tier == Tier::Full;
    if !whole || kept() {
        lanes = vec![lanes.concat()];
    }
    for lane in &mut lanes {
        lane.extend(drills::LAST);
        lane.retain(wanted);
        *lane = lane.iter().flat_map(|drill| vec![*drill; times()]).collect();
    }
    if lanes.concat().is_empty() {
        println!("no drill's name contains {}\n0 passed, 0 failed, 0 skipped", names.join(" or "));
        return;
    }
    if !is_root() {
        refuse(
            "the lab needs root: namespaces, overlay mounts and containers; run `sudo -E cargo test --test lab`",
        );
    }
    signals::watch(lanes.len());
    if !run(&lanes, tier, whole) {
        exit(1);
    }
}

fn tier(names: &[String]) -> Tier {
    match std::env::var("HACLUSTER_LAB").as_deref() {
        Ok("full") => Tier::Full,
        // The `lab` script reads the same variable and creates virtual machines. A drill that is
        // requested by name runs there regardless of whether it is in the quick tier.
        Ok("vagrant") if !names.is_empty() => Tier::Full,
        Ok("quick" | "vagrant" | "") | Err(_) => Tier::Quick,
        Ok(other) => refuse(&format!("HACLUSTER_LAB is quick, full or vagrant, not '{other}'")),
    }
}

/// Returns how many times each drill runs: `HACLUSTER_LAB_TIMES`, or 1 by default.
fn times() -> usize {
    match std::env::var("HACLUSTER_LAB_TIMES").map(|times| times.parse()) {
        Err(_) => 1,
        Ok(Ok(times)) if times > 0 => times,
        Ok(_) => refuse("HACLUSTER_LAB_TIMES is a number from 1"),
    }
}

fn is_root() -> bool {
    Command::new("id").arg("-u").output().is_ok_and(|o| o.stdout == b"0\n")
}

fn refuse(why: &str) -> ! {
    eprintln!("lab suite: {why}");
    exit(1);
}
