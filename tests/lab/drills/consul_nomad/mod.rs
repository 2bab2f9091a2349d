//! The drill of Consul and Nomad in three sites. Its phases are in `phases.sh`.

use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "consul-nomad",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "Consul follows a switchover and is restored from another site; Nomad rolls back bad releases, drains before restarts, and reschedules the jobs of a lost site",
    run,
}];

const PHASES: &[&str] = &[
    "prepare",
    "first_apply",
    "application",
    "discovery",
    "releases",
    "drift",
    "rolling_restart",
    "node_drain",
    "rotation",
    "lose_site",
    "restore_consul",
    "nomad_server_wiped",
];

fn run(stage: &mut Stage) -> Result<String> {
    let cache = stage.lab.cache.to_string_lossy();
    stage
        .workdir
        .write("cluster.toml", &include_str!("cluster.toml").replace("~/.cache/hacluster-lab", &cache))?;
    stage.lab.run(seconds(1200), &["hashicorp", &stage.workdir.path("").to_string_lossy()])?;
    stage.lab.run(seconds(600), &["packages", "docker-registry", "apache2-utils"])?;
    let dir = repository_root().join("tests/lab");
    for phase in PHASES {
        let script =
            format!("PATH='{0}':$PATH bash '{0}/drills/consul_nomad/phases.sh' {phase}", dir.display());
        stage.workdir.shell(&stage.lab, seconds(1200), &script)?.run()?.ok()?;
    }
    Ok(read(&stage.workdir.path("result.txt"))?.trim().to_owned())
}
