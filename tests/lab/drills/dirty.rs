//! Drill on hosts with the many quirks that years of manual administration leave behind.
//!
//! Everything that works on fresh hosts must also work on these. `dirty.toml` lists the quirks.

use std::fmt::Write as _;

use serde::Deserialize;

use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "dirty-hosts",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Bare,
    modifies_hosts: true,
    expected: "applied, converged, changed, a host replaced; unmanaged state is kept",
    run: apply_to_dirty_hosts,
}];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct HostQuirk {
    name: String,
    host: String,
    make: String,
    /// A script that must still succeed after the applies, to show that the manual customization
    /// was preserved.
    still: Option<String>,
}

#[derive(Deserialize)]
struct QuirkTable {
    oddity: Vec<HostQuirk>,
}

/// The minimum number of quirks (manual customizations) that `dirty.toml` must list.
const MIN_QUIRKS: usize = 25;
const APPLY: [&str; 2] = ["apply", "--auto-approve"];

fn apply_to_dirty_hosts(stage: &mut Stage) -> Result<String> {
    let QuirkTable { oddity: quirks } =
        toml::from_str(include_str!("dirty.toml")).map_err(|why| format!("dirty.toml: {why}"))?;
    ensure!(quirks.len() >= MIN_QUIRKS, "only {} oddities", quirks.len());
    run_quirk_scripts(stage, &quirks, |oddity| Some(&oddity.make))?;
    let first = stage.expect(0, &APPLY)?;
    stage.expect_converged()?;
    stage.expect(0, &["drift-check"])?;
    wait_until_healthy(stage)?;

    stage.workdir.edit("preset  = \"fast\"", "preset  = \"fast\"\nmax_connections = 150")?;
    let rolled = stage.expect(0, &APPLY)?;
    stage.expect_converged()?;
    run_quirk_scripts(stage, &quirks, |oddity| oddity.still.as_deref())?;

    stage.allow_outage("node3");
    stage.lab.control(&["reset", "node3"])?;
    run_quirk_scripts(stage, &quirks, |oddity| (oddity.host == "node3").then_some(&*oddity.make))?;
    let replaced = stage.expect(0, &APPLY)?;
    wait_until_healthy(stage)?;
    stage.expect_converged()?;
    let took = [first, rolled, replaced].map(|run| format!("{:.0}", run.took.as_secs_f64()));
    Ok(format!("{} oddities; applied, changed, replaced in {} s", quirks.len(), took.join(", ")))
}

/// Waits until `status` succeeds. The hosts' manual customizations would break the lab's own health
/// queries.
fn wait_until_healthy(stage: &Stage) -> Result {
    wait_for("all members are healthy", seconds(60), seconds(1), || {
        stage.workdir.hacluster(&stage.lab, seconds(30), &["status"]).run()?.ok().map(drop)
    })
}

/// Runs `script` for each quirk (manual customization), in one shell session per host. A failure
/// names the quirk.
fn run_quirk_scripts<'o>(
    stage: &Stage,
    quirks: &'o [HostQuirk],
    script: impl Fn(&'o HostQuirk) -> Option<&'o str>,
) -> Result {
    for host in HOSTS {
        let mut text = String::new();
        for oddity in quirks.iter().filter(|oddity| oddity.host == host) {
            let Some(script) = script(oddity) else { continue };
            let _ = writeln!(text, "( {script}\n) || {{ echo \"not so: {}\"; exit 1; }}", oddity.name);
        }
        stage.lab.enter(host, &text)?;
    }
    Ok(())
}
