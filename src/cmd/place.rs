//! Links runtime failures to the inventory and playbook lines that caused them.

use std::collections::BTreeMap;

use super::reads::named_values;
use super::world::World;
use crate::error::Failure;
use crate::exec::Summary;
use crate::inventory::Host;
use crate::plan::{Unreachable, UnreachableKind};
use crate::report::problems::{line_of, quote_of};

/// The maximum number of inventory lines quoted for one failed step.
const NAMED: usize = 3;

/// Attaches to each unreachable host the inventory lines used to connect to it.
pub(super) fn away(world: &World, hosts: &mut BTreeMap<String, Unreachable>) {
    for (host, away) in hosts {
        for line in lines(world, host, away.kind) {
            away.why = format!("{}\n{line}", away.why);
        }
        if away.kind == UnreachableKind::Silent && is_made(world, host) {
            away.why.push_str("\nthis node runs on TrueNAS; run `hacluster apply` to create or start it");
        }
    }
}

/// Returns whether `host` is the machine that hacluster creates on TrueNAS.
fn is_made(world: &World, host: &str) -> bool {
    world.hosts.iter().any(Host::carries)
        && world.hosts.iter().any(|known| known.is_nas && known.name == host)
}

/// Returns the quoted inventory lines that are relevant to a connection failure of this kind.
pub(super) fn lines(world: &World, host: &str, kind: UnreachableKind) -> Vec<String> {
    let jumps = |known: &Host| known.ssh_jump.iter().any(|jump| jump.to_string() == host);
    // A name that is not a host may be a jump host.
    let behind = || Some((world.hosts.iter().position(jumps)?, UnreachableKind::Behind));
    let own = world.hosts.iter().position(|known| known.name == host).map(|index| (index, kind));
    let Some((index, kind)) = own.or_else(behind) else { return Vec::new() };
    let known = &world.hosts[index];
    let (table, address) = (&known.path, if known.carries() { "runs_on" } else { "address" });
    let written = |key: &str| {
        let own = world.inventory.written(&format!("{table}.{key}"));
        own.or_else(|| world.inventory.written(&format!("ssh.{key}")))
    };
    let keys: &[&str] = match kind {
        UnreachableKind::Silent
        | UnreachableKind::NoRoute
        | UnreachableKind::Untrusted
        | UnreachableKind::Unreadable => &[address],
        UnreachableKind::Behind => &["jump"],
        UnreachableKind::NoRoot => &["user"],
        UnreachableKind::Refused => &["user", "key"],
    };
    let mut places: Vec<_> = keys.iter().filter_map(|key| written(key)).collect();
    if places.is_empty() {
        places.extend(written(address));
    }
    places.iter().map(quote_of).collect()
}

/// Adds the inventory lines used to connect to `host` as hints.
pub(super) fn of_host(world: &World, failure: Failure, host: &str, kind: UnreachableKind) -> Failure {
    lines(world, host, kind).into_iter().fold(failure, Failure::hint)
}

/// Adds the inventory line that sets `key` as a hint, if there is one.
pub(super) fn hint(world: &World, failure: Failure, key: &str) -> Failure {
    match world.inventory.written(key) {
        Some(place) => failure.hint(quote_of(&place)),
        None => failure,
    }
}

/// Appends to each failed step's error its location in the playbook and the inventory lines that it
/// reads.
pub(super) fn failed(world: &World, summary: &mut Summary) {
    let flat = world.flat_inventory();
    // Packages in one apt transaction fail together, so no single step is to blame.
    let all = summary.failed.clone();
    let package = |id: &str| id.contains("/package:");
    let together = |id: &str, why: &str| {
        package(id) && all.iter().filter(|(other, same)| package(other) && same == why).count() > 1
    };
    for (id, why) in &mut summary.failed {
        if together(id, why) {
            continue;
        }
        let Some(index) = world.resources.iter().position(|resource| resource.id == *id) else { continue };
        let step = &world.resources[index].place;
        let mut places: Vec<String> = named_values(world, index, &flat)
            .iter()
            .filter_map(|key| world.inventory.written(key))
            .map(|place| quote_of(&place))
            .collect();
        places.dedup();
        places.truncate(NAMED);
        places.insert(0, format!("{}: the step is defined here", line_of(step)));
        *why = format!("{}\n{}", why.trim_end(), places.join("\n"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load;

    fn lab() -> World {
        load(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab.toml").into())
    }

    #[test]
    fn a_host_that_is_away_names_its_own_lines() {
        let world = lab();
        let told = |host: &str, kind| -> Vec<String> {
            let end = |line: &String| line.rsplit_once(".toml:").map_or("", |(_, end)| end).to_owned();
            lines(&world, host, kind).iter().map(end).collect()
        };
        assert_eq!(told("node2", UnreachableKind::Silent), [r#"24: address = "192.168.15.102""#]);
        assert_eq!(told("nas", UnreachableKind::NoRoot), [r#"13: user        = "root""#]);
        let key = r#"15: key         = "~/.cache/hacluster-lab/id_ed25519""#;
        assert_eq!(told("nas", UnreachableKind::Refused), [r#"13: user        = "root""#, key]);
        assert_eq!(
            told("node1", UnreachableKind::Behind),
            [r#"20: address = "192.168.15.101""#],
            "no jump is written"
        );
        assert_eq!(told("stranger", UnreachableKind::Silent), Vec::<String>::new());
    }

    #[test]
    fn a_failed_step_names_its_playbook_and_what_it_is_made_of() {
        let world = lab();
        let made = |id: &str| {
            let mut summary =
                Summary { failed: vec![(id.to_owned(), "no".to_owned())], ..Summary::default() };
            failed(&world, &mut summary);
            summary.failed[0].1.clone()
        };
        let said = made("node1/file:/etc/patroni/config.yml");
        assert!(said.starts_with("no\nbuilt-in playbooks/patroni.toml:"), "{said}");
        assert!(said.contains("lab.toml:") && said.lines().count() <= 2 + NAMED, "{said}");
        assert_eq!(made("cluster/gate:etcd"), "no");
    }
}
