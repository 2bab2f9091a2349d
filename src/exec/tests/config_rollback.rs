//! Tests of cluster-wide settings that require a restart: the restart order, verification, and
//! rollback if a member does not start.

use std::fs;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tokio::sync::mpsc::unbounded_channel;

use super::fake_host::MEMBER_URL;
use super::fake_patroni::{FakePatroni, FakePatroniState, TOO_MANY_CONNECTIONS};
use super::test_cluster::TestCluster;
use crate::exec::RunSummary;
use crate::playbook::group::GroupId;

/// Returns a cluster with the same steps as the Patroni playbook and the given `max_connections`.
fn patroni_cluster(members: &FakePatroni, connections: u64) -> TestCluster {
    let at =
        format!("url = \"{MEMBER_URL}\", ca = \"ROOT/ca\", identity = \"ROOT/client\", data = \"ROOT/data\"");
    let steps = format!(
        "group = \"patroni\"\n[[step]]\nname = \"service\"\nrolling = true\n\
         unit = {{ name = \"patroni\", state = \"started\" }}\n\
         [[step]]\nname = \"settings\"\nonce = \"any\"\nafter = [\"service\"]\n\
         patroni_config = {{ template = \"settings.json\", bin = \"ROOT/bin\", {at} }}\n\
         [[step]]\nname = \"restart\"\nafter = [\"settings\"]\nrolling = true\npatroni_restart = {{ {at} }}\n"
    );
    let settings = json!({
        "ttl": 30, "loop_wait": 1, "postgresql": { "parameters": { "max_connections": connections } },
    });
    let lab = TestCluster::with_members(&steps, members, &settings.to_string());
    for host in ["n1", "n2"] {
        fs::write(lab.path(host, "units/patroni.service"), "").unwrap();
        let log = "no room for them\npatroni.service: Main process exited, code=exited\n".repeat(2);
        fs::write(lab.path(host, "journal"), log).unwrap();
    }
    lab
}

fn connections(config: &Value) -> &Value {
    &config["postgresql"]["parameters"]["max_connections"]
}

/// Returns the requests that restarted a PostgreSQL server, in order.
fn restarts(state: &FakePatroniState) -> Vec<&str> {
    state.requests.iter().map(String::as_str).filter(|request| !request.contains("PATCH")).collect()
}

async fn run(members: &FakePatroni, connections: u64) -> (TestCluster, RunSummary) {
    let lab = patroni_cluster(members, connections);
    let mut apply = lab.apply().await;
    apply.auto_approve = true;
    let (_sender, stops) = unbounded_channel();
    let summary = apply.run_until(stops).await.unwrap();
    (lab, summary)
}

#[tokio::test]
async fn replicas_restart_before_the_switchover_and_the_change_is_committed() {
    let members = FakePatroni::start();
    let (_, summary) = run(&members, 200).await;
    assert_eq!((summary.changed, summary.failed.len()), (3, 0), "{summary:?}");
    let state = members.state();
    assert_eq!(restarts(&state), ["n2 POST /restart", "n1 POST /switchover"]);
    assert_eq!((state.leader, state.max_connections), (1, [Some(200); 2]));
    assert_eq!(state.config["hacluster"], Value::Null, "nothing is left to prove");
}

/// If a member does not start with new settings, its restart step fails. The leader and the
/// configuration end up unchanged.
#[tokio::test]
async fn a_member_that_does_not_start_gets_its_old_settings_back() {
    let members = FakePatroni::start();
    let (lab, summary) = run(&members, TOO_MANY_CONNECTIONS).await;
    let failed: Vec<&str> = summary.failed.iter().map(|(id, _)| id.as_str()).collect();
    assert_eq!(failed, ["n2/patroni_restart:restart", "cluster/patroni_config:settings"], "{summary:?}");
    let why = &summary.failed[0].1;
    assert!(why.ends_with("the change that required the restart was rolled back"), "{why}");
    assert!(why.contains("no room for them\npatroni.service: Main process exited"), "{why}");
    let state = members.state();
    assert_eq!((state.leader, state.max_connections), (0, [Some(100); 2]), "{:?}", state.requests);
    assert_eq!((connections(&state.config), &state.config["hacluster"]), (&json!("100"), &Value::Null));
    drop(state);
    assert!(lab.has_note(
        "cluster/patroni_config:settings was rolled back because not all members were healthy with the change"
    ));
}

/// A killed run left an unverified setting with which a member does not start. The next run rolls
/// that setting back first.
#[tokio::test]
async fn unverified_change_of_an_earlier_run_is_rolled_back_first() {
    let members = FakePatroni::start();
    let before = json!({ "postgresql": { "parameters": { "max_connections": "100" } } }).to_string();
    {
        let mut state = members.state();
        state.config["postgresql"]["parameters"]["max_connections"] = json!(TOO_MANY_CONNECTIONS);
        state.config["hacluster"] = json!({ "before": before });
        state.max_connections[1] = None;
    }
    let (lab, summary) = run(&members, 100).await;
    assert_eq!(summary.failed.len(), 0, "{summary:?}");
    assert_eq!(members.state().max_connections, [Some(100); 2]);
    assert!(lab.has_note("was rolled back"));
    assert!(lab.has_note("patroni: the members are healthy again"));
}

/// After a power failure, the members reveal the unverified setting only once the run has started them.
/// The run fails only if the inventory still has that setting.
#[tokio::test]
async fn unverified_change_that_appears_during_the_run_is_rolled_back() {
    let again = ["n2/patroni_restart:restart", "cluster/patroni_config:settings"];
    for (declared, expected) in [(100, &[][..]), (TOO_MANY_CONNECTIONS, &again[..])] {
        let members = FakePatroni::start();
        let lab = patroni_cluster(&members, declared);
        let unit = lab.path("n2", "units/patroni.service");
        fs::remove_file(&unit).unwrap();
        let data = lab.path("n1", "root/data");
        fs::create_dir_all(&data).unwrap();
        fs::write(data.join("PG_VERSION"), "17\n").unwrap();
        let before = json!({ "postgresql": { "parameters": { "max_connections": "100" } } }).to_string();
        {
            let mut state = members.state();
            state.config["postgresql"]["parameters"]["max_connections"] = json!(TOO_MANY_CONNECTIONS);
            state.config["hacluster"] = json!({ "before": before });
            (state.max_connections, state.responds_after) = ([None; 2], Some(unit));
        }
        let mut apply = lab.apply().await;
        apply.auto_approve = true;
        let (_sender, stops) = unbounded_channel();
        let summary = apply.run_until(stops).await.unwrap();
        let failed: Vec<&str> = summary.failed.iter().map(|(id, _)| id.as_str()).collect();
        assert_eq!(failed, expected, "{summary:?}");
        assert_eq!(members.state().max_connections, [Some(100); 2]);
    }
}

/// A new cluster-wide setting is not rolled back if a member is merely slow to start with it, as after a
/// power failure.
#[tokio::test]
async fn unverified_change_is_committed_once_members_become_healthy() {
    let members = FakePatroni::start();
    {
        let mut state = members.state();
        state.config["postgresql"]["parameters"]["max_connections"] = json!(200);
        state.config["hacluster"] = json!({ "before": "{}" });
        (state.max_connections, state.starting_polls) = ([Some(200); 2], [0, 5]);
    }
    let (lab, summary) = run(&members, 200).await;
    assert_eq!(summary.failed.len(), 0, "{summary:?}");
    assert!(!lab.has_note("was rolled back"));
    assert_eq!(members.state().config["hacluster"], Value::Null);
}

/// Members are down and no previous setting is recorded, so the only possible repair is to apply
/// the inventory's value.
#[tokio::test]
async fn repair_is_applied_first_if_members_are_down() {
    let members = FakePatroni::start();
    members.state().config["postgresql"]["parameters"]["max_connections"] = json!(TOO_MANY_CONNECTIONS);
    members.state().max_connections[1] = None;
    let (lab, summary) = run(&members, 100).await;
    assert_eq!(summary.failed.len(), 0, "{summary:?}");
    assert_eq!(members.state().max_connections, [Some(100); 2]);
    assert!(lab.has_note(
        "cluster/patroni_config:settings: applied first, because members that are down need it to start"
    ));
}

/// A repair is not applied if its step is excluded from the run's selection.
#[tokio::test]
async fn unselected_repair_is_not_applied() {
    let members = FakePatroni::start();
    members.state().config["postgresql"]["parameters"]["max_connections"] = json!(TOO_MANY_CONNECTIONS);
    members.state().max_connections[1] = None;
    let lab = patroni_cluster(&members, 100);
    let mut apply = lab.apply().await;
    apply.selection = lab.model.select(["", "patroni_config:* patroni_restart:*", ""]);
    let (_sender, stops) = unbounded_channel();
    apply.run_until(stops).await.unwrap();
    assert!(!lab.has_note("applied first"));
    assert_eq!(members.state().max_connections, [Some(100), None]);
}

/// A run that changes settings but excludes the restarts reports them as pending. The next run
/// performs the restarts.
#[tokio::test]
async fn settings_with_pending_restarts_are_reported() {
    let members = FakePatroni::start();
    let lab = patroni_cluster(&members, 200);
    let mut apply = lab.apply().await;
    apply.selection = lab.model.select(["", "patroni_restart:*", ""]);
    let (_sender, stops) = unbounded_channel();
    assert_eq!(apply.run_until(stops).await.unwrap().changed, 1);
    assert!(lab.has_note("some members still have a pending restart"));
    assert_eq!(lab.run().await.unwrap().failed, []);
    let state = members.state();
    assert_eq!((state.max_connections, &state.config["hacluster"]), ([Some(200); 2], &Value::Null));
}

/// Settings are applied nowhere if their dry run fails on one member, in this test the replica.
#[tokio::test]
async fn settings_that_fail_one_dry_run_are_not_applied() {
    let members = FakePatroni::start();
    let lab = patroni_cluster(&members, 200);
    let data = lab.path("n2", "root/data/global");
    fs::create_dir_all(&data).unwrap();
    fs::write(data.join("pg_control"), "").unwrap();
    let summary = lab.run().await.unwrap();
    let (id, why) = &summary.failed[0];
    assert!(id == "cluster/patroni_config:settings" && why.starts_with("n2: "), "{summary:?}");
    let has_dry_run_record = |host: &str, outcome: &str| {
        let id = format!("{host}/trial:cluster/patroni_config:settings");
        lab.journal().lines().any(|line| line.contains(&id) && line.contains(&format!("\"{outcome}\"")))
    };
    assert!(
        has_dry_run_record("n1", "changed")
            && has_dry_run_record("n2", "failed")
            && !has_dry_run_record("n2", "changed")
    );
    let state = members.state();
    assert_eq!((connections(&state.config), restarts(&state).len()), (&json!(100), 0));
}

/// Members have only seconds to become healthy with a new cluster-wide setting, but the timeout is extended
/// while WAL replay advances.
#[tokio::test]
async fn timeout_is_extended_while_a_member_catches_up() {
    let members = FakePatroni::start();
    members.state().config["hacluster"] = json!({ "before": "{}" });
    let lab = patroni_cluster(&members, 100);
    let worker = lab.worker().await;
    let mut waited = Vec::new();
    for catch_up_polls in [0, 24] {
        members.state().starting_polls[1] = u32::MAX;
        members.state().catch_up_polls = catch_up_polls;
        let began = Instant::now();
        assert!(worker.wait_until_healthy("it", GroupId::PATRONI, |_| false).await.is_err());
        waited.push(began.elapsed());
    }
    assert!(waited[0] + Duration::from_secs(1) < waited[1], "{waited:?}");
}

/// A setting that restarts every member in turn is refused while any member is unhealthy.
#[tokio::test]
async fn settings_are_refused_while_a_member_is_unhealthy() {
    let members = FakePatroni::start();
    let lab = patroni_cluster(&members, 200);
    let settings = lab.model.find("cluster/patroni_config:settings");
    for (starts, waits) in [(0, false), (99, true)] {
        members.state().starting_polls[1] = starts;
        let worker = lab.worker().await;
        let result = worker.precheck_change(&worker.assessment(settings).unwrap()).await;
        assert_eq!(result.is_err_and(|why| why.contains("so all must be healthy")), waits);
    }
}

/// Members that are still starting become healthy by themselves, so the run waits before it
/// attempts a repair.
#[tokio::test]
async fn starting_members_get_time_before_a_repair() {
    let members = FakePatroni::start();
    members.state().starting_polls[1] = 4;
    let (lab, summary) = run(&members, 200).await;
    assert_eq!((summary.changed, summary.failed.len()), (3, 0), "{summary:?}");
    assert!(!lab.has_note("applied first"));
}

/// The leader restarts first when `max_connections` is lowered, because a replica cannot run with a
/// lower value than its primary.
#[tokio::test]
async fn leader_restarts_first_if_a_setting_is_lowered() {
    let members = FakePatroni::start();
    let (_, summary) = run(&members, 50).await;
    assert_eq!((summary.changed, summary.failed.len()), (3, 0), "{summary:?}");
    let state = members.state();
    assert_eq!(restarts(&state), ["n1 POST /restart", "n2 POST /restart"]);
}

/// Patroni can stay paused indefinitely, so the run must not wait for it after Ctrl-C.
#[tokio::test]
async fn interrupted_run_does_not_wait_for_a_safe_restart() {
    let members = FakePatroni::start();
    members.state().config["pause"] = json!(true);
    members.state().config["postgresql"]["parameters"]["max_connections"] = json!(200);
    let summary = patroni_cluster(&members, 200).run_with_interrupt_at("n2 patroni").await.unwrap();
    let why = |id: &str| (id.to_owned(), "the run was interrupted".to_owned());
    assert!(summary.skipped.contains(&why("n2/patroni_restart:restart")), "{summary:?}");
    assert!(summary.interrupted && summary.failed.is_empty(), "{summary:?}");
}
