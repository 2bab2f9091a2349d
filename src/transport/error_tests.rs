//! Tests for the classification of transport errors and for their hints.

use super::*;

fn node() -> String {
    "n1".to_owned()
}

#[test]
fn outcome_is_unknown_if_the_script_may_have_run() {
    let lost = |sent: bool| TransportError::Disconnected { node: node(), sent };
    let overflow = TransportError::TooMuchOutput { node: node(), stream: "standard output", limit: 1 };
    let timed_out =
        TransportError::Timeout { node: node(), what: "a script".into(), after: Duration::from_secs(1) };
    let unknown = [&lost(true), &lost(false), &overflow, &timed_out].map(TransportError::is_outcome_unknown);
    assert_eq!(unknown, [true, false, true, true]);
}

#[test]
fn errors_are_classified_as_unreachable_or_untrusted() {
    let no_route = TransportError::NoRoute { node: node(), peer: "a".into() };
    let refused = TransportError::Io { node: node(), what: "log in".into(), why: "no".into() };
    let location = KnownHostsLocation { file: PathBuf::from("/a"), line: 1 };
    let revoked =
        TransportError::HostKeyRevoked { node: node(), peer: "a".into(), location, shown: "b".into() };
    let via_jump = |why: &TransportError| TransportError::Jump {
        node: node(),
        jump: "j".into(),
        why: Box::new(why.clone()),
    };
    assert_eq!(
        [&no_route, &via_jump(&no_route), &refused, &revoked].map(TransportError::is_unreachable),
        [true, true, false, false]
    );
    let all = [&revoked, &via_jump(&revoked), &no_route, &via_jump(&no_route)];
    assert_eq!(all.map(TransportError::is_untrusted), [true, true, false, false]);
}

#[test]
fn closed_connection_and_timeout_have_different_hints() {
    let target = SshTarget {
        name: node(),
        address: "127.0.0.1".into(),
        port: 22,
        user: "root".into(),
        keyring: std::sync::Arc::default(),
        known_hosts: Vec::new(),
        accept_new: false,
        connect_timeout: Duration::from_secs(1),
        probe_timeout: Duration::ZERO,
        via: None,
        proxy_command: None,
        key_alias: None,
    };
    let message = |why: &str| unreachable_error(&target, why).to_string();
    assert!(message("connection reset by peer").contains("sshd closed the connection"));
    assert!(message("the connection was closed during login").contains("sshd closed the connection"));
    assert!(message("SSH login timed out after 5 s").contains("raise `connect_timeout`"));
    assert!(message("timed out after 5 s").contains("the host is up"));
}
