//! The `init` command, which probes the machines at the given addresses and writes a first
//! inventory.

pub(crate) mod discovery;
pub(crate) mod args;
mod login;
mod questions;

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use serde_json::json;

use super::hosts;
use crate::base::gitignore;
use crate::base::printed_command::HACLUSTER;
use crate::base::replace::parent_dir;
use crate::cmd::init::args::InitArgs;
use crate::facts::Facts;
use crate::inventory::product::postgres::existing::ExistingSettings;
use crate::inventory::{Cidr, InventoryDraft, Machine, Major, Receiver, Services};
use crate::project::operator_key;
use crate::project::options::Globals;
use crate::project::recovery_key::RecoveryKey;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::table::format_table;
use crate::report::ui::Ui;
use crate::secrets::secret::Secret;
use crate::workspace::Workspace;

/// Default hostnames, which do not identify a machine.
const GENERIC_HOSTNAMES: [&str; 4] = ["localhost", "debian", "ubuntu", "raspberrypi"];

pub(super) fn run(ui: &Ui, globals: &Globals, args: &InitArgs) -> Result<Exit, Failure> {
    let file = &globals.file;
    if file.exists() {
        let failure = Failure::new(Reason::Usage, format!("{} already exists", file.display()));
        return Err(failure.hint(format!(
            "add a node with `{HACLUSTER} node add`, or write a new file with `--file FILE`"
        )));
    }
    let machines = if args.machines.is_empty() { prompt_for_addresses(ui)? } else { args.machines.clone() };
    check_addresses(&machines, args)?;
    let mut draft = initial_draft(file, args, &machines, questions::services(ui, args)?);
    login::choose(&mut draft, args);
    check_recovery_recipient(&draft)?;
    let workspace = Workspace::from_draft(globals, &draft)?;
    let names = draft.all().map(|machine| machine.name.clone()).collect();
    if hosts::trust(ui, &workspace, &crate::cmd::hosts::args::TrustArgs { nodes: names, ..args.trust() })?
        != Exit::Clean
    {
        let message = "some nodes are unreachable: the inventory was not written";
        return Err(Failure::new(Reason::Unreachable, message));
    }
    let facts = discovery::discover(ui, &workspace, &mut draft)?;
    let table = apply_hostnames(&mut draft, &facts);
    if let (Some(found), None) = (&draft.found, &args.name) {
        draft.cluster = found.scope.clone().filter(|name| is_valid_name(name)).unwrap_or(draft.cluster);
    }
    let secret = add_monitoring(ui, args, &mut draft)?;
    draft.read()?;
    let key = add_recovery_key(ui, &mut draft);
    write_inventory(file, &draft.text())?;
    secret.map(|value| super::secrets::store(globals, Receiver::SECRET, value)).transpose()?;
    report(ui, file, &draft, key.as_deref(), &table)
}

/// Adds the receiver of alerts to the draft, if there is one, and returns the value of its secret.
fn add_monitoring(ui: &Ui, args: &InitArgs, draft: &mut InventoryDraft) -> Result<Option<Secret>, Failure> {
    // An existing installation is adopted first, and older distributions lack the packages.
    let is_possible = draft.found.is_none() && draft.postgres >= *Major::default();
    if !is_possible && args.alerts.as_ref().is_some_and(|to| !to.is_empty()) {
        let message =
            "--alerts needs nodes with Debian 13 and without a database: the inventory was not written";
        return Err(Failure::new(Reason::Usage, message).hint("leave it out, and add [monitoring] later"));
    }
    let (receiver, secret) = if is_possible { questions::receiver(ui, args)?.unzip() } else { (None, None) };
    draft.services.receiver = receiver;
    Ok(secret.flatten())
}

fn report(
    ui: &Ui,
    file: &Path,
    draft: &InventoryDraft,
    key: Option<&Path>,
    table: &str,
) -> Result<Exit, Failure> {
    let omitted: Vec<String> = draft.found.iter().flat_map(ExistingSettings::omitted_rules).collect();
    ui.json(
        &json!({ "type": "inventory", "file": file, "recovery_key": key, "omitted_hba_rules": omitted, "firewall": draft.drops_other_ports() }),
    )?;
    for rule in &omitted {
        ui.note(&format!("warning: `adopt` will drop the pg_hba.conf rule {rule}"));
    }
    ui.print(&format!("\n{table}\n{}\n", backup_advice(draft, key)))?;
    ui.print(&network_advice(draft))?;
    let next = next_step(draft);
    ui.print_success(&format!("Wrote {}. Review it and edit it as needed.\n{next}", file.display()))?;
    Ok(Exit::Clean)
}

fn network_advice(draft: &InventoryDraft) -> String {
    let firewall = (draft.has_public_address && draft.has_other_services).then_some(
        "A node has a public address, so the firewall will close the ports of its other services.\n\
         Open those that you need with [[firewall.allow]] before you apply.\n\n",
    );
    let overlay = draft.has_overlay().then_some(
        "The nodes are in different subnets, so WireGuard will connect them. Allow UDP port 51820 between them.\n\n",
    );
    let vip = (draft.vips().next().is_none() && draft.all().count() > 1 && !draft.has_overlay()).then_some(
        "The inventory has no VIP, because no address in this network is known to be available.\n\
         Clients connect through HAProxy instead. To add a VIP, see `hacluster explain vip_provider`.\n\n",
    );
    firewall.into_iter().chain(overlay).chain(vip).collect()
}

fn next_step(draft: &InventoryDraft) -> String {
    match draft.found.as_ref().map(|found| &found.scope) {
        Some(Some(scope)) => format!(
            "These nodes already run the Patroni cluster {scope}.\n\
             Next: `{HACLUSTER} adopt`, which takes over the cluster while PostgreSQL keeps running.\n"
        ),
        Some(None) => format!(
            "One of these nodes already runs PostgreSQL.\n\
             Next: `{HACLUSTER} adopt`, which makes that server the primary, with one restart.\n"
        ),
        None => {
            let has_tunnel = draft.services.has("cloudflare");
            let steps = [
                ("hosts trust truenas", draft.truenas.is_some()),
                ("secrets set cloudflare-api", has_tunnel),
                ("secrets set cloudflare-dns", has_tunnel),
                ("plan", true),
                ("apply", true),
                ("alerts test", draft.services.receiver.is_some()),
            ];
            let steps = steps
                .iter()
                .filter(|(_, is_needed)| *is_needed)
                .map(|(step, _)| format!("`{HACLUSTER} {step}`"));
            format!("Next: {}.\n", steps.collect::<Vec<_>>().join(", then "))
        }
    }
}

/// Checks that the recovery recipient is a second key, in addition to the user's own key.
fn check_recovery_recipient(draft: &InventoryDraft) -> Result<(), Failure> {
    let Some(recovery) = &draft.recovery_recipient else { return Ok(()) };
    let Some(own) = &draft.recipient else {
        let message = "cannot use --recovery-recipient: the secrets cannot be encrypted on this machine";
        return Err(Failure::new(Reason::Usage, message)
            .hint("create ~/.ssh/id_ed25519 without a passphrase")
            .hint("or omit the option, and list your keys in `recipients` in [secrets] afterwards"));
    };
    if own.split_whitespace().take(2).eq(recovery.split_whitespace().take(2)) {
        return Err(Failure::new(Reason::Usage, "--recovery-recipient is this machine's own key")
            .hint("pass a key that is stored elsewhere, or omit the option to create a recovery key"));
    }
    Ok(())
}

/// Creates a recovery key if the secrets will be encrypted to one key only, and returns its path.
fn add_recovery_key(ui: &Ui, draft: &mut InventoryDraft) -> Option<PathBuf> {
    if draft.recipient.is_none() || draft.recovery_recipient.is_some() {
        return None;
    }
    let warn = |why: &String| ui.print_error(&format!("warning: no recovery key was created: {why}"));
    let key = RecoveryKey::create(&draft.cluster).inspect_err(warn).ok()?;
    draft.recovery_recipient = Some(key.recipient);
    Some(key.path)
}

/// Returns advice on the files that must survive the loss of this machine.
fn backup_advice(draft: &InventoryDraft, recovery_key: Option<&Path>) -> String {
    let advice = match (&draft.recipient, &draft.recovery_recipient, recovery_key) {
        (_, _, Some(path)) => format!(
            "Created the recovery key {}\n\
             Store it offline, for example in a password manager or on paper, then delete it here.\n\
             Keep the inventory and secrets.age, which the first `plan` creates, in git or a backup.",
            path.display()
        ),
        (_, Some(_), None) => "Store the recovery recipient's private key away from this machine.\n\
             Keep the inventory and secrets.age, which the first `plan` creates, in git or a backup."
            .to_owned(),
        (Some(_), None, None) => {
            "Store a copy of ~/.ssh/id_ed25519 offline. No other key can decrypt the secrets.\n\
             Keep the inventory and secrets.age, which the first `plan` creates, in git or a backup."
                .to_owned()
        }
        (None, None, None) => {
            "The first `plan` creates secrets.toml, which is not encrypted and must stay out of git.\n\
             Store a copy of that file and of the inventory offline."
                .to_owned()
        }
    };
    format!(
        "{advice}\nYou need these files to manage the cluster and read its backups if this machine is lost.\n"
    )
}

fn prompt_for_addresses(ui: &Ui) -> Result<Vec<String>, Failure> {
    let question = "IP addresses of the nodes, separated by spaces: ";
    let usage = |message: String| {
        Failure::new(Reason::Usage, message)
            .hint("example: hacluster init 192.168.15.101 192.168.15.102 192.168.15.103")
    };
    let answer = ui.prompt(question)?.ok_or_else(|| usage("no node addresses given".to_owned()))?;
    let words = answer.split([' ', ',']).filter(|word| !word.is_empty());
    let machines: Vec<String> = words.map(str::to_owned).collect();
    if machines.is_empty() { Err(usage("no node addresses given".to_owned())) } else { Ok(machines) }
}

/// Rejects duplicate addresses, and a single server with a witness or NAS, which has no quorum if either
/// machine fails.
fn check_addresses(machines: &[String], args: &InitArgs) -> Result<(), Failure> {
    let truenas = args.truenas.map(|address| address.to_string());
    let all: Vec<&String> = machines.iter().chain(&args.witness).chain(&args.nas).chain(&truenas).collect();
    for text in &all {
        if let Some((user, host)) = text.split_once('@') {
            let failure = Failure::new(Reason::Usage, format!("{text} includes a user"));
            return Err(failure.hint(format!("write {host}, and pass --user {user}")));
        }
        if text.chars().all(|c| c.is_ascii_digit() || "./".contains(c)) && text.parse::<Ipv4Addr>().is_err() {
            return Err(Failure::new(Reason::Usage, format!("invalid IPv4 address {text:?}")));
        }
    }
    if let Some(duplicate) = all.iter().enumerate().find(|(at, one)| all[..*at].contains(one)) {
        return Err(Failure::new(Reason::Usage, format!("address {} is listed twice", duplicate.1)));
    }
    if all.len() != 2 || machines.len() == 2 {
        return Ok(());
    }
    let failure = Failure::new(Reason::Usage, "two nodes cannot keep a quorum if one of them fails");
    Err(failure.hint("add a second server, or leave out --witness and --nas"))
}

/// Returns a draft of the inventory from the arguments alone, before any machine is probed.
fn initial_draft(file: &Path, args: &InitArgs, machines: &[String], services: Services) -> InventoryDraft {
    let node = |(at, text): (usize, &String)| Machine::at(&format!("node{}", at + 1), text);
    let named = |name: &str, text: &Option<String>| text.as_ref().map(|text| Machine::at(name, text));
    let dir = fs::canonicalize(parent_dir(file)).unwrap_or_default();
    let dir_name = dir.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let default_name = if is_valid_name(&dir_name) { dir_name } else { "home".to_owned() };
    InventoryDraft {
        cluster: args.name.clone().unwrap_or(default_name),
        user: None,
        ssh_config: None,
        subnet: Cidr::new(Ipv4Addr::UNSPECIFIED, 0),
        gateway: None,
        machines: machines.iter().enumerate().map(node).collect(),
        witness: named("witness", &args.witness),
        nas: named("nas", &args.nas),
        truenas: args.truenas,
        free_addresses: Vec::new(),
        services,
        has_other_services: false,
        has_public_address: false,
        postgres: *Major::default(),
        recipient: operator_key::usable_public_key(),
        recovery_recipient: args.recovery_recipient.clone(),
        found: None,
    }
}

fn is_valid_name(text: &str) -> bool {
    let letter = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    text.starts_with(|c: char| c.is_ascii_lowercase()) && text.chars().all(letter) && !text.ends_with('-')
}

/// Names the machines after their hostnames if all are valid, specific and unique. Returns a table
/// that describes the machines.
fn apply_hostnames(draft: &mut InventoryDraft, facts: &BTreeMap<String, Facts>) -> String {
    let usable_hostname = |machine: &Machine| {
        let name = facts.get(&machine.name)?.identity.hostname.split('.').next()?.to_lowercase();
        (is_valid_name(&name) && !GENERIC_HOSTNAMES.contains(&&*name)).then_some(name)
    };
    let probed = || draft.all().filter(|machine| facts.contains_key(&machine.name));
    let names: Option<Vec<String>> = probed().map(usable_hostname).collect();
    let names = names.filter(|names| names.iter().enumerate().all(|(at, name)| !names[..at].contains(name)));
    let mut rows = Vec::new();
    let all = draft.machines.iter_mut().chain(&mut draft.witness).chain(&mut draft.nas);
    for (at, machine) in all.filter(|machine| facts.contains_key(&machine.name)).enumerate() {
        let identity = facts.get(&machine.name).map_or_default(|facts| facts.identity.clone());
        if let Some(names) = &names {
            machine.name.clone_from(&names[at]);
        }
        let memory = crate::report::size::format_bytes(identity.memory_mib << 20);
        let cores = identity.cpus.to_string();
        rows.push(vec![
            machine.name.clone(),
            machine.address.to_string(),
            identity.os_display_name(),
            cores,
            memory,
        ]);
    }
    format_table(&["NODE", "ADDRESS", "SYSTEM", "CORES", "MEMORY"], &rows)
}

/// Creates the inventory and adds the secrets file to `.gitignore`. An inventory that was created
/// in the meantime is not overwritten.
fn write_inventory(file: &Path, text: &str) -> Result<(), Failure> {
    let failed = |path: &Path, error: std::io::Error| {
        Failure::new(Reason::Usage, format!("cannot write {}: {error}", path.display()))
    };
    let new = OpenOptions::new().write(true).create_new(true).open(file);
    new.and_then(|mut new| new.write_all(text.as_bytes())).map_err(|error| failed(file, error))?;
    let ignore = gitignore::beside(file);
    gitignore::add(&ignore, &["secrets.toml", "*.toml.old"]).map_err(|error| failed(&ignore, error))
}
