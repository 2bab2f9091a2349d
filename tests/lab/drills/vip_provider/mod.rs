//! The drill of VIPs on a cloud network. Its phases are in `scenario.sh`.

use super::monitoring;
use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "vip-provider",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "without ARP, writes return in < 41 s and never on two nodes; an alert names the API's error",
    run,
}];

fn run(stage: &mut Stage) -> Result<String> {
    stage.lab.run(seconds(600), &["packages", "iputils-ping", "hcloud-cli"])?;
    monitoring::add_packages(stage)?;
    let dir = repository_root().join("tests/lab");
    let script = format!("PATH='{0}':$PATH bash '{0}/drills/vip_provider/scenario.sh'", dir.display());
    let command = stage.workdir.shell(&stage.lab, seconds(3600), &script)?;
    let output = command.env("MONITORING_PACKAGES", monitoring::PACKAGES).run()?.ok()?;
    Ok(output.stdout.lines().collect::<Vec<_>>().join(", "))
}
