//! Drills in which `apply` rebuilds a host that has lost its disk.

use crate::cluster::VOTERS;
use crate::command::{Result, TimedCommand, ensure};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::lab::{HOSTS, address, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

const fn drill(name: &'static str, tier: Tier, run: fn(&mut Stage) -> Result<String>) -> Drill {
    Drill {
        name,
        cases: &[],
        tier,
        start_state: StartState::Applied,
        modifies_hosts: true,
        expected: "rejoins, plan empty, writes go on",
        run,
    }
}

pub const DRILLS: &[Drill] = &[
    drill("rebuilt-node2", Tier::Full, |s| rebuild_host(s, "node2", &["reset"], |_| Ok(()))),
    Drill {
        cases: &["F23", "F70"],
        start_state: StartState::Synchronous,
        expected: "key refused, pinned, rejoins",
        ..drill("rebuilt-node1", Tier::Full, |s| s.as_second_operator(rebuild_with_new_host_key))
    },
    drill("rebuilt-nas", Tier::Full, |s| rebuild_host(s, "nas", &["reset"], |_| Ok(()))),
];

/// Resets `host` and checks that `apply` rebuilds it while the other hosts serve writes.
///
/// `before_apply` runs between the reset and the apply.
fn rebuild_host(
    stage: &mut Stage,
    host: &'static str,
    reset_args: &[&str],
    before_apply: fn(&mut Stage) -> Result,
) -> Result<String> {
    let cluster = stage.cluster()?;
    let others: Vec<&str> = HOSTS.into_iter().filter(|h| *h != host).collect();
    let (old_ids, cluster_ids) = (voter_ids(stage, others[0], host)?, cluster.identifiers(others[0])?);
    stage.allow_outage(host);
    stage.lab.control(&[reset_args, &[host]].concat())?;
    // If the host was the primary, the other members have to fail over first.
    crate::command::wait_for("a leader among the others", seconds(60), seconds(1), || {
        let leader = cluster.leader(others[0])?;
        if leader == host { Err(format!("still {leader}")) } else { Ok(()) }
    })?;
    let inserter = Inserter::start(stage)?;
    let started_at = unix_time();
    before_apply(stage)?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    let log = inserter.finish()?;
    let (lost, gap) = (log.lost(started_at).0, log.longest_gap(started_at)?);
    ensure!(lost == 0, "{lost} acknowledged rows are lost");
    ensure!(gap < 5.0, "writes stopped for {gap:.1} s while {host} was made again");
    let new_ids = voter_ids(stage, others[0], host)?;
    ensure!(
        new_ids.len() == old_ids.len() && new_ids.iter().all(|id| !old_ids.contains(id)),
        "members of {host}: {old_ids:?}, then {new_ids:?}"
    );
    let (healthy, _) = cluster.etcd_health(others[0])?;
    ensure!(healthy == VOTERS, "healthy: {healthy:?}");
    for member in HOSTS {
        let now = cluster.identifiers(member)?;
        ensure!(now == cluster_ids, "{member} is in another cluster: {cluster_ids:?}, then {now:?}");
    }
    let rows = wait_for_identical_rows(stage)?;
    stage.expect_converged()?;
    Ok(format!(
        "rejoined in {:.1} s as voter and replica, longest gap {gap:.1} s, {rows} rows equal on all",
        applied.took.as_secs_f64()
    ))
}

/// Waits until all members have identical rows, and returns the row count.
fn wait_for_identical_rows(stage: &Stage) -> Result<String> {
    let sql = "select count(*) || ' ' || md5(string_agg(id::text, ',' order by id)) from drill";
    let script = format!("runuser -u postgres -- psql -AtXc \"{sql}\"");
    crate::command::wait_for("the same rows on every member", seconds(10), seconds(1), || {
        let outputs = stage.lab.on_all(&HOSTS, &script)?;
        ensure!(outputs.iter().all(|output| *output == outputs[0]), "{outputs:?}");
        Ok(outputs[0].split(' ').next().unwrap_or_default().to_owned())
    })
}

const KNOWN_HOSTS: &str = "known_hosts";
/// A script that prints when hacluster last wrote to a host.
const SHOW_CHANGE_TIMES: &str =
    "stat -c '%n %z' /etc/hacluster /var/lib/hacluster /var/lib/hacluster/ledger.json";

/// Rebuilds node1 with a new host key, which must be rejected until the operator trusts it.
fn rebuild_with_new_host_key(stage: &mut Stage) -> Result<String> {
    let old = read(&stage.lab.cache.join(KNOWN_HOSTS))?;
    let file = stage.workdir.write(KNOWN_HOSTS, &old)?;
    stage.workdir.edit(&format!("{}/{KNOWN_HOSTS}", stage.lab.cache.display()), &file.to_string_lossy())?;
    rebuild_host(stage, "node1", &["reset", "--new-key"], reject_then_trust_key)
}

fn reject_then_trust_key(stage: &mut Stage) -> Result {
    let before = read(&stage.workdir.path(KNOWN_HOSTS))?;
    let others = stage.lab.on_all(&HOSTS[1..], SHOW_CHANGE_TIMES)?;
    let line = before.lines().position(|line| line.starts_with(address("node1"))).ok_or("no line")? + 1;
    let key = stage.lab.cache.join("hostkeys/node1.pub").display().to_string();
    let fingerprint = TimedCommand::new(seconds(5), ["ssh-keygen", "-lf", &key]).run()?.ok()?.stdout;
    let fingerprint = fingerprint.split(' ').nth(1).ok_or("no fingerprint")?.to_owned();
    for args in [&["plan"][..], &["drift-check"], &["status"], &["apply", "--auto-approve"]] {
        let output = stage.expect(4, args)?.combined();
        let expected = ["presents an untrusted host key", &fingerprint, "hacluster hosts trust node1"];
        let location = format!("{KNOWN_HOSTS}:{line} pins ssh-ed25519 SHA256:");
        ensure!(
            expected.iter().all(|part| output.contains(part)) && output.contains(&location),
            "{args:?}:\n{output}"
        );
    }
    let touched = stage.lab.sh("node1", "ls -d /etc/hacluster /var/lib/hacluster 2>/dev/null || :")?;
    ensure!(touched.is_empty(), "node1 was touched before its key was trusted: {touched}");
    let now = stage.lab.on_all(&HOSTS[1..], SHOW_CHANGE_TIMES)?;
    ensure!(now == others, "another host was written to: {others:?}, then {now:?}");
    let trust = ["hosts", "trust", "node1"];
    let wrong_fingerprint = format!("SHA256:{}", "A".repeat(43));
    for options in [&[][..], &["--accept-new"], &["--fingerprint", &wrong_fingerprint]] {
        stage.expect(1, &[&trust[..], options].concat())?;
    }
    ensure!(read(&stage.workdir.path(KNOWN_HOSTS))? == before, "{KNOWN_HOSTS} was changed without a yes");
    stage.expect(0, &[&trust[..], &["--fingerprint", &fingerprint]].concat())?;
    let after = read(&stage.workdir.path(KNOWN_HOSTS))?;
    let is_same = |(old_line, new_line): &(&str, &str)| old_line == new_line;
    let unchanged = before.lines().zip(after.lines()).filter(is_same).count();
    ensure!(
        unchanged + 1 == before.lines().count() && after.lines().count() == before.lines().count(),
        "more than one line of {KNOWN_HOSTS} changed:\n{before}\n{after}"
    );
    Ok(())
}

/// Returns the etcd member ids of `host`, as listed on `query_host`. Fails if any of them is a
/// learner.
fn voter_ids(stage: &Stage, query_host: &str, host: &str) -> Result<Vec<u64>> {
    let voters = stage.cluster()?.etcd_members(query_host)?;
    let host_members: Vec<_> = voters.iter().filter(|v| v.host() == host).collect();
    ensure!(host_members.iter().all(|v| !v.is_learner), "{host} has a learner: {host_members:?}");
    Ok(host_members.iter().map(|v| v.id).collect())
}
