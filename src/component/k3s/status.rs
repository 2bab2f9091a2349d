//! The K3s section of `status`: servers, votes and problems.

mod nodes;
mod snapshots;

use serde_json::{Value, json};

use crate::component::etcd::status::{Votes, whole, word};
use crate::component::k3s::facts::kubernetes::{NODES, SNAPSHOTS};
use crate::component::k3s::group::K3S;
use crate::facts::{Health, Known, Needs};
use crate::inventory::{Host, Inventory};
use crate::report::section::{Cluster, Condition, Section, Tone};

/// Adds the node and snapshot queries, which the steps do not request.
pub(crate) fn ask(inventory: &Inventory, needs: &mut Needs) {
    if let Some(k3s) = &mut needs.services.k3s {
        k3s.more.push(NODES);
        k3s.more.extend(inventory.s3.enabled.on().then_some(SNAPSHOTS));
    }
}

pub(crate) fn section(cluster: &Cluster<'_>) -> Section {
    let k3s = &cluster.view.services.k3s;
    let planned = cluster.with("k3s").count();
    if planned == 0 {
        return Section::default();
    }
    let mut section = Section { columns: &[("K3S", "k3s")], ..Section::default() };
    for host in cluster.hosts {
        let (known, cell) = if host.has("k3s") {
            (k3s.known(&host.name), word(k3s, &host.name))
        } else if host.has("k3s_agent") {
            let health = nodes::health(cluster, host);
            (Known { health, by: None }, nodes::word(health))
        } else {
            (Known { health: Health::Well, by: None }, "")
        };
        section.member(&host.name, &known);
        section.cells.insert(host.name.clone(), vec![Value::from(cell)]);
    }
    let votes = Votes::new(planned, k3s);
    let tone = if votes.margin <= 0 { Tone::Warning } else { Tone::Calm };
    section.lines.push(("K3s servers", votes.words(), tone));
    section.values = [("k3s_votes", json!(votes))].into();
    section.condition = condition(cluster);
    if k3s.formed {
        nodes::tell(cluster, &mut section);
        snapshots::tell(cluster, &mut section);
    }
    section
}

fn condition(cluster: &Cluster<'_>) -> Condition {
    let k3s = &cluster.view.services.k3s;
    let address = |host: &Host| format!("https://{}:2380", host.address);
    let named = cluster.with("k3s").map(|host| (host.name.as_str(), address(host)));
    let mut found = whole(cluster, &K3S, &named.collect::<Vec<_>>());
    if !k3s.formed {
        return found;
    }
    let sentence = |host: &Host| {
        let (name, health) = (&host.name, k3s.known(&host.name).health);
        match health {
            _ if !k3s.members.is_empty() && !k3s.members.iter().any(|row| row.name == *name) => {
                (Health::Broken, format!("K3s on {name} has not joined"))
            }
            // The node report already covers this server.
            Health::Unknown if nodes::lost(cluster, host) => (Health::Well, String::new()),
            Health::Unknown => (health, format!("the health of K3s on {name} is unknown")),
            _ => (health, format!("K3s on {name} is not ready")),
        }
    };
    for host in cluster.with("k3s") {
        let (health, said) = sentence(host);
        found.add(health, said);
    }
    found
}
