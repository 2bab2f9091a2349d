//! Drills of the declared data stores: each writes a marker, wipes the node, applies, and requires the marker back.

use super::telemetry::GRAFANA_PACKAGES;
use crate::bucket::S3Server;
use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "data-files",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Fresh,
        modifies_hosts: true,
        expected: "Redis and a playbook's files return after a wipe, from every type of repository; an interrupted restore never starts",
        run: files,
    },
    Drill {
        name: "data-containers",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::FreshWithContainers,
        modifies_hosts: true,
        expected: "the volumes of an application and of a Compose project survive a release, a reboot, a move and a wipe",
        run: containers,
    },
];

/// The drill with monitoring, which Grafana needs.
pub const MONITORED: &[Drill] = &[Drill {
    name: "data-grafana",
    expected: "the files of the stand-in for Grafana return after a wipe; the metrics are named as unprotected",
    run: |stage| {
        stage.lab.run(
            seconds(600),
            &[&["packages"][..], &GRAFANA_PACKAGES.split(' ').collect::<Vec<_>>()].concat(),
        )?;
        run_scenario(stage, "grafana.sh")
    },
    ..DRILLS[0]
}];

fn files(stage: &mut Stage) -> Result<String> {
    run_scenario(stage, "files.sh")
}

fn containers(stage: &mut Stage) -> Result<String> {
    stage.lab.run(seconds(600), &["packages", "docker.io", "docker-cli", "docker-compose"])?;
    run_scenario(stage, "containers.sh")
}

fn run_scenario(stage: &mut Stage, name: &str) -> Result<String> {
    let _server = S3Server::start(stage)?;
    S3Server::create_bucket(stage, "backups")?;
    let dir = repository_root().join("tests/lab");
    let script = format!("PATH='{0}':$PATH bash '{0}/drills/data_stores/{name}'", dir.display());
    let output = stage.workdir.shell(&stage.lab, seconds(2400), &script)?.run()?.ok()?;
    Ok(output.stdout.lines().last().unwrap_or_default().to_owned())
}
