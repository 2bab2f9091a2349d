//! Tests of plans with package updates: which services restart, in which order, and with what
//! effect on availability.

use std::collections::BTreeMap;

use serde_json::json;

use super::TestModel;
use super::plans::{observe_empty_hosts, plan};
use crate::facts::services::patroni::PatroniRow;
use crate::facts::services::postgres::{ExtensionFact, PostgresFacts, ServerRole};
use crate::facts::{Fact, Facts, PackageFact, UnitFact};
use crate::plan::{ObservedState, Plan};
use crate::playbook;
use crate::playbook::group::GroupId;
use crate::playbook::resource::{Change, Kind, PendingAction};

const HOSTS: [&str; 4] = ["node1", "node2", "node3", "nas"];
const NOW: u64 = 1_790_000_000;

/// Returns the lab's test cluster with the given version pins appended to its inventory.
fn model_with_pins(pins: &str) -> TestModel {
    let text = format!("{}{pins}", include_str!("../../../inventories/lab.toml"));
    TestModel::new(&text, &playbook::built_in().unwrap(), None)
}

/// Returns the observations of a formed cluster whose Patroni leader is `node1`.
fn observe_formed_cluster(cluster: &TestModel) -> ObservedState {
    let mut observed = observe_empty_hosts(cluster);
    super::simulation::set_group_formed(&mut observed.view, cluster, GroupId::ETCD, "node3");
    observed.view.services.patroni.is_formed = true;
    for host in HOSTS {
        let leads = host == "node1";
        let (role, state) = if leads { ("leader", "running") } else { ("replica", "streaming") };
        observed.view.services.patroni.members.push(PatroniRow {
            name: host.into(),
            role: role.into(),
            state: state.into(),
            lag: Some(0),
            ..PatroniRow::default()
        });
        let role = if leads { "primary" } else { "replica" };
        let own = json!({
            "state": "running", "role": role, "timeline": 1, "replication_state": "streaming",
            "postmaster_start_time": "2026-09-21 14:00:00+00:00", "patroni": { "name": host },
            "tags": { "noloadbalance": host == "nas", "failover_priority": if host == "nas" { 1 } else { 100 } },
        });
        observed.view.services.patroni.statuses.insert(host.into(), own.clone());
        mark_running(observed.facts.get_mut(host).unwrap(), own);
    }
    add_live_settings(cluster, &mut observed);
    observed
}

/// Adds the facts that show each service running with its desired settings.
fn add_live_settings(cluster: &TestModel, observed: &mut ObservedState) {
    for resource in &cluster.resources {
        let Some(facts) = resource.host().and_then(|host| observed.facts.get_mut(host)) else { continue };
        let kind = resource.resolve(&cluster.renderer, Some(&cluster.secrets), facts, NOW).unwrap();
        let Kind::Unit(unit) = kind else { continue };
        for live in &unit.live {
            let lines: Vec<String> = live.desired_lines().into_iter().collect();
            facts.query_outputs.insert(live.script(), Fact::Present(lines.join("\n")));
        }
    }
}

/// Marks all packages as installed, and all units as started after the installation.
fn mark_running(facts: &mut Facts, own: serde_json::Value) {
    facts.identity.time = NOW;
    for fact in facts.packages.values_mut() {
        let package =
            PackageFact { version: "1.0".into(), status: "ii".into(), unpacked_at: Some(NOW - 9000) };
        *fact = Fact::Present(package);
    }
    for fact in facts.units.values_mut() {
        let (active, file_state, load) = ("active".into(), "enabled".into(), "loaded".into());
        *fact = Fact::Present(UnitFact {
            load,
            active,
            file_state,
            started_at: Some(NOW - 900),
            ..UnitFact::default()
        });
    }
    if let Some(Fact::Present(patroni)) = &mut facts.services.patroni {
        patroni.member = Some(own);
    }
}

/// Counts the resources that a package update would restart. The keys are resource ids without the
/// host prefix.
fn restarts(plan: &Plan) -> BTreeMap<String, usize> {
    let mut found = BTreeMap::new();
    let update = |pending: PendingAction<'_>| pending.updated_package().is_some();
    for assessment in plan
        .changes()
        .filter(|a| a.kind.manage().is_disrupted_by(&a.change) && a.pending_action().is_some_and(update))
    {
        *found.entry(assessment.id.split_once('/').unwrap().1.to_owned()).or_default() += 1;
    }
    found
}

/// Returns the expected restart of TimescaleDB, whose server comes from the same PostgreSQL
/// package.
fn timescaledb_restart() -> (String, usize) {
    ("unit:timescaledb.service".to_owned(), 1)
}

fn effect_starting_with<'a>(plan: &'a Plan, start: &str) -> &'a str {
    plan.effects.iter().find(|effect| effect.starts_with(start)).map_or("", String::as_str)
}

#[test]
fn a_pinned_patroni_restarts_with_postgresql_the_leader_after_a_switchover() {
    let cluster = model_with_pins("patroni = \"2.0\"\npostgresql-17 = \"17.6\"\n");
    let plan = plan(&cluster, &observe_formed_cluster(&cluster));
    assert_eq!(
        restarts(&plan),
        [("unit:patroni.service".to_owned(), 4), timescaledb_restart()].into(),
        "PostgreSQL restarts with it"
    );
    insta::assert_snapshot!(effect_starting_with(&plan, "Patroni restarts"), @"Patroni restarts for an update of patroni, and PostgreSQL with it, one member at a time with a health check after each: nas, then node3, then node2, then a switchover from node1 to the best replica, then node1");
    insta::assert_snapshot!(effect_starting_with(&plan, "packages"), @"packages are updated while their services keep running, with no automatic restart: patroni 1.0 -> 2.0 on 4 nodes, postgresql-17 1.0 -> 17.6 on 4 nodes");
    assert!(
        plan.effects
            .iter()
            .any(|effect| effect.starts_with("192.168.15.200 moves from node1 to the best replica;")),
        "{:#?}",
        plan.effects
    );
    assert!(
        plan.effects.iter().any(|effect| effect == "streaming replicas: 3 before, 2 during the restarts")
    );
}

#[test]
fn a_pinned_postgresql_restarts_through_patroni() {
    let cluster = model_with_pins("postgresql-17 = \"17.6\"\n");
    let plan = plan(&cluster, &observe_formed_cluster(&cluster));
    assert_eq!(
        restarts(&plan),
        [("patroni_restart:pending-restart".to_owned(), 4), timescaledb_restart()].into()
    );
    insta::assert_snapshot!(effect_starting_with(&plan, "PostgreSQL restarts"), @"PostgreSQL restarts for an update of postgresql-17, one member at a time with a health check after each: nas, then node3, then node2, then a switchover from node1 to the best replica, which restarts node1");
}

/// The extension's target version is known only after its package is installed.
#[test]
fn extension_is_assessed_after_its_package() {
    let change_with_pins = |pins: &str| {
        let (cluster, name) = (model_with_pins(pins), ("metrics".to_owned(), "timescaledb".to_owned()));
        let mut observed = observe_formed_cluster(&cluster);
        let has = ExtensionFact { version: "1".into(), package: Some("1".into()) };
        let server = PostgresFacts {
            server_role: Fact::Present(ServerRole::Primary),
            extensions: [(name, Fact::Present(has))].into(),
            roles: BTreeMap::new(),
            databases: BTreeMap::new(),
            schemas: BTreeMap::new(),
            session_defaults: BTreeMap::new(),
            grants: BTreeMap::new(),
            ownership: BTreeMap::new(),
            runtime_config: None,
            elevated_privileges: None,
        };
        observed.facts.get_mut("node1").unwrap().services.postgres.insert("5433".into(), server);
        let plan = plan(&cluster, &observed);
        let of = |a: &&crate::plan::Assessment| a.id == "node1/postgres_extension:metrics/timescaledb";
        plan.assessments.iter().find(of).map(|a| a.change.clone())
    };
    let after = "known after node1/package:postgresql-17-timescaledb".to_owned();
    assert_eq!(change_with_pins("postgresql-17-timescaledb = \"9\"\n"), Some(Change::Late(after)));
    assert_eq!(change_with_pins(""), Some(Change::None));
    assert_eq!(change_with_pins("etcd-server = \"9\"\n"), Some(Change::None));
}

#[test]
fn etcd_members_and_guests_restart_in_order() {
    let cluster = model_with_pins("etcd-server = \"4\"\nkeepalived = \"3\"\n");
    let plan = plan(&cluster, &observe_formed_cluster(&cluster));
    let found = restarts(&plan);
    assert_eq!((found.len(), found["unit:keepalived.service"]), (6, 4), "{found:?}");
    insta::assert_snapshot!(effect_starting_with(&plan, "etcd:"), @"etcd: 10 steps for an update of etcd-server, one at a time with a health check after each, node3 last, after a move-leader to another member; member failures tolerated: 2 before, 1 during");
    insta::assert_snapshot!(effect_starting_with(&plan, "keepalived"), @"keepalived.service restarts for an update of keepalived, one node at a time: nas, then node3, then node2, then node1 (node1 is the current leader)");
}

#[test]
fn manual_update_causes_a_pending_restart_of_older_services() {
    let cluster = model_with_pins("");
    let mut observed = observe_formed_cluster(&cluster);
    for (host, package) in [("node2", "postgresql-17"), ("nas", "etcd-server"), ("node1", "curl")] {
        let facts = observed.facts.get_mut(host).unwrap();
        let newer = PackageFact { version: "9".into(), status: "ii".into(), unpacked_at: Some(NOW - 10) };
        facts.packages.insert(package.into(), Fact::Present(newer));
    }
    let plan = plan(&cluster, &observed);
    let pending_restart =
        |id: &str| plan.changes().find(|a| a.id == id).and_then(|a| Some(a.pending_action()?.to_string()));
    let restart_reason = |id: &str| pending_restart(id).unwrap_or_default();
    assert_eq!(
        restart_reason("node2/patroni_restart:pending-restart"),
        "restart: postgresql-17 was updated to 9 after it started"
    );
    assert_eq!(
        restart_reason("nas/unit:etcd-patroni@nas-b.service"),
        "restart: etcd-server was updated to 9 after it started"
    );
    assert_eq!(restarts(&plan).values().sum::<usize>(), 3);
    insta::assert_snapshot!(effect_starting_with(&plan, "PostgreSQL restarts"), @"PostgreSQL restarts for an update of postgresql-17, one member at a time with a health check after each: node2");
}
