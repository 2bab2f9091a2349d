//! Tests of a group that a playbook declares. Its leader and its voters are files that both hosts share.

use std::fs;

use super::test_cluster::TestCluster;
use crate::base::span::Source;
use crate::exec::event::Event;
use crate::playbook;
use crate::playbook::group::{GroupId, RefusalReason};

/// A member is healthy only while both members run.
const STEPS: &str = r#"group = "base"

[group]
has_data = "test -e ROOT/../units/store.service"
members  = "test -e ROOT/../units/store.service && cat ROOT/../../voters"
healthy  = "ls ROOT/../../n1/units/store.service ROOT/../../n2/units/store.service"
leader   = "cat ROOT/leader || cat ROOT/../../leader"
transfer = "echo $TO_ADDRESS >ROOT/../../leader"

[[step]]
name   = "settings"
notify = ["service"]
file   = { path = "ROOT/settings", content = "first", OWN }

[[step]]
name    = "service"
rolling = true
unit    = { name = "store", state = "started", min_healthy = 0 }
"#;

fn new_cluster(voters: &str, running: &[&str]) -> TestCluster {
    let cluster = TestCluster::new(STEPS);
    fs::write(cluster.path("", "voters"), voters).unwrap();
    fs::write(cluster.path("", "leader"), "n1").unwrap();
    for host in running {
        fs::write(cluster.path(host, "units/store.service"), "").unwrap();
    }
    cluster
}

#[tokio::test]
async fn members_start_together_and_the_leader_restarts_last_after_a_handover() {
    let mut cluster = new_cluster("n1\n10.0.0.12:7000", &[]);
    assert!(cluster.plan().await.effects[0].starts_with("base is bootstrapped"));
    assert_eq!(cluster.run().await.unwrap().changed, 4);
    cluster.set_steps(&STEPS.replace("first", "second"), false).await;
    cluster.recorder.0.lock().unwrap().clear();
    assert_eq!(cluster.run().await.unwrap().failed, []);
    let wait =
        |event: &Event| if let Event::Healthy { what, .. } = event { Some(what.clone()) } else { None };
    let waits: Vec<String> = cluster.recorder.0.lock().unwrap().iter().filter_map(wait).collect();
    assert_eq!(waits[..3], ["base on n2", "new base leader n2", "base on n1"]);
}

#[tokio::test]
async fn a_member_is_not_disrupted_without_a_spare_vote_or_with_two_leaders() {
    let (cluster, group) = (new_cluster("n1 n2 10.0.0.13", &["n1", "n2"]), GroupId::named("base"));
    let view = cluster.observe().await.view;
    assert!(group.is_healthy(&view) && GroupId::all(&view).contains(&group));
    assert_eq!(group.blocks_host_outage("n2", &view).unwrap().reason, RefusalReason::Majority);
    assert_eq!(group.blocks_host_outage("client", &view), None);
    fs::write(cluster.path("n2", "root/leader"), "n2").unwrap();
    let view = cluster.observe().await.view;
    assert!(!group.is_healthy(&view));
    assert_eq!(group.blocks_host_outage("n2", &view).unwrap().reason, RefusalReason::Split);
}

#[tokio::test]
async fn a_member_without_a_quorum_does_not_hold_up_the_start_of_its_peers() {
    let (view, group) = (new_cluster("", &["n1"]).observe().await.view, GroupId::named("base"));
    assert!(group.is_formed(&view) && !group.is_healthy(&view));
    assert_eq!(["n1", "n2"].map(|host| group.is_waiting_for_peers(host, &view)), [true, false]);
}

#[tokio::test]
async fn a_lost_member_counts_after_the_service_has_dropped_it() {
    let mut cluster = new_cluster("n1", &["n1", "n2"]);
    cluster.fakes.remove("n2");
    let refusal = GroupId::named("base").blocks_host_outage("n1", &cluster.observe().await.view);
    assert_eq!(refusal.unwrap().reason, RefusalReason::Majority);
}

#[test]
fn incomplete_declarations_are_rejected() {
    let text =
        format!("[playbook]\nname = \"base\"\ntitle = \"\"\non = \"base\"\n{}", STEPS.replace(", OWN", ""));
    for (line, expected) in [
        ("group = ", "the name of its playbook"),
        ("rolling = ", "needs one unit"),
        ("leader   = ", "requires `leader`"),
    ] {
        let error = playbook::parse(&Source::new("base.toml", text.replace(line, "# "))).unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
}
