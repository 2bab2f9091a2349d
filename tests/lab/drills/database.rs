//! Smoke drills that apply the inventory to fresh hosts and check Patroni, etcd and SQL access.

use crate::cluster::{VOTERS, string_field};
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, NODES, VIP};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "apply-fresh-hosts",
        cases: &[],
        tier: Tier::Quick,
        start_state: StartState::Bare,
        modifies_hosts: false,
        expected: "exit 0, a healthy cluster",
        run: apply_to_fresh_hosts,
    },
    Drill {
        name: "patroni-members",
        cases: &[],
        tier: Tier::Quick,
        start_state: StartState::Applied,
        modifies_hosts: false,
        expected: "1 leader, 3 streaming, NAS last",
        run: check_patroni_members,
    },
    Drill {
        name: "etcd-voters",
        cases: &[],
        tier: Tier::Quick,
        start_state: StartState::Applied,
        modifies_hosts: false,
        expected: "5 healthy voters, TLS, auth",
        run: check_etcd_voters,
    },
    Drill {
        name: "sql-through-vip",
        cases: &[],
        tier: Tier::Quick,
        start_state: StartState::Applied,
        modifies_hosts: false,
        expected: "TLS and password only",
        run: check_sql_through_vip,
    },
];

fn apply_to_fresh_hosts(stage: &mut Stage) -> Result<String> {
    let output = stage.apply()?;
    stage.mark_applied();
    Ok(format!("exit 0 in {:.1} s", output.took.as_secs_f64()))
}

/// Checks the members' roles with `patronictl`, and that the NAS has the lowest failover priority.
fn check_patroni_members(stage: &mut Stage) -> Result<String> {
    let rows = stage.cluster()?.patronictl("node1")?;
    let rows = rows.as_array().ok_or("patronictl printed no list")?;
    let count = |role: &str, state: &str| {
        rows.iter().filter(|r| string_field(r, "Role") == role && string_field(r, "State") == state).count()
    };
    let (leaders, streaming) = (count("Leader", "running"), count("Replica", "streaming"));
    ensure!(
        leaders == 1 && streaming == 3 && rows.len() == 4,
        "{leaders} leaders, {streaming} streaming: {rows:?}"
    );
    let outputs =
        stage.lab.on_all(&HOSTS, "sed -n 's/^ *failover_priority: *//p' /etc/patroni/config.yml")?;
    let priorities: Vec<u32> = outputs.iter().filter_map(|s| s.trim().parse().ok()).collect();
    ensure!(priorities.len() == 4, "failover_priority of {HOSTS:?}: {outputs:?}");
    let nas_priority = priorities[3];
    ensure!(
        priorities[..3].iter().all(|p| *p > nas_priority) && nas_priority > 0,
        "failover_priority of {HOSTS:?}: {priorities:?}"
    );
    Ok(format!("1 leader, 3 streaming, priorities {priorities:?}"))
}

fn check_etcd_voters(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    for host in NODES {
        let voters = cluster.etcd_members(host)?;
        let mut names: Vec<&str> = voters.iter().filter(|v| !v.is_learner).map(|v| v.name.as_str()).collect();
        names.sort_unstable();
        ensure!(names == VOTERS, "{host} lists the voters {names:?}");
        ensure!(
            voters.iter().all(|v| v.client_url.starts_with("https://")),
            "a member without TLS: {voters:?}"
        );
    }
    let (healthy, leader) = cluster.etcd_health("node1")?;
    ensure!(healthy == VOTERS, "healthy: {healthy:?}");
    let (status, output) = cluster.etcdctl_without_user("node1", "put /hac/drill x")?;
    let is_refused = output.contains("permission denied") || output.contains("user name is empty");
    ensure!(status != 0 && is_refused, "a put without credentials: exit {status}, {output}");
    // etcd must reject both a client without a certificate and a client without TLS.
    let url = "192.168.15.101:2479/health";
    let output = stage.lab.sh(
        "node1",
        &format!(
            "curl -sk -m 3 https://{url} >/dev/null; echo $?; curl -s -m 3 http://{url} >/dev/null; echo $?"
        ),
    )?;
    let codes: Vec<&str> = output.lines().collect();
    ensure!(
        codes.len() == 2 && !codes.contains(&"0"),
        "{url} answered a client without certificate or TLS: {codes:?}"
    );
    Ok(format!("5 healthy voters ({leader} is the leader), strangers refused"))
}

fn check_sql_through_vip(stage: &mut Stage) -> Result<String> {
    let sql = stage.sql()?;
    sql.run("create table if not exists probe (n int)")?;
    sql.run("insert into probe values (42)")?;
    let value = sql.run("select max(n) from probe")?;
    ensure!(value == "42", "read '{value}' instead of 42");
    let version = sql
        .run("select version || ' ' || pg_is_in_recovery() from pg_stat_ssl where pid = pg_backend_pid()")?;
    ensure!(
        version.starts_with("TLSv1.") && version.ends_with("false"),
        "connection through {VIP}: {version}"
    );
    sql.run("drop table probe")?;
    let refused = sql.without_password()?;
    let no_password = refused.stderr.contains("no password supplied");
    ensure!(refused.status != 0 && no_password, "without a password: {}", refused.describe());
    let refused = sql.without_tls()?;
    let no_tls = refused.stderr.contains("no encryption");
    ensure!(refused.status != 0 && no_tls, "without TLS: {}", refused.describe());
    Ok(format!("{}; refused without password, without TLS", version.trim_end_matches(" false")))
}
