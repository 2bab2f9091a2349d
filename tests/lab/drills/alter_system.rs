//! Tests that `apply` reverts `ALTER SYSTEM` and waits until the reload has taken effect.

use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "alter-system-reverted",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: false,
    expected: "apply succeeds although Patroni reloads PostgreSQL late",
    run: apply_reverts_alter_system,
}];

const PSQL: &str = "runuser -u postgres -- psql -AtX";
/// A script that delays every reload of Patroni by 5 s, as a busy host does.
const SLOW_RELOAD: &str = r#"cat >/usr/sbin/systemctl <<'END' && chmod 755 /usr/sbin/systemctl
#!/bin/sh
[ "$1" != reload ] || exec systemd-run -q --on-active=5 --timer-property=AccuracySec=100ms /usr/bin/systemctl "$@"
exec /usr/bin/systemctl "$@"
END"#;

fn apply_reverts_alter_system(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    let primary = cluster.leader("node1")?;
    let show = format!("{PSQL} -c 'show work_mem'");
    let before = stage.lab.sh(&primary, &show)?;
    stage.lab.sh(&primary, SLOW_RELOAD)?;
    stage.lab.sh(
        &primary,
        &format!("{PSQL} -c \"alter system set work_mem = '999MB'\" -c 'select pg_reload_conf()'"),
    )?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    ensure!(applied.stdout.contains("work_mem"), "{}", applied.describe());
    ensure!(stage.lab.sh(&primary, &show)? == before, "work_mem is not {before}");
    stage.lab.sh(&primary, "rm /usr/sbin/systemctl")?;
    stage.expect_converged()?;
    Ok(format!("in {:.1} s", applied.took.as_secs_f64()))
}
