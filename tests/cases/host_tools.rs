//! Tests that the facts which the probe reads directly match the output of this machine's
//! `dpkg-query`, `ip` and `stat`.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use hacluster::facts::{Fact, Facts, Needs, parse_facts, probe_body};

const NONCE: &str = "b7c1e0";

fn sh(script: &str) -> String {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, script).unwrap();
    String::from_utf8(Command::new("sh").arg(file.path()).output().unwrap().stdout).unwrap()
}

/// Runs the probe on this machine after applying the given replacements to its script.
fn run_patched_probe(needs: &Needs, replaced: &[(&str, &str)]) -> Facts {
    let replace = |body: String, (from, to): &(&str, &str)| {
        assert!(body.contains(from), "the probe knows no {from}");
        body.replace(from, to)
    };
    parse_facts(&sh(&replaced.iter().fold(probe_body(needs, NONCE), replace)), needs, NONCE).unwrap()
}

#[test]
fn installed_and_unknown_packages_are_distinguished() {
    let packages = ["dash", "nobody-made-this"].map(str::to_owned).into();
    let facts = run_patched_probe(&Needs { packages, ..Needs::default() }, &[]).packages;
    let dash = facts["dash"].present().unwrap();
    assert_eq!(dash.version, sh("dpkg-query -W -f '${Version}' dash"));
    assert!(dash.unpacked_at.is_some());
    assert_eq!(facts["nobody-made-this"], Fact::Absent);
}

/// This test runs in its own network namespace, with a labelled address, a peer address and an IPv6
/// address.
#[test]
fn addresses_match_ip_addr() {
    let needs = Needs::default();
    let network = "ip link set lo up; ip addr add 10.0.0.200/24 dev lo label lo:db
        ip addr add 10.1.0.1 peer 10.1.0.2 dev lo; ip addr add fd00::a:1/64 dev lo
        for n in $(seq 250); do echo addr add 10.2.0.$n/32 dev lo; done | ip -batch -
        ip -o addr | awk '{ sub(\"/.*\", \"\", $4); print \"ip\", $4 }'";
    let stdout = sh(&format!("unshare -n sh <<'ALONE'\n{network}\n{}\nALONE", probe_body(&needs, NONCE)));
    let shown: BTreeSet<&str> = stdout.lines().filter_map(|line| line.strip_prefix("ip ")).collect();
    let identity = parse_facts(&stdout, &needs, NONCE).unwrap().identity;
    let loopback = identity.interfaces.iter().find(|interface| interface.name == "lo").unwrap();
    assert!(shown.len() > 250, "{stdout}");
    assert_eq!(loopback.addresses.iter().map(String::as_str).collect::<BTreeSet<_>>(), shown);
}

/// The comparison is approximate, because free space changes between the two probes.
#[test]
fn disk_facts_match_stat() {
    let disks = |from, to| run_patched_probe(&Needs::default(), &[(from, to)]).identity.disks;
    let (direct, shown) = (disks("$statfs = 0 if", "0 if"), disks("x86_64 => 137, aarch64 => 43", ""));
    assert!(direct.len() >= 4 && direct.len() == shown.len(), "{direct:?} {shown:?}");
    for (one, other) in direct.iter().zip(&shown) {
        let near = |a: u64, b: u64| a.abs_diff(b) <= 1000 + b / 50;
        let inodes = near(one.free_inodes.unwrap_or(0), other.free_inodes.unwrap_or(0));
        assert_eq!((&one.path, one.total_mib), (&other.path, other.total_mib));
        assert!(inodes && near(one.free_mib, other.free_mib), "{one:?} {other:?}");
    }
}

#[test]
fn a_program_that_times_out_makes_its_fact_unreadable() {
    let paths = BTreeSet::from(["/etc/passwd".to_owned()]);
    let needs = Needs { change_times: paths.clone(), public_keys: paths, ..Needs::default() };
    let facts = run_patched_probe(&needs, &[]);
    assert!(facts.change_times["/etc/passwd"].present().is_some());
    assert!(facts.public_keys["/etc/passwd"].present().is_some());
    let hangs = "perl -esleep+9 --";
    let facts = run_patched_probe(
        &needs,
        &[(", 10, ", ", 1, "), ("my %before", "sleep 9; my %before"), ("openssl pkey", hangs)],
    );
    assert!(matches!(facts.change_times["/etc/passwd"], Fact::Unreadable(_)), "{:?}", facts.change_times);
    assert!(matches!(facts.public_keys["/etc/passwd"], Fact::Unreadable(_)), "{:?}", facts.public_keys);
}

#[test]
fn the_public_key_is_the_one_that_openssl_derives() {
    let directory = tempfile::tempdir().unwrap();
    let shell = |script: &str| {
        let output =
            std::process::Command::new("sh").args(["-ec", script]).current_dir(&directory).output().unwrap();
        assert!(output.status.success(), "{script}");
        String::from_utf8(output.stdout).unwrap()
    };
    // Only the first two keys have hacluster's formats, which must be read without openssl.
    for (algorithm, patches) in [
        ("EC -pkeyopt ec_paramgen_curve:P-256", &[("openssl pkey", "false")][..]),
        ("EC -pkeyopt ec_paramgen_curve:P-384", &[("openssl pkey", "false")]),
        ("ED25519", &[]),
    ] {
        let hash = shell(&format!(
            "openssl genpkey -algorithm {algorithm} -out key; openssl pkey -in key -pubout -outform DER | sha256sum"
        ));
        let path = directory.path().join("key").to_str().unwrap().to_owned();
        let needs = Needs { public_keys: [path.clone()].into(), ..Needs::default() };
        assert_eq!(
            run_patched_probe(&needs, patches).public_keys[&path],
            Fact::Present(hash[..64].to_owned())
        );
    }
}
