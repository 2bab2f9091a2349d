//! Tests of changes to Patroni members: leadership moves before the leader restarts, and hosts are
//! probed no more than necessary.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde_json::json;

use super::host::MEMBER;
use super::lab::Lab;
use super::members::Members;
use crate::exec::event::Outcome;
use crate::exec::last_words::LastWords;
use crate::group::GroupId;

/// Returns a cluster with Patroni on both hosts and a changed file. `on_change` is the unit's
/// reaction to the change.
fn lab(members: &Members, on_change: &str) -> Lab {
    let steps = format!(
        "group = \"patroni\"\n\
         [[step]]\nname = \"file\"\nnotify = [\"service\"]\nfile = {{ path = \"ROOT/file\", content = \"1\", OWN }}\n\
         [[step]]\nname = \"service\"\nrolling = true\n\
         unit = {{ name = \"patroni\", state = \"started\", on_change = \"{on_change}\" }}\n\
         [[step]]\nname = \"other\"\nunit = {{ name = \"other\", state = \"started\" }}\n\
         [[step]]\nname = \"restart\"\nafter = [\"service\"]\nrolling = true\npatroni_restart = \
         {{ url = \"{MEMBER}\", ca = \"ROOT/ca\", identity = \"ROOT/client\", data = \"ROOT/data\" }}\n"
    );
    let lab = Lab::with_members(&steps, members, "{}");
    for (host, unit) in ["n1", "n2"].iter().flat_map(|host| [(host, "patroni"), (host, "other")]) {
        std::fs::write(lab.path(host, &format!("units/{unit}.service")), "").unwrap();
    }
    lab
}

#[tokio::test]
async fn another_one_leads_before_a_leader_restarts_but_not_for_a_reload() {
    for (on_change, asked) in [("restart", vec!["n1 POST /switchover"]), ("reload", vec![])] {
        let members = Members::start();
        let lab = lab(&members, on_change);
        let summary = lab.run().await.unwrap();
        assert_eq!((summary.changed, summary.left.len()), (4, 0), "{on_change}: {summary:?}");
        assert_eq!(members.state().asked, asked, "{on_change}");
        assert!(lab.plan().await.is_empty(), "{on_change}");
    }
}

/// Patroni is paused, so no member can safely be restarted.
#[tokio::test]
async fn whoever_has_nothing_to_do_waits_for_nobody_and_others_not_for_ever() {
    let members = Members::start();
    members.state().config["pause"] = json!(true);
    let lab = lab(&members, "restart");
    let worker = lab.worker().await;
    let restart = lab.world.find("n2/patroni_restart:restart");
    assert_eq!(worker.roll(GroupId::PATRONI, restart).await, [(restart, Outcome::Unchanged)]);
    members.state().config["postgresql"]["parameters"]["max_connections"] = json!(200);
    let outcomes = worker.roll(GroupId::PATRONI, restart).await;
    assert!(matches!(&outcomes[..], [(_, Outcome::Failed { .. })]), "{outcomes:?}");
}

/// Only the units of members are queried, and only for the time since the wait began.
#[tokio::test]
async fn services_are_asked_for_their_last_words_now_and_then() {
    let lab = lab(&Members::start(), "restart");
    let ends = |count: usize| "no\npatroni.service: Main process exited, code=exited\n".repeat(count);
    let journal = lab.path("n1", "journal");
    std::fs::write(&journal, ends(2)).unwrap();
    let worker = lab.worker().await;
    let said = |times: u32| format!("0 of 2; patroni.service on n1 exited {times} times, last log line: no");
    let mut fresh = LastWords::since(Instant::now());
    fresh.ask(&worker, GroupId::PATRONI, false).await;
    assert_eq!(fresh.after("0 of 2".to_owned()), "0 of 2", "most come soon");
    let mut words = LastWords::since(Instant::now().checked_sub(Duration::from_millis(40_100)).unwrap());
    for (over, ended, times) in [(false, 2, 2), (false, 3, 2), (true, 3, 3)] {
        std::fs::write(&journal, ends(ended)).unwrap();
        words.ask(&worker, GroupId::PATRONI, over).await;
        assert_eq!(words.after("0 of 2".to_owned()), said(times), "{over} {ended}");
    }
    let asked = lab.read("n1", "asked").unwrap();
    let since = asked.lines().next().unwrap().split("--since -").nth(1).unwrap();
    assert!(since.split('s').next().unwrap().parse::<u64>().unwrap() > 40, "{asked}");
}

/// A resource outside any group needs a probe of its own host only.
#[tokio::test]
async fn members_elsewhere_are_read_for_what_a_group_orders() {
    let mut lab = lab(&Members::start(), "restart");
    lab.host("n1", |fake| fake.deaf_at(0));
    let worker = lab.worker().await;
    let mut read = BTreeMap::new();
    for id in ["n1/file:/hac-test-root/file", "n1/patroni_restart:restart"] {
        let before = lab.fakes["n2"].calls().len();
        assert_eq!(worker.reread("n1", &[lab.world.find(id)]).await, Ok(()), "it is connected anew");
        read.insert(id, lab.fakes["n2"].calls().len() - before);
    }
    assert_eq!(read.into_values().collect::<Vec<_>>(), [0, 1]);
}
