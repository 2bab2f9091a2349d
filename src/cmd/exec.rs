//! The `exec` command, which runs a shell command on the selected hosts in parallel.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;

use super::block_on;
use crate::cli::{ExecArgs, Globals};
use crate::connection::connect;
use crate::error::{Exit, Failure};
use crate::plan::{Selection, Selector};
use crate::report::Reporter;
use crate::report::ui::Ui;
use crate::shell::words;
use crate::transport::Output;
use crate::workspace::secrets_access::SecretsAccess;
use crate::workspace::tolerant_load;

pub(super) fn run(ui: &Ui, globals: &Globals, args: &ExecArgs) -> Result<Exit, Failure> {
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::Skip)?;
    let selection =
        Selection::new(Selector { on: args.on.clone(), ..Selector::default() }, &workspace.hosts)?;
    let names = workspace.hosts.iter().map(|host| host.name.as_str());
    let names: Vec<&str> = names.filter(|name| selection.includes_host(name)).collect();
    let script = match &args.command[..] {
        [text] => text.clone(),
        several => words(several.iter().map(String::as_str)),
    };
    let timeout = Duration::from_secs(args.timeout.into());
    let reporter = Reporter::for_read_only(ui);
    let results = block_on(async {
        let reached = connect::connect_hosts(&workspace, &names, &reporter).await?;
        reporter.finish();
        let run = async |name: &&str| match (reached.ok.get(*name), reached.failed.get(*name)) {
            (Some(link), _) => link.run(&script, timeout, None).await.map_err(|error| error.to_string()),
            (None, failed) => Err(failed.map(|error| error.why.clone()).unwrap_or_default()),
        };
        Ok::<_, Failure>(join_all(names.iter().map(run)).await)
    });
    let mut exit = Exit::Clean;
    for (name, output) in names.iter().zip(results??) {
        exit = exit.max(print_result(ui, name, &output, names.len() == 1)?);
    }
    Ok(exit)
}

/// Prints one host's result and returns its exit status. With several hosts, each line is prefixed
/// with the host name.
fn print_result(
    ui: &Ui,
    host: &str,
    output: &Result<Output, String>,
    is_only_host: bool,
) -> Result<Exit, Failure> {
    let prefix = if is_only_host { String::new() } else { format!("{host}: ") };
    let lines = |text: &str| text.lines().map(|line| format!("{prefix}{line}\n")).collect::<String>();
    match output {
        Ok(output) => {
            let (stdout, stderr) = (output.stdout_text(), output.stderr_text());
            ui.json(&json!({
                "type": "output", "host": host, "status": output.status, "stdout": stdout, "stderr": stderr,
            }))?;
            ui.print(&lines(&stdout))?;
            if !ui.is_json() && !stderr.is_empty() {
                ui.print_error(&lines(&stderr));
            }
            if output.success() {
                return Ok(Exit::Clean);
            }
            ui.note(&format!("{host}: command exited with status {}", output.status));
            Ok(Exit::Error)
        }
        Err(why) => {
            ui.json(&json!({ "type": "unreachable", "host": host, "why": why }))?;
            if !ui.is_json() {
                ui.print_error(why);
            }
            Ok(Exit::Unreachable)
        }
    }
}
