//! Connection settings from the OpenSSH client configuration that `ssh.config` names.
//!
//! `ssh -G` evaluates the file without connecting, so `Include` and `Match` mean exactly what they mean to
//! OpenSSH. The inventory's own settings become arguments, and therefore take precedence.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::inventory::{Host, Inventory};
use crate::report::error::{Failure, Reason};
use crate::transport::expand_home;

const MAX_HOPS: usize = 8;

/// The effective settings for a node or one of its jump hosts.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Hop {
    /// The destination as it was written.
    pub(crate) name: String,
    pub(crate) address: String,
    pub(crate) port: u16,
    pub(crate) user: String,
    pub(crate) identity_files: Vec<PathBuf>,
    pub(crate) certificate_files: Vec<PathBuf>,
    pub(crate) agent: Option<PathBuf>,
    pub(crate) key_alias: Option<String>,
    pub(crate) known_hosts: Vec<PathBuf>,
    pub(crate) connect_timeout: Duration,
    pub(crate) proxy_command: Option<String>,
    /// The chain of jump hosts, separated by commas.
    pub(crate) jumps: Option<String>,
}

/// Returns the options of `ssh` for the settings of `host` that the inventory states explicitly.
pub(crate) fn overrides(inventory: &Inventory, host: &Host) -> Vec<String> {
    // The login to the machine on TrueNAS is fixed.
    let is_guest = host.is_nas && !host.is_truenas() && inventory.is_written("truenas.runs_on");
    let is_written = |key: &str| {
        (is_guest && key != "jump")
            || [&*host.path, "ssh"].iter().any(|table| inventory.is_written(&format!("{table}.{key}")))
    };
    let default_user = inventory.is_written("ssh.user").then_some(&*inventory.ssh.user);
    let jumps = host.ssh_jump.iter().map(|jump| {
        let user = jump.user.as_deref().or(default_user).map_or_default(|user| format!("{user}@"));
        let port = if jump.port == 22 { String::new() } else { format!(":{}", jump.port) };
        if jump.host.contains(':') {
            format!("{user}[{}]{port}", jump.host)
        } else {
            format!("{user}{}{port}", jump.host)
        }
    });
    let jumps = jumps.reduce(|chain, jump| format!("{chain},{jump}")).unwrap_or_else(|| "none".to_owned());
    let options = [
        ("user", "-l", host.ssh_user.clone()),
        ("port", "-p", host.ssh_port.to_string()),
        ("jump", "-J", jumps),
    ];
    options
        .into_iter()
        .filter(|(key, ..)| is_written(key))
        .map(|(_, flag, value)| format!("{flag}{value}"))
        .collect()
}

/// Returns the hops to `host` in the order of connection. The last hop is the host itself.
pub(crate) fn route(file: &Path, inventory: &Inventory, host: &Host) -> Result<Vec<Hop>, Failure> {
    let failure = |why: String| {
        Failure::new(
            Reason::Usage,
            format!("cannot read the SSH settings of {} from {}: {why}", host.name, file.display()),
        )
        .hint("correct that file, or remove `config` from [ssh]")
    };
    let last = Hop::evaluate(file, &overrides(inventory, host), &host.ssh_host).map_err(failure)?;
    let mut hops = vec![Hop { name: host.name.clone(), ..last }];
    while let Some(chain) = &hops[0].jumps {
        if hops.len() == MAX_HOPS {
            return Err(failure("ProxyJump forms a loop".to_owned()));
        }
        let (earlier, name) =
            chain.rsplit_once(',').map_or((None, &**chain), |(earlier, name)| (Some(earlier), name));
        let (login, port) = match name.rsplit_once(':') {
            Some((login, port)) if port.parse::<u16>().is_ok() => (login, Some(format!("-p{port}"))),
            _ => (name, None),
        };
        let options: Vec<String> =
            earlier.map(|chain| format!("-J{chain}")).into_iter().chain(port).collect();
        let hop = Hop::evaluate(file, &options, &login.replace(['[', ']'], "")).map_err(failure)?;
        hops.insert(0, Hop { name: name.replace(['[', ']'], ""), ..hop });
    }
    Ok(hops)
}

/// Returns the settings that `ssh -G` prints.
fn print_settings(file: &Path, options: &[String], destination: &str) -> Result<String, String> {
    let mut ssh = Command::new("ssh");
    ssh.args(["-G", "-T", "-F"]).arg(file).args(options).args(["--", destination]);
    let output = ssh.output().map_err(|error| format!("cannot run ssh: {error}"))?;
    if !output.status.success() {
        let errors = String::from_utf8_lossy(&output.stderr);
        return Err(errors.lines().next().unwrap_or("ssh -G failed").to_owned());
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn values<'s>(settings: &'s str, key: &'s str) -> impl Iterator<Item = &'s str> {
    settings.lines().filter_map(move |line| line.strip_prefix(key)?.strip_prefix(' '))
}

impl Hop {
    pub(crate) fn evaluate(file: &Path, options: &[String], destination: &str) -> Result<Self, String> {
        let settings = print_settings(file, options, destination)?;
        let value = |key| values(&settings, key).next().unwrap_or_default();
        let all = |key| values(&settings, key).filter(|text| *text != "none");
        let home = env::home_dir().unwrap_or_default();
        // `ssh -G` prints the paths of keys as they are written, but expands the same tokens in `ControlPath`.
        let path = |text: &str| {
            if !text.trim_start_matches("~/").contains(['%', '$', '~']) {
                return Ok(expand_home(Path::new(text), &home));
            }
            let options = [&["-S".to_owned(), text.to_owned()], options].concat();
            let settings = print_settings(file, &options, destination)?;
            Ok::<_, String>(values(&settings, "controlpath").collect())
        };
        let name = destination.rsplit('@').next().unwrap_or(destination);
        let key_alias = all("hostkeyalias").next();
        let tokens = [
            ('%', "%"),
            ('h', value("hostname")),
            ('k', key_alias.unwrap_or(name)),
            ('n', name),
            ('p', value("port")),
            ('r', value("user")),
        ];
        let proxy = |key| all(key).next().map(|text| expand_tokens(text, &tokens)).transpose();
        let known_hosts = all("userknownhostsfile").chain(all("globalknownhostsfile"));
        Ok(Self {
            name: destination.to_owned(),
            address: value("hostname").to_owned(),
            port: value("port").parse().map_err(|_| "ssh -G printed no port")?,
            user: value("user").to_owned(),
            identity_files: all("identityfile").map(path).collect::<Result<_, _>>()?,
            certificate_files: all("certificatefile").map(path).collect::<Result<_, _>>()?,
            agent: agent_socket(value("identityagent"), &home),
            key_alias: key_alias.map(str::to_owned),
            known_hosts: known_hosts.flat_map(str::split_whitespace).map(PathBuf::from).collect(),
            connect_timeout: Duration::from_secs(value("connecttimeout").parse().unwrap_or(0)),
            proxy_command: proxy("proxycommand")?,
            jumps: proxy("proxyjump")?,
        })
    }
}

fn agent_socket(setting: &str, home: &Path) -> Option<PathBuf> {
    let variable = |name: &str| env::var_os(name).filter(|path| !path.is_empty()).map(PathBuf::from);
    match setting {
        "none" => None,
        "" | "SSH_AUTH_SOCK" => variable("SSH_AUTH_SOCK"),
        name if name.starts_with('$') => variable(&name[1..]),
        socket => Some(expand_home(Path::new(socket), home)),
    }
}

/// Replaces the tokens of `ProxyCommand` and `ProxyJump`, which `ssh -G` leaves as they are.
fn expand_tokens(text: &str, tokens: &[(char, &str)]) -> Result<String, String> {
    let (mut expanded, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once('%') {
        let token = tokens.iter().find(|(name, _)| after.starts_with(*name));
        let (_, value) =
            token.ok_or_else(|| format!("{text:?} has a token other than %h, %k, %n, %p and %r"))?;
        expanded.extend([before, value]);
        rest = &after[1..];
    }
    Ok(expanded + rest)
}
