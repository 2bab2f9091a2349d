//! Drills that use `PgBouncer`, `HAProxy` and Redis through Debian's client libraries.
//!
//! The client programs are in `clients/`. They run on this machine, inside the lab's network.

use std::time::Duration;

use super::components::add_user;
use super::sentinel::enable_sentinel;
use crate::command::{Result, TimedCommand, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, NODES, VIP, address, repository_root, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

const fn drill(name: &'static str, expected: &'static str, run: fn(&mut Stage) -> Result<String>) -> Drill {
    Drill {
        name,
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Applied,
        modifies_hosts: true,
        expected,
        run,
    }
}

pub const DRILLS: &[Drill] = &[
    drill(
        "clients-postgres",
        "psycopg, asyncpg and pgJDBC work; 0 errors during changes; rules hold",
        check_postgres,
    ),
    drill("clients-redis", "redis-py and Django's cache work; a new password drops no client", check_redis),
];

const PACKAGES: &str = "python3-psycopg python3-asyncpg python3-redis python3-django-redis \
                        libpostgresql-jdbc-java default-jdk-headless";
/// The address of this machine in the lab's network.
const CLIENT: &str = "192.168.15.1/32";
const APPLY: [&str; 2] = ["apply", "--auto-approve"];
const STOP_FILE: &str = "stop-load";

fn install_clients() -> Result {
    let script = format!(". tests/prepare.sh && install_packages {PACKAGES}");
    TimedCommand::new(seconds(600), ["bash", "-c", &script]).dir(repository_root()).run()?.ok().map(drop)
}

/// Builds the command of a client program, with the current passwords on its standard input.
fn client(stage: &Stage, program: &[&str], file: &str, args: &[&str]) -> Result<TimedCommand> {
    let secrets = stage.secrets()?;
    let file = repository_root().join("tests/lab/drills/clients").join(file);
    let command = stage.lab.in_network(seconds(620), &[program, &[&*file.to_string_lossy()], args].concat());
    Ok(command
        .env("PGSSLROOTCERT", stage.workdir.write("clients-ca.crt", &secrets.ca_pem)?)
        .stdin(format!("{}\n{}", secrets.value("postgres-app").unwrap_or_default(), secrets.value("redis")?))
        .env("STOP_FILE", stage.workdir.path(STOP_FILE)))
}

fn python(stage: &Stage, task: &str) -> Result<TimedCommand> {
    client(stage, &["/usr/bin/python3"], "clients.py", &[task])
}

fn append(stage: &Stage, tables: &str) -> Result {
    let file = read(&stage.workdir.path("cluster.toml"))?;
    stage.workdir.write("cluster.toml", &format!("{file}\n{tables}\n")).map(drop)
}

/// Runs `change` while the load `task` runs, and returns the number of operations. The load fails
/// at its first error.
fn under_load(stage: &mut Stage, task: &str, change: fn(&mut Stage) -> Result) -> Result<u32> {
    let load = python(stage, task)?.start()?;
    std::thread::sleep(Duration::from_secs(3));
    let changed = change(stage);
    let stop = stage.workdir.write(STOP_FILE, "")?;
    let output = load.wait();
    std::fs::remove_file(stop).map_err(|error| error.to_string())?;
    changed?;
    let output = output?.ok()?;
    let count = output.stdout.trim().parse().unwrap_or(0);
    ensure!(count >= 20, "too few operations: {}", output.describe());
    Ok(count)
}

fn check_postgres(stage: &mut Stage) -> Result<String> {
    install_clients()?;
    for name in ["pgbouncer", "haproxy"] {
        stage.workdir.edit(&format!("[{name}]\nenabled = false"), &format!("[{name}]"))?;
    }
    add_user(stage)?;
    stage.apply()?;
    python(stage, "postgres")?.run()?.ok()?;
    let java = ["java", "-cp", "/usr/share/java/postgresql.jar"];
    client(stage, &java, "Jdbc.java", &[&format!("{VIP}:6432"), &format!("{VIP}:5000")])?.run()?.ok()?;
    let count = under_load(stage, "load", change_pool)? + under_load(stage, "held-load", rotate_in_use)?;
    stage.expect_converged()?;
    check_access_rules(stage)?;
    check_detached_replica(stage)?;
    Ok(format!("0 errors in {count} transactions"))
}

/// Adds a user, adds a database and changes the pool size, and then rotates the new user's password.
fn change_pool(stage: &mut Stage) -> Result {
    append(stage, "[[postgres.user]]\nname = \"reports\"")?;
    stage.expect(0, &APPLY)?;
    append(stage, "[[postgres.database]]\nname = \"reports\"\nowner = \"reports\"")?;
    stage.workdir.edit("[pgbouncer]", "[pgbouncer]\ndefault_pool_size = 2")?;
    stage.expect(0, &APPLY)?;
    let log_in = |stage: &Stage| {
        stage.sql_as("reports", "reports", "postgres-reports")?.through("node2", 6432).run("select 1")
    };
    log_in(stage)?;
    stage.expect(0, &["secrets", "rotate", "postgres-reports"])?;
    stage.expect(0, &APPLY)?;
    log_in(stage)?;
    let users = stage.lab.sh("node1", "cat /etc/pgbouncer/userlist.txt")?;
    ensure!(users.matches("\" \"SCRAM-SHA-256$").count() == users.lines().count(), "a user has no verifier");
    Ok(())
}

/// Rotates the password of the connected clients, and then makes `PgBouncer` replace all of its server
/// connections before any client has logged in again.
fn rotate_in_use(stage: &mut Stage) -> Result {
    stage.expect(0, &["secrets", "rotate", "postgres-app"])?;
    stage.expect(0, &APPLY)?;
    stage
        .lab
        .on_all(&NODES, "runuser -u postgres -- psql -p 6432 -U pgbouncer -c reconnect -c wait_close")?;
    std::thread::sleep(Duration::from_secs(3));
    Ok(())
}

fn check_access_rules(stage: &mut Stage) -> Result {
    let rule = format!(
        "[[postgres.hba]]\ndatabase = \"all\"\nuser = \"all\"\naddress = \"{CLIENT}\"\nmethod = \"reject\""
    );
    let before = read(&stage.workdir.path("cluster.toml"))?;
    append(stage, &rule)?;
    stage.expect(0, &APPLY)?;
    for port in [5432, 6432, 5000, 5001] {
        wait_for(&format!("a rejection on port {port}"), seconds(20), seconds(1), || {
            let output =
                stage.sql_as("app", "app", "postgres-app")?.through("node1", port).try_run("select 1")?;
            ensure!(output.status != 0, "the client logged in: {}", output.describe());
            Ok(())
        })?;
    }
    stage.workdir.write("cluster.toml", &before)?;
    stage.expect(0, &APPLY).map(drop)
}

/// Blocks the replication of one replica, and checks that the read port stops using it.
fn check_detached_replica(stage: &mut Stage) -> Result {
    let leader = stage.cluster()?.leader("node1")?;
    let replica = NODES.into_iter().find(|node| *node != leader).ok_or("there is no replica")?;
    // The rule below also blocks the replica's own HAProxy.
    let proxy = NODES.into_iter().find(|node| *node != replica).ok_or("there is no other node")?;
    let reads = stage.sql_as("app", "app", "postgres-app")?.through(proxy, 5001);
    let wait_until_used = |is_expected: bool| {
        wait_for(&format!("reads from {replica}: {is_expected}"), seconds(40), seconds(1), || {
            let servers =
                (0..4).map(|_| reads.run("select inet_server_addr()")).collect::<Result<Vec<_>>>()?;
            let is_used = servers.iter().any(|server| server == address(replica));
            ensure!(is_used == is_expected, "reads went to {servers:?}");
            Ok(())
        })
    };
    wait_until_used(true)?;
    let block = "nft 'add table inet drill; add chain inet drill out { type filter hook output priority 0; }; \
                 add rule inet drill out tcp dport 5432 drop'";
    stage.lab.sh(replica, block)?;
    let skipped = wait_until_used(false);
    stage.lab.sh(replica, "nft delete table inet drill")?;
    skipped?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(90)).map(drop)
}

fn check_redis(stage: &mut Stage) -> Result<String> {
    install_clients()?;
    enable_sentinel(stage)?;
    let cache = "persistence = \"cache\"";
    stage.workdir.edit("persistence = \"1s\"", &format!("{cache}\nparameters = {{ maxclients = 500 }}"))?;
    stage.expect(0, &["apply", "--auto-approve", "--allow-destroy"])?;
    ensure_max_clients(stage, 500)?;
    stage.workdir.edit("\nparameters = { maxclients = 500 }", "")?;
    let plan = stage.expect(0, &["plan"])?.stdout;
    ensure!(plan.contains("redis-server.service restarts on node1, node2, node3"), "no impact in:\n{plan}");
    stage.expect(0, &APPLY)?;
    ensure_max_clients(stage, 10_000)?;
    let count = under_load(stage, "redis-load", |stage| {
        stage.expect(0, &["secrets", "rotate", "redis"])?;
        stage.expect(0, &APPLY).map(drop)
    })?;
    python(stage, "redis")?.run()?.ok()?;
    stage.expect_converged()?;
    Ok(format!("0 errors in {count} commands during a rotation"))
}

fn ensure_max_clients(stage: &Stage, expected: u32) -> Result {
    let script =
        "{ sed -n 's/^masterauth /auth hacluster /p' /etc/redis/redis.conf; echo config get maxclients; } |
                  redis-cli --tls --cacert /etc/hacluster/pki/ca.crt | tail -n 1";
    let values = stage.lab.on_all(&NODES, script)?;
    ensure!(values.iter().all(|value| value.trim() == expected.to_string()), "maxclients is {values:?}");
    Ok(())
}
