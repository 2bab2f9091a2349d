//! Table-driven tests of SSH certificate validation.

use russh::keys::PrivateKey;
use russh::keys::ssh_key::certificate::Builder;
use russh::keys::ssh_key::private::Ed25519Keypair;

use super::*;
use crate::transport::known_hosts::{HostKeyVerdict, KnownHostName, KnownHosts};

const HOST: &str = "192.168.15.101";
/// A time within the validity period of the test certificates, which is Unix time 1000 to 2000.
const NOW: u64 = 1500;

fn key(seed: u8) -> PrivateKey {
    PrivateKey::from(Ed25519Keypair::from_seed(&[seed; 32]))
}

const CA_SEED: u8 = 1;
const SUBJECT_SEED: u8 = 2;
const STRANGER_SEED: u8 = 3;

/// Signs a certificate for the key generated from `SUBJECT_SEED`.
fn sign(authority: u8, kind: CertType, names: &[&str], option: Option<&str>) -> Certificate {
    let mut builder = Builder::new([7; 16], key(SUBJECT_SEED).public_key().clone(), 1000, 2000).unwrap();
    builder.cert_type(kind).unwrap().all_principals_valid().unwrap();
    for name in names {
        builder.valid_principal(*name).unwrap();
    }
    if let Some(option) = option {
        builder.critical_option(option, "").unwrap();
    }
    builder.sign(&key(authority)).unwrap()
}

fn host_certificate(names: &[&str]) -> Certificate {
    sign(CA_SEED, CertType::Host, names, None)
}

#[test]
fn host_certificate_is_checked_for_ca_type_name_and_validity() {
    let signed_by_stranger = format!(
        "is signed by {}, which is not a trusted CA for this host",
        fingerprint(key(STRANGER_SEED).public_key().key_data())
    );
    let names = |names: &str| {
        format!(
            "is not valid for {HOST} (principals: {names}); sign it with `ssh-keygen -s CA_KEY -I {HOST} -h -n {HOST} HOST_KEY.pub`"
        )
    };
    let user = sign(CA_SEED, CertType::User, &[HOST], None);
    let with_option = sign(CA_SEED, CertType::Host, &[HOST], Some("force-command"));
    let from_other_ca = sign(STRANGER_SEED, CertType::Host, &[HOST], None);
    // Each case is a certificate, the current time and the expected error.
    let cases = [
        (host_certificate(&[HOST]), NOW, None),
        (host_certificate(&["node1", HOST]), NOW, None),
        (host_certificate(&["192.168.15.*"]), NOW, None),
        (host_certificate(&[HOST]), 1000, None),
        (host_certificate(&[HOST]), 999, Some("is not valid before 1970-01-01 00:16 UTC".to_owned())),
        (host_certificate(&[HOST]), 2000, Some("expired on 1970-01-01 00:33 UTC".to_owned())),
        (host_certificate(&["node1", "node2"]), NOW, Some(names("node1, node2"))),
        (host_certificate(&[]), NOW, Some(names("none"))),
        (user, NOW, Some("is a user certificate, not a host certificate".to_owned())),
        (
            with_option,
            NOW,
            Some("has the critical option force-command, which host certificates must not have".to_owned()),
        ),
        (from_other_ca, NOW, Some(signed_by_stranger)),
    ];
    let authority = key(CA_SEED).public_key().clone();
    for (certificate, now, why) in cases {
        assert_eq!(verify_host_certificate(&certificate, HOST, &[&authority], now).err(), why);
    }
}

#[test]
fn tampered_certificate_is_rejected() {
    let mut bytes = host_certificate(&[HOST]).to_bytes().unwrap();
    let at = bytes.windows(HOST.len()).position(|part| part == HOST.as_bytes()).unwrap();
    bytes[at + HOST.len() - 1] = b'2';
    let forged = Certificate::from_bytes(&bytes).unwrap();
    let why =
        verify_host_certificate(&forged, "192.168.15.102", &[key(CA_SEED).public_key()], NOW).unwrap_err();
    assert_eq!(why, "has an invalid or SHA-1 signature");
}

#[test]
fn user_certificate_must_be_current_and_match_its_key() {
    let user = sign(CA_SEED, CertType::User, &["root"], None);
    let mine = key(SUBJECT_SEED);
    let mine = mine.public_key().key_data();
    assert_eq!(verify_user_certificate(&user, mine, NOW), Ok(()));
    assert_eq!(verify_user_certificate(&user, mine, 2000).unwrap_err(), "expired on 1970-01-01 00:33 UTC");
    let other = key(STRANGER_SEED);
    assert_eq!(
        verify_user_certificate(&user, other.public_key().key_data(), NOW).unwrap_err(),
        "belongs to another key"
    );
    assert_eq!(
        verify_user_certificate(&host_certificate(&[HOST]), mine, NOW).unwrap_err(),
        "is a host certificate, not a user certificate"
    );
}

#[test]
fn known_hosts_entries_decide_whether_a_certificate_is_trusted() {
    let line = |seed| key(seed).public_key().to_openssh().unwrap();
    let (authority, ours, stranger) = (line(CA_SEED), line(SUBJECT_SEED), line(STRANGER_SEED));
    let unknown = |note: &str| format!("Unknown ({note})");
    let trusted = || "Trusted".to_owned();
    let cases = [
        (format!("@cert-authority * {authority}"), NOW, trusted()),
        (format!("@cert-authority 192.168.15.* {authority}"), NOW, trusted()),
        (format!("@cert-authority [{HOST}]:2222 {authority}"), NOW, trusted()),
        (format!("@cert-authority *,!{HOST} {authority}"), NOW, unknown("is signed by")),
        (format!("@cert-authority * {stranger}"), NOW, unknown("is signed by")),
        (format!("@cert-authority * {authority}"), 2000, unknown("expired on")),
        // An expired certificate is checked as a plain key: the pinned key is trusted, and a
        // different key counts as changed.
        (format!("@cert-authority * {authority}\n[{HOST}]:2222 {ours}"), 2000, trusted()),
        (format!("@cert-authority * {authority}\n[{HOST}]:2222 {stranger}"), 2000, "Changed 2".to_owned()),
        (format!("@cert-authority * {authority}\n[{HOST}]:2222 {stranger}"), NOW, trusted()),
        (format!("@cert-authority * {authority}\n@revoked * {authority}"), NOW, "Revoked 2".to_owned()),
        (format!("@cert-authority * {authority}\n@revoked * {ours}"), NOW, "Revoked 2".to_owned()),
    ];
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("known_hosts");
    for (text, now, expected) in cases {
        std::fs::write(&file, &text).unwrap();
        let known = KnownHosts::read(std::slice::from_ref(&file), KnownHostName::new(HOST, 2222)).unwrap();
        let actual = match known.check_certificate(&host_certificate(&[HOST]), now) {
            HostKeyVerdict::Trusted => "Trusted".to_owned(),
            HostKeyVerdict::Unknown { note } => {
                let start: Vec<&str> = note.split(' ').skip(3).take(expected.matches(' ').count()).collect();
                format!("Unknown ({})", start.join(" "))
            }
            HostKeyVerdict::Changed { pin } => format!("Changed {}", pin.location.line),
            HostKeyVerdict::Revoked { location } => format!("Revoked {}", location.line),
        };
        assert_eq!(actual, expected, "{text}");
    }
}
