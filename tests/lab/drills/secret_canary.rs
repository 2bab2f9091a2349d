//! Runs the operations that are most likely to leak secrets, and checks that no secret appears in
//! any encoding in output, processes, journals, readable files or network traffic.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::rotate::INTERNAL_SECRETS;
use crate::capture::PacketCapture;
use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, Lab, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::secret_patterns::SecretPatterns;
use crate::secret_scanner::SecretScanner;
use crate::stage::Stage;
use crate::tier::Tier;

// This drill leaves CA rotation to the `rotate-ca` drill, because its three applies take minutes.
pub const DRILLS: &[Drill] = &[Drill {
    name: "secret-file-permissions",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "0 outside of 0600/0640 files, planted ones found",
    run: |stage| stage.as_second_operator(no_secret_leaks),
}];

const SCAN_INTERVAL: Duration = Duration::from_millis(100);
/// An operator-chosen password that contains the characters that need escaping.
const CHOSEN_PASSWORD: &str = r#"can'ary "$(id)" \r%41&<y>;`x` Z7kPm2qW"#;
/// Inventory tables that add a user and make PostgreSQL log every statement, including one that
/// sets a password.
const EXTRA_INVENTORY: &str = r#"
[postgres.parameters]
log_statement = "all"

[[postgres.user]]
name = "canary"
"#;
const LEAKING_PLAYBOOK: &str = r#"
[playbook]
name  = "canary"
title = "a step that says all it knows and fails"
on    = "patroni"

[[step]]
name    = "traitor"
command = { run = "grep -w password: /etc/patroni/config.yml; grep -w password: /etc/patroni/config.yml >&2; exit 1", creates = "/nonexistent" }
"#;

fn no_secret_leaks(stage: &mut Stage) -> Result<String> {
    stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    let original = std::mem::replace(&mut stage.scanner, SecretScanner::with_interval(SCAN_INTERVAL));
    let capture = PacketCapture::start(&stage.lab)?;
    let exercised = exercise_secrets(stage);
    let planted = send_planted_values(&stage.lab);
    let captured = capture.stop();
    let scanner = std::mem::replace(&mut stage.scanner, original);
    exercised?;
    let (planted, captured) = (planted?, captured?);

    SecretScanner::self_test(&stage.lab, &stage.workdir)?;
    scanner.add_secrets(host_key_secrets(&stage.lab)?);
    let found = scanner.finish(&stage.lab, &stage.workdir)?;
    ensure!(found.is_empty(), "{} finds:\n{}", found.len(), found.join("\n"));
    let unencrypted = captured.find_secrets(&scanner.patterns())?;
    ensure!(unencrypted.is_empty(), "in clear on the bridge: {unencrypted:?}");
    let unencrypted = captured.find_secrets(&planted)?;
    ensure!(
        unencrypted.iter().eq(&PLANTED),
        "of what was planted on the bridge there was found {unencrypted:?}"
    );
    Ok(format!(
        "{} forms, 0 found: {} outputs, {} looks at processes, {} journal lines, {} packets",
        scanner.patterns().count(),
        scanner.output_count(),
        scanner.samples.load(Ordering::Relaxed),
        scanner.journal_lines.load(Ordering::Relaxed),
        captured.packets
    ))
}

/// Sets a chosen password, rotates the cluster's own secrets, rebuilds a host, runs a failing step
/// and runs the reporting commands.
fn exercise_secrets(stage: &mut Stage) -> Result {
    let set = stage.hacluster_with_stdin(&["secrets", "set", "postgres-canary"], CHOSEN_PASSWORD)?;
    ensure!(set.status == 0, "{}", set.describe());
    let file = read(&stage.workdir.path("cluster.toml"))?;
    stage.workdir.write("cluster.toml", &format!("{file}{EXTRA_INVENTORY}"))?;
    stage.expect(0, &[&["secrets", "rotate"][..], &INTERNAL_SECRETS].concat())?;
    stage.expect(0, &["secrets", "list"])?;
    stage.expect(2, &["plan", "--detailed-exitcode", "--json"])?;
    stage.expect(2, &["plan", "--detailed-exitcode", "--out", "saved-plan", "--html", "plan.html"])?;
    stage.expect(0, &["apply", "saved-plan"])?;
    stage.sql_as("canary", "postgres", "postgres-canary")?.run("select 1")?;

    let cluster = stage.cluster()?;
    stage.lab.control(&["reset", "node3"])?;
    wait_for("a leader among the others", seconds(60), seconds(1), || match cluster.leader("node1")? {
        leader if leader == "node3" => Err("still node3".to_owned()),
        _ => Ok(()),
    })?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;

    check_failed_step_is_redacted(stage)?;
    for args in [
        &["render", "patroni/config.yml.j2", "--on", "node1"][..],
        &["graph", "--steps"],
        &["status"],
        &["drift-check", "--json"],
    ] {
        stage.hacluster(args)?;
    }
    Ok(())
}

fn check_failed_step_is_redacted(stage: &mut Stage) -> Result {
    let dir = stage.workdir.path("playbooks");
    std::fs::create_dir_all(&dir).map_err(|e| e.to_string())?;
    stage.workdir.write("playbooks/canary.toml", LEAKING_PLAYBOOK)?;
    let failed = stage.expect(1, &["apply", "--auto-approve"])?;
    for name in INTERNAL_SECRETS.into_iter().filter(|name| *name != "etcd.root") {
        let is_redacted = failed.combined().contains(&format!("({name})"));
        ensure!(is_redacted, "the step that fails did not print {name}: {}", failed.describe());
    }
    std::fs::remove_dir_all(&dir).map_err(|e| e.to_string())
}

/// Returns the first base64 line of each TLS key on the hosts, which ends in private key material.
/// The later lines are left out because they include the public key, which the certificate also
/// contains.
fn host_key_secrets(lab: &Lab) -> Result<Vec<(String, String)>> {
    let output = lab.on_all(
        &HOSTS,
        "for key in /etc/hacluster/pki/*.key /etc/patroni/tls/*.key; do sed -n 2p $key; done",
    )?;
    let lines = HOSTS.iter().zip(&output).flat_map(|(host, text)| text.lines().map(move |line| (host, line)));
    let lines = lines.filter(|(_, line)| !line.starts_with("---") && line.len() > 40);
    let keys: Vec<_> = lines.map(|(host, line)| (format!("a key of {host}"), line.to_owned())).collect();
    ensure!(keys.len() >= 4 * HOSTS.len(), "only {} keys", keys.len());
    Ok(keys)
}

/// The names of two values that are deliberately sent unencrypted between two hosts: one inside
/// base64-encoded credentials and one as plain text.
const PLANTED: [&str; 2] = ["a login", "a word"];

fn send_planted_values(lab: &Lab) -> Result<SecretPatterns> {
    let (login, word) = ("planted-login-8c41d7e2", "planted-word-5a90be3f");
    let mut patterns = SecretPatterns::default();
    patterns.add(PLANTED[0], login);
    patterns.add(PLANTED[1], word);
    lab.sh(
        "node1",
        &format!(
            "bash -s <<'END'\nset -e; to=/dev/udp/192.168.15.102/9; printf {word} >$to\n\
             printf patroni:{login} | base64 -w 0 >$to\nEND"
        ),
    )?;
    Ok(patterns)
}
