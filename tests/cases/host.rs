//! Tests of the probe script, run on this machine.

use std::fs;
use std::io::Write as _;
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use hacluster::facts::{Fact, Facts, Needs, STATE, parse, probe_body};

const NONCE: &str = "b7c1e0";

/// Runs the probe on this machine with a shortened timeout. The directory `dir` comes first in
/// `PATH`, and replaces both the state directory and the directory of systemd's socket.
pub(super) fn read(needs: &Needs, folder: &Path) -> Facts {
    let here = folder.to_str().unwrap();
    let body = probe_body(needs, NONCE).replace(STATE, here).replace("/run/systemd", here);
    let short = body.replacen(", 10, ", ", 1, ", 1);
    assert!(short != body);
    let path = format!("{}:{}", folder.display(), std::env::var("PATH").unwrap());
    // The script can be longer than the limit for a command-line argument.
    let script = folder.join("body");
    fs::write(&script, short).unwrap();
    let said = Command::new("sh").arg(&script).env("PATH", path).output().unwrap();
    parse(&String::from_utf8_lossy(&said.stdout), needs, NONCE).unwrap()
}

fn program(folder: &Path, name: &str, text: &str) {
    let path = folder.join(name);
    fs::write(&path, format!("#!/bin/sh\n{text}\n")).unwrap();
    assert!(Command::new("chmod").arg("755").arg(&path).status().unwrap().success());
}

#[test]
fn only_regular_files_are_read_whatever_their_names() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    fs::write(at("a b\n'c"), "").unwrap();
    std::os::unix::fs::symlink(at("a b\n'c"), at("link")).unwrap();
    assert!(Command::new("mkfifo").arg(at("pipe")).status().unwrap().success());
    let names = ["a b\n'c", "link", "pipe", "missing", "."];
    let facts =
        read(&Needs { hashes: names.map(at).into_iter().collect(), ..Needs::default() }, folder.path());
    let known = names.map(|name| match &facts.hashes[&*at(name)] {
        Fact::Present(sum) => sum.starts_with("e3b0c442"),
        Fact::Absent => false,
        Fact::Unreadable(why) => panic!("{name}: {why}"),
    });
    assert_eq!(known, [true, true, false, false, false]);
}

#[test]
fn a_program_that_fails_or_hangs_leaves_its_part_unknown_and_no_other() {
    let folder = tempfile::tempdir().unwrap();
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
        program(folder.path(), "sha256sum", hashes);
        program(folder.path(), "systemctl", units);
        let facts = read(&needs, folder.path());
        let (Fact::Unreadable(hash), Fact::Unreadable(unit)) =
            (&facts.hashes["/etc/passwd"], &facts.units["x.service"])
        else {
            panic!("{:?} {:?}", facts.hashes, facts.units)
        };
        assert!(hash.contains(why) && unit.contains("did not answer"), "{hash} {unit}");
        assert!(matches!(&facts.users["root"], Fact::Present(user) if user.uid == 0 && user.home == "/root"));
        assert_eq!(facts.users["nobody-is-called-so"], Fact::Absent);
    }
}

/// Returns the load state of a unit when a mock systemd socket sends only `reply`. The
/// `systemd-answers` drill covers the real socket.
fn state_after(said: &'static [u8]) -> Option<String> {
    let folder = tempfile::tempdir().unwrap();
    program(folder.path(), "systemctl", "echo Id=x.service; echo LoadState=told-by-systemctl");
    let socket = UnixListener::bind(folder.path().join("private")).unwrap();
    let systemd = std::thread::spawn(move || {
        let (mut client, _) = socket.accept().unwrap();
        client.write_all(said).unwrap();
        client
    });
    let (units, users) = (["x.service".to_owned()].into(), ["root".to_owned()].into());
    let facts = read(&Needs { units, users, ..Needs::default() }, folder.path());
    assert!(systemd.is_finished() && facts.users["root"].present().is_some());
    facts.units["x.service"].present().map(|unit| unit.load.clone())
}

#[test]
fn systemctl_is_asked_where_systemd_does_not_tell_all() {
    let error = b"OK 1\r\nl\x03\0\x01\0\0\0\0\x01\0\0\0\0\0\0\0";
    let empty_reply = b"OK 1\r\nl\x02\0\x01\0\0\0\0\x01\0\0\0\0\0\0\0";
    for said in [&b"REJECTED\r\n"[..], error, empty_reply] {
        assert_eq!(state_after(said).as_deref(), Some("told-by-systemctl"));
    }
}

#[test]
fn a_silent_systemd_leaves_units_unknown_and_nothing_else() {
    assert_eq!(state_after(b"OK 1\r\n"), None);
}

/// Guards against quadratic run time, which would take over a minute instead of about 0.4 s.
#[test]
fn thousands_of_files_are_no_more_work_each_than_a_few() {
    let folder = tempfile::tempdir().unwrap();
    let paths = (0..20_000).map(|number| folder.path().join(number.to_string()).to_str().unwrap().to_owned());
    let needs = Needs { hashes: paths.collect(), ..Needs::default() };
    for path in &*needs.hashes {
        fs::write(path, "").unwrap();
    }
    let began = Instant::now();
    let facts = read(&needs, folder.path());
    assert_eq!(facts.hashes.values().filter(|fact| matches!(fact, Fact::Present(_))).count(), 20_000);
    assert!(began.elapsed() < Duration::from_secs(5), "{:?}", began.elapsed());
}
