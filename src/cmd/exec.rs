//! Owns `exec`: one command on many hosts. Must not know what it does.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;

use super::tolerant_load;
use super::unlock::Vault;
use super::{block_on, reach};
use crate::cli::{ExecArgs, Globals};
use crate::error::{Exit, Failure};
use crate::plan::{Selection, Wish};
use crate::report::Reporter;
use crate::report::ui::Ui;
use crate::shell::words;
use crate::transport::Output;

pub(super) fn run(ui: &Ui, globals: &Globals, args: &ExecArgs) -> Result<Exit, Failure> {
    let world = tolerant_load::world(ui, globals, Vault::Shut)?;
    let selection = Selection::new(Wish { on: args.on.clone(), ..Wish::default() }, &world.hosts)?;
    let names = world.hosts.iter().map(|host| host.name.as_str());
    let names: Vec<&str> = names.filter(|name| selection.includes(name)).collect();
    let script = match &args.command[..] {
        [text] => text.clone(),
        several => words(several.iter().map(String::as_str)),
    };
    let limit = Duration::from_secs(args.limit.into());
    let reporter = Reporter::reading(ui);
    let done = block_on(async {
        let reached = reach::connections(&world, &names, &reporter).await?;
        reporter.finish();
        let run = async |name: &&str| match (reached.ok.get(*name), reached.failed.get(*name)) {
            (Some(link), _) => link.run(&script, limit, None).await.map_err(|error| error.to_string()),
            (None, away) => Err(away.map(|away| away.why.clone()).unwrap_or_default()),
        };
        Ok::<_, Failure>(join_all(names.iter().map(run)).await)
    });
    let mut exit = Exit::Clean;
    for (name, output) in names.iter().zip(done??) {
        exit = exit.max(tell(ui, name, &output, names.len() == 1)?);
    }
    Ok(exit)
}

/// Of several hosts each line has its host's name before it.
fn tell(ui: &Ui, host: &str, output: &Result<Output, String>, alone: bool) -> Result<Exit, Failure> {
    let before = if alone { String::new() } else { format!("{host}: ") };
    let lines = |text: &str| text.lines().map(|line| format!("{before}{line}\n")).collect::<String>();
    match output {
        Ok(output) => {
            let (stdout, stderr) = (output.stdout_text(), output.stderr_text());
            ui.json(&json!({
                "type": "output", "host": host, "status": output.status, "stdout": stdout, "stderr": stderr,
            }))?;
            ui.say(&lines(&stdout))?;
            if !ui.is_json() && !stderr.is_empty() {
                ui.complain(&lines(&stderr));
            }
            if output.success() {
                return Ok(Exit::Clean);
            }
            ui.note(&format!("{host}: it ended with {}", output.status));
            Ok(Exit::Error)
        }
        Err(why) => {
            ui.json(&json!({ "type": "unreachable", "host": host, "why": why }))?;
            if !ui.is_json() {
                ui.complain(why);
            }
            Ok(Exit::Unreachable)
        }
    }
}
