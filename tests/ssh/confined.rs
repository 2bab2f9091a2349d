//! Tests that a sandboxed guard (a playbook's read-only check), unlike an ordinary one, cannot reach other
//! processes, sockets, the network or devices.

use std::net::TcpListener;
use std::os::unix::net::UnixListener;

use hacluster::facts::{Fact, Facts, Needs, parse_facts, probe_body};
use hacluster::transport::{ProbeScript, Prober, WriteProtection};

use super::sshd::{SECONDS, TestSshd};

const NONCE: &str = "b7c1e0";

async fn probe_over_ssh(needs: &Needs) -> Facts {
    let daemon = TestSshd::start();
    let prober = Prober::new(daemon.connect().await);
    let text = ProbeScript::read_only(probe_body(needs, NONCE));
    let response = prober.probe(&text, SECONDS(60)).await.unwrap();
    assert_eq!(response.protection, WriteProtection::ReadOnly, "run as root");
    parse_facts(&response.output.stdout_text(), needs, NONCE).unwrap()
}

/// Returns the result of each check command, first outside and then inside the sandbox.
async fn run_unconfined_and_confined(guards: &[String]) -> Vec<(Fact<i32>, Fact<i32>)> {
    let unconfined = Needs { checks: guards.iter().cloned().collect(), ..Needs::default() };
    let confined = Needs { confined: guards.iter().map(|g| (g.clone(), true)).collect(), ..Needs::default() };
    let (unconfined, confined) = (probe_over_ssh(&unconfined).await, probe_over_ssh(&confined).await);
    guards.iter().map(|g| (unconfined.checks[g].clone(), confined.checks[g].clone())).collect()
}

#[tokio::test]
async fn confined_guard_can_read_files() {
    let guards = [
        "test -e /etc/passwd",
        "grep -q ^root: /etc/shadow",
        "! test -e /etc/hacluster-none",
        "cmp -s /etc/passwd - </etc/passwd",
        "x=$(printf 'it'\\''s \"x\" $HOME'); test \"$x\" = 'it'\\''s \"x\" $HOME'",
        "head -c 1 /dev/urandom | grep -q . || echo x >/dev/null",
        "test \"$(id -u)\" = 0",
    ];
    for (guard, results) in guards.iter().zip(run_unconfined_and_confined(&guards.map(str::to_owned)).await) {
        assert_eq!(results, (Fact::Present(0), Fact::Present(0)), "{guard}");
    }
}

/// Each check command also runs outside the sandbox and must succeed there, which shows that the sandbox
/// causes the failure.
#[tokio::test]
async fn confined_guard_cannot_reach_processes_sockets_or_devices() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("a socket");
    let _listener = UnixListener::bind(&path).unwrap();
    let port = TcpListener::bind("127.0.0.1:0").unwrap();
    let tcp = port.local_addr().unwrap().port();
    let guards = [
        format!("kill -0 {}", std::process::id()),
        format!("test -d /proc/{}", std::process::id()),
        format!("perl -MIO::Socket::UNIX -e 'exit !IO::Socket::UNIX->new(q({}))'", path.display()),
        format!("bash -c 'exec 3<>/dev/tcp/127.0.0.1/{tcp}'"),
        "! grep -qx 'CapEff:.0*' /proc/self/status".to_owned(),
        "! grep -qx 'CapBnd:.0*' /proc/self/status".to_owned(),
        "test -n \"$(ls -A /run)\"".to_owned(),
        "test -e /dev/tty".to_owned(),
        "test \"$(ulimit -v)\" = unlimited".to_owned(),
    ];
    for (guard, (unconfined, confined)) in guards.iter().zip(run_unconfined_and_confined(&guards).await) {
        assert_eq!(unconfined, Fact::Present(0), "{guard}");
        assert!(matches!(confined, Fact::Present(status) if status != 0), "{guard}: {confined:?}");
    }
}

#[tokio::test]
async fn confined_guard_cannot_undo_its_confinement() {
    let guards = [
        "! umount /run",
        "! umount /dev",
        "! mount -o remount,rw /",
        "! mount -o remount,bind,rw /",
        "! nsenter -t 1 -m true",
        "! unshare -rm umount /run",
        "! unshare -rm mount -o remount,bind,rw /",
        "! mknod /dev/shm/x b 8 0",
        "! sh -c 'echo 10 >/proc/sys/vm/swappiness'",
        "! sh -c 'echo h >/proc/sysrq-trigger'",
        "! touch /dev/x",
    ];
    for guard in guards {
        let needs = Needs { confined: [(guard.to_owned(), true)].into(), ..Needs::default() };
        assert_eq!(probe_over_ssh(&needs).await.checks[guard], Fact::Present(0), "{guard}");
    }
}

#[tokio::test]
async fn confined_guard_times_out_or_is_unreadable_without_sandbox_tools() {
    let needs = Needs { confined: [("sleep 60".to_owned(), true)].into(), ..Needs::default() };
    assert_eq!(probe_over_ssh(&needs).await.checks["sleep 60"], Fact::Present(124));
    let body = probe_body(&needs, NONCE);
    for tool in ["/ns/net", "setpriv --pdeathsig", "tmpfs"] {
        assert!(body.contains(tool));
        let text = ProbeScript::read_only(body.replace(tool, "missing"));
        let daemon = TestSshd::start();
        let prober = Prober::new(daemon.connect().await);
        let response = prober.probe(&text, SECONDS(60)).await.unwrap();
        let facts = parse_facts(&response.output.stdout_text(), &needs, NONCE).unwrap();
        let Fact::Unreadable(why) = &facts.checks["sleep 60"] else { panic!("{tool}: {:?}", facts.checks) };
        assert!(why.contains("cannot run the step's guard"), "{why}");
    }
}
