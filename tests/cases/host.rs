//! Tests of the probe script, run on this machine.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use hacluster::facts::{Fact, Facts, HOST_STATE_DIR, Needs, parse_facts, probe_body};

const NONCE: &str = "b7c1e0";

/// Runs the probe on this machine with a shortened timeout. The directory `dir` comes first in
/// `PATH`, and replaces the state directory.
pub(super) fn run_probe(needs: &Needs, dir: &Path) -> Facts {
    let dir_path = dir.to_str().unwrap();
    let body = probe_body(needs, NONCE).replace(HOST_STATE_DIR, dir_path);
    let short = body.replacen(", 10, ", ", 1, ", 1);
    assert_ne!(short, body);
    let path = format!("{}:{}", dir.display(), std::env::var("PATH").unwrap());
    // Run the probe from a file, because it can be longer than the limit for a command-line argument.
    let script = dir.join("body");
    fs::write(&script, short).unwrap();
    let output = Command::new("sh").arg(&script).env("PATH", path).output().unwrap();
    parse_facts(&String::from_utf8_lossy(&output.stdout), needs, NONCE).unwrap()
}

fn write_stub(dir: &Path, name: &str, text: &str) {
    let path = dir.join(name);
    fs::write(&path, format!("#!/bin/sh\n{text}\n")).unwrap();
    assert!(Command::new("chmod").arg("755").arg(&path).status().unwrap().success());
}

#[test]
fn only_regular_files_are_hashed_whatever_their_names() {
    let dir = tempfile::tempdir().unwrap();
    let path_of = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    fs::write(path_of("a b\n'c"), "").unwrap();
    std::os::unix::fs::symlink(path_of("a b\n'c"), path_of("link")).unwrap();
    assert!(Command::new("mkfifo").arg(path_of("pipe")).status().unwrap().success());
    let names = ["a b\n'c", "link", "pipe", "missing", "."];
    let facts = run_probe(
        &Needs { hashes: names.map(path_of).into_iter().collect(), ..Needs::default() },
        dir.path(),
    );
    let known = names.map(|name| match &facts.hashes[&*path_of(name)] {
        Fact::Present(sum) => sum.starts_with("e3b0c442"),
        Fact::Absent => false,
        Fact::Unreadable(why) => panic!("{name}: {why}"),
    });
    assert_eq!(known, [true, true, false, false, false]);
}

#[test]
fn a_failing_or_hanging_program_makes_only_its_section_unreadable() {
    let dir = tempfile::tempdir().unwrap();
    let needs = Needs {
        hashes: ["/etc/passwd".to_owned()].into_iter().collect(),
        units: ["x.service".to_owned()].into(),
        users: ["root".to_owned(), "nobody-is-called-so".to_owned()].into(),
        ..Needs::default()
    };
    for (hashes, units, why) in [
        ("echo 'sha256sum: /etc/passwd: Permission denied' >&2; exit 1", "sleep 9", "Permission denied"),
        ("kill -TERM $$", "exit 3", "failed with status 143"),
    ] {
        write_stub(dir.path(), "sha256sum", hashes);
        write_stub(dir.path(), "systemctl", units);
        let facts = run_probe(&needs, dir.path());
        let (Fact::Unreadable(hash), Fact::Unreadable(unit)) =
            (&facts.hashes["/etc/passwd"], &facts.units["x.service"])
        else {
            panic!("{:?} {:?}", facts.hashes, facts.units)
        };
        assert!(hash.contains(why) && unit.contains("systemctl returned no status"), "{hash} {unit}");
        assert!(matches!(&facts.users["root"], Fact::Present(user) if user.uid == 0 && user.home == "/root"));
        assert_eq!(facts.users["nobody-is-called-so"], Fact::Absent);
    }
}

/// The probe must hash files in linear time. Quadratic time would take over a minute instead of
/// about 0.4 s.
#[test]
fn hashing_thousands_of_files_takes_linear_time() {
    let dir = tempfile::tempdir().unwrap();
    let paths = (0..20_000).map(|number| dir.path().join(number.to_string()).to_str().unwrap().to_owned());
    let needs = Needs { hashes: paths.collect(), ..Needs::default() };
    for path in &*needs.hashes {
        fs::write(path, "").unwrap();
    }
    let start = Instant::now();
    let facts = run_probe(&needs, dir.path());
    assert_eq!(facts.hashes.values().filter(|fact| matches!(fact, Fact::Present(_))).count(), 20_000);
    assert!(start.elapsed() < Duration::from_secs(5), "{:?}", start.elapsed());
}
