//! Tests of the database dump script: retention, verification and the off-site copy.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Output};

use hacluster::inventory;

use super::{Cluster, shipped};

/// Stubs for the host's programs: Redis, `age`, a settable clock, and an `rclone` whose bucket is a
/// directory.
const PROGRAMS: [(&str, &str); 4] = [
    ("redis-cli", "#!/bin/sh\ntest ! -e \"$HERE/broken\" && echo REDIS"),
    ("age", "#!/bin/sh\nfor last; do :; done; cat >\"$last\""),
    ("date", "#!/bin/sh\ncase $1 in +%s) echo \"$NOW\" ;; *) exec /usr/bin/date \"$@\" ;; esac"),
    (
        "rclone",
        "#!/bin/sh
shift 2
to() { printf '%s/bucket/%s' \"$HERE\" \"${1#offsite:}\"; }
case $1 in
copy) for last; do :; done; mkdir -p \"$(to \"$last\")\" && cp -n ./*.age \"$(to \"$last\")\" ;;
lsf) ls \"$(to \"$2\")\" ;;
deletefile) rm \"$(to \"$2\")\" ;;
esac",
    ),
];
const OFF: (&str, &str) =
    ("[dumps]\nenabled    = false\nrecipients = []", "[dumps]\nrecipients = [\"age1x\"]\noffsite = true");
const DAY: i64 = 86_400;
/// The current time in these tests: 2026-12-21, 03:00 UTC.
const TODAY: i64 = 1_797_822_000;

fn names(folder: &Path) -> Vec<String> {
    let files = fs::read_dir(folder).unwrap().map(|file| file.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<String> = files.filter(|name| name != "sums").collect();
    names.sort();
    names
}

/// Runs the dump script at the time `now` on a host that has only Redis, and returns whether it
/// succeeded.
fn dump(here: &Path, now: i64) -> bool {
    run(here, now, &[]).status.success()
}

fn run(here: &Path, now: i64, words: &[&str]) -> Output {
    let path = format!("{}:{}", here.display(), std::env::var("PATH").unwrap());
    let mut script = Command::new("bash");
    script.arg(here.join("dump")).args(words);
    script.env("PATH", path).env("HERE", here).env("NOW", now.to_string()).output().unwrap()
}

fn prepared(here: &Path) {
    let text = shipped("lab.toml").source().text.clone();
    let text = [("[s3]\nenabled  = false", "[s3]"), OFF].iter().fold(text, |text, (from, to)| {
        assert!(text.contains(from), "{from}");
        text.replace(from, to)
    });
    let inventory =
        inventory::parse("lab.toml", text.as_bytes()).unwrap_or_else(|problems| panic!("{problems}"));
    let cluster = Cluster::of(inventory);
    let script = cluster.text("node1/file:/usr/local/sbin/dump-databases");
    let script = script.replace("/srv/dumps", &here.join("own").to_string_lossy());
    let without = script.lines().filter(|line| !line.starts_with("server "));
    fs::write(here.join("dump"), without.collect::<Vec<_>>().join("\n")).unwrap();
    fs::create_dir(here.join("own")).unwrap();
    for (name, text) in PROGRAMS {
        fs::write(here.join(name), text).unwrap();
        fs::set_permissions(here.join(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
}

#[test]
fn a_clock_that_is_wrong_removes_no_new_file() {
    let folder = tempfile::tempdir().unwrap();
    let here = folder.path();
    prepared(here);
    for day in (0..40).rev() {
        assert!(dump(here, TODAY - day * DAY));
    }
    let (own, away) = (here.join("own"), here.join("bucket/cold/cold/dumps/node1"));
    let kept = names(&own);
    let oldest = ["redis.2026-11-12T030000.age", "redis.2026-11-21T030000.age"];
    assert_eq!((kept.len(), [&*kept[0], &*kept[1]]), (32, oldest));
    assert_eq!(names(&away), kept);

    // The clock jumps a year ahead and then back.
    assert!(dump(here, TODAY + 365 * DAY));
    let left = names(&own);
    assert_eq!(
        (left.len(), &*left[0], &*left[6]),
        (7, "redis.2026-12-16T030000.age", "redis.2027-12-21T030000.age")
    );
    assert!(dump(here, TODAY + DAY));
    assert!(names(&own).contains(&"redis.2026-12-22T030000.age".to_owned()));
    assert_eq!(names(&away), names(&own));

    // The local disk is emptied, and then the database fails.
    fs::remove_dir_all(&own).unwrap();
    fs::create_dir(&own).unwrap();
    assert!(dump(here, TODAY + 2 * DAY));
    assert_eq!((names(&own).len(), names(&away).len()), (1, 9));
    fs::write(here.join("broken"), "").unwrap();
    assert!(!dump(here, TODAY + 3 * DAY));
    assert_eq!((names(&own).len(), &*names(&own)[1], names(&away).len()), (2, "redis.part", 9));
}

#[test]
fn a_file_that_changed_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let here = folder.path();
    prepared(here);
    let said = |word: &str| String::from_utf8(run(here, TODAY, &[word]).stdout).unwrap();
    assert_eq!((said("list"), said("verify")), (String::new(), "dumps on node1:\n".to_owned()));
    // A dump from an older release has no recorded checksum.
    let older = here.join("own/redis.2026-12-01T030000.age");
    fs::write(&older, "").unwrap();
    assert!(said("verify").contains("nobody knows yet"));
    fs::remove_file(older).unwrap();
    assert!(dump(here, TODAY) && dump(here, TODAY + DAY));
    assert_eq!((said("list").lines().count(), said("verify")), (2, "dumps on node1:\n".to_owned()));
    fs::write(here.join("own/redis.2026-12-21T030000.age"), "spoiled").unwrap();
    assert!(dump(here, TODAY + 2 * DAY));
    let wrong = "dumps on node1:\ndumps on node1: redis.2026-12-21T030000.age is not as it was written\n";
    assert_eq!(said("verify"), wrong);
}

#[test]
fn the_first_file_of_each_month_stays_for_a_year() {
    let folder = tempfile::tempdir().unwrap();
    let here = folder.path();
    prepared(here);
    // Create a daily dump from 2025-08-09 onwards.
    for day in 1..500 {
        let date = jiff::Timestamp::from_second(TODAY - day * DAY).unwrap().strftime("%Y-%m-%dT%H%M%S");
        fs::write(here.join(format!("own/redis.{date}.age")), "").unwrap();
    }
    assert!(dump(here, TODAY));
    let kept = names(&here.join("own"));
    let firsts: Vec<&str> = kept.iter().filter_map(|name| name.strip_suffix("-01T030000.age")).collect();
    // The current month's first dump is among those of the last 30 days.
    assert_eq!((kept.len(), firsts.len()), (31 + 11, 12));
    assert_eq!((firsts[0], firsts[11]), ("redis.2026-01", "redis.2026-12"));
}
