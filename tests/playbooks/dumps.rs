//! Tests of the database dump script: retention, verification and the off-site copy.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Output};

use hacluster::inventory;

use super::{Cluster, example_inventory};

/// Stubs for the host's programs: Redis, `age`, a settable clock, and an `rclone` whose bucket is a
/// directory.
const STUBS: [(&str, &str); 4] = [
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
const ENABLE_DUMPS: (&str, &str) = (
    "[dumps]\nenabled    = false\nrecipients = []",
    "[dumps]\nrecipients = [\"age1cy0su9fwf3gf9mw868g5yut09p6nytfmmnktexz2ya5uqg9vl9sss4euqm\"]\noffsite = true",
);
const DAY: i64 = 86_400;
/// The current time in these tests: 2026-12-21, 03:00 UTC.
const TODAY: i64 = 1_797_822_000;

fn dump_names(dir: &Path) -> Vec<String> {
    let files = fs::read_dir(dir).unwrap().map(|file| file.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<String> = files.filter(|name| name != "sums").collect();
    names.sort();
    names
}

/// Runs the dump script at the time `now` on a host that has only Redis, and returns whether it
/// succeeded.
fn dump(dir: &Path, now: i64) -> bool {
    run(dir, now, &[]).status.success()
}

fn run(dir: &Path, now: i64, args: &[&str]) -> Output {
    let path = format!("{}:{}", dir.display(), std::env::var("PATH").unwrap());
    let mut script = Command::new("bash");
    script.arg(dir.join("dump")).args(args);
    script.env("PATH", path).env("HERE", dir).env("NOW", now.to_string()).output().unwrap()
}

fn install_script(dir: &Path) {
    let text = example_inventory("lab.toml").source().text.clone();
    let text = [("[s3]\nenabled  = false", "[s3]"), ENABLE_DUMPS].iter().fold(text, |text, (from, to)| {
        assert!(text.contains(from), "{from}");
        text.replace(from, to)
    });
    let inventory =
        inventory::parse("lab.toml", text.as_bytes()).unwrap_or_else(|problems| panic!("{problems}"));
    let cluster = Cluster::from_inventory(inventory);
    let script = cluster.file_text("node1/file:/usr/local/sbin/dump-databases");
    let script = script.replace("/srv/dumps", &dir.join("own").to_string_lossy());
    let without = script.lines().filter(|line| !line.starts_with("server "));
    fs::write(dir.join("dump"), without.collect::<Vec<_>>().join("\n")).unwrap();
    fs::create_dir(dir.join("own")).unwrap();
    for (name, text) in STUBS {
        fs::write(dir.join(name), text).unwrap();
        fs::set_permissions(dir.join(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
}

#[test]
fn a_wrong_clock_never_removes_recent_dumps() {
    let temp_dir = tempfile::tempdir().unwrap();
    let dir = temp_dir.path();
    install_script(dir);
    for day in (0..40).rev() {
        assert!(dump(dir, TODAY - day * DAY));
    }
    let (local, offsite) = (dir.join("own"), dir.join("bucket/cold/cold/dumps/node1"));
    let kept = dump_names(&local);
    let oldest = ["redis.2026-11-12T030000.age", "redis.2026-11-21T030000.age"];
    assert_eq!((kept.len(), [&*kept[0], &*kept[1]]), (32, oldest));
    assert_eq!(dump_names(&offsite), kept);

    // The clock jumps a year ahead and then back.
    assert!(dump(dir, TODAY + 365 * DAY));
    let left = dump_names(&local);
    assert_eq!(
        (left.len(), &*left[0], &*left[6]),
        (7, "redis.2026-12-16T030000.age", "redis.2027-12-21T030000.age")
    );
    assert!(dump(dir, TODAY + DAY));
    assert!(dump_names(&local).contains(&"redis.2026-12-22T030000.age".to_owned()));
    assert_eq!(dump_names(&offsite), dump_names(&local));

    // The local disk is emptied, and then the database fails.
    fs::remove_dir_all(&local).unwrap();
    fs::create_dir(&local).unwrap();
    assert!(dump(dir, TODAY + 2 * DAY));
    assert_eq!((dump_names(&local).len(), dump_names(&offsite).len()), (1, 9));
    fs::write(dir.join("broken"), "").unwrap();
    assert!(!dump(dir, TODAY + 3 * DAY));
    assert_eq!(
        (dump_names(&local).len(), &*dump_names(&local)[1], dump_names(&offsite).len()),
        (2, "redis.part", 9)
    );
}

#[test]
fn verify_reports_a_modified_dump() {
    let temp_dir = tempfile::tempdir().unwrap();
    let dir = temp_dir.path();
    install_script(dir);
    let stdout_of = |action: &str| String::from_utf8(run(dir, TODAY, &[action]).stdout).unwrap();
    assert_eq!((stdout_of("list"), stdout_of("verify")), (String::new(), "dumps on node1:\n".to_owned()));
    // A dump from an older release has no recorded checksum.
    let older = dir.join("own/redis.2026-12-01T030000.age");
    fs::write(&older, "").unwrap();
    assert!(stdout_of("verify").contains("no checksums are recorded yet"));
    fs::remove_file(older).unwrap();
    assert!(dump(dir, TODAY) && dump(dir, TODAY + DAY));
    assert_eq!((stdout_of("list").lines().count(), stdout_of("verify")), (2, "dumps on node1:\n".to_owned()));
    fs::write(dir.join("own/redis.2026-12-21T030000.age"), "spoiled").unwrap();
    assert!(dump(dir, TODAY + 2 * DAY));
    let wrong = "dumps on node1:\ndumps on node1: redis.2026-12-21T030000.age is corrupt\n";
    assert_eq!(stdout_of("verify"), wrong);
}

#[test]
fn the_first_dump_of_each_month_is_kept_for_a_year() {
    let temp_dir = tempfile::tempdir().unwrap();
    let dir = temp_dir.path();
    install_script(dir);
    // Create a daily dump from 2025-08-09 onwards.
    for day in 1..500 {
        let date = jiff::Timestamp::from_second(TODAY - day * DAY).unwrap().strftime("%Y-%m-%dT%H%M%S");
        fs::write(dir.join(format!("own/redis.{date}.age")), "").unwrap();
    }
    assert!(dump(dir, TODAY));
    let kept = dump_names(&dir.join("own"));
    let firsts: Vec<&str> = kept.iter().filter_map(|name| name.strip_suffix("-01T030000.age")).collect();
    // Only 11 monthly dumps are kept in addition to the daily ones, because the current month's first dump
    // is also a daily dump.
    assert_eq!((kept.len(), firsts.len()), (31 + 11, 12));
    assert_eq!((firsts[0], firsts[11]), ("redis.2026-01", "redis.2026-12"));
}
