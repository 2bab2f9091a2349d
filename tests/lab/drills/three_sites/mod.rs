//! Drills of a cluster that spans three sites.

use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "local-endpoints",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::FreshWithContainers,
        modifies_hosts: true,
        expected: "reads prefer the same site, and writes never reach two primaries",
        run: local_endpoints,
    },
    Drill {
        name: "three-sites",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::FreshWithContainers,
        modifies_hosts: true,
        expected: "without the primary or its site, writes resume as `explain faults` predicts, no row is lost, and Nomad reschedules the application",
        run: three_sites,
    },
];

fn three_sites(stage: &mut Stage) -> Result<String> {
    stage.add_hosts(&["node4", "node5", "witness"])?;
    let example = include_str!("../../../../inventories/three-sites.toml");
    let (start, end) =
        example.find("\n[etcd]").zip(example.find("\n[pgcat]")).ok_or("the example lacks a table")?;
    write_inventory(stage, &[include_str!("sites.toml"), &example[start..end]].concat())?;
    stage.lab.run(seconds(1200), &["hashicorp", &stage.workdir.path("").to_string_lossy()])?;
    stage.lab.run(seconds(600), &["packages", "docker-registry", "apache2-utils"])?;
    stage.lab.run(seconds(600), &["packages", "wireguard-tools", "wireguard-go", "iputils-ping"])?;
    run_script(stage, "sites.sh")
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
