//! Benchmark of an empty plan against plain `ssh`, running either the same probe or a minimal
//! handwritten one.
//!
//! The timings are valid only if nothing else runs on the machine.

use std::fs;
use std::path::{Path, PathBuf};

use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, address, repository_root, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "plan-speed",
    cases: &[],
    tier: Tier::Soak,
    start_state: StartState::Applied,
    modifies_hosts: false,
    expected: "<= 1.3 x cold ssh (target 1.0)",
    run: check_plan_speed,
}];

const ROUNDS: usize = 9;
/// The largest acceptable ratio of plan time to `ssh` time. It is above the target of 1.0 to allow
/// for noise.
const MAX_RATIO: f64 = 1.3;

/// The measured durations of one command, in seconds.
#[derive(Debug, Default)]
struct BenchmarkTimes(Vec<f64>);

impl BenchmarkTimes {
    fn sorted(&self) -> Vec<f64> {
        let mut times = self.0.clone();
        times.sort_by(f64::total_cmp);
        times
    }

    fn fastest(&self) -> f64 {
        self.sorted().first().copied().unwrap_or(f64::NAN)
    }

    fn median(&self) -> f64 {
        let times = self.sorted();
        times.get(times.len() / 2).copied().unwrap_or(f64::NAN)
    }
}

fn check_plan_speed(stage: &mut Stage) -> Result<String> {
    let (summary, ratio) = benchmark_plan(stage)?;
    ensure!(ratio <= MAX_RATIO, "plan takes {ratio:.2} x the time of ssh with the same probe");
    Ok(summary)
}

/// Runs the benchmark. Returns a summary and the ratio of plan time to the time of `ssh` with the
/// same probe.
pub(super) fn benchmark_plan(stage: &mut Stage) -> Result<(String, f64)> {
    let same_probe = write_probe_scripts(stage, "same", |stage, host| {
        Ok(stage.expect(0, &["render", "--probe", host])?.stdout)
    })?;
    let text = read(&repository_root().join("tests/lab/minimal-probe.sh"))?;
    let minimal = write_probe_scripts(stage, "minimal", |_, _| Ok(text.clone()))?;
    let (mut plan, mut ssh, mut minimal_ssh) =
        (BenchmarkTimes::default(), BenchmarkTimes::default(), BenchmarkTimes::default());
    for round in 0..=ROUNDS {
        let times = [time_plan(stage)?, time_ssh(stage, &same_probe)?, time_ssh(stage, &minimal)?];
        // The first round only warms the caches on both sides.
        if round > 0 {
            plan.0.push(times[0]);
            ssh.0.push(times[1]);
            minimal_ssh.0.push(times[2]);
        }
    }
    for (name, times) in [("plan", &plan), ("ssh, same probe", &ssh), ("ssh, minimal probe", &minimal_ssh)] {
        println!("    {name:18} min {:.3} s, median {:.3} s of {ROUNDS}", times.fastest(), times.median());
    }
    let ratios = [plan.median() / ssh.median(), plan.median() / minimal_ssh.median()];
    println!(
        "    plan / ssh with the same probe: {:.2}; with a minimal one: {:.2} ({})",
        ratios[0],
        ratios[1],
        build_profile(stage)
    );
    let summary =
        format!("{:.2} x same probe, {:.2} x minimal; plan {:.3} s", ratios[0], ratios[1], plan.median());
    Ok((summary, ratios[0]))
}

/// Returns the build profile for the report, because cryptography is slower in a debug build.
fn build_profile(stage: &Stage) -> &'static str {
    let is_release = stage.workdir.binary().components().any(|c| c.as_os_str() == "release");
    if is_release { "release build" } else { "debug build" }
}

/// Writes one probe script per host, named after the host's address, and returns their directory.
fn write_probe_scripts(
    stage: &mut Stage,
    name: &str,
    text: impl Fn(&mut Stage, &str) -> Result<String>,
) -> Result<PathBuf> {
    let dir = stage.workdir.path(name);
    fs::create_dir_all(&dir).map_err(|e| e.to_string())?;
    for host in HOSTS {
        let text = text(stage, host)?;
        ensure!(text.lines().count() > 10, "the probe of {host} is short: {text}");
        stage.workdir.write(&format!("{name}/{}", address(host)), &text)?;
    }
    Ok(dir)
}

/// Returns the duration of one plan in seconds. It bypasses the search for leaked secrets, which
/// would add time.
fn time_plan(stage: &Stage) -> Result<f64> {
    let output =
        stage.workdir.hacluster(&stage.lab, seconds(60), &["plan", "--detailed-exitcode"]).run()?.ok()?;
    Ok(output.took.as_secs_f64())
}

fn time_ssh(stage: &Stage, dir: &Path) -> Result<f64> {
    let script = repository_root().join("tests/lab/cold-ssh.sh");
    let args =
        ["bash", &script.to_string_lossy(), &stage.lab.cache.to_string_lossy(), &dir.to_string_lossy()];
    Ok(stage.lab.in_network(seconds(60), &args).run()?.ok()?.took.as_secs_f64())
}
