//! The drill of a node with its own kernel. Its phases are in `scenario.sh`.

use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "real-kernel",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "the watchdog, kernel settings and clock work across reboots; a failed disk is reported; NFS mounts",
    run,
}];

const PHASES: &str = "create_guest provision kernel_settings watchdog_survives_reboot \
    watchdog_resets_frozen_primary wrong_clock_at_boot disk_errors nfs_volume";

fn run(stage: &mut Stage) -> Result<String> {
    super::scenario::download_and_run(stage, "real_kernel", PHASES, seconds(3600))?;
    // node1 is off, and the guest's disks and link remain.
    stage.shut_down()?;
    Ok("the database returned after a watchdog reset, a wrong clock and a failed disk".to_owned())
}
