//! The `exec` command, which runs a shell command on the selected hosts in parallel.

use std::io::IsTerminal as _;
use std::time::Duration;

use clap::Args;
use futures_util::future::join_all;
use serde_json::json;

use crate::base::duration::SECONDS;
use crate::base::printed_command::HACLUSTER;
use crate::base::shell::words;
use crate::cmd::runtime::block_on;
use crate::component::app::operations::{Application, Streams};
use crate::connection::connect;
use crate::plan::{Selection, Selector};
use crate::project::cluster::Cluster;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::transport::Output;
use crate::workspace::tolerant_load;

/// Run a command as root on all nodes in parallel.
///
/// A single argument is run by a shell, as in `exec "df -h / | tail -n1"`. Several arguments are run as
/// a program and its arguments. Exits with 1 if the command fails on any node.
#[derive(Debug, Args)]
pub(crate) struct ExecArgs {
    /// Run only on these nodes: a name, a pattern, or @ROLE.
    #[arg(long, value_name = "NODE", value_delimiter = ',')]
    pub(crate) on: Vec<String>,
    /// Run the command in this application's container.
    ///
    /// Without --on, the command runs once, on the first reachable node of the application. For standard
    /// input or a terminal, use `app exec`.
    #[arg(long, value_name = "APP")]
    pub(crate) app: Option<String>,
    /// Time out after this long on each node, such as 30s or 5m.
    ///
    /// A number without a unit means seconds.
    #[arg(long, value_name = "DURATION", default_value = "10m")]
    #[arg(value_parser = |text: &str| SECONDS.parse_flag(text, 0..=u32::MAX))]
    pub(crate) timeout: u32,
    /// The command to run.
    #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
    pub(crate) command: Vec<String>,
}

pub(super) fn run(ui: &Ui, globals: &Globals, args: &ExecArgs) -> Result<Exit, Failure> {
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::Skip)?;
    let selection =
        Selection::new(Selector { on: args.on.clone(), ..Selector::default() }, &workspace.hosts)?;
    let (mut names, script) = hosts_and_script(&workspace, args)?;
    names.retain(|name| selection.includes_host(name));
    if names.is_empty() && args.app.is_some() {
        return Err(Failure::new(Reason::Usage, "none of the selected nodes runs the application"));
    }
    let timeout = Duration::from_secs(args.timeout.into());
    let results = block_on(async {
        let reached = connect::connect_with_progress(ui, &workspace, &names).await?;
        let first_reachable = names.iter().copied().find(|name| reached.ok.contains_key(*name));
        if let Some(name) = first_reachable.filter(|_| args.app.is_some() && args.on.is_empty()) {
            names = vec![name];
        }
        let run = async |name: &&str| match (reached.ok.get(*name), reached.failed.get(*name)) {
            (Some(link), _) => link.run(&script, timeout, None).await.map_err(|error| error.to_string()),
            (None, failed) => Err(failed.map_or_default(|error| error.why.clone())),
        };
        Ok::<_, Failure>(join_all(names.iter().map(run)).await)
    });
    if has_unread_input() {
        let other = args.app.as_ref().map_or_else(
            || format!("`{HACLUSTER} ssh NODE`"),
            |app| format!("`{HACLUSTER} app exec {app} COMMAND`"),
        );
        ui.note(&format!("warning: `exec` does not pass standard input to the command; {other} does"));
    }
    let mut exit = Exit::Clean;
    for (name, output) in names.iter().zip(results??) {
        exit = exit.max(print_result(ui, name, &output, names.len() == 1)?);
    }
    Ok(exit)
}

/// Returns the hosts that can run the command, and the script for them.
fn hosts_and_script<'w>(cluster: &'w Cluster, args: &ExecArgs) -> Result<(Vec<&'w str>, String), Failure> {
    let command = match (&args.command[..], &args.app) {
        ([text], None) => text.clone(),
        ([text], Some(_)) => words(["sh", "-c", text]),
        (several, _) => words(several.iter().map(String::as_str)),
    };
    let Some(name) = &args.app else {
        // As in a login shell, the wrappers of programs such as etcdctl take precedence.
        return Ok((cluster.host_names(), format!("PATH=/usr/local/sbin:/usr/local/bin:$PATH\n{command}")));
    };
    let app = Application::find(cluster, name)?;
    let script = app.exec_command(Streams::None, &command);
    Ok((app.nodes, script))
}

/// Returns whether standard input is a file or a pipe that holds data.
fn has_unread_input() -> bool {
    let stdin = std::io::stdin();
    !stdin.is_terminal() && rustix::io::ioctl_fionread(&stdin).is_ok_and(|bytes| bytes > 0)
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
            ui.json(&json!({ "type": "unreachable", "host": host, "message": why }))?;
            if !ui.is_json() {
                ui.print_error(why);
            }
            Ok(Exit::Unreachable)
        }
    }
}
