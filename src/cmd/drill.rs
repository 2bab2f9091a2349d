//! The `drill` command, which injects a fault and measures its effect on database writes.

use std::collections::HashSet;
use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::sleep;

use super::free_hosts::FreeHosts;
use super::scenario::Scenario;
use super::unlock::Vault;
use super::world::World;
use super::{block_on, consent, drill_backups, dsn, page, possible_faults, reach, status};
use crate::cli::{Chosen, DrillArgs, Fault, Globals};
use crate::component::patroni::drill;
use crate::error::{Exit, Failure, Reason};
use crate::exec::Listener;
use crate::group::GroupId;
use crate::inventory::Host;
use crate::report::drill::{self as report, Course, Drill, Proof};
use crate::report::ui::Ui;

/// The timeout for one command on a host.
const SHORT: Duration = Duration::from_mins(1);
/// The number of seconds for which the cluster must stay healthy, before and after the fault.
const CALM: f64 = 5.0;
/// The number of seconds to wait for the members' first successful writes.
const FIRST: f64 = 60.0;
/// The number of seconds to wait for recovery. A machine can take minutes to boot.
const LAST: f64 = 1200.0;

pub(super) fn run(ui: &Ui, globals: &Globals, args: &DrillArgs) -> Result<Exit, Failure> {
    let world = World::load(globals, Vault::IfReadable)?;
    let faults = match args.fault {
        Chosen::One(fault) => vec![fault],
        Chosen::All => possible_faults::all(&world),
    };
    let mut drills = Vec::new();
    for fault in faults {
        let drill = block_on(carry_out(ui, &world, fault, args.confirm.as_deref()))??;
        for line in drill.json() {
            ui.json(&line)?;
        }
        ui.say(&drill.text(ui.paint()))?;
        drills.push(drill);
        if let Some(path) = &args.html {
            page::write(&report::page(&drills, &page::now())?, path)?;
        }
    }
    Ok(if drills.iter().all(Drill::passed) { Exit::Clean } else { Exit::Differs })
}

async fn carry_out(ui: &Ui, world: &World, fault: Fault, confirm: Option<&str>) -> Result<Drill, Failure> {
    let (reached, observed) = reach::everyone(ui, world, &status::group_needs(world)).await?;
    let scenario = Scenario::new(world, &observed, fault)?;
    ui.say(&scenario.says())?;
    consent::name(ui, world.name(), confirm)?;
    let hosts = FreeHosts { links: reached.ok, command: "drill" };
    // Do not hold the lock during the drill: the service that repairs the etcd quorum waits while a
    // host is locked.
    hosts.check().await?;
    hosts.run(&scenario.leader.name, &drill::sql(drill::BEGIN, scenario.port()), SHORT).await?;
    let mut members = hosts.links.clone();
    members.retain(|name, _| world.hosts.iter().any(|host| &host.name == name && host.has("patroni")));
    let (listener, witness) = (Listener::default(), drill::witness(&dsn::administrator(world)));
    let ended = tokio::select! {
        () = listener.listen(&members, &witness) => Err(Failure::new(Reason::Internal, "no PostgreSQL member is reachable to run test writes")),
        ended = hurt(ui, &hosts, &listener, &scenario) => ended,
    }?;
    Ok(Drill {
        cluster: world.name().to_owned(),
        fault: fault.name(),
        hit: scenario.names(),
        at: ended.at,
        whole: ended.whole,
        proof: ended.proof,
        course: Course::of(&listener.said(), listener.now()),
        rows: rows(ui, world).await?,
        expected: scenario.expected,
        synchronous: world.inventory.postgres.synchronous,
    })
}

/// The result of injecting a fault and waiting for recovery.
struct Ended {
    /// The time of the fault, in seconds on the listener's clock.
    at: f64,
    /// Whether all members became healthy again.
    whole: bool,
    proof: Option<Proof>,
}

/// Injects the fault and waits for the cluster to recover.
async fn hurt(
    ui: &Ui,
    hosts: &FreeHosts,
    listener: &Listener,
    scenario: &Scenario<'_>,
) -> Result<Ended, Failure> {
    if !calm(listener, FIRST).await {
        return Err(restless(listener));
    }
    let at = listener.now();
    let hit = async |(index, host): (usize, &&Host)| {
        sleep(Duration::from_secs(u64::from(scenario.turn) * index as u64)).await;
        match scenario.script(index) {
            Some(script) => hosts.run(&host.name, &script, SHORT).await.map(drop),
            None => Ok(()),
        }
    };
    try_join_all(scenario.hit.iter().enumerate().map(hit)).await?;
    let proof = drill_backups::prove(hosts, listener, scenario).await?;
    if proof.is_none() {
        ui.note("Fault injected. Waiting for all members to become healthy again.");
    }
    sleep(Duration::from_secs_f64(scenario.least())).await;
    Ok(Ended { at, whole: calm(listener, LAST).await, proof })
}

/// Returns the error for a cluster that is not writable before the fault, with the last write error
/// as a hint.
fn restless(listener: &Listener) -> Failure {
    let said = listener.said();
    let mut errors = said.iter().rev();
    let why = errors.find_map(|said| Some(format!("{}: {}", said.host, said.line.strip_prefix("E ")?)));
    let message = "cannot start the drill: the members cannot write through the database address";
    why.into_iter().fold(Failure::new(Reason::Host, message), Failure::hint)
}

/// Waits up to `within` seconds for the cluster to be stably healthy, and returns whether it is.
async fn calm(listener: &Listener, within: f64) -> bool {
    let end = listener.now() + within;
    while listener.now() < end {
        sleep(Duration::from_secs(1)).await;
        let now = listener.now();
        if Course::of(&listener.said(), now).well(now, CALM) {
            return true;
        }
    }
    false
}

/// Returns the numbers of the drill's rows that exist on the current primary.
async fn rows(ui: &Ui, world: &World) -> Result<HashSet<u64>, Failure> {
    let (reached, observed) = reach::everyone(ui, world, &status::group_needs(world)).await?;
    let leader = GroupId::PATRONI.leader_host(&observed.view);
    let link = leader.as_ref().and_then(|leader| reached.ok.get(leader));
    let link = link.ok_or_else(|| Failure::new(Reason::Host, "PostgreSQL has no primary after the drill"))?;
    let output = link.run(&drill::sql(drill::END, world.inventory.postgres.port), SHORT, None).await;
    let output = output.map_err(|error| Failure::new(Reason::Host, error.to_string()))?;
    if !output.success() {
        return Err(Failure::new(Reason::Host, output.complaint()));
    }
    Ok(output.stdout_text().lines().filter_map(|line| line.parse().ok()).collect())
}
