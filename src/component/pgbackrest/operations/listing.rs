//! Gathers the backups of each instance for `backup list`, with the problems that endanger them.
//!
//! Every host reads the repository at the same time, so an outage costs one timeout. The primary's
//! result decides whether the repository works, because only the primary archives WAL. Any other host
//! can supply the list.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde_json::json;

use super::recovery_agent;
use crate::base::printed_command::HACLUSTER;
use crate::component::pgbackrest::archiver::Archiver;
use crate::component::pgbackrest::{Backups, Catalog, Damage, Instance};
use crate::connection::connect;
use crate::facts::{Fact, Facts, Needs};
use crate::report::error::{Failure, Reason};
use crate::report::ui::Ui;
use crate::transport::Connection;
use crate::workspace::Workspace;

/// The backups of one instance.
pub(crate) struct Listing {
    pub instance: Instance,
    /// `None` if no host can read the repository.
    pub backups: Option<Backups>,
    pub damage: Option<Damage>,
    /// The reasons why new WAL or backups do not reach the repository.
    pub problems: Vec<String>,
    /// The checks that could not be made.
    pub notes: Vec<String>,
}

/// The repository and the local server, as one host sees them.
struct HostView<'a> {
    host: &'a str,
    backups: Result<Backups, String>,
    server: Option<Archiver>,
}

impl<'a> HostView<'a> {
    fn new(host: &'a str, facts: &Facts, instance: &Instance) -> Self {
        let backups = match facts.query_outputs.get(&Backups::query(instance)) {
            Some(Fact::Present(text)) => Backups::parse(text, instance.component()),
            _ => Err(format!(
                "`pgbackrest info` failed; if backups are not set up yet, run `{HACLUSTER} apply`"
            )),
        };
        let server = facts.query_outputs.get(&Archiver::query(instance)).and_then(Fact::present);
        Self { host, backups, server: server.and_then(|json| serde_json::from_str(json).ok()) }
    }

    fn is_primary(&self) -> bool {
        self.server.as_ref().is_some_and(|server| server.is_primary)
    }

    /// Returns why this host, as the primary, does not fill the repository.
    fn archiving_problem(&self, stanza: &str) -> Option<String> {
        let (host, server) = (self.host, self.server.as_ref().filter(|server| server.is_primary)?);
        let problem = match &self.backups {
            Err(cause) => format!("cannot read the backup repository: {cause}"),
            Ok(_) if server.is_failing => {
                format!("cannot archive its WAL; `{HACLUSTER} status` shows the cause")
            }
            Ok(_) => return None,
        };
        let Archiver { timeline, waiting, .. } = server;
        Some(format!(
            "{host}, the primary of {stanza} (timeline {timeline}, unarchived WAL files: {waiting}), {problem}"
        ))
    }
}

/// Lists the backups of every instance. Fails if an instance has neither a primary nor a readable
/// repository.
pub(crate) async fn list(ui: &Ui, workspace: &Workspace, names: &[&str]) -> Result<Vec<Listing>, Failure> {
    let instances = Instance::all(&workspace.inventory);
    let hosts = workspace.hosts.iter().filter(|host| names.contains(&host.name.as_str()));
    let needs = hosts.map(|host| {
        let servers = instances.iter().filter(|instance| instance.runs_on(host)).map(Archiver::query);
        let queries = instances.iter().map(Backups::query).chain(servers).collect();
        (host.name.clone(), Needs { queries, ..Needs::default() })
    });
    let needs: BTreeMap<String, Needs> = needs.collect();
    let (reached, observed) = connect::connect_and_observe(ui, workspace, names, &needs).await?;
    let facts = observed.facts;
    let mut listings = Vec::new();
    for instance in instances {
        let mut views: Vec<HostView<'_>> =
            facts.iter().map(|(host, facts)| HostView::new(host, facts, &instance)).collect();
        views.sort_by_key(|view| (!view.is_primary(), view.server.is_none()));
        let unreachable = names.iter().filter(|name| !facts.contains_key(**name));
        let mut listing = assess(instance, &views, &unreachable.copied().collect::<Vec<_>>())?;
        let readers = views.iter().filter(|view| view.backups.is_ok());
        let readers = readers.filter_map(|view| Some((view.host, &**reached.ok.get(view.host)?)));
        let live = views.iter().filter_map(|view| view.server.as_ref());
        let live = live.max_by_key(|server| (server.is_primary, server.timeline));
        listing.add_details(&readers.collect::<Vec<_>>(), live).await;
        listings.push(listing);
    }
    Ok(listings)
}

/// Combines the views of the hosts, of which the primary's comes first.
fn assess(instance: Instance, views: &[HostView<'_>], unreachable: &[&str]) -> Result<Listing, Failure> {
    let stanza = &instance.stanza;
    let backups = views.iter().find_map(|view| view.backups.as_ref().ok()).cloned();
    let problems: Vec<String> = views.iter().filter_map(|view| view.archiving_problem(stanza)).collect();
    if backups.is_none() && problems.is_empty() {
        let reason = if unreachable.is_empty() { Reason::Host } else { Reason::Unreachable };
        let causes =
            views.iter().filter_map(|view| Some(format!("{}: {}", view.host, view.backups.as_ref().err()?)));
        let causes = causes.chain(unreachable.iter().map(|name| format!("node {name} is unreachable")));
        return Err(causes.fold(Failure::new(reason, "cannot read the backup repository"), Failure::hint));
    }
    let has_primary = views.iter().any(HostView::is_primary);
    let note = (!has_primary)
        .then(|| format!("no primary of {stanza} responds, so its WAL archiving was not checked"));
    let damage = backups.as_ref().and_then(|backups| backups.damaged_label.as_deref()).map(Damage::unnamed);
    Ok(Listing { instance, backups, damage, problems, notes: note.into_iter().collect() })
}

impl Listing {
    /// Adds the recoverable ranges and the damaged relations, from the first host that can read them.
    async fn add_details(&mut self, readers: &[(&str, &Connection)], live: Option<&Archiver>) {
        let Some(backups) = self.backups.as_mut() else { return };
        if backups.rows.is_empty() && self.damage.is_none() {
            return;
        }
        let mut note = None;
        for (host, link) in readers {
            match read_details(host, link, &self.instance).await {
                Ok((mut catalog, damage)) => {
                    if let Some(server) = live {
                        catalog.add_live_timeline(server);
                    }
                    if !backups.rows.is_empty() {
                        backups.add_ranges(&catalog);
                    }
                    self.damage = damage;
                    return;
                }
                Err(failure) => {
                    note = Some(format!("cannot list the recoverable ranges: {}", failure.message));
                }
            }
        }
        self.notes.extend(note);
    }
}

async fn read_details(
    host: &str,
    link: &Connection,
    instance: &Instance,
) -> Result<(Catalog, Option<Damage>), Failure> {
    let mut agent = recovery_agent::start(host, link, instance).await?;
    let catalog = recovery_agent::read_catalog(&mut agent, Timestamp::UNIX_EPOCH).await?;
    Ok((catalog, agent.call("damage", json!({})).await?))
}
