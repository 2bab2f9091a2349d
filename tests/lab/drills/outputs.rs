//! Drill in which clients connect with the URLs that `hacluster output` prints, and an operator runs
//! `patronictl` and `etcdctl` on a node without flags.

use super::components::add_user;
use super::sentinel::enable_sentinel;
use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{VIP, address, repository_root, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "outputs",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "every URL connects, with verify-full by name; patronictl and etcdctl need no flags",
    run: outputs_connect,
}];

/// The outputs whose connection URLs `outputs.sh` must test successfully.
const REQUIRED: [&str; 9] = [
    "postgres.app.app.url",
    "postgres.guest.postgres.url",
    "pgbouncer.app.app.url",
    "haproxy.app.app.write_url",
    "haproxy.app.app.read_url",
    "timescaledb.metrics.metrics.url",
    "sentinel.node1.url",
    "dotenv",
    "tls_san",
];

fn outputs_connect(stage: &mut Stage) -> Result<String> {
    check_admin_commands(stage)?;
    add_services_and_names(stage)?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let single = connect_with_every_url(stage)?;
    ensure!(single.iter().any(|name| name == "redis.url"), "redis.url was not tested: {single:?}");
    enable_sentinel(stage)?;
    stage.expect_converged()?;
    let tested = connect_with_every_url(stage)?;
    for name in REQUIRED {
        ensure!(tested.iter().any(|other| other == name), "{name} was not tested: {tested:?}");
    }
    let url = stage.expect(0, &["output", "postgres.app.app.url"])?.stdout;
    ensure!(url == "postgresql://app@db.shop.lan:5432/app?sslmode=verify-full\n", "the URL is {url}");
    Ok(format!("{} connections", single.len() + tested.len()))
}

fn add_services_and_names(stage: &Stage) -> Result {
    for name in ["pgbouncer", "haproxy"] {
        stage.workdir.edit(&format!("[{name}]\nenabled = false"), &format!("[{name}]"))?;
    }
    let records = format!("\"db.shop.lan\" = \"{VIP}\", \"one.shop.lan\" = \"{}\"", address("node1"));
    stage.workdir.edit("[dns]", &format!("[dns]\nrecords = {{ {records} }}"))?;
    stage.workdir.edit("[postgres]", "[postgres]\ntls_san = [\"extra.example.org\"]")?;
    add_user(stage)?;
    let file = read(&stage.workdir.path("cluster.toml"))?;
    stage.workdir.write("cluster.toml", &format!("{file}\n[[postgres.user]]\nname = \"guest\"\n")).map(drop)
}

/// Returns the names of the outputs with which a client connected. Retries, because Patroni reloads
/// certificates in its next loop and `HAProxy` needs a moment to find the replicas.
fn connect_with_every_url(stage: &Stage) -> Result<Vec<String>> {
    let script = repository_root().join("tests/lab/drills/outputs.sh");
    let call = format!("unshare -m sh '{}' db.shop.lan one.shop.lan", script.display());
    let output = wait_for("connections with every URL", seconds(30), seconds(2), || {
        stage.workdir.shell(&stage.lab, seconds(60), &call)?.run()?.ok()
    })?;
    Ok(output.stdout.lines().map(str::to_owned).collect())
}

/// Runs the commands in non-login SSH sessions, as root and through sudo. Listing users requires etcd's
/// root user.
fn check_admin_commands(stage: &Stage) -> Result {
    for (login, sudo) in [("node1", ""), ("ops@nas", "sudo ")] {
        for (command, expected) in [("patronictl list", "Leader"), ("etcdctl user list", "patroni")] {
            let output = stage.lab.run(seconds(30), &["sh", login, &format!("{sudo}{command}")])?;
            ensure!(output.stdout.contains(expected), "{login}: {command}: {}", output.describe());
        }
    }
    let other = format!("etcdctl --endpoints https://{}:2479 user list", address("node2"));
    stage.lab.sh("node1", &other).map(drop)
}
