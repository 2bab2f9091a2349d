//! Tests that a confined guard, unlike an ordinary one, cannot reach other processes, sockets, the
//! network or devices.

use std::net::TcpListener;
use std::os::unix::net::UnixListener;
use std::sync::Arc;

use hacluster::facts::{Fact, Facts, Needs, parse, probe_body};
use hacluster::transport::local::Local;
use hacluster::transport::{Connection, ProbeText, Prober, Protection};

use super::daemon::SECONDS;

const NONCE: &str = "b7c1e0";

async fn probed(needs: &Needs) -> Facts {
    let prober = Prober::new(Arc::new(Connection::Local(Local::new("control"))));
    let text = ProbeText::read_only(probe_body(needs, NONCE));
    let answer = prober.probe(&text, SECONDS(60)).await.unwrap();
    assert_eq!(answer.protection, Protection::ReadOnly, "run as root");
    parse(&answer.output.stdout_text(), needs, NONCE).unwrap()
}

/// Returns the result of each guard, first without and then with confinement.
async fn both(guards: &[String]) -> Vec<(Fact<i32>, Fact<i32>)> {
    let free = Needs { checks: guards.iter().cloned().collect(), ..Needs::default() };
    let confined = Needs { confined: guards.iter().map(|g| (g.clone(), true)).collect(), ..Needs::default() };
    let (free, confined) = (probed(&free).await, probed(&confined).await);
    guards.iter().map(|g| (free.checks[g].clone(), confined.checks[g].clone())).collect()
}

#[tokio::test]
async fn a_confined_guard_reads_files_as_any_other() {
    let guards = [
        "test -e /etc/passwd",
        "grep -q ^root: /etc/shadow",
        "! test -e /etc/hacluster-none",
        "cmp -s /etc/passwd - </etc/passwd",
        "x=$(printf 'it'\\''s \"x\" $HOME'); test \"$x\" = 'it'\\''s \"x\" $HOME'",
        "head -c 1 /dev/urandom | grep -q . || echo x >/dev/null",
        "test \"$(id -u)\" = 0",
    ];
    for (guard, answers) in guards.iter().zip(both(&guards.map(str::to_owned)).await) {
        assert_eq!(answers, (Fact::Present(0), Fact::Present(0)), "{guard}");
    }
}

/// Each guard also runs unconfined and must succeed there, which shows that the sandbox causes the
/// failure.
#[tokio::test]
async fn a_confined_guard_reaches_nobody() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("a socket");
    let _listens = UnixListener::bind(&path).unwrap();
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
    for (guard, (free, confined)) in guards.iter().zip(both(&guards).await) {
        assert_eq!(free, Fact::Present(0), "{guard}");
        assert!(matches!(confined, Fact::Present(status) if status != 0), "{guard}: {confined:?}");
    }
}

#[tokio::test]
async fn a_confined_guard_gets_nothing_back() {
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
        assert_eq!(probed(&needs).await.checks[guard], Fact::Present(0), "{guard}");
    }
}

#[tokio::test]
async fn one_that_does_not_end_is_out_of_time_and_one_that_could_not_begin_is_unknown() {
    let needs = Needs { confined: [("sleep 60".to_owned(), true)].into(), ..Needs::default() };
    assert_eq!(probed(&needs).await.checks["sleep 60"], Fact::Present(124));
    let body = probe_body(&needs, NONCE);
    for tool in ["lsns -n", "exec setpriv", "unshare --mount"] {
        assert!(body.contains(tool));
        let text = ProbeText::read_only(body.replace(tool, "no-such-tool"));
        let prober = Prober::new(Arc::new(Connection::Local(Local::new("control"))));
        let answer = prober.probe(&text, SECONDS(60)).await.unwrap();
        let facts = parse(&answer.output.stdout_text(), &needs, NONCE).unwrap();
        let Fact::Unreadable(why) = &facts.checks["sleep 60"] else { panic!("{tool}: {:?}", facts.checks) };
        assert!(why.contains("cannot run the guard in a sandbox"), "{why}");
    }
}
