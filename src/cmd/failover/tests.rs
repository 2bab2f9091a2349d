//! Tests of the failover decision.

use serde_json::json;

use super::decision::FailoverSurvey;
use super::position::WalPosition;
use crate::cmd::failover::args::FailoverArgs;
use crate::facts::View;
use crate::inventory::{Host, parse};
use crate::report::error::Reason;

fn hosts() -> Vec<Host> {
    let text = include_bytes!(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab.toml"));
    parse("cluster.toml", text).unwrap().hosts()
}

/// Returns a cluster without a quorum in which only node1 and node2 are left, and node2 has newer data.
fn survey(hosts: &[Host]) -> FailoverSurvey<'_> {
    let at = |timeline, lsn| WalPosition { timeline, lsn, last_commit: None };
    FailoverSurvey {
        view: View::default(),
        survivors: hosts[..2].iter().collect(),
        lost: [("node3", None), ("nas", None)].into(),
        positions: [("node1", at(1, 900)), ("node2", at(2, 500))].into(),
        is_strict: true,
    }
}

fn args(to: Option<&str>, accept_data_loss: bool) -> FailoverArgs {
    let powered_off = vec!["node3".to_owned(), "nas".to_owned()];
    FailoverArgs { to: to.map(str::to_owned), powered_off, accept_data_loss, confirm: None }
}

#[track_caller]
fn assert_refused(survey: &FailoverSurvey<'_>, args: &FailoverArgs, cause: &str) {
    let failure = survey.plan(args).unwrap_err();
    assert_eq!(failure.reason, Reason::Unsafe);
    assert!(failure.message.contains(cause), "{}", failure.message);
}

#[test]
fn the_newest_data_is_promoted_unless_its_loss_is_accepted() {
    let mut hosts = hosts();
    let plan = survey(&hosts).plan(&args(None, false)).unwrap();
    assert_eq!((plan.target, plan.etcd_member, plan.rebuilds_etcd), ("node2", "node2", true));
    assert_refused(&survey(&hosts), &args(Some("node1"), false), "node2 has newer data");
    assert_eq!(survey(&hosts).plan(&args(Some("node1"), true)).unwrap().replicas, ["node2"]);
    assert_refused(&survey(&hosts), &args(Some("node3"), true), "node3 is unreachable");
    hosts[1].failover_priority = 0;
    assert_refused(&survey(&hosts), &args(Some("node2"), true), "failover_priority");
    assert_refused(&survey(&hosts), &args(None, false), "node2 has newer data");
}

#[test]
fn strict_mode_ends_only_if_no_replica_can_confirm_a_commit() {
    let ends = |survey: &FailoverSurvey<'_>| survey.plan(&args(None, false)).unwrap().ends_strict_mode;
    let mut hosts = hosts();
    let mut alone = survey(&hosts);
    assert!(!ends(&alone));
    alone.positions.remove("node1");
    assert!(ends(&alone));
    hosts[0].nosync = true;
    assert!(ends(&survey(&hosts)));
    assert!(!ends(&FailoverSurvey { is_strict: false, ..survey(&hosts) }));
}

#[test]
fn every_unreachable_node_must_be_powered_off() {
    let hosts = hosts();
    let (mut survey, mut wrong) = (survey(&hosts), args(None, false));
    wrong.powered_off.pop();
    assert_refused(&survey, &wrong, "may still be running");
    wrong.powered_off.extend(["nas".to_owned(), "node1".to_owned()]);
    assert_refused(&survey, &wrong, "node1 is reachable");
    survey.lost.insert("nas", Some("a port is open".to_owned()));
    assert_refused(&survey, &args(None, true), "nas is still running");
}

#[test]
fn etcd_with_a_quorum_is_rebuilt_only_to_end_a_split_brain() {
    let hosts = hosts();
    let mut survey = survey(&hosts);
    survey.view.services.etcd.healthy.push("node1".to_owned());
    let plan = survey.plan(&args(None, false)).unwrap();
    assert_eq!((plan.target, plan.etcd_host, plan.rebuilds_etcd), ("node2", "node1", false));
    let primary = json!({ "role": "primary", "state": "running" });
    survey.view.services.patroni.statuses.insert("node1".to_owned(), primary.clone());
    assert_refused(&survey, &args(Some("node2"), true), "node1 is the primary");
    survey.view.services.patroni.statuses.insert("node2".to_owned(), primary);
    assert_refused(&survey, &args(None, true), "split brain");
    assert_refused(&survey, &args(Some("node2"), false), "split brain");
    assert!(survey.plan(&args(Some("node2"), true)).unwrap().rebuilds_etcd);
}

#[test]
fn the_position_is_the_highest_one_reported() {
    let output = "lsn: 0/FF000028\nlsn: 0/0\ntimeline: 00000009\ntimeline: 0000000A\nlsn: 1/60\n\n";
    assert_eq!(WalPosition::parse(output).unwrap().to_string(), "timeline 10, WAL position 1/60");
    assert_eq!(WalPosition::parse(""), None);
}
