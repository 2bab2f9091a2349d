//! The VIPs that `[vip_provider]` moves.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use crate::inventory::host::Host;
use crate::inventory::tables::Tables;
use crate::inventory::virtual_router::VirtualRouter;

/// Returns the VIPs that `host` claims at the provider, by their keys in `[vip]`.
pub(crate) fn provider_vips(tables: &Tables, host: &Host) -> BTreeMap<&'static str, Ipv4Addr> {
    if !tables.has_built_in("vip_provider") {
        return BTreeMap::new();
    }
    let is_candidate =
        |router: &VirtualRouter| host.has("keepalived") && tables.share_a_lan(router.address, host.address);
    let routers = tables.virtual_routers().into_iter().filter(is_candidate).chain(edge_router(tables));
    routers.filter(|router| host.has(router.on)).map(|router| (router.name, router.address)).collect()
}

/// Returns the virtual router of the edge, which has its own keepalived process.
pub(crate) fn edge_router(tables: &Tables) -> Option<VirtualRouter> {
    let address = tables.vip.edge.filter(|_| tables.has_built_in("edge"))?;
    Some(VirtualRouter { name: "edge", address, id: address.octets()[3].into(), on: "edge" })
}
