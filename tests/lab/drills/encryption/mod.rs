//! The drill of encryption at rest, on a node with its own kernel. Its phases are in `scenario.sh`.

use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "encryption",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "a used device is refused; no disk has the planted value; the node returns from power cuts",
    run,
}];

const PHASES: &str = "create_guest refuse_used_device refuse_other_server provision plant_value \
    rotate_recovery_key power_cut late_tang unlock_by_hand refuse_removal";

fn run(stage: &mut Stage) -> Result<String> {
    super::scenario::download_and_run(stage, "encryption", PHASES, seconds(1800))?;
    // node1 is off, and the guest's disks and link remain.
    stage.shut_down()?;
    Ok("the database returned with Tang, with a late Tang and with the recovery key".to_owned())
}
