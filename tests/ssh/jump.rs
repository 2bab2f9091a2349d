//! Tests of connections through jump hosts, with a separate sshd for each hop.

use std::sync::Arc;

use hacluster::transport::{Connection, Dialer, SshTarget, TransportError};
use tokio::task::JoinSet;

use super::sshd::{SECONDS, TestSshd, keygen};

/// Returns the settings for reaching `target` through `jump`, which is itself reached through
/// `outer` if that is given.
fn target_via_jump(target: &TestSshd, jump: &TestSshd, outer: Option<SshTarget>) -> SshTarget {
    let via = SshTarget { name: "bastion".into(), via: outer.map(Arc::new), ..jump.target() };
    SshTarget { via: Some(Arc::new(via)), ..target.target() }
}

async fn connect_error(target: &SshTarget) -> TransportError {
    match Connection::open(target, &Dialer::default()).await {
        Err(error) => error,
        Ok(_) => panic!("the connection was made"),
    }
}

/// Returns the number of successful logins in the log of sshd.
fn login_count(daemon: &TestSshd) -> usize {
    daemon.read("log").matches("Accepted publickey").count()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_hosts_behind_a_jump_host_share_its_connection() {
    let (jump, host) = (TestSshd::start(), TestSshd::start());
    let target = target_via_jump(&host, &jump, None);
    let dialer = Dialer::default();
    let mut tasks = JoinSet::new();
    for number in 0..8 {
        let (target, dialer) = (target.clone(), dialer.clone());
        tasks.spawn(async move {
            let connection = Connection::open(&target, &dialer).await.unwrap();
            let script = format!("head -c 300000 /dev/zero; exit {number}");
            let output = connection.run(&script, SECONDS(20), None).await.unwrap();
            assert_eq!((output.status, output.stdout.len()), (number, 300_000));
        });
    }
    tasks.join_all().await;
    assert_eq!((login_count(&jump), login_count(&host)), (1, 8));
    // No agent is forwarded to the target.
    let connection = Arc::new(Connection::open(&target, &dialer).await.unwrap());
    let output = connection.run("echo ${SSH_AUTH_SOCK-none}", SECONDS(5), None).await.unwrap();
    assert_eq!(output.stdout_text(), "none\n");
    let again = connection.reopen().await.unwrap();
    assert!(again.run("true", SECONDS(5), None).await.unwrap().success());
    assert_eq!(login_count(&jump), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lost_jump_connection_is_reopened() {
    let (jump, host) = (TestSshd::start(), TestSshd::start());
    let connection =
        Connection::open(&target_via_jump(&host, &jump, None), &Dialer::default()).await.unwrap();
    let connection = Arc::new(connection);
    jump.kill_connections();
    assert!(connection.run("true", SECONDS(5), None).await.is_err());
    let again = connection.reopen().await.unwrap();
    assert!(again.run("true", SECONDS(5), None).await.unwrap().success());
    assert_eq!(login_count(&jump), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_chain_names_the_hop_that_failed() {
    let (first, second, host) = (TestSshd::start(), TestSshd::start(), TestSshd::start());
    let outer_target = || SshTarget { name: "outer".into(), ..first.target() };
    let target = target_via_jump(&host, &second, Some(outer_target()));
    let connection = Connection::open(&target, &Dialer::default()).await.unwrap();
    assert!(connection.run("true", SECONDS(5), None).await.unwrap().success());
    // Each hop has its own host key check and its own login.
    keygen(&first.path("other"), &["-t", "ed25519"]);
    first.pin("other");
    let error = connect_error(&target).await.to_string();
    let start = "n1: cannot connect through jump host bastion\n\
                 bastion: cannot connect through jump host outer\nouter: the host key of 127.0.0.1:";
    assert!(error.starts_with(start) && error.contains("has changed"), "{error}");
    first.pin("host_ed25519");
    std::fs::write(second.path("authorized_keys"), "").unwrap();
    let error = connect_error(&target).await.to_string();
    let start = "n1: cannot connect through jump host bastion\nbastion: SSH authentication failed";
    assert!(error.starts_with(start) && error.contains("for root@127.0.0.1:"), "{error}");
    std::fs::copy(second.path("key.pub"), second.path("authorized_keys")).unwrap();
    std::fs::write(host.path("known_hosts"), "").unwrap();
    let error = connect_error(&target).await;
    assert!(matches!(error, TransportError::HostKeyUnknown(_)), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tunnel_failure_is_reported_as_an_unreachable_target() {
    let host = TestSshd::start();
    let jump = TestSshd::start();
    let closed_port = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let unreachable_target = SshTarget { port: closed_port, ..target_via_jump(&host, &jump, None) };
    let error = connect_error(&unreachable_target).await;
    assert!(error.is_unreachable(), "{error}");
    assert!(error.to_string().contains("bastion cannot connect: connection refused"), "{error}");
    let closed = TestSshd::start_with(|_| "AllowTcpForwarding no\n".into());
    let error = connect_error(&target_via_jump(&host, &closed, None)).await.to_string();
    assert!(error.contains("bastion forbids") && error.contains("AllowTcpForwarding local"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hosts_behind_an_unresponsive_jump_host_share_one_timeout() {
    let unresponsive = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let host = TestSshd::start();
    let mut via = host.target();
    (via.name, via.port) = ("bastion".into(), unresponsive.local_addr().unwrap().port());
    via.connect_timeout = std::time::Duration::from_millis(400);
    let target = SshTarget { via: Some(Arc::new(via)), ..host.target() };
    let (dialer, start) = (Dialer::default(), std::time::Instant::now());
    let opened = futures_util::future::join_all((0..4).map(|_| Connection::open(&target, &dialer))).await;
    assert!(start.elapsed() < std::time::Duration::from_millis(1200), "{:?}", start.elapsed());
    for error in opened.into_iter().map(Result::unwrap_err) {
        assert!(error.to_string().contains("bastion: cannot reach 127.0.0.1:"), "{error}");
    }
}
