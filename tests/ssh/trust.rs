//! Tests of host key verification: unknown, changed and revoked keys, host certificates and
//! pinning.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use hacluster::transport::{
    Connection, Dialer, SshTarget, TransportError, pin_host_key, scan_host_keys, verify_host_key,
};

use super::sshd::{TestSshd, keygen};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unknown_key_is_refused_with_a_hint_to_pin_it() {
    let daemon = TestSshd::start();
    std::fs::write(daemon.path("known_hosts"), "").unwrap();
    let error = daemon.connect_error(|_| ()).await;
    assert!(matches!(error, TransportError::HostKeyUnknown(_)), "{error}");
    let message = error.to_string();
    assert!(message.contains("ssh-ed25519 SHA256:"), "{message}");
    assert!(message.contains("`hacluster hosts trust n1`"), "{message}");
    assert!(message.contains("`ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub`"), "{message}");
    let error = daemon.connect_error(|target| target.known_hosts = vec![daemon.path("absent")]).await;
    assert!(matches!(error, TransportError::HostKeyUnknown(_)), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_changed_key_is_refused_with_its_line_and_both_fingerprints() {
    let daemon = TestSshd::start();
    keygen(&daemon.path("other"), &["-t", "ed25519"]);
    daemon.pin("other");
    let error = daemon.connect_error(|_| ()).await;
    let TransportError::HostKeyChanged(change) = &error else { panic!("{error}") };
    assert_ne!(change.pinned, change.shown);
    assert!(error.to_string().contains("known_hosts:1 pins ssh-ed25519 SHA256:"), "{error}");
    assert!(error.to_string().contains("`hacluster hosts trust n1`") && error.is_untrusted(), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_pinned_key_type_is_negotiated() {
    let daemon = TestSshd::start();
    daemon.pin("host_ecdsa");
    daemon.connect().await;
    // If the host has no key of the pinned type, no other type is tried and the key counts as
    // changed.
    keygen(&daemon.path("rsa"), &["-t", "rsa", "-b", "2048"]);
    daemon.pin("rsa");
    let error = daemon.connect_error(|_| ()).await;
    let TransportError::HostKeyChanged(change) = &error else { panic!("{error}") };
    assert!(
        change.pinned.starts_with("ssh-rsa ")
            && change.shown.contains("only ssh-ed25519, ecdsa-sha2-nistp256"),
        "{error}"
    );
}

/// The host offers only SHA-1 signatures, as an old machine would.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lack_of_a_common_algorithm_is_reported() {
    let daemon = TestSshd::start_with(|dir| {
        keygen(&dir.join("host_rsa"), &["-t", "rsa", "-b", "2048"]);
        format!("HostKey {}/host_rsa\nHostKeyAlgorithms ssh-rsa\n", dir.display())
    });
    std::fs::write(daemon.path("known_hosts"), "").unwrap();
    let error = daemon.connect_error(|_| ()).await.to_string();
    assert!(error.contains("have no algorithm in common"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_revoked_key_is_refused() {
    let daemon = TestSshd::start();
    let pinned = daemon.read("known_hosts");
    let revoked = daemon.read("host_ed25519.pub");
    std::fs::write(daemon.path("known_hosts"), format!("{pinned}@revoked * {revoked}")).unwrap();
    let error = daemon.connect_error(|_| ()).await;
    assert!(
        matches!(&error, TransportError::HostKeyRevoked { location, .. } if location.line == 2),
        "{error}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn accept_new_pins_only_unknown_keys() {
    let daemon = TestSshd::start();
    let fresh = SshTarget { accept_new: true, known_hosts: vec![daemon.path("fresh")], ..daemon.target() };
    let dialer = Dialer::default();
    assert!(verify_host_key(&fresh, &dialer).await.unwrap_err().is_untrusted());
    assert!(!daemon.path("fresh").exists(), "looking pins nothing");
    Connection::open(&fresh, &dialer).await.unwrap();
    let notes = dialer.take_notes().join("\n");
    assert!(notes.contains("n1: pinned the previously unknown host key ssh-ed25519 SHA256:"), "{notes}");
    Connection::open(&SshTarget { accept_new: false, ..fresh.clone() }, &dialer).await.unwrap();
    assert_eq!(dialer.take_notes(), Vec::<String>::new());
    // Nothing is pinned if the key has changed, is revoked, or has an unreadable entry.
    keygen(&daemon.path("other"), &["-t", "ed25519"]);
    daemon.pin("other");
    let changed = daemon.read("known_hosts");
    let revoked = format!("@revoked * {}", daemon.read("host_ed25519.pub"));
    let unreadable = format!("[127.0.0.1]:{} ssh-ed25519 AAAA\n", daemon.port);
    for text in [changed, revoked, unreadable] {
        std::fs::write(daemon.path("known_hosts"), &text).unwrap();
        let error = daemon.connect_error(|target| target.accept_new = true).await;
        assert!(error.is_untrusted(), "{error}");
        assert_eq!(daemon.read("known_hosts"), text);
    }
}

/// Starts an sshd whose Ed25519 host key has a certificate for `names`, signed by a new CA in
/// `dir/ca`.
fn sshd_with_certificate(names: &[&str]) -> TestSshd {
    TestSshd::start_with(|dir| {
        keygen(&dir.join("ca"), &["-t", "ed25519"]);
        sign(dir, &["-h", "-n", &names.join(","), "-V", "-1d:+1d"], "host_ed25519.pub");
        format!("HostCertificate {}/host_ed25519-cert.pub\n", dir.display())
    })
}

fn sign(dir: &Path, options: &[&str], key: &str) {
    let mut signing = std::process::Command::new("ssh-keygen");
    signing.args(["-q", "-I", "test", "-s"]).arg(dir.join("ca")).args(options).arg(dir.join(key));
    assert!(signing.status().unwrap().success());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn host_certificate_is_trusted_without_a_pin() {
    let daemon = sshd_with_certificate(&["127.0.0.1"]);
    let line = format!("@cert-authority 127.0.0.* {}", daemon.read("ca.pub"));
    std::fs::write(daemon.path("known_hosts"), &line).unwrap();
    daemon.connect().await;
    // The certificate is negotiated first, even if a key of another type is pinned.
    let pin = format!("[127.0.0.1]:{} {}", daemon.port, daemon.read("host_ecdsa.pub"));
    std::fs::write(daemon.path("known_hosts"), format!("{line}{pin}")).unwrap();
    daemon.connect().await;
    std::fs::write(daemon.path("known_hosts"), format!("{line}@revoked * {}", daemon.read("ca.pub")))
        .unwrap();
    let error = daemon.connect_error(|_| ()).await;
    assert!(matches!(error, TransportError::HostKeyRevoked { .. }), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_host_certificate_for_another_name_is_explained() {
    let daemon = sshd_with_certificate(&["node1.example"]);
    let line = format!("@cert-authority * {}", daemon.read("ca.pub"));
    std::fs::write(daemon.path("known_hosts"), line).unwrap();
    let error = daemon.connect_error(|_| ()).await;
    assert!(matches!(error, TransportError::HostKeyUnknown(_)), "{error}");
    assert!(
        error.to_string().contains("its certificate is not valid for 127.0.0.1 (principals: node1.example)"),
        "{error}"
    );
    // A CA is trusted for this host, but the host presents no certificate.
    let plain = TestSshd::start();
    std::fs::copy(daemon.path("known_hosts"), plain.path("known_hosts")).unwrap();
    let error = plain.connect_error(|_| ()).await;
    assert!(error.to_string().contains("the host presented no certificate"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn scan_returns_all_host_keys_and_each_can_be_pinned() {
    let daemon = TestSshd::start();
    let dialer = Dialer::default();
    let offers = scan_host_keys(&daemon.target(), &dialer, |_| false).await.unwrap();
    let kinds: Vec<&str> = offers.iter().map(|offer| offer.kind.as_str()).collect();
    assert_eq!(kinds, ["ssh-ed25519", "ecdsa-sha2-nistp256"]);
    let first = scan_host_keys(&daemon.target(), &dialer, |offer| offer.kind == "ssh-ed25519").await.unwrap();
    assert_eq!(first, offers[..1]);
    verify_host_key(&daemon.target(), &dialer).await.unwrap();
    keygen(&daemon.path("other"), &["-t", "ed25519"]);
    daemon.pin("other");
    assert!(verify_host_key(&daemon.target(), &dialer).await.unwrap_err().is_untrusted());
    for offer in &offers {
        pin_host_key(&daemon.target(), &daemon.path("known_hosts"), offer).unwrap();
        verify_host_key(&daemon.target(), &dialer).await.unwrap();
        daemon.connect().await;
        // OpenSSH must be able to read the new entry too.
        let mut find = std::process::Command::new("ssh-keygen");
        find.args(["-l", "-F", &format!("[127.0.0.1]:{}", daemon.port), "-f"])
            .arg(daemon.path("known_hosts"));
        let listing = String::from_utf8(find.output().unwrap().stdout).unwrap();
        assert!(listing.contains(&offer.fingerprint), "{listing}");
    }
}

#[tokio::test]
async fn closed_or_unresponsive_port_is_reported_as_unreachable() {
    let closed = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let unresponsive = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    for (port, expected) in [
        (closed, "sshd is running"),
        (unresponsive.local_addr().unwrap().port(), "login timed out after 0.2 s"),
    ] {
        let target = hacluster::transport::SshTarget {
            name: "n1".into(),
            address: "127.0.0.1".into(),
            port,
            user: "root".into(),
            keyring: Arc::default(),
            known_hosts: vec!["/nonexistent".into()],
            key_alias: None,
            accept_new: false,
            connect_timeout: Duration::from_millis(200),
            probe_timeout: Duration::ZERO,
            via: None,
            proxy_command: None,
        };
        let error = Connection::open(&target, &Dialer::default()).await.unwrap_err();
        assert!(error.is_unreachable() && error.to_string().contains(expected), "{error}");
        assert!(scan_host_keys(&target, &Dialer::default(), |_| true).await.unwrap_err().is_unreachable());
    }
}
