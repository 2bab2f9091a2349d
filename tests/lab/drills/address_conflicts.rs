//! Drill in which another machine on the network already uses the VIP or its VRRP id.
//!
//! The error must name that machine's MAC address, and no host may be changed.

use std::thread;

use crate::command::{Result, TimedCommand, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, Lab, VIP, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "vip-occupied",
    cases: &["F71"],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: false,
    expected: "refused with the MAC, 0 changes; so is a foreign VRRP id",
    run: check_address_conflicts,
}];

/// The address of the control machine on the lab's bridge.
const CLIENT: &str = "192.168.15.1";

/// A Perl program that sends VRRP version 3 advertisements with a given source address and id, for
/// at most ten minutes.
const ADVERTS: &str = r"use Socket; my ($from, $id) = @ARGV;
socket my $s, AF_INET, SOCK_RAW, 112 or die $!;
setsockopt $s, 0, 32, inet_aton($from) or die $!;
for (1 .. 1200) {
    send $s, pack('C8 a4', 0x31, $id, 100, 1, 0, 100, 0, 0, inet_aton('192.168.15.99')), 0,
        sockaddr_in(0, inet_aton('224.0.0.18')) or die $!;
    select undef, undef, undef, .5;
}";

fn run_in_lab_network(lab: &Lab, args: &[&str]) -> Result<String> {
    Ok(lab.in_network(seconds(10), args).run()?.ok()?.stdout)
}

/// Removes the VIP from the named interface when dropped, even if the drill fails.
struct ClaimedVip<'a>(&'a Lab, String);

impl Drop for ClaimedVip<'_> {
    fn drop(&mut self) {
        let _ = run_in_lab_network(self.0, &["ip", "addr", "del", &format!("{VIP}/32"), "dev", &self.1]);
    }
}

fn check_address_conflicts(stage: &mut Stage) -> Result<String> {
    let lab = stage.lab.clone();
    let addresses = run_in_lab_network(&lab, &["ip", "-o", "-4", "addr", "show", "to", CLIENT])?;
    let interface = addresses.split_whitespace().nth(1).ok_or("no card has the client's address")?.to_owned();
    let mac = run_in_lab_network(&lab, &["cat", &format!("/sys/class/net/{interface}/address")]);
    let link = run_in_lab_network(&lab, &["ip", "-o", "link", "show", &interface])?;
    let link_mac = link.split_once("link/ether ").map(|(_, rest)| rest.split(' ').next().unwrap_or_default());
    let mac = link_mac.map(str::to_owned).or_else(|| mac.ok()).ok_or("no MAC")?;
    let first_plan = stage.expect(2, &["plan", "--detailed-exitcode"])?;
    ensure!(!first_plan.stdout.contains("Apply is blocked"), "{}", first_plan.describe());
    let plan_secs = first_plan.took.as_secs_f64();

    run_in_lab_network(&lab, &["ip", "addr", "add", &format!("{VIP}/32"), "dev", &interface])?;
    let claim = ClaimedVip(&lab, interface.clone());
    ensure_refused(
        stage,
        &[&format!("VIP {VIP} is already in use by MAC {mac}"), "in [vip] to a free address (cluster.toml:"],
    )?;
    drop(claim);

    let id = VIP.rsplit('.').next().unwrap_or_default();
    let adverts: TimedCommand = lab.in_network(seconds(60), &["perl", "-e", ADVERTS, CLIENT, id]);
    let router = adverts.start()?;
    thread::sleep(seconds(1));
    let result = ensure_refused(
        stage,
        &[&format!("VRRP router ID {id} is already in use by {CLIENT}, MAC {mac}"), "virtual_router_id"],
    );
    router.terminate()?;
    result?;
    Ok(format!("named {mac} for the address and for the id; 0 changes; a first plan took {plan_secs:.1} s"))
}

/// Checks that `plan` and `apply` print all of `messages`, and that `apply` changes no host.
fn ensure_refused(stage: &mut Stage, messages: &[&str]) -> Result {
    let planned = stage.expect(0, &["plan"])?;
    let applied = stage.expect(1, &["apply", "--auto-approve"])?;
    for message in messages {
        ensure!(
            planned.stdout.contains(message),
            "the plan does not contain '{message}': {}",
            planned.describe()
        );
        ensure!(
            applied.combined().contains(message),
            "'{message}' is not in the output: {}",
            applied.describe()
        );
    }
    ensure!(applied.combined().contains("nothing was changed"), "{}", applied.describe());
    let touched = "ls -d /var/lib/hacluster /etc/keepalived/keepalived.conf /run/hacluster 2>/dev/null; pgrep -x keepalived || :";
    let touched = stage.lab.on_all(&HOSTS, touched)?;
    ensure!(touched.iter().all(String::is_empty), "hosts were changed: {touched:?}");
    Ok(())
}
