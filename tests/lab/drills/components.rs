//! Tests the components that consist only of playbooks and templates, by using each one as a client
//! would.

use std::time::Instant;

use crate::command::{Result, ensure, wait_for};
use crate::lab::{HOSTS, VIP, address, root, seconds};
use crate::product::read;
use crate::runner::{Drill, Tier};
use crate::sql::Sql;
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "components",
    cases: &[],
    tier: Tier::Full,
    ground: Ground::Applied,
    disturbs: true,
    expected: "each answers a client; SQL goes on through a switchover",
    run: components,
}];

/// The components that the lab's inventory lists but disables.
const OFF: [&str; 4] = ["pgbouncer", "haproxy", "node_exporter", "postgres_exporter"];
/// The ingress VIP of the lab's inventory. No host holds it until there is an ingress.
const INGRESS: &str = "192.168.15.100";
const USER: &str =
    "\n[[postgres.user]]\nname = \"app\"\n\n[[postgres.database]]\nname = \"app\"\nowner = \"app\"\n";

fn components(stage: &mut Stage) -> Result<String> {
    for name in OFF {
        stage.folder.edit(&format!("[{name}]\nenabled = false"), &format!("[{name}]"))?;
    }
    add_user(stage)?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    stage.expect(0, &["drift-check"])?;
    cache(stage)?;
    names(stage)?;
    figures(stage)?;
    let gaps = pools(stage)?;
    unbound(stage)?;
    own(stage)?;
    removed(stage)?;
    Ok(format!("applied in {:.1} s; {gaps}", applied.took.as_secs_f64()))
}

/// Adds the user `app` and a database of the same name to the inventory.
pub(super) fn add_user(stage: &Stage) -> Result {
    let file = read(&stage.folder.path("cluster.toml"))?;
    stage.folder.write("cluster.toml", &format!("{file}{USER}")).map(drop)
}

/// Runs a program on this machine inside the lab's network and returns its trimmed stdout.
fn said(stage: &Stage, words: &[&str]) -> Result<String> {
    Ok(stage.lab.inside(seconds(10), words).run()?.ok()?.stdout.trim().to_owned())
}

fn cache(stage: &Stage) -> Result {
    let secrets = stage.secrets()?;
    let ca = stage.folder.write("ca.crt", &secrets.authority)?;
    let redis = |password: Option<&str>, words: &[&str]| {
        let client = ["redis-cli", "--tls", "--cacert", &ca.to_string_lossy(), "-h", address("node1")];
        let call = stage.lab.inside(seconds(10), &[&client[..], words].concat());
        let output = password.into_iter().fold(call, |call, word| call.env("REDISCLI_AUTH", word)).run()?;
        Ok::<_, String>(output.both().trim().to_owned())
    };
    let password = Some(secrets.value("redis")?);
    redis(password, &["set", "greeting", "hello"])?;
    let kept = redis(password, &["get", "greeting"])?;
    ensure!(kept == "hello", "Redis says '{kept}'");
    let stranger = redis(None, &["get", "greeting"])?;
    ensure!(stranger.starts_with("NOAUTH"), "without a password Redis says '{stranger}'");
    Ok(())
}

/// Checks that the DNS servers return the ingress VIP for an A query, and an empty response for the
/// record types that could direct a client elsewhere.
fn names(stage: &Stage) -> Result {
    for host in ["node1", "node2"] {
        let server = format!("@{}", address(host));
        for (kind, expected) in [("A", INGRESS), ("AAAA", ""), ("HTTPS", "")] {
            let words = ["dig", "+short", "+time=2", "+tries=1", &server, "app.ailakshya.in", kind];
            let answer = said(stage, &words)?;
            ensure!(answer == expected, "{host} answers {kind} with '{answer}', not '{expected}'");
        }
    }
    Ok(())
}

fn figures(stage: &Stage) -> Result {
    for host in HOSTS {
        for (port, line) in
            [(9100, "node_load1 "), (9187, "pg_up 1"), (8404, "haproxy_process_uptime_seconds ")]
        {
            let url = format!("http://{}:{port}/metrics", address(host));
            let page = said(stage, &["curl", "-sf", "-m", "5", &url])?;
            ensure!(page.lines().any(|said| said.starts_with(line)), "{url} does not say '{line}'");
        }
    }
    Ok(())
}

/// Writes through `PgBouncer` and `HAProxy` on node1 during a switchover, and returns a summary of
/// the longest write through each.
fn pools(stage: &Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    let leader = cluster.leader("node1")?;
    let next = if leader == "node2" { "node3" } else { "node2" };
    let by = |port: u16| Ok::<_, String>(stage.sql_as("app", "app", "postgres-app")?.through("node1", port));
    let (pool, writes, reads) = (by(6432)?, by(5000)?, by(5001)?);
    let standby = reads.run("select pg_is_in_recovery()")?;
    ensure!(standby == "t", "reads go to the leader");
    pool.run("create table visits (id serial, way text)")?;
    let call = format!(
        "patronictl -c /etc/patroni/config.yml switchover --leader {leader} --candidate {next} --force"
    );
    let changed = stage.lab.start("node1", &call)?;
    let mut gaps = [0.0_f64; 2];
    let started = Instant::now();
    while started.elapsed() < seconds(20) {
        for (gap, sql) in gaps.iter_mut().zip([&pool, &writes]) {
            *gap = gap.max(write(sql)?);
        }
    }
    changed.wait()?.ok()?;
    let now = cluster.leader("node1")?;
    ensure!(now == next, "{now} leads, not {next}");
    Ok(format!("longest write at a switchover: PgBouncer {:.1} s, HAProxy {:.1} s", gaps[0], gaps[1]))
}

/// Retries a write until it succeeds and returns the total time in seconds.
fn write(sql: &Sql) -> Result<f64> {
    let started = Instant::now();
    wait_for("a write", seconds(30), std::time::Duration::from_millis(100), || {
        sql.run("insert into visits (way) values ('a client')")
    })?;
    Ok(started.elapsed().as_secs_f64())
}

/// Switches the DNS server from dnsmasq to Unbound and checks that the same names resolve.
fn unbound(stage: &mut Stage) -> Result {
    stage.folder.edit("resolver = \"dnsmasq\"", "resolver = \"unbound\"")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    names(stage)
}

/// Installs the example component from `docs/components.md` exactly as printed, and checks that it
/// works.
fn own(stage: &mut Stage) -> Result {
    let page = read(&root().join("docs/components.md"))?;
    let block = |language: &str, with: &str| {
        let start = format!("```{language}\n");
        let found = page
            .split(&start)
            .skip(1)
            .find(|block| block.contains(with))
            .and_then(|block| block.split("```").next());
        found.map(str::to_owned).ok_or_else(|| format!("docs/components.md has no {language} with {with}"))
    };
    for folder in ["playbooks", "templates", "templates/rsyncd"] {
        std::fs::create_dir_all(stage.folder.path(folder)).map_err(|e| e.to_string())?;
    }
    stage.folder.write("playbooks/rsyncd.toml", &block("toml", "[settings]")?)?;
    stage.folder.write("templates/rsyncd/secrets.j2", &block("jinja", "rsyncd")?)?;
    let file = read(&stage.folder.path("cluster.toml"))?;
    stage.folder.write("cluster.toml", &format!("{file}\n[rsyncd]\nslots = 2\n"))?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    let status = stage.expect(0, &["status"])?.stdout;
    let well = |line: &str| line.starts_with("rsyncd ") && line.ends_with(" 1 of 1 well");
    ensure!(status.lines().any(well), "{status}");
    let ask = "RSYNC_PASSWORD=$(sed 's/^copy://' /etc/rsyncd.secrets) rsync rsync://copy@192.168.15.101:8730/files/";
    stage.lab.sh("node1", ask)?;
    stage.folder.write("cluster.toml", &file)?;
    Ok(())
}

/// Checks that components that are disabled in the inventory stop listening on the hosts, and that
/// the VIP still responds.
fn removed(stage: &mut Stage) -> Result {
    for name in OFF {
        stage.folder.edit(&format!("[{name}]"), &format!("[{name}]\nenabled = false"))?;
    }
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    let left = stage.lab.on_all(&HOSTS, "ss -Hltn | grep -E ':(6432|5000|5001|8404|9100|9187) ' || :")?;
    ensure!(left.concat().trim().is_empty(), "still listening:\n{}", left.concat());
    let answers = said(stage, &["ping", "-c1", "-W2", VIP]);
    answers.map(drop)
}
