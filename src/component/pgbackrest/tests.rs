//! Tests that resolve recovery targets against example repositories.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::{Value, json};

use super::ranges::{TimelineState, recoverable_ranges};
use super::status::restorable::{Restorability, Verdict};
use super::*;

const SEGMENT: u64 = 16 << 20;

/// Returns what the nodes make of this output of `pgbackrest info`.
pub(super) fn read_info(output: &str) -> String {
    let program = "import json, sys, hacluster_node.pgbackrest.info as i; print(json.dumps(i.parse_stanzas(sys.argv[1])[0]))";
    let mut python = std::process::Command::new("python3");
    let read = python
        .args(["-Bc", program, output])
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/node"))
        .output()
        .unwrap();
    String::from_utf8(read.stdout).unwrap()
}

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

fn name(timeline: u32, segment: u64) -> String {
    format!("{timeline:08X}{:08X}{:08X}", segment / 256, segment % 256)
}

/// Returns an LSN within the given WAL segment.
fn lsn(segment: u64) -> Lsn {
    Lsn(segment * SEGMENT + 0x1000)
}

fn backup(label: &str, timeline: u32, segment: u64, stop: i64) -> Value {
    json!({
        "label": label, "type": "full", "database": { "id": 1 }, "info": { "size": 1000 }, "timestamp": { "stop": stop },
        "archive": { "start": name(timeline, segment) },
        "lsn": { "start": Lsn(segment * SEGMENT + 40).to_string(), "stop": Lsn(segment * SEGMENT + 400).to_string() },
    })
}

/// A timeline, its ancestors with the segment of each fork, and the time it began.
type Timeline<'a> = (u32, &'a [(u32, u64)], i64);

/// Builds a repository listing. Each entry of `runs` holds a timeline, its first and last segment,
/// and the archive time.
fn listing(backups: &[Value], runs: &[(u32, u64, u64, i64)], timelines: &[Timeline<'_>]) -> Value {
    let run = |&(timeline, first, last, time): &(u32, u64, u64, i64)| json!({ "first": name(timeline, first), "last": name(timeline, last), "archived": time });
    let timeline = |&(id, forks, began): &Timeline<'_>| {
        let history: String =
            forks.iter().map(|(parent, at)| format!("{parent}\t{}\tx\n\n", lsn(*at))).collect();
        json!({ "id": id, "history": history, "began": began })
    };
    let database = json!({ "id": 1, "version": "17", "system-id": 7_714_128_949_236_802_757_u64 });
    let info = json!([{ "status": { "code": 0 }, "db": [database], "backup": backups }]);
    json!({
        "info": serde_json::from_str::<Value>(&read_info(&info.to_string())).unwrap(),
        "runs": runs.iter().map(run).collect::<Vec<_>>(),
        "timelines": timelines.iter().map(timeline).collect::<Vec<_>>(),
    })
}

/// Returns a listing with a failover to timeline 2 at time 200, then at time 400 a restore to
/// segment 12 of timeline 2.
fn restored_listing() -> Value {
    listing(
        &[backup("first", 1, 2, 100), backup("replaced", 2, 15, 300)],
        &[(1, 2, 9, 190), (2, 10, 20, 399), (3, 12, 16, 500)],
        &[(2, &[(1, 10)], 200), (3, &[(1, 10), (2, 12)], 400)],
    )
}

fn restored() -> Catalog {
    Catalog::parse(restored_listing()).unwrap()
}

/// Returns a catalog in which WAL segments 6 and 7 are missing, and a second backup follows the
/// gap.
fn with_gap() -> Catalog {
    let backups = [backup("first", 1, 2, 100), backup("second", 1, 9, 300)];
    Catalog::parse(listing(&backups, &[(1, 2, 5, 150), (1, 8, 12, 400)], &[])).unwrap()
}

fn to_time(catalog: &Catalog, second: i64) -> Result<RecoveryPlan, Unresolvable> {
    RecoveryPlan::to_time(catalog, at(second), None, &TimeZone::UTC)
}

fn instant(text: &str) -> Result<String, String> {
    let Target::Time(time) = text.parse()? else { panic!("{text} is not a time") };
    let now = "2026-12-26T19:30:00Z".parse().unwrap();
    time.resolve(&TimeZone::get("Europe/Berlin").unwrap(), now).map(|time| time.to_string())
}

#[test]
fn times_are_accepted_as_people_write_them() {
    for text in [
        "2026-12-26T19:04:00+00",
        "2026-12-26T19:04:00Z",
        "2026-12-26 19:04:00+00",
        "2026-12-26 19:04:00 UTC",
        "2026-12-26 19:04 Z",
        "2026-12-26T20:04:00+01:00",
        "2026-12-26 20:04:00 +0100",
        "2026-12-26 14:04:00 -05",
        "2026-12-26 20:04:00 CET",
        "2026-12-26 14:04 EST",
        "2026-12-26 14:04 America/New_York",
        "2026-12-26T14:04:00[America/New_York]",
        "2026-12-26 20:04",
        " 2026-12-26  20:04:00 ",
        "today 20:04",
        "26 minutes ago",
        "26 Minutes Ago",
    ] {
        assert_eq!(instant(text).as_deref(), Ok("2026-12-26T19:04:00Z"), "{text}");
    }
    assert_eq!(instant("2026-12-26 20:04:30.336790+01").unwrap(), "2026-12-26T19:04:30.33679Z");
    assert_eq!(instant("2026-07-01 9:00").unwrap(), "2026-07-01T07:00:00Z");
    assert_eq!(instant("yesterday 14:00").unwrap(), "2026-12-25T13:00:00Z");
    assert_eq!(instant("1 day 2 hours ago").unwrap(), "2026-12-25T17:30:00Z");
}

#[test]
fn a_printed_time_is_a_valid_target() {
    let time = "2026-12-26T19:04:30.5Z".parse().unwrap();
    for zone in ["UTC", "Europe/Berlin", "Asia/Kolkata", "America/St_Johns"] {
        assert_eq!(instant(&format_time(time, &TimeZone::get(zone).unwrap())).unwrap(), time.to_string());
    }
}

#[test]
fn an_unclear_time_is_refused_and_never_taken_for_a_restore_point() {
    for (text, cause) in [
        ("2026-12-26", "add the time of day"),
        ("26.12.2026 20:04", "write a time such as"),
        ("20:04", "write a time such as"),
        ("yesterday", "add the time of day"),
        ("a while ago", "write a time such as"),
        ("2026-12-26 20:04 IST", "ambiguous time zone"),
        ("2026-10-25 02:30", "occurred twice"),
        ("2026-03-29 02:30", "was skipped"),
    ] {
        let error = instant(text).unwrap_err();
        assert!(error.contains(cause), "{text}: {error}");
    }
}

#[test]
fn other_targets_are_recognized() {
    let label = "20261226-195833F_20261227-020001D";
    for (text, target) in [
        ("latest", Target::Latest),
        ("0/B0412B0", Target::Lsn(Lsn(0x0B04_12B0))),
        ("xid:748", Target::Xid(748)),
        ("xid:4294968044", Target::Xid(748)),
        ("20261226-195833F", Target::Backup("20261226-195833F".to_owned())),
        (label, Target::Backup(label.to_owned())),
        ("before the upgrade", Target::Name("before the upgrade".to_owned())),
        ("name:2026-release", Target::Name("2026-release".to_owned())),
    ] {
        assert_eq!(text.parse(), Ok(target));
    }
    assert!("xid:0/74".parse::<Target>().is_err() && " ".parse::<Target>().is_err());
}

#[test]
fn a_time_uses_the_history_that_was_current_then() {
    let resolved =
        |second| to_time(&restored(), second).map(|plan| (plan.timeline, plan.backup.label)).unwrap();
    assert_eq!(resolved(150), (2, "first".to_owned()), "timeline 2 has the last segment of timeline 1");
    assert_eq!(resolved(250), (2, "first".to_owned()));
    assert_eq!(resolved(399), (2, "replaced".to_owned()));
    assert_eq!(resolved(450), (3, "first".to_owned()), "the newest backup is on the replaced history");
}

#[test]
fn a_time_needs_a_complete_backup() {
    assert!(to_time(&restored(), 99).unwrap_err().message.ends_with("time is 1970-01-01T00:01:41+00:00"));
    assert_eq!(to_time(&restored(), 100).unwrap().stop, RecoveryStop::Time(at(101)));
    assert_eq!(to_time(&restored(), 300).unwrap().backup.label, "first");
}

#[test]
fn a_gap_never_passes_for_the_end_of_the_archive() {
    let (before, after) = (to_time(&with_gap(), 120).unwrap(), to_time(&with_gap(), 999).unwrap());
    assert_eq!((before.end_of_archive, before.gap), (None, Some(name(1, 6))));
    assert_eq!((after.end_of_archive, after.gap), (Some(Lsn(12 * SEGMENT)), None));
    let history = with_gap().ancestry(1);
    assert!(RecoveryPlan::to_lsn(&with_gap(), &history, lsn(8)).unwrap_err().message.contains(&name(1, 6)));
    assert!(RecoveryPlan::to_lsn(&with_gap(), &history, lsn(5)).is_ok());
}

#[test]
fn a_target_in_two_histories_requires_a_choice() {
    let catalog = restored();
    let histories = catalog.histories();
    assert_eq!(histories.iter().map(History::timeline).collect::<Vec<_>>(), [3, 2]);
    let resolve = |lsn| {
        let found = histories.iter().map(|history| (history, lsn)).collect();
        RecoveryPlan::to_unique(&catalog, "the target", found, &TimeZone::UTC)
    };
    assert_eq!(resolve(lsn(11)).unwrap().target_timeline, 2, "both histories share this record");
    insta::assert_snapshot!(resolve(lsn(14)).unwrap_err().message, @"
    the target exists in 2 histories:
      --timeline 3: at LSN 0/E001000, the current history
      --timeline 2: at LSN 0/E001000, replaced at 1970-01-01T00:06:40+00:00
    ");
}

#[test]
fn an_lsn_gets_a_backup_from_before_it() {
    let catalog = restored();
    let label = |lsn| RecoveryPlan::to_lsn(&catalog, &catalog.ancestry(2), lsn).map(|plan| plan.backup.label);
    assert_eq!(label(lsn(14)).unwrap(), "first");
    assert_eq!(label(lsn(16)).unwrap(), "replaced");
    assert!(label(lsn(1)).is_err());
}

#[test]
fn ranges_are_listed_by_timeline_and_split_at_a_gap() {
    let ranges = |catalog: &Catalog| -> Vec<_> {
        let all = recoverable_ranges(catalog).into_iter();
        all.map(|range| (range.timeline, range.from.as_second(), range.to.as_second(), range.state)).collect()
    };
    let (current, replaced) = (TimelineState::Current, TimelineState::Replaced);
    assert_eq!(
        ranges(&restored()),
        [(1, 101, 200, replaced), (2, 200, 400, replaced), (3, 400, 500, current)]
    );
    assert_eq!(ranges(&with_gap()), [(1, 101, 150, current), (1, 301, 400, current)]);
}

#[test]
fn an_archived_timeline_is_not_current_if_the_primary_is_on_a_later_one() {
    let state = |system_id: &str, timeline| {
        let mut catalog = with_gap();
        let history = format!("1\t{}\tno target\n2\t{}\tno target\n", lsn(14), lsn(15));
        catalog.add_live_timeline(&archiver::Archiver {
            system_id: system_id.to_owned(),
            timeline,
            history,
            ..Default::default()
        });
        recoverable_ranges(&catalog).pop().map(|range| (range.timeline, range.to.as_second(), range.state))
    };
    let id = "7714128949236802757";
    assert_eq!(state(id, 3), Some((1, 400, TimelineState::Ancestor)));
    assert_eq!(state(id, 1), Some((1, 400, TimelineState::Current)));
    assert_eq!(state("7", 3), Some((1, 400, TimelineState::Current)), "the server has other data");
}

#[test]
fn status_requires_a_backup_in_the_current_history_and_all_wal_since() {
    let inventory =
        crate::inventory::load("inventories/lab.toml".as_ref(), crate::inventory::Catalog::built_in());
    let instance = Instance::all(&inventory.unwrap()).remove(0);
    let verdict = |catalog: &Value, system_id: &str, horizon| {
        let report =
            json!({ "catalog": catalog, "system_id": system_id, "timeline": 3, "horizon": name(3, horizon) });
        Restorability::assess(&instance, &report.to_string()).unwrap().verdict
    };
    let fails =
        |verdict, cause: &str| matches!(verdict, Verdict::NotRestorable(text) if text.contains(cause));
    let (mut catalog, id) = (restored_listing(), "7714128949236802757");
    assert_eq!(verdict(&catalog, id, 17), Verdict::Restorable("first".to_owned()));
    assert!(fails(verdict(&catalog, id, 19), &name(3, 17)));
    assert!(fails(verdict(&catalog, "7", 17), "hacluster restore latest"));
    catalog["info"]["backups"][0]["is_usable"] = json!(false);
    assert!(fails(verdict(&catalog, id, 17), "no backup belongs to the history of this timeline"));
}
