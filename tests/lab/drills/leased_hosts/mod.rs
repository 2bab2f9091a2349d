//! The drill of hosts with DHCP, cloud-init, netplan and `NetworkManager`. Its phases are in `scenario.sh`.

use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "leased-hosts",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "VIPs and names survive cloud-init, network restarts and expired leases; flannel takes no VIP",
    run,
}];

const PHASES: &str = "prepare_hosts provision hosts_file_survives_cloud_init networkd_restarts \
    network_manager_restarts flannel_avoids_vips leases_expire";

fn run(stage: &mut Stage) -> Result<String> {
    super::scenario::download_and_run(stage, "leased_hosts", PHASES, seconds(1800))?;
    Ok("both VIPs returned after each restart of the network".to_owned())
}
