//! Owns what hosts are asked only where something begins there: all of it in one question.
//! Holds probers only. Must not judge the answers.

use std::collections::{BTreeMap, BTreeSet};

use super::world::World;
use super::{data_folders, package_trial, ports_taken};
use crate::exec::{Gathered, probe_all};
use crate::facts::Needs;
use crate::inventory::Host;
use crate::plan::{Assessment, Observed};
use crate::resource::{Change, Kind};
use crate::transport::Prober;

/// What begins on one host.
#[derive(Debug, Default)]
struct Begins<'a> {
    /// Playbooks whose units start.
    starts: BTreeSet<&'a str>,
    /// Packages that come.
    packages: Vec<&'a str>,
}

/// What stands against it, a sentence each.
pub(super) async fn look<'a>(
    world: &'a World,
    observed: &Observed,
    chosen: impl Iterator<Item = &'a Assessment>,
    reached: &Gathered<Prober>,
) -> Vec<String> {
    let begins = begins(world, chosen);
    let folders = |host: &str| data_folders::new(world, observed, host);
    let ask = |host: &Host| {
        let (begins, mut needs) = (begins.get(&*host.name)?, Needs::default());
        if !begins.packages.is_empty() {
            needs.asks.insert(package_trial::question(&begins.packages));
        }
        if !ports_taken::needed(world, host, &begins.starts).is_empty() {
            needs.asks.insert(ports_taken::ASK.to_owned());
        }
        if !begins.starts.is_empty() {
            needs.asks.extend(data_folders::question(&folders(&host.name)));
        }
        (!needs.asks.is_empty()).then(|| (host.name.clone(), needs))
    };
    let probed = probe_all(&reached.ok, &world.hosts.iter().filter_map(ask).collect(), &()).await.ok;
    let mut against = Vec::new();
    for host in &world.hosts {
        let name = host.name.as_str();
        let (Some(begins), Some(facts)) = (begins.get(name), probed.get(name)) else { continue };
        against.extend(package_trial::against(name, &begins.packages, facts));
        against.extend(data_folders::against(name, &folders(name), facts));
        against.extend(ports_taken::taken(world, host, &begins.starts, facts));
    }
    against
}

fn begins<'a>(
    world: &'a World,
    chosen: impl Iterator<Item = &'a Assessment>,
) -> BTreeMap<&'a str, Begins<'a>> {
    let mut begins: BTreeMap<&str, Begins<'_>> = BTreeMap::new();
    for one in chosen {
        match &one.kind {
            Kind::Unit(_) if one.change.to("state") == Some("active") => {
                let here = begins.entry(&one.host).or_default();
                here.starts.insert(&world.resources[one.index].playbook);
            }
            Kind::Package(package) if matches!(one.change, Change::Create(_) | Change::Update(_)) => {
                begins.entry(&one.host).or_default().packages.push(&package.name);
            }
            _ => {}
        }
    }
    begins
}
