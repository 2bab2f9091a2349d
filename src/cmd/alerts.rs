//! The `alerts` command, which lists, tests and silences alerts.

use std::collections::BTreeMap;

use clap::{ArgGroup, Args, Subcommand};
use serde::Deserialize;
use serde_json::json;

use crate::base::duration;
use crate::base::login::user_name;
use crate::base::printed_command::HACLUSTER;
use crate::cmd::runtime::block_on;
use crate::component::alertmanager::facts::{AlertList, FiringAlert, ROLE, Silence, list_query};
use crate::component::alertmanager::operations::MonitoringNodes;
use crate::connection::connect;
use crate::facts::Needs;
use crate::inventory::nearest;
use crate::playbook::Playbook;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::plan::tagged_json;
use crate::report::table::format_table;
use crate::report::ui::Ui;
use crate::workspace::Workspace;

/// The longest silence: a year.
const MAX_SILENCE_MINUTES: u32 = 366 * 24 * 60;

/// List, test and silence the alerts of the cluster.
///
/// Requires `[monitoring]`. Without a subcommand, lists the firing alerts and the silences, and exits with 2 if
/// an alert is firing that is not silenced.
#[derive(Debug, Args)]
pub(crate) struct AlertsArgs {
    #[command(subcommand)]
    pub(crate) command: Option<AlertsCommand>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum AlertsCommand {
    /// Send a test notification from each monitoring node.
    ///
    /// Reports whether each receiver accepted the notification, and exits with 2 if one did not.
    Test,
    Silence(SilenceArgs),
    /// End a silence.
    Unsilence {
        /// The ID of the silence, as `hacluster alerts` prints it.
        #[arg(value_name = "ID")]
        id: String,
    },
}

/// Stop the notifications of an alert or a node for a time.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("scope").required(true).multiple(true).args(["alert", "node"])))]
pub(crate) struct SilenceArgs {
    /// The name of the alert, such as `DiskAlmostFull`.
    #[arg(value_name = "ALERT")]
    pub(crate) alert: Option<String>,
    /// Silence only the alerts of this node.
    #[arg(long = "on", value_name = "NODE")]
    pub(crate) node: Option<String>,
    /// How long the silence lasts, such as 30m or 2d.
    #[arg(long = "for", value_name = "DURATION", default_value = "2h")]
    #[arg(value_parser = |text: &str| duration::MINUTES.parse_flag(text, 1..=MAX_SILENCE_MINUTES))]
    pub(crate) minutes: u32,
    /// The reason, for your colleagues.
    #[arg(long, value_name = "TEXT", default_value = "hacluster alerts silence")]
    pub(crate) comment: String,
}

pub(super) fn run(ui: &Ui, globals: &Globals, args: &AlertsArgs) -> Result<Exit, Failure> {
    let workspace = Workspace::load(globals, SecretsAccess::Skip)?;
    if !workspace.inventory.is_monitored() {
        let message = format!("monitoring is not configured in {}", workspace.file.display());
        return Err(Failure::new(Reason::Usage, message).hint("add a [monitoring] table and a [[receiver]]"));
    }
    match &args.command {
        None => list(ui, &workspace),
        Some(AlertsCommand::Test) => block_on(test(ui, &workspace))?,
        Some(AlertsCommand::Silence(args)) => block_on(silence(ui, &workspace, args))?,
        Some(AlertsCommand::Unsilence { id }) => block_on(unsilence(ui, &workspace, id))?,
    }
}

async fn connect_nodes(ui: &Ui, workspace: &Workspace) -> Result<MonitoringNodes, Failure> {
    let needs = Needs::default().on(&workspace.names_with_role(ROLE));
    let (reached, _) = connect::connect_and_observe_all(ui, workspace, &needs).await?;
    Ok(MonitoringNodes::new(&workspace.hosts, &reached.ok))
}

fn list(ui: &Ui, workspace: &Workspace) -> Result<Exit, Failure> {
    let needs = Needs::query(list_query()).on(&workspace.names_with_role(ROLE));
    let observed = block_on(connect::observe_hosts(ui, workspace, &needs));
    let AlertList { alerts, silences } = AlertList::from_facts(&observed??.facts).ok_or_else(|| {
        Failure::new(Reason::Unreachable, "cannot list the alerts: no Alertmanager responds")
            .hint(format!("check `{HACLUSTER} status`"))
    })?;
    alerts.iter().try_for_each(|alert| ui.json(&tagged_json("alert", alert)))?;
    silences.iter().try_for_each(|silence| ui.json(&tagged_json("silence", silence)))?;
    ui.print(&format!("{}{}", alerts_text(&alerts), silences_text(&silences)))?;
    Ok(if alerts.iter().all(|alert| alert.is_silenced) { Exit::Clean } else { Exit::Differs })
}

fn alerts_text(alerts: &[FiringAlert]) -> String {
    let describe =
        |FiringAlert { name, severity, since, summary, command, is_silenced, .. }: &FiringAlert| {
            let silenced = if *is_silenced { ", silenced" } else { "" };
            format!("{name} ({severity}{silenced}) since {since}\n  {summary}\n  Run: {command}\n")
        };
    if alerts.is_empty() { "No alert is firing.\n".to_owned() } else { alerts.iter().map(describe).collect() }
}

fn silences_text(silences: &[Silence]) -> String {
    if silences.is_empty() {
        return String::new();
    }
    let row = |Silence { id, matchers, until, created_by, comment }: &Silence| {
        [id, matchers, until, created_by, comment].map(String::clone).to_vec()
    };
    let rows: Vec<_> = silences.iter().map(row).collect();
    format!("\n{}", format_table(&["SILENCE", "MATCHES", "UNTIL", "BY", "COMMENT"], &rows))
}

/// The result of a test notification for one receiver.
#[derive(Deserialize)]
struct Delivery {
    receiver: String,
    error: Option<String>,
}

async fn test(ui: &Ui, workspace: &Workspace) -> Result<Exit, Failure> {
    let nodes = connect_nodes(ui, workspace).await?;
    let mut responses: BTreeMap<_, _> =
        nodes.request_all::<Vec<Delivery>>(&["test"]).await.into_iter().collect();
    let (mut rows, mut exit) = (Vec::new(), Exit::Clean);
    for host in workspace.hosts.iter().filter(|host| host.has(ROLE)) {
        let response = responses.remove(host.name.as_str()).unwrap_or_else(|| Err("unreachable".to_owned()));
        let deliveries = response.unwrap_or_else(|error| {
            exit = Exit::Unreachable;
            vec![Delivery { receiver: "all".to_owned(), error: Some(error.trim().to_owned()) }]
        });
        for Delivery { receiver, error } in deliveries {
            let record = json!({ "node": host.name, "receiver": receiver, "error": error });
            ui.json(&tagged_json("alert_test", &record))?;
            exit = exit.max(if error.is_some() { Exit::Differs } else { Exit::Clean });
            let result = error.map_or_else(|| "accepted".to_owned(), |error| format!("failed: {error}"));
            rows.push(vec![host.name.clone(), receiver, result]);
        }
    }
    ui.print(&format_table(&["NODE", "RECEIVER", "RESULT"], &rows))?;
    Ok(exit)
}

async fn silence(ui: &Ui, workspace: &Workspace, args: &SilenceArgs) -> Result<Exit, Failure> {
    workspace.check_hosts(&args.node)?;
    args.alert.iter().try_for_each(|name| check_alert_name(&workspace.playbooks, name))?;
    let request = json!({
        "alertname": args.alert, "node": args.node, "minutes": args.minutes, "comment": args.comment,
        "created_by": user_name().unwrap_or_else(|| "hacluster".to_owned()),
    });
    let silence: Silence =
        connect_nodes(ui, workspace).await?.request(&["silence", &request.to_string()]).await?;
    ui.json(&tagged_json("silence", &silence))?;
    let Silence { id, matchers, until, .. } = silence;
    ui.print_success(&format!("Silenced {matchers} until {until}.\n"))?;
    ui.print(&format!("To end the silence: {HACLUSTER} alerts unsilence {id}\n"))?;
    Ok(Exit::Clean)
}

fn check_alert_name(playbooks: &[Playbook], name: &str) -> Result<(), Failure> {
    let alerts = playbooks.iter().flat_map(|playbook| &playbook.monitoring().alerts);
    let names = alerts.map(|alert| alert.name.get_ref().as_str());
    if names.clone().any(|known| known == name) {
        return Ok(());
    }
    let hint = nearest(name, names).map_or_else(
        || format!("`{HACLUSTER} alerts` lists the firing alerts"),
        |near| format!("did you mean {near}?"),
    );
    Err(Failure::new(Reason::Usage, format!("no alert is named {name}")).hint(hint))
}

async fn unsilence(ui: &Ui, workspace: &Workspace, id: &str) -> Result<Exit, Failure> {
    let silence: Silence = connect_nodes(ui, workspace).await?.request(&["unsilence", id]).await?;
    ui.json(&tagged_json("silence_ended", &silence))?;
    ui.print_success(&format!("Ended the silence of {}.\n", silence.matchers))?;
    Ok(Exit::Clean)
}
