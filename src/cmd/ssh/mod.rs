//! `ssh`: runs the OpenSSH client with the inventory's connection settings for a host.

mod piped_sudo;

use std::os::unix::process::CommandExt as _;
use std::process::Command;

use clap::Args;

use crate::base::printed_command::HACLUSTER;
use crate::base::shell::words;
use crate::cmd::runtime::block_on;
use crate::connection::targets::{Credentials, build_targets, default_keys, local_path};
use crate::connection::{connect, ssh_config};
use crate::health;
use crate::inventory::Sudo;
use crate::playbook::group::GroupId;
use crate::project::cluster::Cluster;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::transport::SshTarget;
use crate::workspace::{Workspace, tolerant_load};
use piped_sudo::missing_client;

/// Open an SSH session on a node.
///
/// Runs `ssh` with the node's address, port, user, key and jump hosts from the inventory.
#[derive(Debug, Args)]
pub(crate) struct SshArgs {
    /// Run the command as root, through sudo if necessary.
    #[arg(long, requires = "command")]
    pub(crate) root: bool,
    /// The name of the node, or `leader` for the PostgreSQL primary.
    pub(crate) node: String,
    /// A command to run instead of a login shell.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    pub(crate) command: Vec<String>,
}

const LEADER: &str = "leader";

pub(super) fn run(ui: &Ui, globals: &Globals, args: &SshArgs) -> Result<Exit, Failure> {
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::Skip)?;
    let has_host_named_leader = workspace.hosts.iter().any(|host| host.name == LEADER);
    let name = if args.node == LEADER && !has_host_named_leader {
        find_primary(ui, &workspace)?
    } else {
        args.node.clone()
    };
    workspace.check_hosts([&name])?;
    if args.root {
        return Err(exec_as_root(ui, &workspace, &name, &words(["sh", "-c", &args.command.join(" ")])));
    }
    // `exec` replaces this process, so that ssh has full control of the terminal.
    Err(missing_client(&ssh_command(&workspace, &target_of(&workspace, &name)?, &[], &args.command).exec()))
}

/// Returns the connection settings of a node of the inventory.
pub(super) fn target_of(workspace: &Workspace, name: &str) -> Result<SshTarget, Failure> {
    let hosts: Vec<_> = workspace.hosts.iter().filter(|host| host.name == name).collect();
    Ok(block_on(build_targets(workspace, &hosts, Credentials::None))??.remove(0))
}

/// Runs `command` as root with the user's standard input and terminal, and exits with its status. Returns only if
/// `ssh` cannot start.
pub(super) fn exec_as_root(ui: &Ui, workspace: &Workspace, host: &str, command: &str) -> Failure {
    let target = match target_of(workspace, host) {
        Ok(target) => target,
        Err(failure) => return failure,
    };
    // A terminal would add carriage returns to redirected output, and mix errors into it.
    let terminal = if ui.is_interactive() { "-t" } else { "-T" };
    let ssh = |remote: String| ssh_command(workspace, &target, &[terminal], &[remote]);
    let sudo = match (&*target.user, workspace.inventory.ssh.sudo) {
        ("root", _) => "",
        (_, Sudo::Nopasswd) => "sudo -n ",
        // sudo prompts for the password itself, because the session's input belongs to the user.
        _ if ui.is_interactive() => "sudo ",
        _ => return piped_sudo::run(workspace, ssh(piped_sudo::remote_command(command))),
    };
    missing_client(&ssh(format!("{sudo}{command}")).exec())
}

/// Returns the `ssh` command that runs `command` on the node.
fn ssh_command(cluster: &Cluster, target: &SshTarget, options: &[&str], command: &[String]) -> Command {
    let (ssh, path) =
        (&cluster.inventory.ssh, |path| local_path(&cluster.file, path).to_string_lossy().into_owned());
    // OpenSSH would look for the default keys in the account's home directory, and not in $HOME.
    let defaults = default_keys().into_iter().filter(|file| ssh.config.is_none() && file.exists());
    let keys: Vec<String> = match &ssh.key {
        Some(key) => vec![path(key)],
        None => defaults.map(|file| file.display().to_string()).collect(),
    };
    let arguments =
        match ssh.config.as_deref().zip(cluster.hosts.iter().find(|host| host.name == target.name)) {
            Some((file, host)) => [
                login_options(target, &keys),
                ssh_config::overrides(&cluster.inventory, host),
                vec!["-F".to_owned(), path(file), host.ssh_host.clone()],
            ]
            .concat(),
            None => ssh_arguments(target, &keys),
        };
    let mut ssh = Command::new("ssh");
    ssh.args((!command.is_empty()).then_some("-oRemoteCommand=none"));
    ssh.args(options).args(arguments).args(command);
    ssh
}

pub(super) fn find_primary(ui: &Ui, workspace: &Workspace) -> Result<String, Failure> {
    let (_, observed) =
        block_on(connect::connect_and_observe_all(ui, workspace, &health::group_needs(workspace)))??;
    let none = || {
        Failure::new(Reason::Unsafe, "PostgreSQL has no primary")
            .hint(format!("check the members with `{HACLUSTER} status`"))
    };
    GroupId::PATRONI.leader_host(&observed.view).ok_or_else(none)
}

/// Returns the `ssh` options for the port, the trusted host keys and the private keys.
fn login_options(target: &SshTarget, keys: &[String]) -> Vec<String> {
    let files = target.known_hosts.iter().map(|file| file.to_string_lossy());
    let files = files.collect::<Vec<_>>().join(" ");
    let mut args = vec![
        "-p".to_owned(),
        target.port.to_string(),
        "-o".to_owned(),
        format!("UserKnownHostsFile={files}"),
    ];
    args.extend(keys.iter().flat_map(|key| ["-i".to_owned(), key.clone()]));
    args
}

/// Returns the `ssh` arguments that connect to `target`. Jump hosts are verified against the same
/// `known_hosts` files.
fn ssh_arguments(target: &SshTarget, keys: &[String]) -> Vec<String> {
    let mut args = login_options(target, keys);
    if let Some(via) = &target.via {
        let destination = if target.address.contains(':') { "[%h]:%p" } else { "%h:%p" };
        let mut jump = vec!["ssh".to_owned(), "-W".to_owned(), destination.to_owned()];
        jump.extend(self::ssh_arguments(via, keys));
        args.extend(["-o".to_owned(), format!("ProxyCommand={}", words(jump.iter().map(String::as_str)))]);
    }
    args.push(format!("{}@{}", target.user, target.address));
    args
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_jump_host_becomes_a_proxy_command() {
        let target = |address: &str, via: Option<SshTarget>| SshTarget {
            name: String::new(),
            address: address.to_owned(),
            port: 22,
            user: "root".to_owned(),
            keyring: Arc::default(),
            known_hosts: vec!["/k".into()],
            accept_new: false,
            connect_timeout: Duration::ZERO,
            probe_timeout: Duration::ZERO,
            via: via.map(Arc::new),
            proxy_command: None,
            key_alias: None,
        };
        let args = ssh_arguments(&target("10.0.0.1", Some(target("gate", None))), &["/key".to_owned()]);
        assert_eq!(
            args.join(" "),
            "-p 22 -o UserKnownHostsFile=/k -i /key -o ProxyCommand=ssh -W %h:%p -p 22 -o UserKnownHostsFile=/k -i /key root@gate root@10.0.0.1"
        );
    }
}
