//! The drill of a cluster with public addresses. Its phases are in `scenario.sh`.

use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "public-address",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "after `init`, a scan finds only SSH and the edge, and `explain ports` matches the sockets",
    run,
}];

const PHASES: &str = "add_networks second_interface install scan_from_outside compare_sockets admit_operators without_firewall";

fn run(stage: &mut Stage) -> Result<String> {
    let dir = repository_root().join("tests/lab");
    let script =
        format!("PATH='{0}':$PATH bash '{0}/drills/public_address/scenario.sh' {PHASES}", dir.display());
    stage.workdir.shell(&stage.lab, seconds(1800), &script)?.run()?.ok()?;
    Ok("only ports 22, 80 and 443 are open to other networks".to_owned())
}
