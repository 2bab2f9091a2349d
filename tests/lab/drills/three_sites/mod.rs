//! Drills of a cluster that spans three sites.

use crate::command::Result;
use crate::lab::{repository_root, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Stage, StartState};

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "local-endpoints",
        cases: &[],
        tier: Tier::Pods,
        start_state: StartState::FreshWithContainers,
        modifies_hosts: true,
        expected: "reads prefer the same site, and writes never reach two primaries",
        run: local_endpoints,
    },
    Drill {
        name: "three-sites",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Fresh,
        modifies_hosts: true,
        expected: "without the primary or its site, writes resume as `explain faults` predicts, and no row is lost",
        run: three_sites,
    },
];

fn three_sites(stage: &mut Stage) -> Result<String> {
    let on_spare_hosts = |action| stage.lab.control(&[action, "node4", "node5", "witness"]);
    on_spare_hosts("up")?;
    on_spare_hosts("reset")?;
    write_inventory(stage, include_str!("sites.toml"))?;
    let outcome = run_script(stage, "sites.sh");
    on_spare_hosts("kill")?;
    outcome
}

fn local_endpoints(stage: &mut Stage) -> Result<String> {
    stage.lab.run(seconds(600), &["packages", "docker.io", "docker-cli", "docker-compose"])?;
    write_inventory(stage, include_str!("endpoints.toml"))?;
    run_script(stage, "endpoints.sh")
}

fn write_inventory(stage: &Stage, text: &str) -> Result {
    let text = text.replace("~/.cache/hacluster-lab", &stage.lab.cache.to_string_lossy());
    stage.workdir.write("cluster.toml", &text).map(drop)
}

/// Runs a script of this directory, and returns the last line of its output.
fn run_script(stage: &Stage, file: &str) -> Result<String> {
    let dir = repository_root().join("tests/lab");
    let script = format!("PATH='{0}':$PATH bash '{0}/drills/three_sites/{file}'", dir.display());
    let output = stage.workdir.shell(&stage.lab, seconds(2400), &script)?.run()?.ok()?;
    Ok(output.stdout.lines().last().unwrap_or_default().to_owned())
}
