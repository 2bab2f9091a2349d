//! Owns `init`: from addresses to a first inventory. Must not know what its text says.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::net::Ipv4Addr;
use std::path::Path;

use serde_json::json;

use super::world::World;
use super::{hosts, look, own_key};
use crate::cli::{Globals, InitArgs};
use crate::error::{Exit, Failure, Reason};
use crate::facts::Facts;
use crate::inventory::{Cidr, Machine, Major, Sketch};
use crate::replace::folder_of;
use crate::report::table::aligned;
use crate::report::ui::Ui;

/// What git must not see beside an inventory.
const IGNORED: &str = "secrets.toml\n";
/// Names that say nothing of a machine.
const NAMELESS: [&str; 4] = ["localhost", "debian", "ubuntu", "raspberrypi"];

pub(super) fn run(ui: &Ui, globals: &Globals, args: &InitArgs) -> Result<Exit, Failure> {
    let file = &globals.file;
    if file.exists() {
        let failure = Failure::new(Reason::Usage, format!("{} is there already", file.display()));
        return Err(
            failure.hint("`hacluster node add` adds a machine to it; `--file FILE` writes another one")
        );
    }
    let machines = if args.machines.is_empty() { ask(ui)? } else { args.machines.clone() };
    enough(&machines, args)?;
    let mut sketch = first(file, args, &machines);
    let world = World::sketched(globals, &sketch)?;
    let names = sketch.all().map(|machine| machine.name.clone()).collect();
    if hosts::trust(ui, &world, &crate::cli::TrustArgs { nodes: names, ..args.trust() })? != Exit::Clean {
        let message = "not every machine answers: nothing was written";
        return Err(Failure::new(Reason::Unreachable, message));
    }
    let facts = look::at(ui, &world, &mut sketch)?;
    let table = rename(&mut sketch, &facts);
    if let (Some(found), None) = (&sketch.found, &args.name) {
        sketch.cluster = Some(found.scope.clone()).filter(|name| is_name(name)).unwrap_or(sketch.cluster);
    }
    sketch.read()?;
    write(file, &sketch.text())?;
    ui.json(&json!({ "type": "inventory", "file": file }))?;
    ui.say(&format!("\n{table}\n"))?;
    let next = match &sketch.found {
        Some(found) => format!(
            "They run the Patroni cluster {} already.\n\
             Next: `hacluster adopt`. It takes that over, and PostgreSQL goes on meanwhile.\n",
            found.scope
        ),
        None => "Next: `hacluster plan`, then `hacluster apply`.\n".to_owned(),
    };
    ui.done(&format!("{} describes them. Read it, and change what you like.\n{next}", file.display()))?;
    Ok(Exit::Clean)
}

fn ask(ui: &Ui) -> Result<Vec<Ipv4Addr>, Failure> {
    let question = "Addresses of your machines, with spaces between them: ";
    let usage = |message: String| {
        Failure::new(Reason::Usage, message)
            .hint("hacluster init 192.168.15.101 192.168.15.102 192.168.15.103")
    };
    let said = ui.ask(question)?.ok_or_else(|| usage("no machine is named".to_owned()))?;
    let words = said.split([' ', ',']).filter(|word| !word.is_empty());
    let machines = words.map(|word| word.parse().map_err(|_| usage(format!("{word:?} is no IPv4 address"))));
    let machines: Vec<Ipv4Addr> = machines.collect::<Result<_, _>>()?;
    if machines.is_empty() { Err(usage("no machine is named".to_owned())) } else { Ok(machines) }
}

/// Two machines cannot tell which of them is cut off.
fn enough(machines: &[Ipv4Addr], args: &InitArgs) -> Result<(), Failure> {
    let all: Vec<&Ipv4Addr> = machines.iter().chain(&args.witness).chain(&args.nas).collect();
    if let Some(twice) = all.iter().enumerate().find(|(at, one)| all[..*at].contains(one)) {
        return Err(Failure::new(Reason::Usage, format!("{} is named twice", twice.1)));
    }
    if all.len() != 2 {
        return Ok(());
    }
    let failure = Failure::new(Reason::Usage, "two machines cannot decide which of them is cut off");
    Err(failure.hint("a third one decides. It may be small and needs no data: --witness ADDRESS"))
}

/// What is known before anybody was asked.
fn first(file: &Path, args: &InitArgs, machines: &[Ipv4Addr]) -> Sketch {
    let node =
        |(at, address): (usize, &Ipv4Addr)| Machine { name: format!("node{}", at + 1), address: *address };
    let named = |name: &str, address: Option<Ipv4Addr>| {
        address.map(|address| Machine { name: name.to_owned(), address })
    };
    let folder = fs::canonicalize(folder_of(file)).unwrap_or_default();
    let folder = folder.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let folder = if is_name(&folder) { folder } else { "home".to_owned() };
    Sketch {
        cluster: args.name.clone().unwrap_or(folder),
        user: args.user.clone(),
        subnet: Cidr::new(Ipv4Addr::UNSPECIFIED, 0),
        gateway: None,
        machines: machines.iter().enumerate().map(node).collect(),
        witness: named("witness", args.witness),
        nas: named("nas", args.nas),
        vip: None,
        postgres: *Major::default(),
        recipient: own_key::ready(),
        found: None,
    }
}

fn is_name(text: &str) -> bool {
    let letter = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    text.starts_with(|c: char| c.is_ascii_lowercase()) && text.chars().all(letter) && !text.ends_with('-')
}

/// Machines keep the names they have, where those tell them apart. What they are, as a table.
fn rename(sketch: &mut Sketch, facts: &BTreeMap<String, Facts>) -> String {
    let own = |machine: &Machine| {
        let name = facts.get(&machine.name)?.identity.hostname.split('.').next()?.to_lowercase();
        (is_name(&name) && !NAMELESS.contains(&&*name)).then_some(name)
    };
    let names: Option<Vec<String>> = sketch.all().map(own).collect();
    let names = names.filter(|names| names.iter().enumerate().all(|(at, name)| !names[..at].contains(name)));
    let mut rows = Vec::new();
    let all = sketch.machines.iter_mut().chain(&mut sketch.witness).chain(&mut sketch.nas);
    for (at, machine) in all.enumerate() {
        let identity = facts.get(&machine.name).map(|facts| facts.identity.clone()).unwrap_or_default();
        if let Some(names) = &names {
            machine.name.clone_from(&names[at]);
        }
        let memory = crate::report::size::bytes(identity.memory_mib << 20);
        let cores = identity.cpus.to_string();
        rows.push(vec![
            machine.name.clone(),
            machine.address.to_string(),
            identity.system_name(),
            cores,
            memory,
        ]);
    }
    aligned(&["MACHINE", "ADDRESS", "SYSTEM", "CORES", "MEMORY"], &rows)
}

/// Somebody may have written one meanwhile: that one stays.
fn write(file: &Path, text: &str) -> Result<(), Failure> {
    let failed = |path: &Path, error: std::io::Error| {
        Failure::new(Reason::Usage, format!("{} cannot be written: {error}", path.display()))
    };
    let new = OpenOptions::new().write(true).create_new(true).open(file);
    new.and_then(|mut new| new.write_all(text.as_bytes())).map_err(|error| failed(file, error))?;
    let ignore = file.with_file_name(".gitignore");
    let there = fs::read_to_string(&ignore).unwrap_or_default();
    if there.lines().any(|line| line == IGNORED.trim_end()) {
        return Ok(());
    }
    let newline = if there.is_empty() || there.ends_with('\n') { "" } else { "\n" };
    fs::write(&ignore, format!("{there}{newline}{IGNORED}*.toml.old\n"))
        .map_err(|error| failed(&ignore, error))
}
