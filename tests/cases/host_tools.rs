//! Tests that the facts which the probe reads directly match the output of this machine's
//! `dpkg-query`, `ip` and `stat`.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use hacluster::facts::{Fact, Facts, Needs, parse, probe_body};

const NONCE: &str = "b7c1e0";

fn sh(script: &str) -> String {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, script).unwrap();
    String::from_utf8(Command::new("sh").arg(file.path()).output().unwrap().stdout).unwrap()
}

/// Runs the probe on this machine after applying the given replacements to its script.
fn read(needs: &Needs, replaced: &[(&str, &str)]) -> Facts {
    let replace = |body: String, (from, to): &(&str, &str)| {
        assert!(body.contains(from), "the probe knows no {from}");
        body.replace(from, to)
    };
    parse(&sh(&replaced.iter().fold(probe_body(needs, NONCE), replace)), needs, NONCE).unwrap()
}

#[test]
fn packages_are_as_dpkg_query_says() {
    let all =
        sh("dpkg-query -W -f '${db:Status-Abbrev} ${Package}\\n' | sed -n 's/^ii  *//p' | sort | uniq -u");
    let packages = all.lines().chain(["nobody-made-this"]).map(str::to_owned).collect();
    let needs = Needs { packages, ..Needs::default() };
    let direct = read(&needs, &[("dpkg-query", "missing")]).packages;
    assert!(direct["libc6"].present().is_some_and(|package| package.unpacked.is_some()));
    assert_eq!(direct["nobody-made-this"], Fact::Absent);
    assert_eq!(direct, read(&needs, &[("/var/lib/dpkg", "/missing")]).packages);
}

#[test]
fn dpkg_query_is_asked_about_all_that_is_unusual() {
    let well = "Package: alpha\nStatus: install ok installed\nVersion: 1:2\nDescription: a\n Version: 3\n";
    let version = |status: &str, file: &str| {
        let folder = tempfile::tempdir().unwrap();
        let here = folder.path().to_str().unwrap();
        sh(&format!("cd {here} && mkdir info updates && touch info/alpha.list {file}"));
        fs::write(folder.path().join("status"), status).unwrap();
        let needs = Needs { packages: ["alpha".to_owned()].into(), ..Needs::default() };
        let facts = read(&needs, &[("/var/lib/dpkg", here), ("dpkg-query", "missing")]);
        assert_ne!(facts.packages["alpha"], Fact::Absent);
        facts.packages["alpha"].present().map(|package| package.version.clone())
    };
    assert_eq!(version(well, "").as_deref(), Some("1:2"));
    assert_eq!(version(well, "updates/0000"), None);
    assert_eq!(version(&well.replace("installed", "unpacked"), ""), None);
    assert_eq!(version(&format!("{well}\n{well}"), ""), None);
}

/// Runs in its own network namespace, with a labelled address, a peer address and an IPv6 address.
#[test]
fn addresses_are_as_ip_says() {
    let needs = Needs::default();
    let network = "ip link set lo up; ip addr add 10.0.0.200/24 dev lo label lo:db
        ip addr add 10.1.0.1 peer 10.1.0.2 dev lo; ip addr add fd00::a:1/64 dev lo
        for n in $(seq 250); do echo addr add 10.2.0.$n/32 dev lo; done | ip -batch -
        ip -o addr | awk '{ sub(\"/.*\", \"\", $4); print \"ip\", $4 }'";
    let said = sh(&format!("unshare -n sh <<'ALONE'\n{network}\n{}\nALONE", probe_body(&needs, NONCE)));
    let shown: BTreeSet<&str> = said.lines().filter_map(|line| line.strip_prefix("ip ")).collect();
    let identity = parse(&said, &needs, NONCE).unwrap().identity;
    let own = identity.interfaces.iter().find(|card| card.name == "lo").unwrap();
    assert!(shown.len() > 250, "{said}");
    assert_eq!(own.addresses.iter().map(String::as_str).collect::<BTreeSet<_>>(), shown);
}

/// The comparison is approximate, because free space changes between the two probes.
#[test]
fn disks_are_as_stat_says() {
    let disks = |from, to| read(&Needs::default(), &[(from, to)]).identity.disks;
    let (direct, shown) = (disks("$statfs = 0 if", "0 if"), disks("x86_64 => 137, aarch64 => 43", ""));
    assert!(direct.len() >= 4 && direct.len() == shown.len(), "{direct:?} {shown:?}");
    for (one, other) in direct.iter().zip(&shown) {
        let near = |a: u64, b: u64| a.abs_diff(b) <= 1000 + b / 50;
        let inodes = near(one.free_inodes.unwrap_or(0), other.free_inodes.unwrap_or(0));
        assert_eq!((&one.path, one.mib), (&other.path, other.mib));
        assert!(inodes && near(one.free_mib, other.free_mib), "{one:?} {other:?}");
    }
}

/// The hanging program is the first command of a pipeline, whose exit status is that of the last
/// command.
#[test]
fn a_program_that_runs_out_of_time_gives_no_answer() {
    let asked = BTreeSet::from(["/etc/passwd".to_owned()]);
    let needs = Needs { changed: asked.clone(), public_keys: asked, ..Needs::default() };
    let facts = read(&needs, &[]);
    assert!(facts.changed["/etc/passwd"].present().is_some());
    assert!(facts.public_keys["/etc/passwd"].present().is_some());
    let hangs = "perl -esleep+9 --";
    let facts = read(&needs, &[("-k 1 10", "-k 1 0.2"), ("find -H", hangs), ("openssl pkey", hangs)]);
    assert!(matches!(facts.changed["/etc/passwd"], Fact::Unreadable(_)), "{:?}", facts.changed);
    assert!(matches!(facts.public_keys["/etc/passwd"], Fact::Unreadable(_)), "{:?}", facts.public_keys);
}
