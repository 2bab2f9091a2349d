//! The part of a rehearsal that runs inside the sandbox. Each step is an ordinary hacluster command.

use std::path::Path;
use std::process::Stdio;
use std::time::Instant;

use serde_json::json;
use tokio::process::Command;

use super::shared::{INVENTORY, PENDING_INVENTORY, local_error, passphrase_name, text_setting};
use super::write_load;
use crate::base::shell::quote;
use crate::cmd::rehearse::args::RehearseCommand;
use crate::cmd::rehearse::sandbox::PAYLOAD_PATH;
use crate::cmd::runtime::block_on;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure};
use crate::report::ui::Ui;
use crate::workspace::Workspace;

const APPLY: [&str; 2] = ["apply", "--auto-approve"];

pub(super) fn run(
    ui: &Ui,
    globals: &Globals,
    command: RehearseCommand,
    has_backup: bool,
) -> Result<Exit, Failure> {
    let rehearsal = Rehearsal { ui, workspace: Workspace::load(globals, SecretsAccess::Skip)? };
    let has_passed = block_on(rehearsal.run(command, has_backup))??;
    ui.json(&json!({ "type": "rehearsal", "cluster": rehearsal.workspace.name(), "passed": has_passed }))?;
    if !has_passed {
        ui.print(&format!("{} The real cluster is unchanged.\n", ui.paint().red("Rehearsal failed.")))?;
        return Ok(Exit::Differs);
    }
    if !matches!(command, RehearseCommand::Shell) {
        ui.print_success(&format!("{}\n", ui.paint().green("Rehearsal passed.")))?;
    }
    Ok(Exit::Clean)
}

/// The steps of a rehearsal. Each method returns whether its steps passed.
struct Rehearsal<'a> {
    ui: &'a Ui,
    workspace: Workspace,
}

impl Rehearsal<'_> {
    async fn run(&self, command: RehearseCommand, has_backup: bool) -> Result<bool, Failure> {
        if !self.step("Install the temporary copy", &APPLY).await? || (has_backup && !self.restore().await?) {
            return Ok(false);
        }
        let name = self.workspace.name();
        match command {
            RehearseCommand::Apply if Path::new(PENDING_INVENTORY).exists() => self.change(&APPLY).await,
            RehearseCommand::Upgrade { online, link } => {
                let method = [online.then_some("--online"), link.then_some("--link")].into_iter().flatten();
                self.change(&["upgrade", "--confirm", name].into_iter().chain(method).collect::<Vec<_>>())
                    .await
            }
            RehearseCommand::Drill { fault } => self.show(&["drill", &fault.name(), "--confirm", name]).await,
            RehearseCommand::Shell => self.open_shell().await,
            _ => Ok(true),
        }
    }

    async fn restore(&self) -> Result<bool, Failure> {
        let [host, path] = ["backup.host", "backup.path"]
            .map(|key| text_setting(&self.workspace.inventory, key).unwrap_or_default());
        let name = self.workspace.name();
        let script = format!(
            "set -- {PAYLOAD_PATH} {} {name}\n{}",
            quote(path),
            include_str!("replace_repository.sh")
        );
        if !self.step("Load the backup", &["exec", "--on", host, "--", &script]).await? {
            return Ok(false);
        }
        let decrypt = format!(
            "runuser -u postgres -- pgbackrest --log-level-stderr=error repo-get backup/{name}/backup.info | grep -q '^.backrest.'"
        );
        if !self.step("Decrypt the backup", &["exec", "--on", host, "--", &decrypt]).await? {
            let secret = passphrase_name(&self.workspace.inventory).unwrap_or_default();
            self.ui.print(&format!("The secret `{secret}` is not the passphrase of the backups. The real nodes have the right one in /etc/pgbackrest/pgbackrest.conf.\n"))?;
            return Ok(false);
        }
        Ok(self.step("Restore the backup", &["restore", "latest", "--confirm", name]).await?
            && self.step("Apply the inventory to the restored data", &APPLY).await?)
    }

    /// Runs a command with the pending inventory while clients write.
    async fn change(&self, arguments: &[&str]) -> Result<bool, Failure> {
        std::fs::rename(PENDING_INVENTORY, INVENTORY).map_err(local_error)?;
        write_load::measure(self.ui, &self.workspace, self.show(arguments)).await
    }

    async fn open_shell(&self) -> Result<bool, Failure> {
        self.ui.note(&format!(
            "In this shell, hacluster operates the copy in {INVENTORY}. `exit` deletes the copy."
        ));
        let shell = Command::new("bash").arg("--norc").env("PS1", "(rehearsal) \\$ ").status().await;
        Ok(shell.map_err(local_error)?.success() || self.ui.is_interactive())
    }

    /// Runs the command that is being rehearsed, with its usual output.
    async fn show(&self, arguments: &[&str]) -> Result<bool, Failure> {
        self.ui.note(&format!("\nRehearsing `{}`.", arguments[0]));
        let flags = [
            ("--json", self.ui.is_json()),
            ("--quiet", self.ui.is_quiet()),
            ("--verbose", self.ui.is_verbose()),
        ];
        let flags = flags.into_iter().filter_map(|(flag, is_set)| is_set.then_some(flag));
        let status =
            Command::new("hacluster").args(arguments).args(flags).stdin(Stdio::null()).status().await;
        Ok(status.map_err(local_error)?.success())
    }

    /// Runs a preparatory command, and prints its output only if it fails.
    async fn step(&self, title: &str, arguments: &[&str]) -> Result<bool, Failure> {
        self.ui.note(&format!("{title} ..."));
        let started = Instant::now();
        let output = Command::new("hacluster")
            .args(arguments)
            .stdin(Stdio::null())
            .output()
            .await
            .map_err(local_error)?;
        let (has_passed, seconds) = (output.status.success(), started.elapsed().as_secs());
        let text = [output.stdout, output.stderr].concat();
        let text = (!has_passed || self.ui.is_verbose()).then(|| String::from_utf8_lossy(&text));
        self.ui.json(&json!({ "type": "rehearsal_step", "name": title, "passed": has_passed, "seconds": seconds, "output": text }))?;
        self.ui.print(&text.unwrap_or_default())?;
        self.ui.note(&format!("  {} after {seconds} s", if has_passed { "done" } else { "failed" }));
        Ok(has_passed)
    }
}
