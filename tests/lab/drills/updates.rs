//! Drill for package updates under write load.
//!
//! Services must restart one member at a time, with the leader last. After a manual update, the
//! pending restart must be reported and then performed by `apply`.

use super::rolling::{
    ETCD_ENDPOINTS, MAX_DOWNTIME_SECS, POSTGRES_ENDPOINTS, apply_under_load, ensure_etcd_restart_order,
    monitor_members_during, restart_order, sorted, standbys, started_steps,
};
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "rolling-packages",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "<= 5 s, none lost, one member down, in order",
    run: |stage| stage.as_second_operator(rolling_packages),
}];

const PACKAGES: [&str; 4] = ["postgresql-17", "patroni", "etcd-server", "keepalived"];

/// A script that publishes copies of the packages that differ only in their higher version number.
const PUBLISH_NEWER_PACKAGES: &str = r#"set -e
newer() {
    dpkg-deb -R "$(ls /srv/repo/"$1"_*.deb | grep -v hac | head -n 1)" /tmp/newer
    sed -i "s/^Version: .*/&+$2/" /tmp/newer/DEBIAN/control
    dpkg-deb -Znone -b /tmp/newer "/srv/repo/$1_$2.deb" >/dev/null
    printf '\n%s\nFilename: ./%s\nSize: %s\nSHA256: %s\n' "$(cat /tmp/newer/DEBIAN/control)" "$1_$2.deb" \
        "$(stat -c %s "/srv/repo/$1_$2.deb")" "$(sha256sum "/srv/repo/$1_$2.deb" | cut -d' ' -f1)" >>/srv/repo/Packages
    rm -rf /tmp/newer
}
for name in postgresql-17 patroni etcd-server keepalived; do newer "$name" hac1; done
newer postgresql-17 hac2"#;

/// The start of a script that installs packages, as an administrator would. The caller appends the
/// package names.
const INSTALL_BY_HAND: &str = r"set -e
export DEBIAN_FRONTEND=noninteractive
apt-get -q update
apt-get -q -y install";

/// A script that counts the starts of the services that package scripts would restart.
const COUNT_STARTS: &str = "for unit in patroni keepalived chrony; do journalctl -q -o cat -u $unit | grep -c \"^Started $unit\" || true; done";

fn rolling_packages(stage: &mut Stage) -> Result<String> {
    let leader = stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    let etcd_leader = stage.cluster()?.move_etcd_leader(|voter| voter.host() == "node2")?;
    stage.lab.on_all(&HOSTS, PUBLISH_NEWER_PACKAGES)?;
    let old = installed_versions(stage)?;
    let header = "[packages.versions]";
    let pins: String = old.iter().map(|(name, old)| format!("\n{name} = \"{old}+hac1\"")).collect();
    stage.workdir.edit(header, &format!("{header}{pins}\n#"))?;
    let plan = stage.expect(2, &["plan", "--detailed-exitcode"])?.stdout;
    for sentence in expected_plan_text(&leader, &etcd_leader, &old) {
        ensure!(plan.contains(&sentence), "the plan does not contain '{sentence}':\n{plan}");
    }
    let before = count_service_starts(stage)?;
    let ((gap, steps), polls) =
        monitor_members_during(stage, &[ETCD_ENDPOINTS, POSTGRES_ENDPOINTS], apply_under_load)?;
    ensure_etcd_restart_order(&steps, &etcd_leader)?;
    ensure_restart_order(&steps, &leader)?;
    let new = installed_versions(stage)?;
    ensure!(
        new.iter().zip(&old).all(|((_, new), (_, old))| *new == format!("{old}+hac1")),
        "installed: {new:?}"
    );
    // hacluster restarts Patroni and keepalived once each. chrony was not updated.
    for (before, after) in before.iter().zip(count_service_starts(stage)?) {
        let expected = [before[0] + 1, before[1] + 1, before[2]];
        ensure!(after == expected, "starts of patroni, keepalived, chrony: {before:?}, then {after:?}");
    }
    stage.workdir.edit(&format!("{header}{pins}\n#"), header)?;
    let manual_gap = check_manual_update(stage, &old)?;
    Ok(format!(
        "gap {gap:.1} s, 0 lost, at most 1 member down in {polls} looks; by hand: gap {manual_gap:.1} s"
    ))
}

fn installed_versions(stage: &Stage) -> Result<Vec<(&'static str, String)>> {
    let script =
        format!("for name in {}; do dpkg-query -W -f='${{Version}}\\n' $name; done", PACKAGES.join(" "));
    let outputs = stage.lab.on_all(&HOSTS, &script)?;
    ensure!(outputs.iter().all(|output| *output == outputs[0]), "versions on {HOSTS:?}: {outputs:?}");
    Ok(PACKAGES.into_iter().zip(outputs[0].lines().map(str::to_owned)).collect())
}

/// Returns the sentences that the plan for the updates must contain.
fn expected_plan_text(leader: &str, etcd_leader: &str, old: &[(&str, String)]) -> Vec<String> {
    let version_changes = old.iter().map(|(_, old)| format!("version: {old} -> {old}+hac1"));
    let effects = [
        "because packages.versions.patroni changed (cluster.toml:".to_owned(),
        format!(
            "an update of etcd-server, one at a time with a health check after each, {etcd_leader} last, after a move-leader to "
        ),
        "Patroni restarts for an update of patroni, and PostgreSQL with it, one member at a time".to_owned(),
        format!("then a switchover from {leader} to "),
        "member failures tolerated: 2 before, 1 during".to_owned(),
        "streaming replicas: 3 before, 2 during".to_owned(),
        "keepalived.service restarts for an update of keepalived, one node at a time".to_owned(),
    ];
    version_changes.chain(effects).collect()
}

fn count_service_starts(stage: &Stage) -> Result<Vec<[usize; 3]>> {
    let outputs = stage.lab.on_all(&HOSTS, COUNT_STARTS)?;
    let parse_counts = |output: &String| {
        let mut lines = output.lines().map(|line| line.parse().unwrap_or(0));
        [0; 3].map(|_: usize| lines.next().unwrap_or(0))
    };
    Ok(outputs.iter().map(parse_counts).collect())
}

/// Checks the order of the Patroni and keepalived restarts.
///
/// Patroni restarts on the replicas, and after a switchover on the old primary. PostgreSQL restarts
/// only together with Patroni. keepalived restarts last on the new primary.
fn ensure_restart_order(steps: &[String], leader: &str) -> Result {
    let order_of = |unit: &str| -> Vec<String> {
        let label = |step: &String| {
            let moved = step.strip_prefix("cluster/switchover:").map(|moved| moved.replace(" to ", ">"));
            step.strip_suffix(unit).map(str::to_owned).or(moved)
        };
        steps.iter().filter_map(label).collect()
    };
    let patroni = order_of("/unit:patroni.service");
    let is_ordered = patroni.len() == 5 && sorted(&patroni[..3]) == standbys(leader) && patroni[4] == leader;
    let new = patroni.get(3).and_then(|moved| moved.strip_prefix(&format!("{leader}>"))).unwrap_or_default();
    ensure!(is_ordered && !new.is_empty(), "Patroni restarted in this order: {patroni:?}");
    let keepalived: Vec<String> =
        order_of("/unit:keepalived.service").into_iter().filter(|step| !step.contains('>')).collect();
    let last = keepalived.last().map(String::as_str);
    ensure!(keepalived.len() == 4 && last == Some(new), "keepalived restarted in this order: {keepalived:?}");
    ensure!(restart_order(steps).len() == 1, "PostgreSQL restarted once more: {:?}", restart_order(steps));
    Ok(())
}

/// Updates PostgreSQL on the primary by hand without a restart, and checks that `apply` performs
/// the pending restart. Returns the downtime in seconds.
fn check_manual_update(stage: &mut Stage, old: &[(&str, String)]) -> Result<f64> {
    stage.expect_converged()?;
    let leader = stage.cluster()?.leader("node1")?;
    let version = format!("{}+hac2", old[0].1);
    stage.lab.sh(&leader, &format!("{INSTALL_BY_HAND} postgresql-17={version}"))?;
    let restart_reason = format!("postgresql-17 was updated to {version} after it started");
    let output = stage.expect(0, &["status"])?.stdout;
    ensure!(
        output.contains(&format!("{leader}: PostgreSQL has a pending restart: {restart_reason}")),
        "status:\n{output}"
    );
    let output = stage.expect(3, &["drift-check"])?.stdout;
    ensure!(
        output.contains(&format!("on {leader}: pending restart ({restart_reason})")),
        "drift-check:\n{output}"
    );
    let output = stage.expect(2, &["plan", "--detailed-exitcode"])?.stdout;
    ensure!(output.contains(&format!("will restart, on {leader} ({restart_reason})")), "plan:\n{output}");
    let inserter = Inserter::start(stage)?;
    let started_at = unix_time();
    stage.expect(0, &["apply", "--auto-approve"])?;
    inserter.wait_acks(unix_time(), 10, seconds(20))?;
    let log = inserter.finish()?;
    ensure!(log.lost(unix_time()).0 == 0, "acknowledged rows are lost");
    let order = restart_order(&started_steps(stage)?);
    let is_single_switchover = order.len() == 1 && order[0].starts_with(&format!("{leader}>"));
    ensure!(is_single_switchover, "restart order: {order:?}");
    stage.expect_converged()?;
    let gap = log.longest_gap(started_at)?;
    ensure!(gap <= MAX_DOWNTIME_SECS, "writes were down for {gap:.1} s, more than {MAX_DOWNTIME_SECS} s");
    Ok(gap)
}
