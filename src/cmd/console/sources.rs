//! Runs the commands whose output the console shows. Each run is a child process, so it reads the current inventory
//! and can be ended when it hangs.

use std::io;
use std::process::Stdio;
use std::time::Duration;

use futures_util::future::{join, join_all};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

use super::board::Board;
use crate::component::app::operations::Application;
use crate::component::node_loss_impact::effects_of_next_loss;
use crate::project::cluster::Cluster;
use crate::project::options::Globals;

const CHILD_VARIABLE: &str = "_HACLUSTER_CONSOLE";
const RECENT_GRAPHS: &str = "console --graphs=3600";
const STATUS_INTERVAL: u32 = 3;
/// The recent graphs start first, because they are the quickest. `status` and then the other commands follow.
const GRAPHS_HEAD_START: Duration = Duration::from_millis(800);
const HEAD_START: Duration = Duration::from_secs(4);
const TIMEOUT: Duration = Duration::from_mins(5);
/// The number of commands besides `status` and the recent graphs that load the nodes at a time.
const PARALLELISM: usize = 2;

/// Gives up the terminal if the console started this process, so that no refresh prompts for a passphrase.
pub(crate) fn detach_if_child() {
    if std::env::var_os(CHILD_VARIABLE).is_some() {
        let _ = rustix::process::setsid();
    }
}

/// Returns the commands that apply to the inventory, each with the seconds between two runs.
fn commands(cluster: &Cluster) -> Vec<(String, u32)> {
    let (apps, has_role) = (Application::all(cluster), |role| !cluster.names_with_role(role).is_empty());
    let is_monitored = cluster.inventory.is_monitored();
    let commands = [
        (RECENT_GRAPHS, 15, is_monitored),
        ("why", 20, true),
        ("alerts", 20, is_monitored),
        ("console --graphs=86400", 300, is_monitored),
        ("console --graphs=604800", 900, is_monitored),
        ("why --since=7d", 900, is_monitored),
        ("explain data", 600, true),
        ("backup list", 300, has_role("backup")),
        ("forecast", 60, true),
        ("insights", 120, has_role("patroni")),
        ("drift-check", 300, true),
    ];
    let commands = commands
        .into_iter()
        .filter(|(.., applies)| *applies)
        .map(|(name, seconds, _)| (name.to_owned(), seconds));
    commands.chain(apps.iter().map(|app| (format!("app releases {}", app.name()), 60))).collect()
}

/// Keeps the board current while a browser reads it. Never returns.
pub(super) async fn refresh_all(cluster: &Cluster, globals: &Globals, board: &Board) {
    let turns = &Semaphore::new(PARALLELISM);
    let periodic = commands(cluster).into_iter().map(|(name, interval)| async move {
        board.announce(&name, interval);
        if name != RECENT_GRAPHS {
            sleep(HEAD_START).await;
        }
        loop {
            wait_for_browser(board).await;
            let turn = if name == RECENT_GRAPHS { None } else { Some(turns.acquire().await) };
            let result = run_once(globals, &name).await.map_err(|error| error.to_string());
            let pause = if result.is_ok() { interval } else { interval.min(30) };
            board.publish(&name, result);
            drop(turn);
            sleep(Duration::from_secs(pause.into())).await;
        }
    });
    let status = async {
        board.announce("status", STATUS_INTERVAL);
        if cluster.inventory.is_monitored() {
            sleep(GRAPHS_HEAD_START).await;
        }
        loop {
            wait_for_browser(board).await;
            if let Err(error) = watch_status(cluster, globals, board).await {
                board.publish("status", Err(error.to_string()));
            }
            sleep(Duration::from_secs(STATUS_INTERVAL.into())).await;
        }
    };
    let _: (Vec<()>, ()) = join(join_all(periodic), status).await;
}

async fn wait_for_browser(board: &Board) {
    while !board.is_watched() {
        sleep(Duration::from_millis(200)).await;
    }
}

fn command(globals: &Globals, words: &str) -> io::Result<Command> {
    let mut command = Command::new(std::env::current_exe()?);
    command
        .arg("--json")
        .args(words.split(' '))
        .env("HACLUSTER_FILE", &globals.file)
        .env(CHILD_VARIABLE, "1");
    let paths = [
        ("HACLUSTER_TEMPLATES", &globals.templates),
        ("HACLUSTER_PLAYBOOKS", &globals.playbooks),
        ("HACLUSTER_AGE_KEY_FILE", &globals.identity),
    ];
    command.envs(paths.into_iter().filter_map(|(name, path)| Some((name, path.as_ref()?))));
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).kill_on_drop(true);
    Ok(command)
}

fn parse_record(line: &str) -> io::Result<Value> {
    let mut record: Value = serde_json::from_str(line)?;
    if record["type"] == "error" {
        return Err(io::Error::other(record["message"].as_str().unwrap_or_default().to_owned()));
    }
    // The contents of files stay out of the browser.
    if let Some(fields) = record.as_object_mut() {
        fields.remove("diff");
    }
    Ok(record)
}

async fn run_once(globals: &Globals, name: &str) -> io::Result<Vec<Value>> {
    let output = timeout(TIMEOUT, command(globals, name)?.output()).await??;
    let records =
        String::from_utf8_lossy(&output.stdout).lines().map(parse_record).collect::<io::Result<_>>()?;
    match output.status.code() {
        Some(0 | 2..=4) => Ok(records),
        _ => Err(io::Error::other(format!("the command ended with {}", output.status))),
    }
}

async fn watch_status(cluster: &Cluster, globals: &Globals, board: &Board) -> io::Result<()> {
    let mut child = command(globals, &format!("status --watch={STATUS_INTERVAL}"))?.spawn()?;
    let mut lines = BufReader::new(child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?).lines();
    while board.is_watched() {
        let status =
            parse_record(&timeout(TIMEOUT, lines.next_line()).await??.ok_or(io::ErrorKind::UnexpectedEof)?)?;
        let Some(members) = status["members"].as_array() else { continue };
        // Another member can report a node as healthy that only this machine cannot reach.
        let lost = members.iter().filter(|member| member["reachable"] == false && member["healthy"] != true);
        let lost: Vec<&str> = lost.filter_map(|member| member["host"].as_str()).collect();
        let describe = |host: &crate::inventory::Host| {
            let effects = effects_of_next_loss(&cluster.inventory, &lost, &host.name);
            json!({ "type": "node", "name": host.name, "address": host.address.to_string(), "next_loss": effects })
        };
        let mut records: Vec<Value> = cluster.hosts.iter().map(describe).collect();
        records.push(status);
        board.publish("status", Ok(records));
    }
    Ok(())
}
