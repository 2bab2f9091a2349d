//! Tests that a probe cannot write, outlive its caller or affect the host's own mounts.

use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use hacluster::transport::{Dialer, ProbeScript, Prober, WriteProtection};

use super::sshd::{SECONDS, TestSshd, eventually, is_running};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_probe_reads_everything_and_writes_nothing() {
    let daemon = TestSshd::start();
    let prober = Prober::new(daemon.connect().await);
    let script = format!(
        "for place in /root /run /tmp /dev/shm /etc {0}; do touch $place/hacluster-x && echo wrote $place; done 2>/dev/null\n\
         echo 1 2>/dev/null >/proc/sys/vm/swappiness && echo wrote sysctl\n\
         rm -f {0}/key && echo removed\n\
         echo thrown >/dev/null && echo null works; echo piped | cat; cat; head -c 9 {0}/known_hosts; echo\n\
         dpkg-query -W -f='${{Package}}\\n' dash; cat <<END\nhere $((1 + 1))\nEND\necho bad >&2; exit 5",
        daemon.dir.path().display()
    );
    let response = prober.probe(&ProbeScript::read_only(script), SECONDS(10)).await.unwrap();
    assert_eq!(response.protection, WriteProtection::ReadOnly);
    assert_eq!(response.output.stdout_text(), "null works\npiped\n[127.0.0.\ndash\nhere 2\n");
    assert_eq!(response.output.status, 5);
    assert!(response.output.stderr_text().contains("Read-only file system"));
    assert!(daemon.path("key").exists());
    // The host's own mount namespace is still writable.
    std::fs::write(daemon.path("still-writable"), "").unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn perl_probe_cannot_write_and_reports_its_error() {
    let daemon = TestSshd::start();
    let program = r#"print unlink('KEY') ? "removed" : $!; die "late\n""#;
    let text = ProbeScript::read_only_perl(program.replace("KEY", daemon.path("key").to_str().unwrap()));
    let response = Prober::new(daemon.connect().await).probe(&text, SECONDS(10)).await.unwrap();
    assert_eq!(response.protection, WriteProtection::ReadOnly);
    assert_eq!(response.output.stdout_text(), "Read-only file system");
    assert!(response.output.status != 0 && response.output.stderr_text().contains("late"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn probe_is_killed_on_timeout_or_cancellation() {
    let daemon = TestSshd::start();
    let connection = daemon.connect().await;
    let prober = Prober::new(Arc::clone(&connection));
    let marker = format!("77.{}", daemon.port);
    let text = ProbeScript::read_only(format!("sleep {marker}; true"));
    let error = prober.probe(&text, Duration::from_millis(200)).await.unwrap_err();
    assert!(error.is_outcome_unknown(), "{error}");
    eventually("gone after our limit", || !is_running(&format!("sleep {marker}"))).await;
    let running = tokio::spawn(async move { prober.probe(&text, SECONDS(10)).await });
    eventually("started", || is_running(&format!("sleep {marker}"))).await;
    let drops_connection = Arc::into_inner(connection);
    assert!(drops_connection.is_none(), "the prober holds it too");
    running.abort();
    let _ = running.await;
    eventually("gone after the future was dropped", || !is_running(&format!("sleep {marker}"))).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_killed_connection_ends_the_probe() {
    let daemon = TestSshd::start();
    let prober = Prober::new(daemon.connect().await);
    let marker = format!("78.{}", daemon.port);
    let text = ProbeScript::read_only(format!(
        "kill -9 $(ps -o ppid= -p $(ps -o sid= -p $$)); sleep {marker}; true"
    ));
    let error = prober.probe(&text, SECONDS(10)).await.unwrap_err();
    assert!(error.is_unreachable(), "{error}");
    eventually("gone", || !is_running(&format!("sleep {marker}"))).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_prober_on_demand_is_connected_only_while_it_probes() {
    let daemon = TestSshd::start();
    let prober = Prober::on_demand(daemon.target(), &Dialer::default());
    let filter = format!("dport = :{}", daemon.port);
    let text = ProbeScript::read_only(format!("ss -Htn state established {filter} | wc -l"));
    let open = || Command::new("ss").args(["-Htn", "state", "established", &filter]).output().unwrap().stdout;
    for _ in 0..2 {
        let response = prober.probe(&text, SECONDS(10)).await.unwrap();
        assert_eq!(
            (&*response.output.stdout_text(), response.protection),
            ("1\n", WriteProtection::ReadOnly)
        );
        eventually("hung up", || open().is_empty()).await;
    }
}
