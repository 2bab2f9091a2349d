//! The long-running backup commands: `backup now`, `backup verify` and `backup expire`.
//!
//! The work is done on the hosts, by units and a script that `[backup]` installs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;

use super::world::World;
use super::{apply, block_on, reach};
use crate::component::pgbackrest::{Care, begins, cares, ends};
use crate::error::{Exit, Failure, Reason};
use crate::exec::{Event, LockedHosts, Sink as _};
use crate::report::Reporter;
use crate::report::ui::Ui;
use crate::transport::{Connection, Output};

/// The timeout of a backup operation, long enough for terabytes over a slow link.
const LONG: Duration = Duration::from_hours(48);
const BEGIN: Duration = Duration::from_mins(1);
const VERIFY: &str = "verify";

/// Verifies all backups. Returns `Exit::Differs` if any is damaged.
pub(super) fn verify(ui: &Ui, world: &World, names: &[&str]) -> Result<Exit, Failure> {
    let all = block_on(care(ui, world, names, VERIFY))??;
    for Care { name, told } in &all {
        ui.json(&json!({ "type": "verified", "name": name, "wrong": told }))?;
        let good = format!("{name}: all backups passed verification\n");
        let wrong = || told.iter().map(|sentence| format!("{name}: {sentence}\n")).collect();
        ui.say(&if told.is_empty() { good } else { wrong() })?;
    }
    if all.iter().all(|care| care.told.is_empty()) {
        return Ok(Exit::Clean);
    }
    ui.note("Take a new backup with `hacluster backup now --full`, then remove the damaged ones with `hacluster backup expire`.");
    Ok(Exit::Differs)
}

/// Removes expired backups and prints which were removed.
pub(super) fn expire(ui: &Ui, world: &World, names: &[&str]) -> Result<Exit, Failure> {
    for Care { name, told } in block_on(care(ui, world, names, "expire"))?? {
        ui.json(&json!({ "type": "expired", "name": name, "removed": told }))?;
        let removed = if told.is_empty() { "nothing".to_owned() } else { told.join(", ") };
        ui.say(&format!("{name}: removed {removed}\n"))?;
    }
    Ok(Exit::Clean)
}

/// Starts a backup of the given `kind` (`full` or `diff`) and waits for it to finish.
///
/// The unit is started on every host, but only the repository host or the primary takes the backup;
/// the others skip it. The backup continues if hacluster stops waiting.
pub(super) async fn now(ui: &Ui, world: &World, names: &[&str], kind: &str) -> Result<(), Failure> {
    let reached = reached(ui, world, names).await?;
    require_repository_host(world, &reached)?;
    let hosts = LockedHosts::lock(&reached, "backup now").await.map_err(apply::failure)?;
    for host in reached.keys() {
        let failed = |why: String| Failure::new(Reason::Host, format!("{host}: {why}"));
        let output = hosts.run(host, &begins(kind), BEGIN).await.map_err(failed)?;
        if !output.success() {
            return Err(failed(output.complaint()));
        }
    }
    drop(hosts);
    for (host, link) in &reached {
        let work = Work { host, what: "backup now" };
        let output = work.run(ui, link, &ends(kind)).await?;
        if !output.success() {
            return Err(work.failed(&output.complaint()));
        }
    }
    Ok(())
}

/// Runs the maintenance action `verb` and returns the results of the hosts that currently take
/// backups.
async fn care(ui: &Ui, world: &World, names: &[&str], verb: &str) -> Result<Vec<Care>, Failure> {
    let mut all = Vec::new();
    let reached = reached(ui, world, names).await?;
    require_repository_host(world, &reached)?;
    for (host, link) in &reached {
        let work = Work { host, what: &format!("backup {verb}") };
        let output = work.run(ui, link, &cares(verb)).await?;
        let said = Care::read(&output.stdout_text());
        // `verify` also exits with an error if it finds a corrupt backup, which is a result.
        if !output.success() && (verb != VERIFY || said.is_empty()) {
            return Err(work.failed(&output.complaint()));
        }
        all.extend(said);
    }
    if all.is_empty() {
        return Err(Failure::new(Reason::Unreachable, "the host that takes the backups is unreachable"));
    }
    Ok(all)
}

/// Returns the host that stores the backups and starts them, if hacluster manages one.
pub(super) fn repository_host(world: &World) -> Option<String> {
    let backup = &world.inventory.context()["backup"];
    let is_managed = backup["enabled"] == true && backup["repository"] == "tls";
    backup["host"].as_str().filter(|_| is_managed).map(str::to_owned)
}

fn require_repository_host(world: &World, reached: &reach::Links) -> Result<(), Failure> {
    match repository_host(world).filter(|host| !reached.contains_key(host)) {
        Some(host) => Err(Failure::new(Reason::Unreachable, format!("backup host `{host}` is unreachable"))
            .hint(format!("check the connection with `hacluster ssh {host}`"))),
        None => Ok(()),
    }
}

async fn reached(
    ui: &Ui,
    world: &World,
    names: &[&str],
) -> Result<BTreeMap<String, Arc<Connection>>, Failure> {
    let reporter = Reporter::reading(ui);
    let reached = reach::connections(world, names, &reporter).await;
    reporter.finish();
    Ok(reached?.ok)
}

/// A long-running backup operation on one host, shown with a progress line.
struct Work<'w> {
    host: &'w str,
    what: &'w str,
}

impl Work<'_> {
    async fn run(&self, ui: &Ui, link: &Connection, script: &str) -> Result<Output, Failure> {
        let reporter = Reporter::reading(ui);
        let host = self.host.to_owned();
        reporter.event(Event::BatchStarted { host, steps: vec![self.what.to_owned()] });
        let mut far = |line: &str| {
            reporter.event(Event::Progress { host: self.host.to_owned(), what: line.to_owned() });
        };
        let output = link.run(script, LONG, Some(&mut far)).await;
        reporter.finish();
        output.map_err(|why| self.failed(&why.to_string()))
    }

    fn failed(&self, why: &str) -> Failure {
        Failure::new(Reason::Host, format!("{}: {why}", self.host))
    }
}
