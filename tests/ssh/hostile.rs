//! Tests that endless or binary output from a hostile host is rejected without using much memory.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::PermissionsExt as _;
use std::sync::Mutex;

use hacluster::exec::{Event, EventSink, connect, probe_all};
use hacluster::facts::Needs;
use hacluster::transport::{OUTPUT_LIMIT, Prober, SshTarget, TransportError};

use super::sshd::{SECONDS, TestSshd};
use crate::alone::alone;

/// The limit on the peak memory of a process that reads from hostile hosts.
const MAX_PEAK_KIB: u64 = 200 << 10;

/// Starts an sshd that runs `script` instead of every command. The script can run the requested
/// command with `sh -c "$asked"`.
fn sshd_with_forced_command(script: &'static str) -> TestSshd {
    TestSshd::start_with(|dir| {
        let path = dir.join("forced");
        let text = format!("#!/bin/sh\nasked=$SSH_ORIGINAL_COMMAND\n{script}\n");
        std::fs::write(&path, text).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
        format!("ForceCommand {}\n", path.display())
    })
}

/// Returns the peak resident memory of this process. The value is meaningful only for a test that
/// runs in its own process.
fn peak_kib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    line.trim().trim_end_matches(" kB").parse().unwrap()
}

#[derive(Default)]
struct RecordedEvents(Mutex<Vec<Event>>);

impl EventSink for RecordedEvents {
    fn event(&self, event: Event) {
        self.0.lock().unwrap().push(event);
    }
}

/// Probes four hosts that all point to `daemon`, asserts that every probe fails, and returns the
/// error messages.
async fn probe_errors(daemon: &TestSshd) -> BTreeSet<String> {
    let events = RecordedEvents::default();
    let names = ["n1", "n2", "n3", "n4"];
    let targets = names.map(|name| SshTarget { name: name.to_owned(), ..daemon.target() });
    let connected = connect(&targets, &events).await;
    let probers: BTreeMap<String, Prober> =
        connected.ok.into_iter().map(|(name, connection)| (name, Prober::new(connection))).collect();
    let mut needs = Needs::default();
    needs.add_file("/etc/passwd");
    let needs = names.map(|name| (name.to_owned(), needs.clone())).into();
    let read = probe_all(&probers, &needs, &events).await;
    assert!(read.ok.is_empty(), "{:?}", read.ok);
    assert_eq!(probers.len() + connected.failed.len(), 4);
    connected.failed.into_values().chain(read.failed.into_values()).map(|failure| failure.why).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hundred_megabytes_cost_no_memory() {
    if !alone(module_path!(), "a_hundred_megabytes_cost_no_memory") {
        return;
    }
    let cases = [
        ("yes | head -c 100000000", "standard output"),
        ("tr '\\0' '\\377' </dev/zero | head -c 100000000", "standard output"),
        ("yes | head -c 100000000 >&2", "standard error"),
    ];
    for (script, stream) in cases {
        let daemon = sshd_with_forced_command(script);
        let errors = probe_errors(&daemon).await;
        let limit = format!("wrote more than {OUTPUT_LIMIT} bytes to {stream}");
        assert!(errors.iter().all(|why| why.contains(&limit)), "{script}: {errors:?}");
        assert!(peak_kib() < MAX_PEAK_KIB, "{script}: {} KiB", peak_kib());
    }
    println!("peak: {} KiB", peak_kib());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_just_below_the_limit_costs_little_too() {
    if !alone(module_path!(), "what_is_just_below_the_limit_costs_little_too") {
        return;
    }
    // Each byte that the host prints expands to three bytes in a lossy UTF-8 conversion, and none
    // is a newline.
    let daemon = sshd_with_forced_command(
        "tr '\\0' '\\377' </dev/zero | head -c 8000000; tr '\\0' '\\377' </dev/zero | head -c 8000000 >&2",
    );
    let errors = probe_errors(&daemon).await;
    assert!(errors.iter().all(|why| why.contains("did not run the probe") && why.len() < 2000), "{errors:?}");
    assert!(peak_kib() < MAX_PEAK_KIB, "{} KiB", peak_kib());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn escape_sequences_and_binary_output_are_not_parsed_as_facts() {
    let daemon = sshd_with_forced_command(
        "printf '\\033]0;owned\\007\\033[2J\\000\\377\\376 begin identity\\n'; exit 3",
    );
    let errors = probe_errors(&daemon).await;
    assert!(errors.iter().all(|why| why.contains("did not run the probe")), "{errors:?}");
}

/// The remote process that holds the lock prints endlessly, either one unterminated line or many
/// lines.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_holder_that_never_stops_talking_is_given_up() {
    if !alone(module_path!(), "a_holder_that_never_stops_talking_is_given_up") {
        return;
    }
    for script in ["tr '\\0' y </dev/zero", "yes", "yes ''"] {
        let daemon = sshd_with_forced_command("sh -c \"$asked\"");
        let connection = daemon.connect().await;
        let mut held = connection.hold(script).await.unwrap();
        let ended =
            tokio::time::timeout(SECONDS(60), async { while held.next_line().await.is_some() {} }).await;
        assert!(ended.is_ok(), "{script}: it went on");
        let ended = held.close().await;
        assert!(matches!(ended, Err(TransportError::TooMuchOutput { .. })), "{script}: {ended:?}");
    }
    assert!(peak_kib() < MAX_PEAK_KIB, "{} KiB", peak_kib());
}
