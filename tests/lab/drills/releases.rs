//! Drills for upgrades from earlier releases.
//!
//! With `HACLUSTER_LAB_RECORD_RELEASE=1`, a drill saves the earlier release's stored files in `tests/compat`.

use std::fs;
use std::path::{Path, PathBuf};
use std::thread::sleep;

use super::restored::wait_for_first_backup;
use crate::command::{Result, TimedCommand, ensure};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::lab::{HOSTS, repository_root, seconds};
use crate::operator_dir::read;
use crate::releases::{LAST_RELEASE, RELEASES};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

const fn upgrade_drill(name: &'static str, run: fn(&mut Stage) -> Result<String>) -> Drill {
    let expected = "no row lost, the VIP never on a replica, a second apply changes nothing, failover works";
    Drill {
        name,
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Bare,
        modifies_hosts: true,
        expected,
        run,
    }
}

pub(super) const RELEASE_0_2_0: &str = RELEASES[2];
pub(super) const RELEASE_0_3_0: &str = RELEASES[3];

pub const UPGRADES: &[Drill] = &[
    upgrade_drill("upgrade-from-d008000", |stage| upgrade(stage, RELEASES[0])),
    upgrade_drill("upgrade-from-112e3be", |stage| upgrade(stage, RELEASES[1])),
    upgrade_drill("upgrade-from-9009f3a2", |stage| upgrade(stage, RELEASE_0_2_0)),
    upgrade_drill("upgrade-from-c5a994d0", |stage| upgrade(stage, RELEASE_0_3_0)),
    upgrade_drill("upgrade-from-eb791a2c", |stage| upgrade(stage, LAST_RELEASE)),
];

const APPLY: &[&str] = &["apply", "--auto-approve"];

/// A script that records whether PostgreSQL on the host is in recovery each time the host gets the
/// VIP.
const WATCH_VIP: &str = r"cat >/run/watch-vip <<'END'
ip -o monitor address | while read -r event; do
    case $event in
    Deleted*) ;;
    *' 192.168.15.200/'*) runuser -u postgres -- psql -XAtc 'select pg_is_in_recovery()' >>/run/vip-events 2>&1 ;;
    esac
done
END
: >/run/vip-events
systemd-run --quiet --unit=watch-vip --property=RuntimeMaxSec=1800 sh /run/watch-vip";

fn fixtures(release: &str) -> PathBuf {
    repository_root().join("tests/compat").join(release)
}

/// Returns the program of an earlier release, which is built on first use.
pub(super) fn released_program(release: &str) -> Result<PathBuf> {
    let script = repository_root().join("tests/compat/build-release");
    let built = TimedCommand::new(seconds(1800), [script.as_os_str(), release.as_ref()]).run()?.ok()?;
    Ok(built.stdout.trim().into())
}

/// Runs `work` with the program of an earlier release.
pub(super) fn with_release<T>(
    stage: &mut Stage,
    release: &str,
    work: impl FnOnce(&mut Stage) -> Result<T>,
) -> Result<T> {
    let current = stage.workdir.use_program(released_program(release)?);
    let result = work(stage);
    stage.workdir.use_program(current);
    result
}

fn upgrade(stage: &mut Stage, release: &str) -> Result<String> {
    let restore_target = with_release(stage, release, |stage| apply_earlier_release(stage, release))?;
    if release == RELEASES[0] {
        // The upgrade step for the names of the first release.
        with_release(stage, RELEASES[4], |stage| stage.expect(0, &["fmt", "--upgrade"]))?;
    }
    stage.workdir.edit("[redis]\n", "[redis]\npersistence = \"cache\"\n")?;
    stage.expect(0, &["history"]).and_then(|history| {
        ensure!(history.stdout.contains(" apply"), "the earlier runs are missing: {}", history.describe());
        Ok(())
    })?;
    let refusal = stage.expect(1, &["apply", "old.plan"])?;
    let expected = match release {
        LAST_RELEASE => "0.4.0",
        RELEASE_0_3_0 => "0.3.0",
        RELEASE_0_2_0 => "0.2.0",
        _ => "0.1.0",
    };
    ensure!(refusal.stderr.contains(expected), "the refusal lacks {expected:?}: {}", refusal.describe());
    let plan = stage.expect(0, &["plan"])?.stdout;
    ensure!(plan.contains("The diffs of built-in scripts are hidden"), "the plan shows the scripts:\n{plan}");
    let (rows, gap) = upgrade_under_load(stage)?;
    stage.expect_converged()?;
    // The upgrade removes the Python hook and the hash cache that release 112e3be installed.
    stage.lab.on_all(&HOSTS, "test ! -e /etc/patroni/python && test ! -e /run/hacluster/sums")?;
    stage.expect(0, &["drift-check"])?;
    stage.expect(0, &["status"])?;
    fail_over(stage)?;
    let mut summary = format!("{rows} rows kept, longest gap {gap:.1} s");
    if let Some(time) = restore_target {
        stage.expect(0, &["restore", &time, "--confirm", "cold"])?;
        stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
        let found = stage.sql()?.run("select string_agg(letter, ' ') from letters")?;
        ensure!(found == "kept", "the restored rows are {found:?}");
        summary += ", its backup restored";
    }
    Ok(summary)
}

/// Builds the cluster with the earlier release. If that release makes backups, returns a time to
/// which they can be restored.
fn apply_earlier_release(stage: &mut Stage, release: &str) -> Result<Option<String>> {
    let inventory = read(&fixtures(release).join("cluster.toml"))?;
    let cache = stage.lab.cache.to_string_lossy();
    stage.workdir.write("cluster.toml", &inventory.replace("~/.cache/hacluster-lab", &cache))?;
    stage.expect(0, APPLY)?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(60))?;
    stage.expect(0, &["plan", "--out", "old.plan"])?;
    if std::env::var_os("HACLUSTER_LAB_RECORD_RELEASE").is_some() {
        record(stage, &fixtures(release))?;
    }
    if release == RELEASES[0] {
        return Ok(None);
    }
    stage.workdir.edit("[backup]\nenabled = false", "[backup]\nhost = \"nas\"")?;
    stage.expect(0, APPLY)?;
    wait_for_first_backup(stage)?;
    let sql = stage.sql()?;
    sql.run("create table letters as select 'kept' as letter")?;
    sleep(seconds(2));
    let time = jiff::Timestamp::now().to_string();
    sql.run("insert into letters values ('removed')")?;
    Ok(Some(time))
}

fn record(stage: &mut Stage, directory: &Path) -> Result {
    let mut files = Vec::new();
    // The newest journal is short, because its run has changed one setting.
    stage.workdir.edit("[postgres]\n", "[postgres]\nmaximum_lag_on_failover = 2097152\n")?;
    stage.expect(0, APPLY)?;
    let journal = "cat \"$(find state -name '*.jsonl' | sort | tail -n 1)\"";
    let journal = stage.workdir.shell(&stage.lab, seconds(10), journal)?.run()?.ok()?.stdout;
    files.push(("journal.jsonl".to_owned(), journal));
    files.push(("ledger.json".to_owned(), stage.lab.sh("node1", "cat /var/lib/hacluster/ledger.json")?));
    files.push(("stored-secrets.toml".to_owned(), read(&stage.workdir.path("secrets.toml"))?));
    let cache = stage.lab.cache.to_string_lossy();
    files.iter().try_for_each(|(name, text)| {
        let text = text.replace(&*cache, "~/.cache/hacluster-lab");
        fs::write(directory.join(name), text).map_err(|error| error.to_string())
    })
}

/// Upgrades under write load. Returns the number of acknowledged rows and the longest downtime.
fn upgrade_under_load(stage: &mut Stage) -> Result<(usize, f64)> {
    stage.lab.on_all(&HOSTS, WATCH_VIP)?;
    let inserter = Inserter::start(stage)?;
    let (began, first_timeline) = (unix_time(), timeline(stage)?);
    stage.expect(0, APPLY)?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(60))?;
    ensure!(timeline(stage)? <= first_timeline + 1, "the upgrade caused several switchovers");
    let standbys = stage.sql()?.run("show synchronous_standby_names")?;
    ensure!(standbys.starts_with("ANY 2 "), "commits wait for {standbys:?}");
    inserter.wait_acks(unix_time(), 10, seconds(30))?;
    let log = inserter.finish()?;
    ensure!(log.lost(began).0 == 0, "{} acknowledged rows are lost", log.lost(began).0);
    let events = stage.lab.on_all(&HOSTS, "systemctl stop watch-vip && cat /run/vip-events")?;
    for (host, events) in HOSTS.iter().zip(events) {
        ensure!(events.lines().all(|line| line == "f"), "the VIP was on the replica {host}: {events}");
    }
    Ok((log.acked(), log.longest_gap(began)?))
}

fn timeline(stage: &Stage) -> Result<u32> {
    let segment = stage.sql()?.run("select left(pg_walfile_name(pg_current_wal_lsn()), 8)")?;
    u32::from_str_radix(&segment, 16).map_err(|error| format!("{segment}: {error}"))
}

fn fail_over(stage: &mut Stage) -> Result {
    let primary = stage.cluster()?.leader("node1")?;
    let others: Vec<&str> = HOSTS.into_iter().filter(|host| *host != primary).collect();
    stage.lab.control(&["kill", &primary])?;
    stage.cluster()?.wait_healthy(&others, seconds(120))?;
    Inserter::start(stage)?.finish()?;
    stage.lab.control(&["boot", &primary])?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(120)).map(drop)
}
