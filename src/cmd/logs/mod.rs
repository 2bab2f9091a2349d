//! `logs`: merges the systemd journals of the nodes into one timeline.
//!
//! `units` translates components into systemd units. A `JournalReader` fetches one node's entries page by
//! page with read-only probes, so memory use does not grow with the size of a journal. `--follow` keeps
//! polling from the last entry, which also bridges reboots and lost connections. A `Condenser` filters and
//! folds the merged entries.

mod condenser;
mod entry;
mod journal_reader;
mod priority;
mod units;
pub(crate) mod args;

use std::cell::RefCell;
use std::collections::VecDeque;
use std::time::Duration;

use futures_util::future::{try_join, try_join_all};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::json;
use tokio::time::sleep;

use crate::cmd::logs::args::LogOptions;
use crate::cmd::runtime::block_on;
use crate::component::pgbackrest::{TargetTime, cluster_zone};
use crate::connection::targets::ssh_targets;
use crate::plan::{Selection, Selector};
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::sanitize::{sanitize_line, sanitize_text};
use crate::report::ui::Ui;
use crate::secrets::redact::redact_text;
use crate::workspace::{Workspace, tolerant_load};
use condenser::Condenser;
use entry::LogEntry;
use journal_reader::{JournalFilter, JournalReader};

/// The component name that selects the output of the Kubernetes ingress.
pub(super) const INGRESS_PODS: &str = "ingress";
const DEFAULT_LINES: usize = 100;
/// The period that a filter searches without `--since`.
const SEARCH_PERIOD: Duration = Duration::from_hours(1);
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The minimum time for which `--follow` holds an entry back, so that other nodes can deliver earlier entries.
const REORDER_DELAY: Duration = Duration::from_millis(1500);

pub(super) fn run(
    ui: &Ui,
    globals: &Globals,
    components: &[String],
    args: &LogOptions,
) -> Result<Exit, Failure> {
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::IfReadable)?;
    let usage = |message: String| Failure::new(Reason::Usage, message);
    let zone = cluster_zone(workspace.inventory.cluster.timezone.as_deref()).map_err(usage)?;
    let rules = args.rules(ui.is_json());
    let [since, until] = period(args, &zone, rules.has_filter()).map_err(usage)?;
    let lines = args.lines.or(args.since.is_none().then_some(DEFAULT_LINES));
    let lines_per_node = lines.filter(|_| !rules.has_filter());
    let selection =
        Selection::new(Selector { on: args.on.clone(), ..Selector::default() }, &workspace.hosts)?;
    let mut sources = units::log_sources(&workspace, components)?;
    sources.retain(|(host, _)| selection.includes_host(host));
    let names: Vec<&str> = sources.iter().map(|(host, _)| *host).collect();
    let host_width = names.iter().map(|name| name.len()).max();
    let host_width =
        host_width.ok_or_else(|| usage("none of the selected nodes runs these components".to_owned()))?;
    let condenser = RefCell::new(Condenser::new(rules));
    let timeline = Timeline { ui, workspace: &workspace, zone, host_width, condenser };
    block_on(async {
        let (mut readers, targets) = (Vec::new(), ssh_targets(&workspace, &names).await?);
        for (host, source) in sources {
            let filter = JournalFilter { source, since, until, lines: lines_per_node };
            let target = targets.iter().find(|target| target.name == host).cloned();
            readers.extend(target.map(|target| JournalReader::new(target, filter)));
        }
        timeline.print_existing(&mut readers, lines).await?;
        if args.follow {
            timeline.follow(&mut readers).await?;
        }
        Ok(if readers.iter().any(JournalReader::has_failed) { Exit::Unreachable } else { Exit::Clean })
    })?
}

/// Returns the start and the end of the period to read.
fn period(args: &LogOptions, zone: &TimeZone, is_search: bool) -> Result<[Option<Timestamp>; 2], String> {
    let now = Timestamp::now();
    let resolve = |time: &TargetTime| time.resolve(zone, now);
    let since = args.since.as_ref().map(resolve).transpose()?;
    let until = args.until.as_ref().map(resolve).transpose()?;
    if since.zip(until).is_some_and(|(since, until)| since > until) {
        return Err("--since is later than --until".to_owned());
    }
    let search_start = until.unwrap_or(now).checked_sub(SEARCH_PERIOD).ok().filter(|_| is_search);
    Ok([since.or(search_start), until])
}

/// Prints the entries of several nodes in the order of their timestamps.
struct Timeline<'a> {
    ui: &'a Ui,
    workspace: &'a Workspace,
    zone: TimeZone,
    host_width: usize,
    condenser: RefCell<Condenser>,
}

impl Timeline<'_> {
    /// Prints the entries that the journals already contain, or only the last `lines` of them.
    async fn print_existing(
        &self,
        readers: &mut [JournalReader],
        lines: Option<usize>,
    ) -> Result<(), Failure> {
        let mut pages = try_join_all(readers.iter_mut().map(|reader| self.read_page(reader))).await?;
        let mut last_entries = VecDeque::new();
        let mut show = |entries: Vec<LogEntry>| {
            let Some(lines) = lines else { return entries.iter().try_for_each(|entry| self.print(entry)) };
            last_entries.extend(entries);
            last_entries.drain(..last_entries.len().saturating_sub(lines));
            Ok(())
        };
        while let Some((index, entry)) = pop_earliest(&mut pages) {
            show(self.condense(entry))?;
            if pages[index].is_empty() && readers[index].has_more() {
                pages[index] = self.read_page(&mut readers[index]).await?;
            }
        }
        show(self.condenser.borrow_mut().finish())?;
        last_entries.iter().try_for_each(|entry| self.print(entry))
    }

    /// Prints new entries until the output is closed. Each node is polled independently, so that an
    /// unreachable node does not delay the others.
    async fn follow(&self, readers: &mut [JournalReader]) -> Result<(), Failure> {
        let pending = RefCell::default();
        let polls = try_join_all(readers.iter_mut().map(|reader| self.poll_node(reader, &pending)));
        try_join(polls, self.print_pending(&pending)).await.map(drop)
    }

    async fn poll_node(
        &self,
        reader: &mut JournalReader,
        pending: &RefCell<Vec<LogEntry>>,
    ) -> Result<(), Failure> {
        loop {
            if !reader.has_more() {
                sleep(POLL_INTERVAL).await;
            }
            let page = self.read_page(reader).await?;
            pending.borrow_mut().extend(page);
        }
    }

    async fn print_pending(&self, pending: &RefCell<Vec<LogEntry>>) -> Result<(), Failure> {
        loop {
            let newest = pending.borrow().iter().map(|entry| entry.time).max();
            sleep(REORDER_DELAY).await;
            let mut pending = pending.borrow_mut();
            pending.sort_by_key(|entry| entry.time);
            let due = pending.partition_point(|entry| Some(entry.time) <= newest);
            pending
                .drain(..due)
                .flat_map(|entry| self.condense(entry))
                .try_for_each(|entry| self.print(&entry))?;
        }
    }

    /// Returns a node's next entries. An unreadable journal is reported once per outage.
    async fn read_page(&self, reader: &mut JournalReader) -> Result<VecDeque<LogEntry>, Failure> {
        let had_failed = reader.has_failed();
        let (page, host) = (reader.next_page().await, reader.host());
        match &page {
            Ok(_) if had_failed => self.ui.note(&format!("reconnected to {host}")),
            Err(why) if !had_failed => {
                self.ui.json(&json!({ "type": "unreachable", "host": host, "message": why }))?;
                self.ui.print_error(&format!("warning: cannot read the journal of {host}: {why}"));
            }
            _ => {}
        }
        Ok(page.unwrap_or_default())
    }

    /// Redacts first, so that a filter cannot reveal a secret.
    fn condense(&self, mut entry: LogEntry) -> Vec<LogEntry> {
        entry.message = redact_text(&self.workspace.mask.redact(&entry.message));
        self.condenser.borrow_mut().push(entry)
    }

    fn print(&self, entry: &LogEntry) -> Result<(), Failure> {
        let LogEntry { host, unit, priority, message, .. } = entry;
        self.ui.json(&json!({
            "type": "log", "time": format!("{:.6}", entry.time), "host": host, "unit": unit,
            "priority": priority, "message": message,
        }))?;
        let time =
            entry.time.to_zoned_datetime(self.zone.clone()).strftime("%Y-%m-%dT%H:%M:%S%.3f%:z").to_string();
        let (paint, width) = (self.ui.paint(), self.host_width);
        let (time, host) = (paint.dim(&time), paint.cyan(&format!("{host:width$}")));
        let unit = sanitize_line(unit.trim_end_matches(".service"));
        let format_line = |line| format!("{time} {host} {unit}: {line}\n");
        Ok(self.ui.print(&sanitize_text(message).lines().map(format_line).collect::<String>())?)
    }
}

/// Removes the earliest of the pages' first entries, and returns that entry with the index of its page.
fn pop_earliest(pages: &mut [VecDeque<LogEntry>]) -> Option<(usize, LogEntry)> {
    let (_, index) =
        pages.iter().enumerate().filter_map(|(index, page)| Some((page.front()?.time, index))).min()?;
    Some((index, pages[index].pop_front()?))
}
