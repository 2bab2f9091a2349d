//! Whether each member could serve as the primary, and whether a failover is possible at all.

use serde_json::json;

use super::new_client;
use crate::base::printed_command::HACLUSTER;
use crate::base::quorum::majority;
use crate::component::pgbackrest::status::access;
use crate::component::{keepalived, pgbouncer};
use crate::facts::{Health, View};
use crate::plan::ObservedState;
use crate::project::cluster::Cluster;
use crate::report::section::{LineSeverity, StatusContext, StatusSection};

type MemberCheck = fn(&StatusContext<'_>, &str) -> Option<String>;

const CHECKS: [MemberCheck; 4] = [
    keepalived::status::interface_problem,
    pgbouncer::status::problem,
    access::problem,
    new_client::member_problem,
];
/// The services that a primary needs beside Patroni, where they are installed.
const UNITS: [&str; 4] =
    ["keepalived.service", "hacluster-checker.service", "pgbouncer.service", "pgbackrest.service"];

/// Returns the result of each check on `host`, in the same order for all hosts.
fn faults(cluster: &StatusContext<'_>, host: &str) -> Vec<Option<String>> {
    let stopped = |name: &str| {
        let unit = cluster.facts.get(host)?.units.get(name)?.present()?;
        (unit.load != "not-found" && !matches!(&*unit.active, "active" | "reloading"))
            .then(|| format!("{name} on {host} is {}; run `{HACLUSTER} apply`", unit.active))
    };
    UNITS.into_iter().map(stopped).chain(CHECKS.iter().map(|check| check(cluster, host))).collect()
}

/// Returns a fault of `candidate` that `primary` does not have, and that a switchover would therefore expose.
fn obstacle(cluster: &StatusContext<'_>, primary: &str, candidate: &str) -> Option<String> {
    let mut pairs = faults(cluster, candidate).into_iter().zip(faults(cluster, primary));
    pairs.find_map(|(fault, shared)| fault.filter(|_| shared.is_none()))
}

/// Returns the view from which a switchover is planned, so that it avoids the members that could not serve clients.
pub(crate) fn view_with_obstacles(cluster: &Cluster, observed: &ObservedState) -> View {
    let (inventory, hosts, mut view) = (&cluster.inventory, &cluster.hosts, observed.view.clone());
    let context =
        StatusContext { inventory, hosts, routers: &[], view: &observed.view, facts: &observed.facts };
    if let Some(primary) = observed.view.services.patroni.leader_host() {
        let found = hosts
            .iter()
            .filter_map(|host| Some((host.name.clone(), obstacle(&context, primary, &host.name)?)));
        view.services.patroni.obstacles = found.collect();
    }
    view
}

/// Returns the fault that would keep Patroni from replacing the primary. `explain faults` shows the limits of a layout.
fn failover_blocker(cluster: &StatusContext<'_>) -> Option<String> {
    let (etcd, patroni) = (&cluster.view.services.etcd, &cluster.view.services.patroni);
    cluster.hosts_with_role("patroni").nth(1)?;
    if let Some(alarm) = etcd.alarms.first() {
        return Some(format!("etcd has the alarm {alarm}"));
    }
    if patroni.config.as_ref().is_some_and(|config| config["pause"] == true) {
        return Some("Patroni is paused".to_owned());
    }
    let [primary] = patroni.primary_hosts()[..] else { return None };
    let all = etcd.tally(&etcd.members);
    let others = etcd.tally(
        etcd.members.iter().filter(|row| etcd.hosts.get(&row.name).is_none_or(|host| host != primary)),
    );
    if others.healthy + others.unknown < majority(all.total).min(others.total) {
        return Some(format!("etcd has no quorum without {primary}"));
    }
    let candidates =
        cluster.hosts_with_role("patroni").filter(|host| host.name != primary && host.failover_priority > 0);
    let mut health = candidates.map(|host| patroni.member_health(&host.name).health).peekable();
    (health.peek().is_some() && health.all(|one| one == Health::Unhealthy))
        .then(|| "no replica that may be promoted is streaming".to_owned())
}

pub(super) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let mut section = StatusSection::default();
    for host in cluster.hosts {
        section.findings.problems.extend(CHECKS.iter().filter_map(|check| check(cluster, &host.name)));
    }
    for (subject, slow) in [
        ("PgBouncer", cluster.hosts_with_timeout(pgbouncer::status::PROGRAM)),
        ("the backup repository", access::unexplained_timeouts(cluster)),
    ] {
        section.findings.unknown.extend(
            (!slow.is_empty()).then(|| format!("the query of {subject} on {} timed out", slow.join(", "))),
        );
    }
    let blocker = failover_blocker(cluster);
    section
        .lines
        .extend(blocker.iter().map(|why| ("failover", format!("impossible: {why}"), LineSeverity::Critical)));
    section.values.insert("failover_blocker", json!(blocker));
    section
}
