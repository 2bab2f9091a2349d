//! Drill that rotates all of the cluster's internal passwords under write load.
//!
//! Writes must continue, the primary must not change, and the old passwords must be rejected.

use crate::cluster::ClusterClient;
use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::lab::{HOSTS, seconds};
use crate::operator_dir::{Secrets, read};
use crate::runner::Drill;
use crate::sql::SqlClient;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "rotate-secrets",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "<= 5 s, none lost, same leader, old refused, older file too",
    run: |stage| stage.as_second_operator(rotate_passwords),
}];

/// The longest acceptable downtime, in seconds.
const MAX_DOWNTIME_SECS: f64 = 5.0;
pub(super) const INTERNAL_SECRETS: [&str; 6] = [
    "etcd.root",
    "etcd.patroni",
    "postgres.superuser",
    "postgres.replication",
    "postgres.rewind",
    "patroni.rest",
];
/// The application's password. It is not rotated, because the application reconnects for every
/// write.
const WRITER_PASSWORD: &str = "drill-writer-Ahx2eing7ohr";

fn rotate_passwords(stage: &mut Stage) -> Result<String> {
    let leader = stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    let (before, superuser) = (stage.secrets()?, stage.sql()?);
    let old_superuser = client_with_current_password(stage, &superuser)?;
    let inserter = Inserter::start_as(stage, create_writer(stage)?)?;
    let started_at = unix_time();
    // Rotate in two steps to obtain an outdated secrets file in which only the etcd passwords are
    // new.
    let (etcd, others) = INTERNAL_SECRETS.split_at(2);
    let mut output = stage.expect(0, &[&["secrets", "rotate"], etcd].concat())?.combined();
    let intermediate_secrets = read(&stage.workdir.path("secrets.toml"))?;
    output.push_str(&stage.expect(0, &[&["secrets", "rotate"], others].concat())?.combined());
    output.push_str(&stage.expect(2, &["plan", "--detailed-exitcode"])?.combined());
    output.push_str(&stage.expect(0, &["apply", "--auto-approve"])?.combined());
    inserter.wait_acks(unix_time(), 10, seconds(20))?;
    let log = inserter.finish()?;
    let (lost, _) = log.lost(unix_time());
    ensure!(lost == 0, "{lost} acknowledged rows are lost");
    let gap = log.longest_gap(started_at)?;
    ensure!(gap <= MAX_DOWNTIME_SECS, "writes were down for {gap:.1} s, more than {MAX_DOWNTIME_SECS} s");
    let after = stage.secrets()?;
    for (name, value) in before.sensitive_values().into_iter().chain(after.sensitive_values()) {
        ensure!(name == "authority_key" || !output.contains(&value), "{name} was leaked");
    }
    stage.expect_converged()?;
    let current_leader = stage.cluster()?.wait_healthy(&HOSTS, seconds(60))?;
    ensure!(current_leader == leader, "{current_leader} is the leader instead of {leader}");
    ensure_outdated_secrets_rejected(stage, &intermediate_secrets)?;
    ensure_old_passwords_rejected(stage, &before, &old_superuser)?;
    ensure_new_passwords_work(stage, &leader)?;
    Ok(format!(
        "{} passwords, gap {gap:.1} s, 0 lost, {leader} is still the leader, old ones and an older file refused",
        INTERNAL_SECRETS.len()
    ))
}

/// Checks that commands reject the outdated secrets file `secrets` and touch no host.
pub(super) fn ensure_outdated_secrets_rejected(stage: &mut Stage, secrets: &str) -> Result {
    // Taking the lock increments the fence counter, so an unchanged counter means that no run
    // started.
    let script = "cat /var/lib/hacluster/fence; sha256sum /var/lib/hacluster/ledger.json";
    let before = stage.lab.on_all(&HOSTS, script)?;
    stage.as_second_operator(|stage| {
        let file = stage.workdir.write("secrets.toml", secrets)?;
        for args in [&["plan"][..], &["apply", "--auto-approve"], &["drift-check"]] {
            let output = stage.expect(1, args)?;
            ensure!(
                output.stderr.contains("are older than those applied to"),
                "no reason is given: {}",
                output.describe()
            );
        }
        ensure!(read(&file)? == secrets, "the older file was changed");
        Ok(())
    })?;
    ensure!(stage.lab.on_all(&HOSTS, script)? == before, "hosts were touched with an older secrets file");
    Ok(())
}

/// Returns a client that keeps using the superuser's current password after the rotation.
fn client_with_current_password(stage: &Stage, superuser: &SqlClient) -> Result<SqlClient> {
    let line = std::fs::read_to_string(&superuser.pgpass_file).map_err(|e| e.to_string())?;
    let passwords = stage.workdir.write("pgpass-before", &line)?;
    Ok(SqlClient::new(stage.lab.clone(), "postgres", "postgres", superuser.ca.clone(), passwords))
}

/// Creates a role that hacluster does not manage, and returns a client for it.
fn create_writer(stage: &Stage) -> Result<SqlClient> {
    let superuser = stage.sql()?;
    superuser.run(&format!(
        "create role writer login password '{WRITER_PASSWORD}'; create table if not exists drill (id bigint primary key); \
         grant all on drill to writer; grant create on schema public to writer"
    ))?;
    let passwords = stage.workdir.write("pgpass-writer", &format!("*:*:*:writer:{WRITER_PASSWORD}\n"))?;
    Ok(SqlClient::new(stage.lab.clone(), "writer", "postgres", superuser.ca.clone(), passwords))
}

/// Checks that PostgreSQL, etcd and Patroni reject the old passwords.
fn ensure_old_passwords_rejected(stage: &Stage, before: &Secrets, superuser: &SqlClient) -> Result {
    ensure!(superuser.try_run("select 1")?.status != 0, "the superuser's old password still works");
    let cluster =
        ClusterClient::new(stage.lab.clone(), superuser.ca.clone(), before.value("etcd.root")?.to_owned());
    ensure!(cluster.etcd_members("node1").is_err(), "etcd takes root's old password");
    for (name, user) in [("postgres.replication", "replicator"), ("postgres.rewind", "rewind_user")] {
        let line = format!("*:*:*:{user}:{}\n", before.value(name)?);
        let passwords = stage.workdir.write("pgpass-old", &line)?;
        let sql = SqlClient::new(stage.lab.clone(), user, "postgres", superuser.ca.clone(), passwords);
        let output = sql.try_run("select 1")?.combined();
        ensure!(output.contains("password authentication failed"), "{user} with the old password: {output}");
    }
    for host in HOSTS {
        let (rest, etcd) = (before.value("patroni.rest")?, before.value("etcd.patroni")?);
        let status = rest_status(stage, host, rest)?;
        ensure!(status == "401", "{host}'s Patroni answers {status} to the old password");
        let found =
            stage.lab.sh(host, &format!("grep -cFe {etcd} -e {rest} /etc/patroni/config.yml || true"))?;
        ensure!(found.trim() == "0", "{host} still has an old password in Patroni's settings");
    }
    Ok(())
}

/// Returns Patroni's HTTP status for an empty configuration change: 400 if the password is
/// accepted, and 401 if not.
fn rest_status(stage: &Stage, host: &str, password: &str) -> Result<String> {
    let identity = "--cacert ca.crt --cert client.crt --key client.key";
    let output = stage.lab.sh(
        host,
        &format!(
            "cd /etc/hacluster/pki; printf 'user = \"patroni:%s\"' '{password}' | curl -s -K - -o /dev/null -w '%{{http_code}}' \
             {identity} -X PATCH -d '{{}}' https://127.0.0.1:8008/config"
        ),
    )?;
    Ok(output.trim().to_owned())
}

/// Checks that clients, replicas and Patroni log in with the new passwords.
fn ensure_new_passwords_work(stage: &Stage, leader: &str) -> Result {
    stage.sql()?.run("select 1")?;
    let rest = stage.secrets()?.value("patroni.rest")?.to_owned();
    for host in HOSTS {
        let status = rest_status(stage, host, &rest)?;
        ensure!(status == "400", "{host}'s Patroni answers {status} to the new password");
    }
    // A replica that loses its connection must reconnect with the new password.
    let standby = HOSTS.into_iter().find(|host| *host != leader).ok_or("no standby")?;
    let start_time_query =
        format!("select backend_start from pg_stat_replication where application_name = '{standby}'");
    let old = stage.sql()?.run(&start_time_query)?;
    ensure!(!old.is_empty(), "{standby} does not stream");
    stage.lab.sh(standby, "pkill -f '[p]ostgres: .*walreceiver'")?;
    wait_for("the standby streams again", seconds(30), seconds(1), || {
        match stage.sql()?.run(&start_time_query)? {
            now if now.is_empty() || now == old => Err(format!("{standby}: no new connection")),
            _ => Ok(()),
        }
    })?;
    // A restarted Patroni must log in to etcd with the new password.
    let cluster = stage.cluster()?;
    stage.lab.sh(standby, "systemctl restart patroni")?;
    cluster.wait_healthy(&HOSTS, seconds(90)).map(drop)
}
