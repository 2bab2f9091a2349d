//! Drill for a major version upgrade of PostgreSQL.
//!
//! The new version must have all the data, and a failed upgrade must leave the old version intact.

use std::fs;
use std::path::Path;

use super::restored::{query_primary, wait_for_first_backup};
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::lab::{HOSTS, HostOs, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "major-upgrade",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Bare,
    modifies_hosts: true,
    expected: "apply refuses; a failure changes nothing; every row and its backups in the new version",
    run: major_upgrade,
}];

/// File name prefixes of the Debian 12 packages that PostgreSQL 15 needs on Debian 13, as on a host
/// after a distribution upgrade.
const OLD_PACKAGES: [&str; 5] =
    ["libicu72_", "libldap-2.5-0_", "libllvm14_", "postgresql-15_", "postgresql-client-15_"];
const INSTALL: &str = "mkdir -p /etc/postgresql-common/createcluster.d
echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.d/hac.conf
export DEBIAN_FRONTEND=noninteractive
apt-get update -q && apt-get install -y -q /srv/old/*.deb";

/// A container has no loop devices of its own.
const LOOP_DEVICES: &str =
    "mknod /dev/loop-control c 10 237; for n in $(seq 0 31); do mknod /dev/loop$n b 7 $n; done";

/// A script that replaces `pg_upgrade` with a wrapper that passes `--check` but fails the real
/// upgrade.
const BREAK_PG_UPGRADE: &str = "cd /usr/lib/postgresql/17/bin && mv pg_upgrade pg_upgrade.real
printf '#!/bin/sh\\n%s\\n' 'case \"$*\" in *--check*) exec \"${0%/*}/pg_upgrade.real\" \"$@\" ;; esac' \\
    'echo planted >&2; exit 1' >pg_upgrade
chmod 0755 pg_upgrade";

pub(super) fn install_old_packages(stage: &Stage) -> Result {
    let mut bookworm = stage.lab.clone();
    bookworm.os = HostOs::Bookworm;
    let image = bookworm.run(seconds(900), &["image"])?.stdout;
    let repository = Path::new(image.trim()).join("srv/repo");
    let failed = |error: std::io::Error| format!("{}: {error}", repository.display());
    for host in HOSTS {
        let root = stage.lab.control(&["root", host])?.stdout;
        let to = Path::new(root.trim()).join("srv/old");
        fs::create_dir_all(&to).map_err(failed)?;
        for entry in fs::read_dir(&repository).map_err(failed)?.flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            if OLD_PACKAGES.iter().any(|old| name.starts_with(old)) {
                fs::copy(entry.path(), to.join(&name)).map_err(failed)?;
            }
        }
    }
    stage.lab.on_all(&HOSTS, INSTALL).map(drop)
}

fn row_totals_and_version(stage: &Stage) -> Result<String> {
    query_primary(
        stage,
        "select count(*), sum(id), current_setting($$server_version_num$$)::int / 10000 from kept",
    )
}

fn major_upgrade(stage: &mut Stage) -> Result<String> {
    install_old_packages(stage)?;
    stage.workdir.edit("version = 17", "version = 15")?;
    stage.workdir.edit("[timescaledb]\nhosts = [\"node1\"]\n", "")?;
    stage.workdir.edit("[backup]\nenabled = false", "[backup]\nhost = \"nas\"")?;
    add_base_copy(stage)?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    wait_for_first_backup(stage)?;
    query_primary(stage, "create table kept as select generate_series(1, 100000) as id")?;
    stage.workdir.edit("version = 15", "version = 17")?;

    let refused = stage.expect(1, &["apply", "--auto-approve"])?;
    ensure!(refused.combined().contains("the data is from PostgreSQL 15"), "{}", refused.describe());
    query_primary(stage, "create table odd (part regproc)")?;
    let refused = stage.expect(1, &["upgrade", "--check"])?;
    ensure!(refused.combined().contains("public.odd.part"), "the table is not named: {}", refused.describe());
    query_primary(stage, "drop table odd")?;
    stage.expect(0, &["upgrade", "--check"])?;

    let leader = stage.cluster()?.leader("node1")?;
    stage.lab.sh(&leader, BREAK_PG_UPGRADE)?;
    let failed = stage.expect(1, &["upgrade", "--confirm", "cold"])?;
    ensure!(failed.combined().contains("the old PostgreSQL version was restarted"), "{}", failed.describe());
    ensure_rows_and_version(stage, "100000|5000050000|15", "after a failure")?;
    stage.lab.sh(&leader, "cd /usr/lib/postgresql/17/bin && mv pg_upgrade.real pg_upgrade")?;

    stage.cluster()?.wait_healthy(&HOSTS, seconds(60))?;
    let inserter = Inserter::start(stage)?;
    let started_at = unix_time();
    let upgraded = stage.expect(0, &["upgrade", "--confirm", "cold"])?;
    let log = inserter.finish()?;
    let (lost, gap) = (log.lost(started_at).0, log.longest_gap(started_at)?);
    ensure!(lost == 0, "{lost} acknowledged rows are lost");
    ensure_rows_and_version(stage, "100000|5000050000|17", "after the upgrade")?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    stage.expect_converged()?;
    stage.expect(0, &["status"])?;
    stage.expect(0, &["backup", "now", "--full"])?;
    let backups = stage.lab.sh("nas", "runuser -u postgres -- pgbackrest info")?;
    ensure!(backups.contains("(17)") && backups.matches("full backup").count() > 1, "{backups}");
    undo_and_branch(stage)?;
    stage.record_measurement("write downtime", gap);
    Ok(format!("{:.0} s, writes were down for {gap:.0} s", upgraded.took.as_secs_f64()))
}

fn add_base_copy(stage: &Stage) -> Result {
    stage.workdir.edit("[branches]\nenabled = false", "[branches]\nhosts = [\"node2\"]\nsize = \"2GB\"")?;
    stage.lab.run(seconds(300), &["packages", "xfsprogs"])?;
    stage.lab.sh("node2", LOOP_DEVICES).map(drop)
}

/// The base copy had the old version.
fn undo_and_branch(stage: &mut Stage) -> Result {
    let has_base_copy =
        "for _ in $(seq 90); do hacluster status | grep 'base copy.*ready' && exit; sleep 1; done; exit 1";
    stage.workdir.shell(&stage.lab, seconds(300), has_base_copy)?.run()?.ok()?;
    let xid = query_primary(stage, "with gone as (delete from kept) select txid_current()")?;
    for command in [&["undo", &xid, "--auto-approve"][..], &["branch", "create", "new"]] {
        let output = stage.expect(0, command)?;
        ensure!(!output.combined().contains("restored a backup"), "{}", output.describe());
    }
    ensure_rows_and_version(stage, "100000|5000050000|17", "after an undo")?;
    let rows = stage.expect(0, &["psql", "--branch", "new", "--", "-XAtc", "select count(*) from kept"])?;
    ensure!(rows.stdout.trim() == "100000", "{}", rows.describe());
    Ok(())
}

/// Checks the row totals and the server version. `phase` is the prefix of the error message.
fn ensure_rows_and_version(stage: &Stage, expected: &str, phase: &str) -> Result {
    ensure!(row_totals_and_version(stage)? == expected, "{phase}: {}", row_totals_and_version(stage)?);
    Ok(())
}
