//! Tests the rotation of the CA, which takes three applies, while an application writes
//! continuously.

use super::rotate::ensure_outdated_secrets_rejected;
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::invariant_monitor::InvariantMonitor;
use crate::lab::{HOSTS, address, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::sql::SqlClient;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "rotate-ca",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "<= 5 s, none lost, same leader, former one and older files refused",
    run: |stage| stage.as_second_operator(rotates_ca_under_load),
}];

/// The maximum write downtime, in seconds.
const MAX_DOWNTIME: f64 = 5.0;
/// The expected messages for each phase of the rotation: one from `plan`, and one from the end of
/// `apply`.
const PHASES: [(&str, &str); 3] = [
    ("stage 1 of 3: nodes start trusting", "Before the next `apply`, which reissues all certificates, copy"),
    ("stage 2 of 3: the new CA reissues", "The next `apply` makes the nodes stop trusting the old CA"),
    ("stage 3 of 3: nodes stop", "No host trusts the old CA"),
];
/// The directory of node1's current certificates. The next two constants are also paths on node1: a
/// copy of this directory from before the rotation, and a file with only the new CA certificate.
const PKI_DIR: &str = "/etc/hacluster/pki";
const OLD_PKI_DIR: &str = "/run/former";
const NEW_CA_FILE: &str = "/run/next.crt";

fn rotates_ca_under_load(stage: &mut Stage) -> Result<String> {
    let leader = stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    let (before, old_client) = (stage.secrets()?, stage.sql()?);
    let first = read(&stage.workdir.path("secrets.toml"))?;
    let old_ca = stage.workdir.write("former.crt", &before.ca_pem)?;
    let old_client = old_client.trusting(old_ca);
    stage.lab.sh("node1", &format!("cp -a {PKI_DIR} {OLD_PKI_DIR}"))?;
    check_tls_access(stage, &ca_path(PKI_DIR), OLD_PKI_DIR, true)?;
    stage.expect(0, &["secrets", "rotate", "authority"])?;
    stage.expect(1, &["secrets", "rotate", "authority"])?;
    let (mut longest, mut coverage, mut took) = (0.0_f64, 100.0_f64, Vec::new());
    let mut files = vec![first];
    for (step, (plan_text, apply_text)) in PHASES.into_iter().enumerate() {
        files.push(read(&stage.workdir.path("secrets.toml"))?);
        check_phase_pending(stage, plan_text)?;
        let monitor = InvariantMonitor::start(stage)?;
        let (gap, seconds) = apply_under_load(stage, apply_text)?;
        coverage = coverage.min(monitor.finish(&[])?);
        longest = longest.max(gap);
        took.push(format!("{seconds:.0}"));
        let current = stage.cluster()?.wait_healthy(&HOSTS, crate::lab::seconds(60))?;
        ensure!(current == leader, "{current} is the leader instead of {leader} after {plan_text}");
        match step {
            0 => ensure_outdated_secrets_rejected(stage, &files[0])?,
            1 => check_new_certificates(stage)?,
            _ => ensure_outdated_secrets_rejected(stage, &files[2])?,
        }
    }
    stage.expect_converged()?;
    let remaining = read(&stage.workdir.path("secrets.toml"))?;
    ensure!(
        !before.ca_key_parts.is_empty() && before.ca_key_parts.iter().all(|line| !remaining.contains(line)),
        "the former key stays"
    );
    check_old_ca_rejected(stage, &old_client)?;
    Ok(format!(
        "gap {longest:.1} s in three applies ({} s), 0 lost, same leader {leader}, never two down (polls cover {coverage:.0} % of the time), \
         the former one and older files refused",
        took.join(", ")
    ))
}

/// Checks that between two phases, `drift-check` reports pending changes instead of drift and
/// `plan` announces the next phase.
fn check_phase_pending(stage: &mut Stage, expected: &str) -> Result {
    let checked = stage.expect(3, &["drift-check"])?;
    ensure!(checked.stdout.contains("/etc/"), "nothing is pending: {}", checked.describe());
    let planned = stage.expect(2, &["plan", "--detailed-exitcode"])?;
    ensure!(
        planned.combined().contains(expected),
        "the plan does not contain '{expected}': {}",
        planned.describe()
    );
    Ok(())
}

/// Runs `apply` under write load and returns the write downtime and the duration of `apply`, both
/// in seconds.
fn apply_under_load(stage: &mut Stage, expected: &str) -> Result<(f64, f64)> {
    // The application trusts both the old and the new CA during the rotation.
    let ca = stage.workdir.write("clients.crt", &stage.secrets()?.ca_pem)?;
    let inserter = Inserter::start_as(stage, stage.sql()?.trusting(ca))?;
    let started_at = unix_time();
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    ensure!(
        applied.combined().contains(expected),
        "the apply does not contain '{expected}': {}",
        applied.describe()
    );
    inserter.wait_acks(unix_time(), 10, seconds(20))?;
    let log = inserter.finish()?;
    let (lost, _) = log.lost(unix_time());
    ensure!(lost == 0, "{lost} acknowledged rows are lost");
    let gap = log.longest_gap(started_at)?;
    ensure!(
        gap <= MAX_DOWNTIME,
        "writes were down for {gap:.1} s, more than {MAX_DOWNTIME} s: {}",
        applied.describe()
    );
    Ok((gap, applied.took.as_secs_f64()))
}

fn ca_path(dir: &str) -> String {
    format!("{dir}/ca.crt")
}

/// Connects from node1 to every etcd and Patroni member, trusting `ca` and presenting the client
/// certificate in the directory `identity`. Checks that all connections succeed or, if
/// `should_connect` is false, that all are rejected.
fn check_tls_access(stage: &Stage, ca: &str, identity: &str, should_connect: bool) -> Result {
    let urls_of = |host: &&str| {
        let ip = address(host);
        format!("https://{ip}:2479/version https://{ip}:8008/patroni ")
    };
    let urls =
        HOSTS.iter().map(urls_of).collect::<String>() + &format!("https://{}:2489/version", address("nas"));
    let output = stage.lab.sh(
        "node1",
        &format!(
            "for url in {urls}; do curl -s -m 5 -o /dev/null --cacert {ca} --cert {identity}/client.crt \
             --key {identity}/client.key $url; echo $?; done"
        ),
    )?;
    // The `curl` exit codes 7 (connection failed) and 28 (timeout) do not prove a rejection.
    let is_expected =
        |code: &str| if should_connect { code == "0" } else { !["0", "7", "28"].contains(&code) };
    let codes: Vec<&str> = output.lines().collect();
    let is_ok = codes.len() == urls.split(' ').count() && codes.iter().all(|code| is_expected(code));
    ensure!(
        is_ok,
        "with {ca} and {identity}, expected to enter: {should_connect}; curl ends with {codes:?} at {urls}"
    );
    Ok(())
}

/// Checks that every server presents a certificate from the new CA while both CAs are still
/// trusted.
fn check_new_certificates(stage: &Stage) -> Result {
    let ca_bundle = stage.secrets()?.ca_pem;
    let new_ca = ca_bundle.split_inclusive("-----END CERTIFICATE-----\n").next().ok_or("no CA")?;
    stage.lab.sh("node1", &format!("cat >{NEW_CA_FILE} <<'EOF'\n{new_ca}EOF"))?;
    check_tls_access(stage, NEW_CA_FILE, PKI_DIR, true)?;
    let new_ca = stage.workdir.write("next.crt", new_ca)?;
    for host in HOSTS {
        let (endpoint, new_ca) = (format!("{}:5432", address(host)), new_ca.to_string_lossy());
        let args =
            ["openssl", "s_client", "-starttls", "postgres", "-verify_return_error", "-connect", &endpoint];
        let output = stage.lab.in_network(seconds(10), &[&args[..], &["-CAfile", &new_ca]].concat()).run()?;
        ensure!(output.status == 0, "{host}'s PostgreSQL serves the former one's: {}", output.describe());
    }
    Ok(())
}

/// Checks that neither the old CA nor the certificates that it issued are accepted any more.
fn check_old_ca_rejected(stage: &Stage, old_client: &SqlClient) -> Result {
    check_only_new_ca_trusted(stage)?;
    check_tls_access(stage, &ca_path(PKI_DIR), PKI_DIR, true)?;
    check_tls_access(stage, &ca_path(PKI_DIR), OLD_PKI_DIR, false)?;
    check_tls_access(stage, &ca_path(OLD_PKI_DIR), PKI_DIR, false)?;
    let output = old_client.try_run("select 1")?;
    ensure!(
        output.stderr.contains("certificate verify failed"),
        "who trusts the former: {}",
        output.describe()
    );
    stage.sql()?.run("select 1").map(drop)
}

/// Checks that every CA bundle on every host contains only the new CA.
fn check_only_new_ca_trusted(stage: &Stage) -> Result {
    let new_ca = stage.secrets()?.ca_pem;
    for path in ["/etc/hacluster/pki/ca.crt", "/etc/hacluster/pki/etcd-ca.crt", "/etc/patroni/tls/ca.crt"] {
        for (host, found) in HOSTS.iter().zip(stage.lab.on_all(&HOSTS, &format!("cat {path}"))?) {
            ensure!(found.trim() == new_ca.trim(), "{host} trusts others too: {path}");
        }
    }
    Ok(())
}
