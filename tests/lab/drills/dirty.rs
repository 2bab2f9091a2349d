//! Drill on hosts with the many quirks that years of manual administration leave behind.
//!
//! Everything that works on fresh hosts must also work on these. `dirty.toml` lists the quirks.

use std::fmt::Write as _;

use serde::Deserialize;

use crate::command::{Result, ensure, wait_for};
use crate::lab::{HOSTS, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "dirty-hosts",
    cases: &[],
    tier: Tier::Full,
    ground: Ground::Fresh,
    disturbs: true,
    expected: "applied, nothing more to do, changed, a host replaced; what is theirs stays",
    run: dirty,
}];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Oddity {
    name: String,
    host: String,
    make: String,
    /// A script that must still succeed after the applies, to show that the quirk was preserved.
    still: Option<String>,
}

#[derive(Deserialize)]
struct Table {
    oddity: Vec<Oddity>,
}

/// The minimum number of quirks for the hosts to count as dirty.
const LEAST: usize = 25;
const APPLY: [&str; 2] = ["apply", "--auto-approve"];

fn dirty(stage: &mut Stage) -> Result<String> {
    let Table { oddity: all } =
        toml::from_str(include_str!("dirty.toml")).map_err(|why| format!("dirty.toml: {why}"))?;
    ensure!(all.len() >= LEAST, "only {} oddities", all.len());
    on_each(stage, &all, |oddity| Some(&oddity.make))?;
    let first = stage.expect(0, &APPLY)?;
    stage.expect_converged()?;
    stage.expect(0, &["drift-check"])?;
    well(stage)?;

    stage.folder.edit("preset  = \"fast\"", "preset  = \"fast\"\nmax_connections = 150")?;
    let rolled = stage.expect(0, &APPLY)?;
    stage.expect_converged()?;
    on_each(stage, &all, |oddity| oddity.still.as_deref())?;

    stage.excuse("node3");
    stage.lab.power(&["reset", "node3"])?;
    on_each(stage, &all, |oddity| Some(&*oddity.make).filter(|_| oddity.host == "node3"))?;
    let replaced = stage.expect(0, &APPLY)?;
    well(stage)?;
    stage.expect_converged()?;
    let took = [first, rolled, replaced].map(|run| format!("{:.0}", run.took.as_secs_f64()));
    Ok(format!("{} oddities; applied, changed, replaced in {} s", all.len(), took.join(", ")))
}

/// Waits until `status` succeeds. The quirks would also break the harness's own health queries.
fn well(stage: &Stage) -> Result {
    wait_for("all are well", seconds(60), seconds(1), || {
        stage.folder.hacluster(&stage.lab, seconds(30), &["status"]).run()?.ok().map(drop)
    })
}

/// Runs `script` for each quirk, in one shell session per host. A failure names the quirk.
fn on_each<'o>(stage: &Stage, all: &'o [Oddity], script: impl Fn(&'o Oddity) -> Option<&'o str>) -> Result {
    for host in HOSTS {
        let mut text = String::new();
        for oddity in all.iter().filter(|oddity| oddity.host == host) {
            let Some(script) = script(oddity) else { continue };
            let _ = writeln!(text, "( {script}\n) || {{ echo \"not so: {}\"; exit 1; }}", oddity.name);
        }
        stage.lab.enter(host, &text)?;
    }
    Ok(())
}
