//! Tests of changes to Patroni members: leadership moves before the leader restarts, and hosts are
//! probed no more than necessary.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde_json::json;

use super::fake_host::MEMBER_URL;
use super::fake_patroni::FakePatroni;
use super::test_cluster::TestCluster;
use crate::exec::event::Outcome;
use crate::exec::worker::health_poll::CrashLoop;
use crate::playbook::group::GroupId;

/// Returns a cluster with Patroni on both hosts and a changed file. `on_change` is the unit's
/// reaction to the change.
fn patroni_cluster(members: &FakePatroni, on_change: &str) -> TestCluster {
    let steps = format!(
        "group = \"patroni\"\n\
         [[step]]\nname = \"file\"\nnotify = [\"service\"]\nfile = {{ path = \"ROOT/file\", content = \"1\", OWN }}\n\
         [[step]]\nname = \"service\"\nrolling = true\n\
         unit = {{ name = \"patroni\", state = \"started\", on_change = \"{on_change}\" }}\n\
         [[step]]\nname = \"other\"\nunit = {{ name = \"other\", state = \"started\" }}\n\
         [[step]]\nname = \"restart\"\nafter = [\"service\"]\nrolling = true\npatroni_restart = \
         {{ url = \"{MEMBER_URL}\", ca = \"ROOT/ca\", identity = \"ROOT/client\", data = \"ROOT/data\" }}\n"
    );
    let lab = TestCluster::with_members(&steps, members, "{}");
    for (host, unit) in ["n1", "n2"].iter().flat_map(|host| [(host, "patroni"), (host, "other")]) {
        std::fs::write(lab.path(host, &format!("units/{unit}.service")), "").unwrap();
    }
    lab
}

#[tokio::test]
async fn leader_switches_over_before_a_restart_but_not_a_reload() {
    for (on_change, expected_requests) in [("restart", vec!["n1 POST /switchover"]), ("reload", vec![])] {
        let members = FakePatroni::start();
        let lab = patroni_cluster(&members, on_change);
        let summary = lab.run().await.unwrap();
        assert_eq!((summary.changed, summary.unconverged.len()), (4, 0), "{on_change}: {summary:?}");
        assert_eq!(members.state().requests, expected_requests, "{on_change}");
        assert!(lab.plan().await.is_empty(), "{on_change}");
    }
}

/// Patroni is paused in this test, so the wait until a member can safely be restarted never
/// succeeds.
#[tokio::test]
async fn safety_wait_is_skipped_without_a_change_and_otherwise_times_out() {
    let members = FakePatroni::start();
    members.state().config["pause"] = json!(true);
    let lab = patroni_cluster(&members, "restart");
    let worker = lab.worker().await;
    let restart = lab.model.find("n2/patroni_restart:restart");
    assert_eq!(worker.roll_member(GroupId::PATRONI, restart).await, [(restart, Outcome::Unchanged)]);
    members.state().config["postgresql"]["parameters"]["max_connections"] = json!(200);
    let outcomes = worker.roll_member(GroupId::PATRONI, restart).await;
    assert!(matches!(&outcomes[..], [(_, Outcome::Failed { .. })]), "{outcomes:?}");
}

/// Service logs are queried only for the units of group members, and only for the time since the
/// health check began.
#[tokio::test]
async fn service_logs_are_queried_periodically_and_on_timeout() {
    let lab = patroni_cluster(&FakePatroni::start(), "restart");
    let log_with_exits =
        |count: usize| "no\npatroni.service: Main process exited, code=exited\n".repeat(count);
    let journal = lab.path("n1", "journal");
    std::fs::write(&journal, log_with_exits(2)).unwrap();
    let worker = lab.worker().await;
    let expected =
        |times: u32| format!("0 of 2; patroni.service on n1 exited {times} times, last log line: no");
    let mut fresh = CrashLoop::since(Instant::now());
    fresh.refresh(&worker, GroupId::PATRONI, false).await;
    assert_eq!(fresh.append_to("0 of 2".to_owned()), "0 of 2", "most come soon");
    let mut crash_loop = CrashLoop::since(Instant::now().checked_sub(Duration::from_millis(40_100)).unwrap());
    for (timed_out, logged_exits, times) in [(false, 2, 2), (false, 3, 2), (true, 3, 3)] {
        std::fs::write(&journal, log_with_exits(logged_exits)).unwrap();
        crash_loop.refresh(&worker, GroupId::PATRONI, timed_out).await;
        assert_eq!(crash_loop.append_to("0 of 2".to_owned()), expected(times), "{timed_out} {logged_exits}");
    }
    let queries = lab.read("n1", "asked").unwrap();
    let since = queries.lines().next().unwrap().split("--since -").nth(1).unwrap();
    assert!(since.split('s').next().unwrap().parse::<u64>().unwrap() > 40, "{queries}");
}

/// A resource outside any group needs a probe of its own host only.
#[tokio::test]
async fn other_members_are_probed_only_for_rolling_steps() {
    let mut lab = patroni_cluster(&FakePatroni::start(), "restart");
    lab.configure_host("n1", |fake| fake.lose_response_at(0));
    let worker = lab.worker().await;
    let mut probe_counts = BTreeMap::new();
    for id in ["n1/file:/hac-test-root/file", "n1/patroni_restart:restart"] {
        let before = lab.fakes["n2"].calls().len();
        assert_eq!(worker.reprobe("n1", &[lab.model.find(id)]).await, Ok(()), "the host is reconnected");
        probe_counts.insert(id, lab.fakes["n2"].calls().len() - before);
    }
    assert_eq!(probe_counts.into_values().collect::<Vec<_>>(), [0, 1]);
}
