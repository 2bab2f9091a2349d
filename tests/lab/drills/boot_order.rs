//! Tests that the cluster recovers from a power cut without intervention, in any boot order and
//! also without the NAS. Only the lab logs in to the hosts, to check whether they are up.

use std::thread::sleep;
use std::time::Instant;

use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "boot-orders",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: false,
    expected: "6 boot orders, 2 without the NAS: writes through the VIP within 2 minutes",
    run: recovers_in_any_boot_order,
}];

/// The boot orders to test. A NAS can take 16 minutes longer to boot than other hosts, so a host
/// that an order omits boots only after writes have resumed.
const ORDERS: [&[&str]; 6] = [
    &["node1", "node2", "node3", "nas"],
    &["nas", "node3", "node2", "node1"],
    &["node2", "nas", "node1", "node3"],
    &["node3", "node1", "nas", "node2"],
    &["node1", "node3", "node2"],
    &["node3", "node2", "node1"],
];

/// The maximum time from the start of the first host to the first successful write, in seconds.
const MAX_RECOVERY_SECONDS: f64 = 120.0;

fn recovers_in_any_boot_order(stage: &mut Stage) -> Result<String> {
    let (cluster, sql) = (stage.cluster()?, stage.sql()?);
    sql.run("create table booted (number int)")?;
    let mut durations = Vec::new();
    for (order, number) in ORDERS.into_iter().zip(1..) {
        stage.lab.control(&[&["kill"][..], &HOSTS].concat())?;
        let start = Instant::now();
        for host in order {
            stage.lab.control(&["boot", host])?;
            sleep(seconds(3));
        }
        let row = format!("insert into booted values ({number})");
        wait_for("a write through the address", seconds(180), seconds(1), || sql.run(&row).map(drop))
            .map_err(|error| format!("{}: {error}", order.join(", ")))?;
        let took = start.elapsed().as_secs_f64();
        ensure!(took <= MAX_RECOVERY_SECONDS, "{}: writes were down for {took:.0} s", order.join(", "));
        let name = if order.contains(&"nas") {
            "time to first write"
        } else {
            "time to first write without the NAS"
        };
        stage.record_measurement(name, took);
        durations.push(format!("{took:.0}"));
        let late: Vec<&str> = HOSTS.into_iter().filter(|host| !order.contains(host)).collect();
        if !late.is_empty() {
            stage.lab.control(&[&["boot"][..], &late].concat())?;
        }
        cluster.wait_healthy(&HOSTS, seconds(120))?;
    }
    let rows = sql.run("select count(distinct number) from booted")?;
    ensure!(rows == "6", "{rows} of 6 rows are there");
    sql.run("drop table booted")?;
    stage.expect_converged()?;
    Ok(format!("writes resumed after {} s, all rows there", durations.join(", ")))
}
