//! Tests for the classification of transport errors and for their hints.

use super::*;

fn node() -> String {
    "n1".to_owned()
}

#[test]
fn what_may_have_run_is_not_known_after_a_cut() {
    let lost = |sent: bool| TransportError::Disconnected { node: node(), sent };
    let much = TransportError::TooMuchOutput { node: node(), stream: "standard output", limit: 1 };
    let late =
        TransportError::Timeout { node: node(), what: "a script".into(), after: Duration::from_secs(1) };
    let unknown = [&lost(true), &lost(false), &much, &late].map(TransportError::outcome_unknown);
    assert_eq!(unknown, [true, false, true, true]);
}

#[test]
fn a_run_goes_on_without_a_host_that_is_away_but_not_without_one_that_refuses() {
    let away = TransportError::NoRoute { node: node(), peer: "a".into() };
    let refuses = TransportError::Io { node: node(), what: "log in".into(), why: "no".into() };
    let place = Place { file: PathBuf::from("/a"), line: 1 };
    let revoked = TransportError::HostKeyRevoked { node: node(), peer: "a".into(), place, shown: "b".into() };
    let behind = |why: &TransportError| TransportError::Jump {
        node: node(),
        jump: "j".into(),
        why: Box::new(why.clone()),
    };
    assert_eq!(
        [&away, &behind(&away), &refuses, &revoked].map(TransportError::is_unreachable),
        [true, true, false, false]
    );
    let all = [&revoked, &behind(&revoked), &away, &behind(&away)];
    assert_eq!(all.map(TransportError::is_untrusted), [true, true, false, false]);
}

#[test]
fn a_cut_connection_is_told_from_a_silent_host() {
    let target = Target {
        name: node(),
        address: "127.0.0.1".into(),
        port: 22,
        user: "root".into(),
        keyring: std::sync::Arc::default(),
        known_hosts: Vec::new(),
        accept_new: false,
        connect_timeout: Duration::from_secs(1),
        via: None,
    };
    let fix = |why: &str| unreachable(&target, why).to_string();
    assert!(fix("connection reset by peer").contains("sshd closed the connection"));
    assert!(fix("the connection was closed during login").contains("sshd closed the connection"));
    assert!(fix("SSH login timed out after 5 s").contains("the host is up"));
}
