//! Drill for the lab itself: resetting a host must free the disk space that the host used.

use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "lab-reclaims-space",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: false,
    expected: "the store's disk space is reclaimed",
    run: check_reset_frees_space,
}];

const MEBIBYTES: i64 = 1024;

fn check_reset_frees_space(stage: &mut Stage) -> Result<String> {
    let lab = &stage.lab;
    let used = || -> Result<i64> {
        let output = lab.sh("nas", "df -m --output=used / | tail -n 1")?;
        output.trim().parse().map_err(|_| format!("df printed {output}"))
    };
    // Restart node2 after node1, so that node2's mount namespace holds a copy of the mount of node1's disk.
    lab.control(&["reset", "node2"])?;
    lab.sh("node1", &format!("head -c {MEBIBYTES}M /dev/zero >/var/ballast"))?;
    let before = used()?;
    lab.control(&["reset", "node1"])?;
    let freed = before - used()?;
    ensure!(freed >= MEBIBYTES / 2, "{freed} of {MEBIBYTES} MiB came back");
    Ok(format!("{freed} MiB came back of a host that had written {MEBIBYTES}"))
}
