//! Finds the problems and unknowns of the Patroni cluster for `status`.

use super::promotion_hook;
use super::synchronous::SynchronousSettings;
use crate::facts::{Health, Known};
use crate::inventory::Host;
use crate::report::section::{Cluster, Condition};

/// Returns a suffix such as ` (node2 says so)` if the health comes from a peer probe.
fn source(known: &Known<'_>) -> String {
    known.by.map(|by| format!(" (reported by {by})")).unwrap_or_default()
}

pub(super) fn condition(cluster: &Cluster<'_>) -> Condition {
    let patroni = &cluster.view.services.patroni;
    let mut found = Condition::default();
    if !patroni.formed {
        let (health, said) = if cluster.misses("patroni") {
            (Health::Unknown, "cannot determine whether PostgreSQL is bootstrapped")
        } else {
            (Health::Broken, "PostgreSQL is not bootstrapped")
        };
        found.add(health, said.to_owned());
        return found;
    }
    if patroni.locked().is_none() && !patroni.members.is_empty() {
        found.wrong.push("Patroni has no leader".to_owned());
    }
    if patroni.config.as_ref().is_some_and(|config| config["pause"] == true) {
        found.wrong.push("Patroni is paused: automatic failover is disabled".to_owned());
    }
    found.wrong.extend(SynchronousSettings::of(patroni).and_then(|settings| settings.shortage(patroni)));
    found.wrong.extend(promotion_hook::problems(cluster));
    let foreign =
        patroni.members.iter().filter(|row| !cluster.hosts.iter().any(|host| host.name == row.name));
    for row in foreign {
        found.wrong.push(format!("{} ({}) is a Patroni member but is not in the inventory", row.name, row.host));
    }
    cluster.with("patroni").for_each(|host| member(&mut found, host, cluster));
    found
}

fn member(found: &mut Condition, host: &Host, cluster: &Cluster<'_>) {
    let (patroni, name) = (&cluster.view.services.patroni, &host.name);
    let known = patroni.known(name);
    let leads = patroni.locked().filter(|row| patroni.host(&row.name) == name);
    let timeline = |host: &str| patroni.word(host).and_then(|own| own["timeline"].as_u64());
    let first = patroni.locked().and_then(|row| timeline(patroni.host(&row.name)));
    let Some(row) = patroni.members.iter().find(|row| patroni.host(&row.name) == name) else {
        if patroni.members.is_empty() {
            found.add(known.health, format!("the health of PostgreSQL on {name} is unknown"));
        } else {
            found.wrong.push(format!("{name} is not a member of the Patroni cluster"));
        }
        return;
    };
    match (known.health, patroni.word(name)) {
        (Health::Well, _) if first.is_some() && timeline(name) != first => {
            found.wrong.push(format!("{name} is not on the primary's timeline{}", source(&known)));
        }
        (Health::Broken, Some(own)) if own["state"] == "running" && leads.is_none() => {
            found.wrong.push(format!("PostgreSQL on {name} is running but not streaming{}", source(&known)));
        }
        (Health::Broken, Some(own)) if own["state"] == "running" => {
            found.wrong.push(format!(
                "{name} holds the leader lock but is not running as primary{}",
                source(&known)
            ));
        }
        (Health::Broken, Some(own)) => {
            let state = own["state"].as_str().unwrap_or("unknown");
            found.wrong.push(format!("PostgreSQL on {name} is in state {state:?}{}", source(&known)));
        }
        (Health::Broken, None) => {
            let whom = known.by.map(|by| format!(" to {by}")).unwrap_or_default();
            let leader = leads.map(|_| format!(": it was the leader {}", patroni.ago()));
            let stopped = (row.state == "stopped").then(|| ": it was stopped".to_owned());
            let more = leader.or(stopped).unwrap_or_default();
            found.wrong.push(format!("Patroni on {name} is not responding{whom}{more}"));
        }
        (health, _) => found.add(health, format!("the health of PostgreSQL on {name} is unknown")),
    }
}
