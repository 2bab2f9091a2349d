//! Tests of the analysis, on responses of three nodes.

use std::collections::BTreeMap;

use serde_json::{Value, from_value, json};

use super::forecast::Forecast;
use super::incident::Incident;
use super::insights::Insights;
use super::probe::Responses;
use super::timeline::{NodeHistory, Timeline};

/// Node `a` is the primary until 100 s, and `b` from 130 s.
const FAILOVER: &str = "b 0 =up; c 0 =up; b 95 following a; b 100 =down; c 100 =down; b 129 promoted 2; b 130 =primary; c 130 =up";

/// Parses entries of the forms `NODE TIME[-UNTIL] KIND [SUBJECT]` and `NODE TIME =STATE [STANDBYS]`.
fn analyse(entries: &str, offsets: &BTreeMap<String, f64>) -> Vec<Incident> {
    let mut histories = BTreeMap::<String, NodeHistory>::new();
    for entry in entries.split("; ") {
        let words: Vec<&str> = entry.splitn(4, ' ').chain([""]).collect();
        let times: Vec<f64> = words[1].split('-').map(|time| time.parse().unwrap()).collect();
        let history = histories.entry(words[0].to_owned()).or_default();
        if let Some(state) = words[2].strip_prefix('=') {
            history
                .states
                .push(from_value(json!({ "time": times[0], "state": state, "standbys": words[3] })).unwrap());
        } else {
            let wal = (words[2] == "wal_kept")
                .then(|| json!({ "transactions": 7, "is_complete": words[3].is_empty() }));
            let event = json!({ "time": times[0], "until": times.get(1), "kind": words[2], "subject": words[3], "wal": wal });
            history.events.push(from_value(event).unwrap());
        }
    }
    let members = ["a", "b", "c"].map(str::to_owned).to_vec();
    let mut timeline = Timeline {
        now: 1000.0,
        voters: members.clone(),
        members,
        failover_seconds: 31.0,
        ..Timeline::default()
    };
    timeline.fill(histories, offsets);
    Incident::all(&timeline, 0.0)
}

fn causes(entries: &str) -> Vec<(&'static str, Option<f64>)> {
    analyse(entries, &BTreeMap::new()).iter().map(|one| (one.cause.name, one.downtime_seconds)).collect()
}

#[test]
fn a_failover_has_the_cause_that_the_former_primary_recorded() {
    for (events, cause) in [
        ("a 97-300 power_loss", "power_loss"),
        ("a 100-140 frozen; a 141 dcs_lost", "frozen"),
        ("a 102 etcd_leader_lost; a 112 dcs_lost", "partition"),
        (
            "b 85 etcd_stopped; c 85 etcd_stopped; a 87 etcd_leader_lost; a 100 dcs_lost; b 125 etcd_leader",
            "quorum_lost",
        ),
        (
            "b 85 etcd_stopped; c 85 etcd_stopped; a 87 etcd_leader_lost; a 100 dcs_lost; b 104 etcd_leader; a 105 dcs_lost",
            "quorum_lost",
        ),
        ("a 100 disk_full; a 100 crash 6", "disk_full"),
        ("a 100 crash 9; a 101 oom_counter", "oom_kill"),
        ("a 100 crash 9; c 101 oom_counter", "crash"),
        ("a 100 switchover", "switchover"),
        ("a 100 switchover; a 131 hand_back b", "hand_back"),
        ("a 90 run x, hacluster restore, run 1; b 150 run_ended x, hacluster restore, run 1", "restore"),
        ("a 100 patroni_stopped; a 104-200 shutdown", "shutdown"),
        ("c 100 disk_full; c 160 alert NodeDown", "unknown"),
    ] {
        assert_eq!(
            causes(&format!("{FAILOVER}; a 0 =primary; a 112 =down; {events}")),
            [(cause, Some(30.0))]
        );
    }
}

#[test]
fn an_election_or_an_isolated_replica_is_not_an_incident() {
    let election = "a 50 etcd_leader_lost; b 50 etcd_leader_lost; c 50 etcd_leader_lost; a 52 etcd_leader";
    assert_eq!(causes(&format!("a 0 =primary; b 0 =up; c 9 =down; a 5 release web; {election}")), []);
    assert_eq!(causes("a 0 =primary; b 0 =up; b 100 =down; b 200 =up"), []);
    let restart = "a 0 =primary; b 0 =up; b 100 =down; a 700 =down; a 705 =primary; b 900 =up";
    assert_eq!(causes(restart), [("unknown", Some(5.0))]);
}

#[test]
fn downtime_is_unknown_without_a_recorder_and_zero_if_writes_continued() {
    assert_eq!(causes("a 97-300 power_loss; b 110 following a; b 129 promoted 2"), [("power_loss", None)]);
    assert_eq!(
        causes("a 0 =primary; a 50 release_failed web; b 60 release_failed web"),
        [("bad_release", Some(0.0))]
    );
    assert_eq!(causes("b 0 =up; a 0 =primary; a 50 =blocked; a 60 =primary"), [("standby_lost", Some(10.0))]);
}

#[test]
fn a_primary_that_responds_without_committing_is_down() {
    let responding = "a 0 =primary; b 0 =up; c 0 =up";
    for (events, expected) in [
        ("a 50 cannot_commit it writes no WAL; a 70 cannot_commit_ended", ("cannot_commit", Some(20.0))),
        (
            "a 50 cannot_commit it writes no WAL; a 51-90 frozen; b 60 promoted 2",
            ("cannot_commit", Some(10.0)),
        ),
        ("a 50 cannot_commit its data disk is full", ("disk_full", Some(950.0))),
    ] {
        assert_eq!(causes(&format!("{responding}; {events}"))[0], expected, "{events}");
    }
}

#[test]
fn the_headline_names_a_failed_service_and_every_power_loss() {
    for (events, summary) in [
        ("a 100 unit_failed keepalived.service", "keepalived.service on a failed"),
        ("a 107 vip_handover b; a 108 switchover", "a could not hold the VIP, and handed over to b"),
        (
            "a 97-300 power_loss; c 110-120 power_loss",
            "a lost power or was reset, and c lost power or was reset",
        ),
    ] {
        let incidents =
            analyse(&format!("{FAILOVER}; a 0 =primary; a 100 =down; {events}"), &BTreeMap::new());
        assert_eq!(incidents[0].cause.summary, summary);
    }
}

#[test]
fn a_series_of_oom_kills_is_one_incident() {
    assert_eq!(causes("a 50 crash 9; a 51 oom_counter"), [("oom_kill", None)]);
    assert_eq!(causes("a 50 oom_kill dockerd; a 51 oom_kill haproxy"), [("oom_kill", None)]);
}

#[test]
fn reinstalling_the_new_primary_changes_neither_the_cause_nor_the_lost_commits() {
    let entries = "a 0 =primary; c 80-120 power_loss; a 85 etcd_leader_lost; a 100 dcs_lost; a 100 =down; a 125 etcd_leader; \
        a 130 =up; c 131 new_timeline 2; c 133 following b; a 140 wal_kept; b 900 journal_start";
    assert_eq!(causes(entries), [("quorum_lost", Some(30.0))]);
    let promotion = &analyse(entries, &BTreeMap::new())[0].promotions[0];
    assert_eq!((&*promotion.to, promotion.lost_commits.transactions), ("b", Some(7)));
}

#[test]
fn clock_skew_is_removed() {
    let incidents = analyse(&format!("{FAILOVER}; a 597-800 power_loss"), &[("a".to_owned(), 500.0)].into());
    assert_eq!(incidents.iter().map(|one| one.cause.name).collect::<Vec<_>>(), ["power_loss"]);
}

#[test]
fn commits_count_as_safe_only_with_evidence() {
    let synchronous = FAILOVER.replace("c 0 =up", "c 1 =up ANY 1 (\"b\",c)");
    let priority = FAILOVER.replace("c 0 =up", "c 1 =up b");
    for (failover, events, count, summary) in [
        (FAILOVER, "c 131 streaming 2", None, "not known yet: a is unreachable"),
        (FAILOVER, "c 500 new_timeline 3; c 501 following a", None, "not known yet"),
        (FAILOVER, "c 500 new_timeline 3; c 501 following a; a 900 journal_start", None, "unknown"),
        (FAILOVER, "a 200 streaming 1", None, "not known yet: a has not rejoined"),
        (FAILOVER, "a 200 streaming 2", Some(0), "none"),
        (FAILOVER, "a 190 rewind; a 200 streaming 2; a 900 wal_kept", None, "unknown"),
        (FAILOVER, "a 190 journal_start; a 200 streaming 2", None, "unknown"),
        (FAILOVER, "a 190 rewind; a 191 wal_kept; a 200 streaming 2", Some(7), "7 transactions"),
        (FAILOVER, "a 191 wal_kept partly", None, "at least 7"),
        (priority.as_str(), "a 191 wal_kept", Some(0), "none with synchronous_commit"),
        (
            synchronous.as_str(),
            "b 128 commits_verified; a 191 wal_kept",
            Some(0),
            "none with synchronous_commit",
        ),
        (synchronous.as_str(), "b 128 commits_verified", Some(0), "none with synchronous_commit"),
        (synchronous.as_str(), "c 128 commits_verified; a 191 wal_kept", None, "unknown: discarded 7"),
        (synchronous.as_str(), "a 191 wal_kept", None, "unknown: discarded 7"),
        (
            synchronous.as_str(),
            "c 140 wal_kept; a 191 wal_kept",
            Some(7),
            "7 transactions that c had confirmed",
        ),
        (synchronous.as_str(), "a 50 =primary; a 100 =off; a 191 wal_kept", Some(7), "7 transactions"),
        (
            FAILOVER,
            "a 90 run x, hacluster dr promote, run 1; b 150 run_ended x, hacluster dr promote, run 1; a 200 streaming 2",
            None,
            "unknown: the former primary is in another region",
        ),
    ] {
        let incidents = analyse(&format!("{failover}; {events}"), &BTreeMap::new());
        let lost = &incidents[0].promotions[0].lost_commits;
        assert!(lost.transactions == count && lost.summary.starts_with(summary), "{events}: {lost:?}");
    }
}

#[test]
fn members_are_summed_and_an_index_must_be_unused_on_all() {
    let member = |is_primary: bool, unused: &[&str]| {
        let findings: Value =
            unused.iter().map(|name| json!({ "kind": "unused_index", "subject": name })).collect();
        let statements = json!({ "since": 0, "reset_at": if is_primary { 0 } else { 500 }, "statements": [{ "id": "1:1", "calls": 2 }] });
        json!({ "states": [], "server": { "is_primary": is_primary, "started": 0, "findings": findings, "statements": statements } })
    };
    let by_node =
        from_value(json!({ "a": member(true, &["idle", "reports"]), "b": member(false, &["idle"]) }))
            .unwrap();
    let responses = Responses { by_node, clock_offsets: BTreeMap::new(), gaps: Vec::new() };
    let insights = Insights::new(&["a", "b"], &responses, 0.0, 900.0);
    assert_eq!(insights.findings.iter().map(|one| &one.subject).collect::<Vec<_>>(), ["idle"]);
    assert_eq!(insights.statements[0].calls, 4);
    assert!(insights.findings[0].sql.starts_with("--"));
    assert_eq!(Insights::new(&["a", "b"], &responses, 0.0, 700_000.0).findings[0].sql, "");
    assert!(matches!(&insights.unknown[..], [note] if note.starts_with("the statistics of b were reset")));
    assert!(Insights::new(&["a", "b", "c"], &responses, 0.0, 9.0).findings.is_empty());
}

#[test]
fn a_forecast_uses_prometheus_and_lists_the_soonest_failure_first() {
    let disk =
        |path: &str, value: u32| json!({ "kind": "disk", "subject": path, "value": value, "limit": 100 });
    let history: Value = (0..9).map(|hour| json!([hour * 3600, hour * 5])).collect();
    let node = json!({
        "system": "Debian 13", "expiries": [], "gauges": [disk("/", 40), disk("/idle", 50), disk("/full", 95)],
        "monitored_disks": [{ "node": "a", "mountpoint": "/", "history": history }],
    });
    let forecast =
        Forecast::new(&from_value(json!({ "a": node })).unwrap(), &[("K3s v9".to_owned(), "")], 0.0);
    let times: Vec<_> = forecast.predictions.iter().map(|one| one.time.map(f64::round)).collect();
    assert_eq!(times, [None, Some(12.0 * 3600.0), Some(1_909_051_200.0)]);
    assert_eq!(forecast.unknown, ["the end of support for K3s v9 is unknown"]);
}
