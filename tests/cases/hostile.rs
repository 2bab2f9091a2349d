//! Tests of the probe and its parser with bad input: noise, truncated responses and awkward file
//! names.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::fs;
use std::io::Write as _;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use hacluster::facts::{Fact, Facts, Needs, PathType, parse_facts, probe_body};

use super::everything::everything;
use super::probe_response::{NONCE, probe_response};

/// Returns a complete probe response in which some items of each section are present and others are
/// not.
pub(crate) fn complete_response() -> String {
    let sections = r#"
        debts = "one.service=restart"
        ledger = '{"version":1}'
        paths = { text = "regular file|0644|root|root|/etc/a b", status = 1 }
        hashes = "2c8b08da5ce60398e1f19af0e5dccc744df274b826abe585eaba68c525434806  /etc/a b"
        packages = { text = "one|ii |1.0", status = 1 }
        units = "Id=one.service\nLoadState=loaded\n\nId=two.service\nLoadState=not-found"
        users = { text = "one:x:1:1::/:/bin/sh", status = 2 }
        groups = { text = "one:x:1:", status = 2 }
        sysctls = { text = "vm.one=1", status = 1 }
        contents = { "/etc/a b" = "text" }
        public_keys = { "/etc/a b" = "00" }
        checks = { "test -e '/etc/a b'" = 0, "test -e '/etc/it's'" = 1, 'test -e ''/etc/x\x2dy''' = 124 }
        "etcd:one" = "data"
        "etcd:two" = ""
        patroni = "data"
    "#;
    let sections = sections.replace("'test -e ''/etc/x\\x2dy'''", r#""test -e '/etc/x\\x2dy'""#);
    probe_response(&toml::from_str(&sections).unwrap(), &everything())
}

/// The fuzz target for the probe parser starts from this seed.
#[test]
fn the_fuzz_seed_is_a_complete_response() {
    let seed = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fuzz/seeds/probe/whole");
    if std::env::var("HACLUSTER_CASES").as_deref() == Ok("update") {
        fs::write(&seed, complete_response()).unwrap();
    }
    assert_eq!(fs::read_to_string(seed).unwrap(), complete_response());
}

fn assert_same_or_unreadable<K: Debug + Ord, T: Debug + PartialEq>(
    cut: &BTreeMap<K, Fact<T>>,
    full: &BTreeMap<K, Fact<T>>,
) {
    assert_eq!(cut.len(), full.len(), "a key that was asked has no answer at all");
    for (key, fact) in cut {
        assert!(matches!(fact, Fact::Unreadable(_)) || fact == &full[key], "{key:?}: {fact:?}");
    }
}

/// Asserts that each fact of a truncated response is either unreadable or equal to the fact of the
/// full response.
pub(crate) fn assert_subset_of(cut: &Facts, full: &Facts) {
    assert_same_or_unreadable(&cut.paths, &full.paths);
    assert_same_or_unreadable(&cut.hashes, &full.hashes);
    assert_same_or_unreadable(&cut.contents, &full.contents);
    assert_same_or_unreadable(&cut.packages, &full.packages);
    assert_same_or_unreadable(&cut.units, &full.units);
    assert_same_or_unreadable(&cut.users, &full.users);
    assert_same_or_unreadable(&cut.groups, &full.groups);
    assert_same_or_unreadable(&cut.sysctls, &full.sysctls);
    assert_same_or_unreadable(&cut.checks, &full.checks);
    assert_same_or_unreadable(&cut.public_keys, &full.public_keys);
    assert_same_or_unreadable(&cut.services.etcd, &full.services.etcd);
    assert!(
        matches!(cut.services.patroni, Some(Fact::Unreadable(_)))
            || cut.services.patroni == full.services.patroni
    );
    assert_eq!((&cut.pending_restarts, &cut.ledger), (&full.pending_restarts, &full.ledger));
}

#[test]
fn a_truncated_response_never_makes_a_fact_absent() {
    let (text, needs) = (complete_response(), everything());
    let full = parse_facts(&text, &needs, NONCE).unwrap();
    assert_eq!(full.checks.len(), 3);
    for at in (0..text.len()).filter(|at| text.is_char_boundary(*at)) {
        if let Ok(cut) = parse_facts(&text[..at], &needs, NONCE) {
            assert_subset_of(&cut, &full);
        }
    }
}

#[test]
fn ten_megabytes_of_noise_are_parsed_quickly() {
    let needs = everything();
    let rows = "\u{1b}[2Jregular file|0644|root|root|/x\nstat: cannot statx '/x': Input/output error\n";
    let insertions = [
        ("data\n", "\n"),
        ("text\n", "b7c1e begin paths\n"),
        ("regular file|0644|root|root|/etc/a b\n", rows),
    ];
    for (anchor, line) in insertions {
        let body = line.repeat(10_000_000 / line.len());
        let start = thread_cpu_time();
        assert!(parse_facts(&body, &needs, NONCE).is_err());
        parse_facts(&complete_response().replacen(anchor, &format!("{body}\n"), 1), &needs, NONCE).unwrap();
        let took = thread_cpu_time().saturating_sub(start);
        assert!(took < Duration::from_secs(20), "{line:?}: {took:?}");
    }
}

/// Returns the CPU time of this thread, which is independent of other load on the machine.
fn thread_cpu_time() -> Duration {
    let text = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap();
    Duration::from_nanos(text.split(' ').next().unwrap().parse().unwrap())
}

fn run_probe(needs: &Needs) -> String {
    let mut child =
        Command::new("sh").arg("-s").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(probe_body(needs, NONCE).as_bytes()).unwrap();
    String::from_utf8(child.wait_with_output().unwrap().stdout).unwrap()
}

/// Runs the real probe on this machine and checks that the parser reads its output correctly.
#[test]
fn a_real_probe_of_awkward_files_is_parsed_correctly() {
    let dir = tempfile::tempdir().unwrap();
    let path_of = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    let mut needs = Needs::default();
    for name in ["a b", r"back\x2dslash", "it's", "x -> y", "pi|pe", "$(false)"] {
        fs::write(path_of(name), "one\n").unwrap();
        needs.add_file(&path_of(name));
    }
    symlink("/a -> c", path_of("l -> m")).unwrap();
    Command::new("mkfifo").arg(path_of("pipe")).status().unwrap();
    for name in ["l -> m", "pipe", "none", "it's/below"] {
        needs.add_file(&path_of(name));
    }
    needs.contents.extend(["pipe", "none", "a b"].map(path_of));
    needs.public_keys.extend(["pipe", "none", "a b"].map(path_of));
    needs.checks.extend(["exit 3".to_owned(), "true".to_owned()]);
    needs.users.extend(["root".to_owned(), "nobody-here".to_owned()]);
    let start = thread_cpu_time();
    let output = run_probe(&needs);
    assert!(thread_cpu_time().saturating_sub(start) < Duration::from_secs(5), "the pipe was read");
    let facts = parse_facts(&output, &needs, NONCE).unwrap_or_else(|e| panic!("{e}:\n{output}"));
    for name in ["a b", r"back\x2dslash", "it's", "x -> y", "pi|pe", "$(false)"] {
        assert_eq!(facts.paths[&path_of(name)].present().map(|p| p.kind), Some(PathType::File), "{name}");
        assert!(facts.hashes[&*path_of(name)].present().unwrap().starts_with("2c8b08da"), "{name}");
    }
    let link = facts.paths[&path_of("l -> m")].present().unwrap();
    assert_eq!((link.kind, link.target.as_deref()), (PathType::Link, Some("/a -> c")));
    assert_eq!(facts.paths[&path_of("pipe")].present().map(|p| p.kind), Some(PathType::Other));
    assert_eq!(facts.paths[&path_of("none")], Fact::Absent);
    assert_eq!(facts.paths[&path_of("it's/below")], Fact::Absent);
    assert_eq!(facts.contents[&path_of("a b")], Fact::Present("one\n".to_owned()));
    assert_eq!(facts.contents[&path_of("none")], Fact::Absent);
    assert!(matches!(facts.contents[&path_of("pipe")], Fact::Unreadable(_)));
    assert_eq!(facts.public_keys[&path_of("none")], Fact::Absent);
    assert!(matches!(facts.public_keys[&path_of("pipe")], Fact::Unreadable(_)));
    assert_eq!((&facts.checks["exit 3"], &facts.checks["true"]), (&Fact::Present(3), &Fact::Present(0)));
    assert_eq!(facts.users["nobody-here"], Fact::Absent);
    assert_ne!(facts.identity.hostname, "");
}
