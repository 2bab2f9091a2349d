//! Preflight probes for hosts on which the plan installs packages or starts services.
//!
//! The package, port and data directory checks share one read-only probe per host.

use std::collections::{BTreeMap, BTreeSet};

use super::world::World;
use super::{data_folders, package_trial, ports_taken};
use crate::exec::{Gathered, probe_all};
use crate::facts::Needs;
use crate::inventory::Host;
use crate::plan::{Assessment, Observed};
use crate::resource::{Change, Kind};
use crate::transport::Prober;

/// The services and packages that the plan starts or installs on one host.
#[derive(Debug, Default)]
struct Begins<'a> {
    /// The playbooks whose units will be started.
    starts: BTreeSet<&'a str>,
    /// The packages that will be installed or upgraded.
    packages: Vec<&'a str>,
}

/// Runs the probes and returns a message for each problem that blocks the apply.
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
