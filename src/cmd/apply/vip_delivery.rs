//! The last check of `apply`: other nodes must be able to connect to each VIP.
//!
//! The holder of a VIP reaches it on any network, but a cloud network delivers packets only to the addresses that the
//! provider has assigned to a server.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use crate::base::printed_command::{HACLUSTER, static_message};
use crate::component::ingress;
use crate::connection::connect;
use crate::exec::HostResults;
use crate::facts::Needs;
use crate::health::reachability::{self, endpoint};
use crate::inventory::Inventory;
use crate::playbook::expand::needs;
use crate::report::endpoint::EndpointStatus;
use crate::report::error::{Failure, Reason};
use crate::transport::Prober;
use crate::workspace::Workspace;

/// The time that a VIP gets to arrive, because the run may just have moved it.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(20);

/// Fails if other nodes reach the holder of a VIP, but not the VIP. `status` reports all other blocked ports.
pub(super) async fn check(workspace: &Workspace, reached: &HostResults<Prober>) -> Result<(), Failure> {
    if workspace.inventory.vip.addresses().is_empty() || reached.ok.len() < 2 {
        return Ok(());
    }
    let (needs, started) = (holder_needs(workspace), Instant::now());
    loop {
        // The run has already reported the nodes that it lost.
        let Ok(observed) = connect::observe(workspace, reached, &needs, &()).await else { return Ok(()) };
        let mut endpoints = endpoint::endpoints(workspace, &observed);
        let vips = endpoints.iter().filter(|endpoint| endpoint.vip.is_some());
        let services: BTreeSet<_> =
            vips.map(|endpoint| (endpoint.host.address, endpoint.port.name)).collect();
        endpoints.retain(|endpoint| services.contains(&(endpoint.host.address, endpoint.port.name)));
        let results = reachability::connect_to(&endpoints, &reached.ok).await;
        let undelivered = EndpointStatus::undelivered_vips(&results);
        if undelivered.is_empty() {
            return Ok(());
        }
        if started.elapsed() > ARRIVAL_TIMEOUT {
            return Err(undelivered_error(&workspace.inventory, &undelivered));
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

/// Returns the probes that find the holder of each VIP, and its listening ports.
fn holder_needs(workspace: &Workspace) -> BTreeMap<String, Needs> {
    let inventory = &workspace.inventory;
    let mut all = if inventory.ingress.enabled.on() { needs(&workspace.resources) } else { BTreeMap::new() };
    for host in &workspace.hosts {
        let mut own = all.remove(&host.name).unwrap_or_default().only_group_health();
        endpoint::add_needs(inventory, host, &mut own);
        ingress::status::add_needs(inventory, host, &mut own);
        all.insert(host.name.clone(), own);
    }
    all
}

fn undelivered_error(inventory: &Inventory, undelivered: &[&EndpointStatus]) -> Failure {
    let describe = |endpoint: &&EndpointStatus| {
        format!("the {} VIP {} on {}", endpoint.vip.unwrap_or_default(), endpoint.address, endpoint.host)
    };
    let vips = undelivered.iter().map(describe).collect::<Vec<_>>().join(" or ");
    let hint = if undelivered.iter().all(|endpoint| endpoint.vip == Some("ingress")) {
        static_message!(
            "MetalLB announces this VIP by ARP, which cloud networks ignore; on a LAN, check the ingress with `{HACLUSTER} status`"
        )
    } else if inventory.has_built_in("vip_provider") {
        static_message!("`{HACLUSTER} status` shows whether the provider has moved the address")
    } else {
        "the network probably ignores ARP, as those of cloud providers do; add [vip_provider] to move VIPs through the \
         provider's API, as `hacluster explain vip_provider` describes"
    };
    Failure::new(Reason::Host, format!("other nodes cannot connect to {vips}")).hint(hint)
}
