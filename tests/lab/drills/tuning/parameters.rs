//! The drill that enables tuning on a running cluster, and then overrides a parameter on one node.

use super::small_cluster::{MEMBERS, converge, ensure_mentions, query, roles, write_inventory};
use crate::cluster::parse_json;
use crate::command::{Result, ensure, wait_for};
use crate::drills::rolling::{restart_order, started_steps};
use crate::lab::seconds;
use crate::stage::Stage;

pub(super) fn check_tuning(stage: &mut Stage) -> Result<String> {
    write_inventory(stage, "tuning = \"off\"\n")?;
    converge(stage)?;
    ensure_shared_buffers(stage, "node1", "128MB")?;

    let (primary, replica) = roles(stage)?;
    write_inventory(stage, "tuning = \"oltp\"\nmemory = \"1gb\"\nparameters = { work_mem = \"0.1%\" }\n")?;
    apply_with_restarts(
        stage,
        "shared_buffers (default) -> 256MB",
        &[replica, &format!("{primary}>{replica}")],
    )?;
    let count = ensure_explained_values(stage, 0)?;
    ensure_slow_query_is_recorded(stage)?;
    override_on_replica(stage)?;
    change_with_replica_down(stage)?;
    Ok(format!("{count} values as explained; an override restarted only its node"))
}

/// Checks that the plan announces a restart, and that `apply` restarts exactly the `expected` members.
fn apply_with_restarts(stage: &mut Stage, announcement: &str, expected: &[&str]) -> Result {
    ensure_mentions(&stage.expect(0, &["plan"])?, announcement)?;
    stage.expect(3, &["drift-check"])?;
    converge(stage)?;
    let order = restart_order(&started_steps(stage)?);
    ensure!(order == expected, "restarted {order:?} instead of {expected:?}");
    Ok(())
}

fn ensure_shared_buffers(stage: &Stage, host: &str, expected: &str) -> Result {
    let actual = query(stage, host, "postgres", "show shared_buffers")?;
    ensure!(actual == expected, "shared_buffers on {host} is {actual} instead of {expected}");
    Ok(())
}

/// Compares `explain tuning` with the running servers, and returns the number of values.
fn ensure_explained_values(stage: &mut Stage, status: i32) -> Result<usize> {
    let mut count = 0;
    for line in stage.expect(status, &["--json", "explain", "tuning"])?.stdout.lines() {
        let node = parse_json(line)?;
        let Some((host, parameters)) = node["host"].as_str().zip(node["servers"]["postgres"].as_object())
        else {
            continue;
        };
        let compare = |(name, derived): (&String, &serde_json::Value)| {
            let value = derived["value"].as_str().unwrap_or_default();
            format!(
                "select '{name}' where pg_size_bytes(current_setting('{name}')) <> pg_size_bytes('{value}')"
            )
        };
        let statements: Vec<String> = parameters.iter().map(compare).collect();
        let different = query(stage, host, "postgres", &statements.join(";"))?;
        ensure!(different.is_empty(), "not as explained on {host}: {different}");
        count += parameters.len();
    }
    ensure!(count > 10, "only {count} values were explained");
    Ok(count)
}

fn ensure_slow_query_is_recorded(stage: &Stage) -> Result {
    let sql =
        "select pg_sleep(1.1); select calls from pg_stat_statements where query like 'select pg_sleep%'";
    for host in MEMBERS {
        let calls = query(stage, host, "postgres", sql)?;
        ensure!(calls == "1", "pg_stat_statements on {host} counts '{calls}' calls");
        wait_for("the slow query in the journal", seconds(10), seconds(1), || {
            stage.lab.sh(host, "journalctl -u patroni --grep 'duration:' | grep pg_sleep")
        })?;
    }
    Ok(())
}

fn override_on_replica(stage: &mut Stage) -> Result {
    let (primary, replica) = roles(stage)?;
    let name = format!("name    = \"{replica}\"");
    stage.workdir.edit(&name, &format!("{name}\npostgres_parameters = {{ shared_buffers = \"4TB\" }}"))?;
    ensure_mentions(&stage.expect(1, &["apply", "--auto-approve"])?, "HAC-E183")?;
    stage.workdir.edit("4TB", "200MB")?;
    apply_with_restarts(stage, "shared_buffers 256MB -> 200MB", &[replica])?;
    ensure_shared_buffers(stage, replica, "200MB")?;
    ensure_shared_buffers(stage, primary, "256MB")?;

    // The value moves from the members' own configuration to etcd, and changes only on the replica.
    write_inventory(
        stage,
        "tuning = \"oltp\"\nparameters = { work_mem = \"0.1%\", shared_buffers = \"256MB\" }\n",
    )?;
    apply_with_restarts(stage, "shared_buffers 200MB -> 256MB", &[replica])
}

fn change_with_replica_down(stage: &mut Stage) -> Result {
    let (_, replica) = roles(stage)?;
    stage.lab.control(&["off", replica])?;
    ensure_explained_values(stage, 4)?;
    stage.workdir.edit("0.1%", "0.2%")?;
    stage.expect(4, &["apply", "--auto-approve"])?;
    ensure_explained_values(stage, 4)?;
    stage.lab.control(&["boot", replica])?;
    wait_for("a healthy cluster", seconds(120), seconds(3), || stage.expect(0, &["status"]))?;
    apply_with_restarts(stage, "work_mem", &[])?;
    ensure_explained_values(stage, 0).map(drop)
}
