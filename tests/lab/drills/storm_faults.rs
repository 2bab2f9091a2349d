//! The single-host faults from which the storm drill picks at random.

use super::cut_off::DEAF;
use super::data_disk::{FILL, LARGE, NEXT, ROOM, SMALL};
use super::skew::bring_library;
use crate::command::Result;
use crate::lab::{HOSTS, seconds};
use crate::stage::Stage;

type Does = fn(&mut Stage, &str) -> Result;

/// A fault's name, the action that injects it, and the action that ends it unless the host recovers
/// by itself.
pub type Fault = (&'static str, Does, Option<Does>);

pub const FAULTS: [Fault; 11] = [
    ("power cut", |s, h| power(s, &["kill", h]), Some(|s, h| power(s, &["boot", h]))),
    ("frozen", |s, h| power(s, &["pause", h]), Some(|s, h| power(s, &["resume", h]))),
    ("cable out", |s, h| power(s, &["link", h, "down"]), Some(|s, h| power(s, &["link", h, "up"]))),
    ("deaf", |s, h| DEAF.make(s, h), Some(|s, h| DEAF.mend(s, h))),
    ("clock ahead", |s, h| clock(s, h, "+600"), Some(|s, h| clock(s, h, "+0"))),
    ("clock behind", |s, h| clock(s, h, "-600"), Some(|s, h| clock(s, h, "+0"))),
    ("disk full", disk_full, Some(disk_free)),
    ("PostgreSQL killed", |s, h| kill(s, h, "postgres"), None),
    ("Patroni killed", |s, h| kill(s, h, "patroni"), None),
    ("etcd killed", |s, h| kill(s, h, "etcd"), None),
    (
        "switchover",
        |s, _| s.folder.hacluster(&s.lab, seconds(60), &["switchover"]).run().map(drop),
        Some(|s, _| s.expect(0, &["apply", "--auto-approve"]).map(drop)),
    ),
];

fn power(stage: &Stage, words: &[&str]) -> Result {
    stage.lab.power(words).map(drop)
}

fn kill(stage: &Stage, host: &str, program: &str) -> Result {
    stage.lab.enter(host, &format!("pkill -KILL -x {program} || :")).map(drop)
}

/// Moves the data of `host` to a small disk and fills it. If the host was the primary before the
/// move, it is made the primary again where possible.
fn disk_full(stage: &mut Stage, host: &str) -> Result {
    let led = stage.cluster()?.leader("nas")? == host;
    stage.lab.enter(host, SMALL)?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(150))?;
    if led {
        // The switchover may be refused, because only the synchronous standby can take over.
        stage.folder.hacluster(&stage.lab, seconds(60), &["switchover", host]).run()?;
    }
    stage.lab.enter(host, FILL)?;
    stage.lab.enter(host, NEXT).map(drop)
}

fn disk_free(stage: &mut Stage, host: &str) -> Result {
    stage.lab.enter(host, ROOM)?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(150))?;
    stage.lab.enter(host, LARGE).map(drop)
}

/// A script that wraps `postgres` with libfaketime, which reads the clock offset from a file.
///
/// The moved binary keeps its process name and finds its other files at their compiled-in paths.
const CLOCKS: &str = r#"set -e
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
pub fn clocks(stage: &mut Stage) -> Result {
    let library = bring_library(stage, &HOSTS)?;
    for host in HOSTS {
        stage.lab.sh(host, &CLOCKS.replace("LIBRARY", library))?;
        stage.lab.sh(host, "systemctl restart patroni")?;
        stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    }
    Ok(())
}

fn clock(stage: &Stage, host: &str, by: &str) -> Result {
    stage.lab.enter(host, &format!("echo {by} >/var/lib/drill-clock")).map(drop)
}
