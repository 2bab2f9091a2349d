//! Tests the components that consist only of playbooks and templates, by using each one as a client
//! would.

use std::time::Instant;

use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, VIP, address, repository_root, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::sql::SqlClient;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "components",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "each answers a client; SQL goes on through a switchover",
    run: components_serve_clients,
}];

/// The components that the lab's inventory lists but disables.
const DISABLED_COMPONENTS: [&str; 4] = ["pgbouncer", "haproxy", "node_exporter", "postgres_exporter"];
/// The ingress VIP of the lab's inventory. No host holds it until there is an ingress.
const INGRESS_VIP: &str = "192.168.15.100";
const APP_USER_TABLES: &str =
    "\n[[postgres.user]]\nname = \"app\"\n\n[[postgres.database]]\nname = \"app\"\nowner = \"app\"\n";

fn components_serve_clients(stage: &mut Stage) -> Result<String> {
    for name in DISABLED_COMPONENTS {
        stage.workdir.edit(&format!("[{name}]\nenabled = false"), &format!("[{name}]"))?;
    }
    add_user(stage)?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    stage.expect(0, &["drift-check"])?;
    check_redis(stage)?;
    check_dns(stage)?;
    check_metrics(stage)?;
    let gaps = check_proxies_during_switchover(stage)?;
    check_unbound(stage)?;
    check_documented_component(stage)?;
    check_removal(stage)?;
    Ok(format!("applied in {:.1} s; {gaps}", applied.took.as_secs_f64()))
}

/// Adds the user `app` and a database of the same name to the inventory.
pub(super) fn add_user(stage: &Stage) -> Result {
    let file = read(&stage.workdir.path("cluster.toml"))?;
    stage.workdir.write("cluster.toml", &format!("{file}{APP_USER_TABLES}")).map(drop)
}

/// Runs a program on this machine inside the lab's network and returns its trimmed stdout.
fn run_client(stage: &Stage, args: &[&str]) -> Result<String> {
    Ok(stage.lab.in_network(seconds(10), args).run()?.ok()?.stdout.trim().to_owned())
}

fn check_redis(stage: &Stage) -> Result {
    let secrets = stage.secrets()?;
    let ca = stage.workdir.write("ca.crt", &secrets.ca_pem)?;
    let redis = |password: Option<&str>, args: &[&str]| {
        let client = ["redis-cli", "--tls", "--cacert", &ca.to_string_lossy(), "-h", address("node1")];
        let call = stage.lab.in_network(seconds(10), &[&client[..], args].concat()).env("DRILL_CLIENT", "1");
        let output = password.into_iter().fold(call, |call, value| call.env("REDISCLI_AUTH", value)).run()?;
        Ok::<_, String>(output.combined().trim().to_owned())
    };
    let password = Some(secrets.value("redis")?);
    redis(password, &["set", "greeting", "hello"])?;
    let stored = redis(password, &["get", "greeting"])?;
    ensure!(stored == "hello", "Redis returned '{stored}'");
    let anonymous = redis(None, &["get", "greeting"])?;
    ensure!(anonymous.starts_with("NOAUTH"), "without a password Redis returned '{anonymous}'");
    Ok(())
}

/// Checks that the DNS servers return the ingress VIP for an A query, and an empty response for the
/// record types that could direct a client elsewhere.
fn check_dns(stage: &Stage) -> Result {
    for host in ["node1", "node2"] {
        let server = format!("@{}", address(host));
        for (kind, expected) in [("A", INGRESS_VIP), ("AAAA", ""), ("HTTPS", "")] {
            let dig = ["dig", "+short", "+time=2", "+tries=1", &server, "app.example.org", kind];
            let answer = run_client(stage, &dig)?;
            ensure!(answer == expected, "{host} answers {kind} with '{answer}', not '{expected}'");
        }
    }
    Ok(())
}

fn check_metrics(stage: &Stage) -> Result {
    for host in HOSTS {
        for (port, line) in
            [(9100, "node_load1 "), (9187, "pg_up 1"), (8404, "haproxy_process_uptime_seconds ")]
        {
            let url = format!("http://{}:{port}/metrics", address(host));
            let page = run_client(stage, &["curl", "-sf", "-m", "5", &url])?;
            ensure!(page.lines().any(|metric| metric.starts_with(line)), "{url} does not contain '{line}'");
        }
    }
    Ok(())
}

/// Writes through `PgBouncer` and `HAProxy` on node1 during a switchover, and returns a summary of
/// the longest write through each.
fn check_proxies_during_switchover(stage: &Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    let leader = cluster.leader("node1")?;
    let next = if leader == "node2" { "node3" } else { "node2" };
    let client_on =
        |port: u16| Ok::<_, String>(stage.sql_as("app", "app", "postgres-app")?.through("node1", port));
    let (pool, writes, reads) = (client_on(6432)?, client_on(5000)?, client_on(5001)?);
    let standby = reads.run("select pg_is_in_recovery()")?;
    ensure!(standby == "t", "reads go to the leader");
    pool.run("create table visits (id serial, way text)")?;
    let call = format!(
        "patronictl -c /etc/patroni/config.yml switchover --leader {leader} --candidate {next} --force"
    );
    let switching = stage.lab.start("node1", &call)?;
    let mut gaps = [0.0_f64; 2];
    let started = Instant::now();
    while started.elapsed() < seconds(20) {
        for (gap, sql) in gaps.iter_mut().zip([&pool, &writes]) {
            *gap = gap.max(time_write(sql)?);
        }
    }
    switching.wait()?.ok()?;
    let new_leader = cluster.leader("node1")?;
    ensure!(new_leader == next, "{new_leader} is the leader, not {next}");
    Ok(format!("longest write at a switchover: PgBouncer {:.1} s, HAProxy {:.1} s", gaps[0], gaps[1]))
}

/// Retries a write until it succeeds and returns the total time in seconds.
fn time_write(sql: &SqlClient) -> Result<f64> {
    let started = Instant::now();
    wait_for("a write", seconds(30), std::time::Duration::from_millis(100), || {
        sql.run("insert into visits (way) values ('a client')")
    })?;
    Ok(started.elapsed().as_secs_f64())
}

/// Switches the DNS server from dnsmasq to Unbound and checks that the same names resolve.
fn check_unbound(stage: &mut Stage) -> Result {
    stage.workdir.edit("resolver = \"dnsmasq\"", "resolver = \"unbound\"")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    check_dns(stage)
}

/// Installs the example component from `docs/guides/writing-playbooks.md` exactly as printed, and checks that it
/// works.
fn check_documented_component(stage: &mut Stage) -> Result {
    let page = read(&repository_root().join("docs/guides/writing-playbooks.md"))?;
    let block = |language: &str, part: &str| {
        let start = format!("```{language}\n");
        let found = page
            .split(&start)
            .skip(1)
            .find(|block| block.contains(part))
            .and_then(|block| block.split("```").next());
        found
            .map(str::to_owned)
            .ok_or_else(|| format!("docs/guides/writing-playbooks.md has no {language} with {part}"))
    };
    for dir in ["playbooks", "templates", "templates/rsyncd"] {
        std::fs::create_dir_all(stage.workdir.path(dir)).map_err(|e| e.to_string())?;
    }
    stage.workdir.write("playbooks/rsyncd.toml", &block("toml", "[settings]")?)?;
    stage.workdir.write("templates/rsyncd/secrets.j2", &block("jinja", "rsyncd")?)?;
    let file = read(&stage.workdir.path("cluster.toml"))?;
    stage.workdir.write("cluster.toml", &format!("{file}\n[rsyncd]\nslots = 2\n"))?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    let status = stage.expect(0, &["status"])?.stdout;
    let is_healthy = |line: &str| line.starts_with("rsyncd ") && line.ends_with(" 1 of 1 healthy");
    ensure!(status.lines().any(is_healthy), "{status}");
    let list_files = "RSYNC_PASSWORD=$(sed 's/^copy://' /etc/rsyncd.secrets) rsync rsync://copy@192.168.15.101:8730/files/";
    stage.lab.sh("node1", list_files)?;
    stage.workdir.write("cluster.toml", &file)?;
    Ok(())
}

/// Checks that components that are disabled in the inventory stop listening on the hosts, and that
/// the VIP still responds.
fn check_removal(stage: &mut Stage) -> Result {
    for name in DISABLED_COMPONENTS {
        stage.workdir.edit(&format!("[{name}]"), &format!("[{name}]\nenabled = false"))?;
    }
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    let listening =
        stage.lab.on_all(&HOSTS, "ss -Hltn | grep -E ':(6432|5000|5001|8404|9100|9187) ' || :")?;
    ensure!(listening.concat().trim().is_empty(), "still listening:\n{}", listening.concat());
    let ping = run_client(stage, &["ping", "-c1", "-W2", VIP]);
    ping.map(drop)
}
