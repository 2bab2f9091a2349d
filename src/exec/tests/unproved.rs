//! Tests of cluster-wide settings that require a restart: the restart order, verification, and
//! rollback if a member does not start.

use std::fs;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tokio::sync::mpsc::unbounded_channel;

use super::host::MEMBER;
use super::lab::Lab;
use super::members::{Members, State, TOO_MANY};
use crate::exec::Summary;
use crate::group::GroupId;

/// Returns a cluster with the same steps as the Patroni playbook and the given `max_connections`.
fn lab(members: &Members, connections: u64) -> Lab {
    let at =
        format!("url = \"{MEMBER}\", ca = \"ROOT/ca\", identity = \"ROOT/client\", data = \"ROOT/data\"");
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
    let lab = Lab::with_members(&steps, members, &settings.to_string());
    for host in ["n1", "n2"] {
        fs::write(lab.path(host, "units/patroni.service"), "").unwrap();
        let ends = "no room for them\npatroni.service: Main process exited, code=exited\n".repeat(2);
        fs::write(lab.path(host, "journal"), ends).unwrap();
    }
    lab
}

fn connections(config: &Value) -> &Value {
    &config["postgresql"]["parameters"]["max_connections"]
}

/// Returns the requests that restarted a PostgreSQL server, in order.
fn restarts(state: &State) -> Vec<&str> {
    state.asked.iter().map(String::as_str).filter(|asked| !asked.contains("PATCH")).collect()
}

async fn run(members: &Members, connections: u64) -> (Lab, Summary) {
    let lab = lab(members, connections);
    let mut apply = lab.apply().await;
    apply.approved = true;
    let (_heard, stops) = unbounded_channel();
    let summary = apply.run_until(stops).await.unwrap();
    (lab, summary)
}

#[tokio::test]
async fn standbys_restart_first_then_another_leads_and_it_is_proved() {
    let members = Members::start();
    let (_, summary) = run(&members, 200).await;
    assert_eq!((summary.changed, summary.failed.len()), (3, 0), "{summary:?}");
    let state = members.state();
    assert_eq!(restarts(&state), ["n2 POST /restart", "n1 POST /switchover"]);
    assert_eq!((state.leader, state.runs), (1, [Some(200); 2]));
    assert_eq!(state.config["hacluster"], Value::Null, "nothing is left to prove");
}

/// The restart step fails, and the leader and the configuration end up unchanged.
#[tokio::test]
async fn a_member_that_does_not_start_gets_its_old_settings_back() {
    let members = Members::start();
    let (lab, summary) = run(&members, TOO_MANY).await;
    let failed: Vec<&str> = summary.failed.iter().map(|(id, _)| id.as_str()).collect();
    assert_eq!(failed, ["n2/patroni_restart:restart", "cluster/patroni_config:settings"], "{summary:?}");
    let why = &summary.failed[0].1;
    assert!(why.ends_with("the change that required the restart was rolled back"), "{why}");
    assert!(why.contains("no room for them\npatroni.service: Main process exited"), "{why}");
    let state = members.state();
    assert_eq!((state.leader, state.runs), (0, [Some(100); 2]), "{:?}", state.asked);
    assert_eq!((connections(&state.config), &state.config["hacluster"]), (&json!("100"), &Value::Null));
    drop(state);
    assert!(lab.told("cluster/patroni_config:settings was rolled back because not all members were healthy with it"));
}

/// A killed run left the change, and the next run wants a different value.
#[tokio::test]
async fn what_an_earlier_run_left_unproved_goes_back_first() {
    let members = Members::start();
    let before = json!({ "postgresql": { "parameters": { "max_connections": "100" } } }).to_string();
    {
        let mut state = members.state();
        state.config["postgresql"]["parameters"]["max_connections"] = json!(TOO_MANY);
        state.config["hacluster"] = json!({ "before": before });
        state.runs[1] = None;
    }
    let (lab, summary) = run(&members, 100).await;
    assert_eq!(summary.failed.len(), 0, "{summary:?}");
    assert_eq!(members.state().runs, [Some(100); 2]);
    assert!(lab.told("was rolled back"));
    assert!(lab.told("patroni: the members are healthy again"));
}

/// A member is still starting with the new settings, as after a power failure.
#[tokio::test]
async fn members_that_come_well_with_what_was_left_unproved_keep_it() {
    let members = Members::start();
    {
        let mut state = members.state();
        state.config["postgresql"]["parameters"]["max_connections"] = json!(200);
        state.config["hacluster"] = json!({ "before": "{}" });
        (state.runs, state.starts) = ([Some(200); 2], [0, 5]);
    }
    let (lab, summary) = run(&members, 200).await;
    assert_eq!(summary.failed.len(), 0, "{summary:?}");
    assert!(!lab.told("was rolled back"));
    assert_eq!(members.state().config["hacluster"], Value::Null);
}

/// No previous value is recorded, so the inventory's value is the only available repair.
#[tokio::test]
async fn members_that_are_down_get_first_what_may_cure_them() {
    let members = Members::start();
    members.state().config["postgresql"]["parameters"]["max_connections"] = json!(TOO_MANY);
    members.state().runs[1] = None;
    let (lab, summary) = run(&members, 100).await;
    assert_eq!(summary.failed.len(), 0, "{summary:?}");
    assert_eq!(members.state().runs, [Some(100); 2]);
    assert!(lab.told("cluster/patroni_config:settings: applied first, because members that are down need it to start"));
}

/// A repair respects the selection like any other change.
#[tokio::test]
async fn what_may_cure_members_is_left_out_where_it_was_not_selected() {
    let members = Members::start();
    members.state().config["postgresql"]["parameters"]["max_connections"] = json!(TOO_MANY);
    members.state().runs[1] = None;
    let lab = lab(&members, 100);
    let mut apply = lab.apply().await;
    apply.selection = lab.world.select(["", "patroni_config:* patroni_restart:*", ""]);
    let (_heard, stops) = unbounded_channel();
    apply.run_until(stops).await.unwrap();
    assert!(!lab.told("applied first"));
    assert_eq!(members.state().runs, [Some(100), None]);
}

/// The next run performs the restarts.
#[tokio::test]
async fn settings_that_members_did_not_restart_for_are_named() {
    let members = Members::start();
    let lab = lab(&members, 200);
    let mut apply = lab.apply().await;
    apply.selection = lab.world.select(["", "patroni_restart:*", ""]);
    let (_heard, stops) = unbounded_channel();
    assert_eq!(apply.run_until(stops).await.unwrap().changed, 1);
    assert!(lab.told("some members still have a pending restart"));
    assert!(lab.run().await.unwrap().failed.is_empty());
    let state = members.state();
    assert_eq!((state.runs, &state.config["hacluster"]), ([Some(200); 2], &Value::Null));
}

/// The dry run fails on the replica only.
#[tokio::test]
async fn settings_that_one_server_cannot_start_with_are_made_nowhere() {
    let members = Members::start();
    let lab = lab(&members, 200);
    let data = lab.path("n2", "root/data/global");
    fs::create_dir_all(&data).unwrap();
    fs::write(data.join("pg_control"), "").unwrap();
    let summary = lab.run().await.unwrap();
    let (id, why) = &summary.failed[0];
    assert!(id == "cluster/patroni_config:settings" && why.starts_with("n2: "), "{summary:?}");
    let tried = |host: &str, outcome: &str| {
        let id = format!("{host}/trial:cluster/patroni_config:settings");
        lab.journal().lines().any(|line| line.contains(&id) && line.contains(&format!("\"{outcome}\"")))
    };
    assert!(tried("n1", "changed") && tried("n2", "failed") && !tried("n2", "changed"));
    let state = members.state();
    assert_eq!((connections(&state.config), restarts(&state).len()), (&json!(100), 0));
}

/// An unverified change has a timeout of seconds, which is extended while WAL replay advances.
#[tokio::test]
async fn whoever_comes_nearer_is_waited_for() {
    let members = Members::start();
    members.state().config["hacluster"] = json!({ "before": "{}" });
    let lab = lab(&members, 100);
    let worker = lab.worker().await;
    let mut waited = Vec::new();
    for grows in [0, 24] {
        members.state().starts[1] = u32::MAX;
        members.state().grows = grows;
        let began = Instant::now();
        assert!(worker.look_until("it", GroupId::PATRONI, |_| false).await.is_err());
        waited.push(began.elapsed());
    }
    assert!(waited[0] + Duration::from_secs(1) < waited[1], "{waited:?}");
}

/// Every member must restart for the change, one after the other.
#[tokio::test]
async fn settings_wait_for_members_that_are_away() {
    let members = Members::start();
    let lab = lab(&members, 200);
    let settings = lab.world.find("cluster/patroni_config:settings");
    for (starts, waits) in [(0, false), (99, true)] {
        members.state().starts[1] = starts;
        let worker = lab.worker().await;
        let said = worker.tried(&worker.assessment(settings).unwrap()).await;
        assert_eq!(said.is_err_and(|why| why.contains("so all must be healthy")), waits);
    }
}

/// The members become healthy without a repair, whatever their settings.
#[tokio::test]
async fn members_that_only_start_get_time() {
    let members = Members::start();
    members.state().starts[1] = 4;
    let (lab, summary) = run(&members, 200).await;
    assert_eq!((summary.changed, summary.failed.len()), (3, 0), "{summary:?}");
    assert!(!lab.told("applied first"));
}

/// A replica cannot run with a lower value than its primary.
#[tokio::test]
async fn what_is_lowered_the_leader_lowers_first() {
    let members = Members::start();
    let (_, summary) = run(&members, 50).await;
    assert_eq!((summary.changed, summary.failed.len()), (3, 0), "{summary:?}");
    let state = members.state();
    assert_eq!(restarts(&state), ["n1 POST /restart", "n2 POST /restart"]);
}

/// Patroni can stay paused indefinitely, so the run must not wait for it after Ctrl-C.
#[tokio::test]
async fn whoever_stops_a_run_waits_for_no_member_that_is_not_fit() {
    let members = Members::start();
    members.state().config["pause"] = json!(true);
    members.state().config["postgresql"]["parameters"]["max_connections"] = json!(200);
    let summary = lab(&members, 200).run_pressed_at("n2 patroni").await.unwrap();
    let why = |id: &str| (id.to_owned(), "the run was interrupted".to_owned());
    assert!(summary.skipped.contains(&why("n2/patroni_restart:restart")), "{summary:?}");
    assert!(summary.interrupted && summary.failed.is_empty(), "{summary:?}");
}
