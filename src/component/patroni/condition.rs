//! Finds the Patroni cluster's problems for `status`, and the parts of its state that could not be
//! determined.

use super::member_log;
use super::synchronous::SynchronousSettings;
use crate::base::printed_command::HACLUSTER;
use crate::facts::Health;
use crate::facts::services::patroni::is_leader;
use crate::inventory::Host;
use crate::report::section::{HealthFindings, StatusContext};

pub(super) fn condition(cluster: &StatusContext<'_>) -> HealthFindings {
    let patroni = &cluster.view.services.patroni;
    let mut problems = HealthFindings::default();
    if !patroni.is_formed {
        let (health, message) = if cluster.has_unreachable_host("patroni") {
            (Health::Unknown, "cannot determine whether PostgreSQL is bootstrapped")
        } else {
            (Health::Unhealthy, "PostgreSQL is not bootstrapped")
        };
        problems.add(health, message.to_owned());
        return problems;
    }
    if patroni.lock_holder().is_none() && !patroni.members.is_empty() {
        problems.problems.push("Patroni has no leader".to_owned());
    }
    if patroni.config.as_ref().is_some_and(|config| config["pause"] == true) {
        problems.problems.push(format!(
            "Patroni is paused: automatic failover is disabled; run `{HACLUSTER} maintenance off`"
        ));
    }
    problems
        .problems
        .extend(SynchronousSettings::from_view(patroni).and_then(|settings| settings.shortage(patroni)));
    problems.problems.extend(member_log::hook_problems(cluster));
    for (name, _) in patroni.statuses.iter().filter(|(_, status)| status["xlog"]["paused"] == true) {
        problems.problems.push(format!(
            "WAL replay is paused on {name}; run `{HACLUSTER} exec --on {name} -- runuser -u postgres -- psql -p {} -c 'select pg_wal_replay_resume()'`",
            cluster.inventory.postgres.port
        ));
    }
    let foreign =
        patroni.members.iter().filter(|row| !cluster.hosts.iter().any(|host| host.name == row.name));
    for row in foreign {
        problems
            .problems
            .push(format!("{} ({}) is a Patroni member but is not in the inventory", row.name, row.host));
    }
    cluster.hosts_with_role("patroni").for_each(|host| add_member_condition(&mut problems, host, cluster));
    problems
}

/// Returns whether PostgreSQL is known not to accept writes.
pub(super) fn is_down(cluster: &StatusContext<'_>) -> bool {
    let patroni = &cluster.view.services.patroni;
    if !patroni.is_formed {
        return !cluster.has_unreachable_host("patroni");
    }
    let mut hosts = cluster.hosts_with_role("patroni").map(|host| host.name.as_str());
    let runs_primary =
        |host| patroni.status_of(host).is_some_and(|own| is_leader(own) && own["state"] == "running");
    if hosts.clone().any(runs_primary) {
        return SynchronousSettings::from_view(patroni)
            .is_some_and(|settings| settings.blocks_commits(patroni));
    }
    let is_known = |host: &str| patroni.member_health(host).health != Health::Unknown;
    match patroni.lock_holder() {
        Some(row) => patroni.member_health(patroni.host_of(&row.name)).health == Health::Unhealthy,
        None => !patroni.members.is_empty() || hosts.all(is_known),
    }
}

fn add_member_condition(found: &mut HealthFindings, host: &Host, cluster: &StatusContext<'_>) {
    let (patroni, name) = (&cluster.view.services.patroni, &host.name);
    let known = patroni.member_health(name);
    let cause = member_log::explanation(cluster, name);
    let held_lock = patroni.lock_holder().filter(|row| patroni.host_of(&row.name) == name);
    let timeline = |host: &str| patroni.status_of(host).and_then(|status| status["timeline"].as_u64());
    let leader_timeline = patroni.lock_holder().and_then(|row| timeline(patroni.host_of(&row.name)));
    let Some(row) = patroni.members.iter().find(|row| patroni.host_of(&row.name) == name) else {
        if patroni.members.is_empty() {
            return found.add(known.health, format!("the health of PostgreSQL on {name} is unknown"));
        }
        return found.problems.push(format!("{name} is not a member of the Patroni cluster{cause}"));
    };
    let source = known.reported_by.map_or_default(|by| format!(" (reported by {by})"));
    match (known.health, patroni.status_of(name)) {
        (Health::Healthy, _) if leader_timeline.is_some() && timeline(name) != leader_timeline => {
            found.problems.push(format!("{name} is not on the primary's timeline{source}"));
        }
        (Health::Unhealthy, Some(status)) if status["state"] == "running" && held_lock.is_none() => {
            found.problems.push(format!("PostgreSQL on {name} is running but not streaming{source}{cause}"));
        }
        (Health::Unhealthy, Some(status)) if status["state"] == "running" => {
            found
                .problems
                .push(format!("{name} holds the leader lock but is not running as primary{source}"));
        }
        (Health::Unhealthy, Some(status)) => {
            let state = status["state"].as_str().unwrap_or("unknown");
            found.problems.push(format!("PostgreSQL on {name} is in state {state:?}{source}{cause}"));
        }
        (Health::Unhealthy, None) => {
            let observer = known.reported_by.map_or_default(|by| format!(" to {by}"));
            let leader = held_lock.map(|_| format!(": it was the leader {}", patroni.describe_lock_age()));
            let stopped = (row.state == "stopped").then(|| ": it was stopped".to_owned());
            let detail = leader.or(stopped).unwrap_or_default();
            found.problems.push(format!("Patroni on {name} is not responding{observer}{detail}"));
        }
        (health, _) => found.add(health, format!("the health of PostgreSQL on {name} is unknown")),
    }
}
