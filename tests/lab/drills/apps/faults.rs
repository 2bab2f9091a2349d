//! Power failures of an edge node, an application node and all nodes.

use std::time::Instant;

use super::site::{EDGE_VIP, Site};
use crate::command::{Result, ensure, wait_for};
use crate::lab::{NODES, seconds};
use crate::stage::Stage;

/// The most requests that may be in flight on one node, at 50 requests a second.
pub(super) const MAX_IN_FLIGHT: usize = 5;

pub(super) fn wait_until_healthy(stage: &mut Stage) -> Result {
    wait_for("a healthy cluster", seconds(240), seconds(3), || stage.expect(0, &["status"]).map(drop))
}

/// Waits until node1 streams from the primary again.
pub(super) fn wait_for_replication(stage: &Stage) -> Result {
    let query =
        "cd /; runuser -u postgres -- psql -XAtc 'select state from pg_stat_replication' | grep streaming";
    wait_for("a streaming replica", seconds(240), seconds(3), || stage.lab.sh("node2", query).map(drop))
}

/// Cuts the power of the node that holds the VIP, and returns the downtime of the URL in seconds.
pub(super) fn lose_active_edge(stage: &mut Stage, site: &Site) -> Result<f64> {
    let addresses = stage.lab.on_all(&NODES, "ip -br address")?;
    let position = addresses.iter().position(|listed| listed.contains(&format!("{EDGE_VIP}/")));
    let holder = NODES[position.ok_or("no node holds the VIP")?];
    let load = site.under_load(stage, |stage| {
        stage.lab.control(&["kill", holder])?;
        std::thread::sleep(seconds(12));
        Ok(())
    })?;
    ensure!(load.gap < 10.0, "no response for {:.1} s without {holder}", load.gap);
    site.wait_for_page(stage, &site.database_page("write"), "row ")?;
    stage.lab.control(&["boot", holder])?;
    wait_until_healthy(stage)?;
    Ok(load.gap)
}

/// Cuts the power of the node that is not an edge node, and returns the number of failed requests.
pub(super) fn lose_application_node(stage: &mut Stage, site: &Site) -> Result<usize> {
    let load = site.under_load(stage, |stage| {
        stage.lab.control(&["kill", "node3"])?;
        std::thread::sleep(seconds(12));
        Ok(())
    })?;
    ensure!(load.failures.len() <= MAX_IN_FLIGHT, "{:?}", load.failures);
    let status = stage.expect(4, &["status"])?.stdout;
    ensure!(status.contains("2 of 3 upstreams healthy"), "{status}");
    stage.lab.control(&["boot", "node3"])?;
    wait_until_healthy(stage)?;
    Ok(load.failures.len())
}

/// Returns the seconds from the boot of all nodes to a request that writes to the database.
pub(super) fn cut_all_power(stage: &mut Stage, site: &Site) -> Result<u64> {
    // The registry and the CA stay off, so the nodes must have their images and certificates.
    stage.lab.control(&["kill"])?;
    let start = Instant::now();
    stage.lab.control(&[&["boot"][..], &NODES].concat())?;
    site.wait_for_page(stage, &site.database_page("write"), "row ")?;
    let took = start.elapsed().as_secs();
    wait_until_healthy(stage)?;
    Ok(took)
}
