//! The single-host faults from which the `storm` endurance drill picks at random.

use super::clock_skew::install_faketime;
use super::data_disk::{FILL_DISK, FREE_DISK, MOVE_TO_HOST_DISK, MOVE_TO_SMALL_DISK, SWITCH_WAL};
use super::partition::DROP_INBOUND;
use crate::command::Result;
use crate::lab::{HOSTS, seconds};
use crate::stage::Stage;

type StormAction = fn(&mut Stage, &str) -> Result;

/// A fault's name, the action that injects it, and the action that ends it unless the host recovers
/// by itself.
pub type StormFault = (&'static str, StormAction, Option<StormAction>);

pub const FAULTS: [StormFault; 11] = [
    ("power cut", |s, h| power(s, &["kill", h]), Some(|s, h| power(s, &["boot", h]))),
    ("frozen", |s, h| power(s, &["pause", h]), Some(|s, h| power(s, &["resume", h]))),
    ("cable out", |s, h| power(s, &["link", h, "down"]), Some(|s, h| power(s, &["link", h, "up"]))),
    ("deaf", |s, h| DROP_INBOUND.start(s, h), Some(|s, h| DROP_INBOUND.heal(s, h))),
    ("clock ahead", |s, h| set_clock_offset(s, h, "+600"), Some(|s, h| set_clock_offset(s, h, "+0"))),
    ("clock behind", |s, h| set_clock_offset(s, h, "-600"), Some(|s, h| set_clock_offset(s, h, "+0"))),
    ("disk full", fill_disk, Some(free_disk)),
    ("PostgreSQL killed", |s, h| kill(s, h, "postgres"), None),
    ("Patroni killed", |s, h| kill(s, h, "patroni"), None),
    ("etcd killed", |s, h| kill(s, h, "etcd"), None),
    (
        "switchover",
        |s, _| s.workdir.hacluster(&s.lab, seconds(60), &["switchover"]).run().map(drop),
        Some(|s, _| s.expect(0, &["apply", "--auto-approve"]).map(drop)),
    ),
];

fn power(stage: &Stage, args: &[&str]) -> Result {
    stage.lab.control(args).map(drop)
}

fn kill(stage: &Stage, host: &str, program: &str) -> Result {
    stage.lab.enter(host, &format!("pkill -KILL -x {program} || :")).map(drop)
}

/// Moves the data of `host` to a small disk and fills it. If the host was the primary before the
/// move, it is made the primary again where possible.
fn fill_disk(stage: &mut Stage, host: &str) -> Result {
    let was_primary = stage.cluster()?.leader("nas")? == host;
    stage.lab.enter(host, MOVE_TO_SMALL_DISK)?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(150))?;
    if was_primary {
        // The switchover may be refused, because only the synchronous standby can take over.
        stage.workdir.hacluster(&stage.lab, seconds(60), &["switchover", host]).run()?;
    }
    stage.lab.enter(host, FILL_DISK)?;
    stage.lab.enter(host, SWITCH_WAL).map(drop)
}

fn free_disk(stage: &mut Stage, host: &str) -> Result {
    stage.lab.enter(host, FREE_DISK)?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(150))?;
    stage.lab.enter(host, MOVE_TO_HOST_DISK).map(drop)
}

/// A script that wraps `postgres` with libfaketime, which reads the clock offset from a file.
///
/// The moved binary keeps its process name and finds its other files at their compiled-in paths.
const WRAP_POSTGRES: &str = r#"set -e
echo +0 >/var/lib/drill-clock
mkdir -p /usr/lib/drill
cd /usr/lib/postgresql/17/bin
mv postgres /usr/lib/drill/
cat >postgres <<'END'
#!/bin/sh
export LD_PRELOAD=LIBRARY FAKETIME_TIMESTAMP_FILE=/var/lib/drill-clock FAKETIME_CACHE_DURATION=1
export FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_DISABLE_SHM=1 NO_FAKE_STAT=1
exec /usr/lib/drill/postgres "$@"
END
chmod 755 postgres"#;

/// Restarts PostgreSQL under libfaketime on every host, so that faults can shift its clock.
pub fn enable_clock_faults(stage: &mut Stage) -> Result {
    let library = install_faketime(stage, &HOSTS)?;
    for host in HOSTS {
        stage.lab.sh(host, &WRAP_POSTGRES.replace("LIBRARY", library))?;
        stage.lab.sh(host, "systemctl restart patroni")?;
        stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    }
    Ok(())
}

fn set_clock_offset(stage: &Stage, host: &str, offset: &str) -> Result {
    stage.lab.enter(host, &format!("echo {offset} >/var/lib/drill-clock")).map(drop)
}
