//! Drills that change settings and renew certificates under load, without a restart.

use std::time::{SystemTime, UNIX_EPOCH};

use hacluster::secrets::pki::{CertificateAuthority, LeafSpec};
use hacluster::secrets::secret::Secret;

use super::{APPLY, fault_drill, postmasters, run_and_recover};
use crate::cluster::VOTERS;
use crate::command::{Result, ensure};
use crate::lab::{HOSTS, address, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;

pub const DRILLS: &[Drill] = &[
    fault_drill(
        "reload-without-restart",
        &["F61"],
        "same processes, open connections live, gap <= 2 s",
        |s| run_and_recover(s, reload_keeps_connections),
    ),
    fault_drill("certificates-expire", &["F83"], "renewed, no restart, quorum all along", |s| {
        run_and_recover(s, expired_certificates_are_renewed)
    }),
];

/// The age of the expired certificate, in seconds.
const CERTIFICATE_AGE_SECONDS: u64 = 3 * 86_400;
/// The duration of the query that must survive the reload, in seconds.
const QUERY_SECONDS: u64 = 8;

fn reload_keeps_connections(stage: &mut Stage) -> Result<String> {
    let before = postmasters(stage)?;
    let sql = stage.sql()?;
    let target = sql.connection_string("verify-full");
    let long_query = format!("select pg_sleep({QUERY_SECONDS})");
    let args = ["psql", "-wqAtX", "-v", "ON_ERROR_STOP=1", "-d", &target, "-c", &long_query];
    let session = stage.lab.in_network(seconds(30), &args).env("PGPASSFILE", &sql.pgpass_file).start()?;
    std::thread::sleep(seconds(1));
    let preset = "preset  = \"fast\"";
    let rule = "[[postgres.hba]]\ndatabase = \"all\"\nuser = \"all\"\naddress = \"10.0.0.0/8\"\nmethod = \"reject\"\n";
    stage.workdir.edit("[timescaledb]", &format!("{rule}\n[timescaledb]"))?;
    stage
        .workdir
        .edit(preset, &format!("{preset}\nparameters = {{ log_min_duration_statement = \"5s\" }}"))?;
    let applied = stage.expect(0, &APPLY)?;
    let rules = "runuser -u postgres -- psql -AtXc \"select count(*) from pg_hba_file_rules where address = '10.0.0.0'\" -c 'show log_min_duration_statement'";
    crate::command::wait_for("the new settings on every member", seconds(30), seconds(1), || {
        let outputs = stage.lab.on_all(&HOSTS, rules)?;
        ensure!(outputs.iter().all(|output| output == "1\n5s\n"), "{outputs:?}");
        Ok(())
    })?;
    session.wait()?.ok()?;
    let after = postmasters(stage)?;
    ensure!(
        before == after && before.iter().all(|pid_file| !pid_file.is_empty()),
        "restarted: {before:?}, then {after:?}"
    );
    // Gaps of up to 0.9 s occur even without a change, because each write opens a new connection.
    stage.limit_downtime(2.0);
    Ok(format!(
        "two settings in {:.1} s, 0 restarts, a connection of {QUERY_SECONDS} s lived",
        applied.took.as_secs_f64()
    ))
}

/// Replaces the certificate and key at `path` with a pair from the cluster's CA that expired two
/// days ago.
fn install_expired_certificate(stage: &Stage, host: &str, path: &str) -> Result {
    let text = read(&stage.workdir.path("secrets.toml"))?;
    let table: toml::Table = text.parse().map_err(|_| "secrets.toml is not valid TOML".to_owned())?;
    let field = |name: &str| table.get(name).and_then(toml::Value::as_str).unwrap_or_default().to_owned();
    let ca = CertificateAuthority {
        cert_pem: field("authority_certificate"),
        key_pem: Secret::new(field("authority_key")),
    };
    let names = [address(host), "127.0.0.1", "localhost", host].map(str::to_owned).to_vec();
    let usages = ["server", "client"].map(str::to_owned).to_vec();
    let leaf = LeafSpec { common_name: Some(host.to_owned()), names, usages, days: 1 };
    let issued_at = SystemTime::now().duration_since(UNIX_EPOCH).map_err(|e| e.to_string())?.as_secs()
        - CERTIFICATE_AGE_SECONDS;
    let (cert, key) = ca.issue(&leaf, issued_at).map_err(|e| e.to_string())?;
    let script = format!(
        "cat >{path}.crt <<'END'\n{cert}END\ncat >{path}.key <<'END'\n{}END\n! openssl x509 -checkend 0 -noout -in {path}.crt",
        key.expose()
    );
    stage.lab.sh(host, &script).map(drop)
}

fn expired_certificates_are_renewed(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    let show_processes =
        "systemctl show -p MainPID,ExecMainStartTimestampMonotonic 'etcd-patroni@*' patroni keepalived";
    let before = stage.lab.on_all(&HOSTS, show_processes)?;
    for host in ["node2", "node3"] {
        install_expired_certificate(stage, host, "/etc/hacluster/pki/etcd")?;
    }
    let planned = stage.expect(2, &["plan", "--detailed-exitcode"])?;
    ensure!(planned.stdout.contains("/etc/hacluster/pki/etcd.crt"), "{}", planned.describe());
    let applied = stage.expect(0, &APPLY)?;
    let (healthy, _) = cluster.etcd_health("node1")?;
    ensure!(healthy == VOTERS, "healthy: {healthy:?}");
    let verify = "openssl x509 -checkend 86400 -noout -in /etc/hacluster/pki/etcd.crt && openssl verify -CAfile /etc/hacluster/pki/ca.crt /etc/hacluster/pki/etcd.crt";
    stage.lab.on_all(&HOSTS, verify)?;
    let after = stage.lab.on_all(&HOSTS, show_processes)?;
    ensure!(before == after, "restarted: {before:?}, then {after:?}");
    stage.limit_downtime(5.0);
    Ok(format!(
        "two of etcd's members' renewed in {:.1} s, 0 restarts, 5 of 5 healthy",
        applied.took.as_secs_f64()
    ))
}
