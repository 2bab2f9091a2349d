//! Owns `status`: the fold of all hosts' facts into what components tell, and debts.
//! Holds probers only.

use std::collections::BTreeMap;

use super::disks::nearly_full;
use super::reading::reached_all;
use super::tolerant_load;
use super::unlock::Vault;
use super::world::World;
use super::{block_on, dsn, reach, services};
use crate::cli::Globals;
use crate::component::sections::SECTIONS;
use crate::error::{Exit, Failure};
use crate::expand::{Resource, needs};
use crate::facts::{Facts, Health, Needs};
use crate::inventory::Host;
use crate::plan::Observed;
use crate::report::Reporter;
use crate::report::section::{Cluster, Condition};
use crate::report::status::{Member, Service, Status};
use crate::report::ui::Ui;
use crate::resource::{Have, Kind, Unit, owed, owed_for};

pub(super) fn run(ui: &Ui, globals: &Globals, dsn: bool) -> Result<Exit, Failure> {
    let world = tolerant_load::world(ui, globals, Vault::Shut)?;
    if dsn {
        dsn::show(ui, &world)?;
        return Ok(Exit::Clean);
    }
    let needs = group_needs(&world);
    let reporter = Reporter::reading(ui);
    let observed = block_on(async {
        let names: Vec<&str> = needs.keys().map(String::as_str).collect();
        let reached = reach::probers(&world, &names, &reporter).await?;
        reach::observe(&world, &reached, &needs, &reporter).await
    });
    reporter.finish();
    let observed = observed??;
    let status = status(&world, &observed);
    ui.json(&status.json())?;
    let (exit, text) = told(ui, &status, reached_all(&observed));
    ui.say(&text)?;
    Ok(exit)
}

/// How it ends, and what people are told.
pub(super) fn told(ui: &Ui, status: &Status, reached: Exit) -> (Exit, String) {
    let health = if status.troubles.is_empty() { Exit::Clean } else { Exit::Differs };
    let known = if status.unknown.is_empty() { Exit::Clean } else { Exit::Unreachable };
    let exit = health.max(known).max(reached);
    let silent = exit == Exit::Clean && ui.is_quiet();
    (exit, if silent { String::new() } else { status.text(ui.paint()) })
}

/// What groups and debts are judged by; identity and ledger always come along.
pub(super) fn group_needs(world: &World) -> BTreeMap<String, Needs> {
    let group = |(host, all): (String, Needs)| {
        let mut needs = all.of_groups();
        servers(world, &host).for_each(|server| server.kind.manage().needs(&mut needs));
        services::ask(world, &host, &mut needs, &|_| true);
        (host, needs)
    };
    needs(&world.resources).into_iter().map(group).collect()
}

/// What on `host` owes a restart when its package is updated.
fn servers<'a>(world: &'a World, host: &'a str) -> impl Iterator<Item = &'a Resource> {
    let here = world.resources.iter().filter(move |resource| resource.host() == Some(host));
    here.filter(|resource| !resource.kind.manage().packages().is_empty())
}

/// Host, server, and the restart it owes to an update.
fn overdue(world: &World, observed: &Observed) -> Vec<(String, String, String)> {
    let of_host = |(host, facts): (&String, &Facts)| {
        let debt = |server: &Resource| {
            let Have::Fields(have) = server.kind.manage().have(facts, &observed.view) else { return None };
            let debt = have.get(Unit::CONFIGURATION)?;
            let name = match &server.kind {
                Kind::Unit(unit) => unit.full_name(),
                _ => "PostgreSQL".to_owned(),
            };
            Some((host.clone(), name, format!("{}: {}", owed(debt)?, owed_for(debt)?)))
        };
        servers(world, host).filter_map(debt).collect::<Vec<_>>()
    };
    observed.facts.iter().flat_map(of_host).collect()
}

pub(super) fn status(world: &World, observed: &Observed) -> Status {
    let (view, away) = (&observed.view, &observed.unreachable);
    let debts = observed.facts.iter().flat_map(|(host, facts)| {
        facts.debts.iter().map(|(unit, word)| (host.clone(), unit.clone(), word.clone()))
    });
    let asked = |host: &&Host| observed.facts.contains_key(&host.name) || away.contains_key(&host.name);
    let member = |host: &Host| Member {
        host: host.name.clone(),
        answers: observed.facts.contains_key(&host.name),
        health: Health::Well,
        ..Member::default()
    };
    let mut status = Status {
        cluster: world.name().to_owned(),
        members: world.hosts.iter().filter(asked).map(member).collect(),
        services: services::services(world, observed),
        debts: debts.chain(overdue(world, observed)).collect(),
        troubles: view.services.divided(),
        unreachable: away.iter().map(|(host, away)| (host.clone(), away.why.clone())).collect(),
        absence: away.iter().map(|(host, away)| (host.clone(), away.kind)).collect(),
        ..Status::default()
    };
    let routers = world.virtual_routers();
    let (inventory, hosts, facts) = (&world.inventory, &world.hosts, &observed.facts);
    let cluster = Cluster { inventory, hosts, routers: &routers, view, facts };
    for section in SECTIONS {
        status.add(section(&cluster));
    }
    // A host that does not answer is told of once, and nobody else knows its services.
    let mut found = Condition::default();
    for Service { host, unit, health, state, .. } in &status.services {
        if !view.unreachable.contains(host) {
            found.add(*health, format!("{unit} on {host} {state}"));
        }
    }
    status.troubles.extend(found.wrong);
    status.troubles.extend(nearly_full(facts));
    status.unknown.extend(found.unknown);
    status
}
