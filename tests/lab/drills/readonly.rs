//! Drill that checks that read-only commands write nothing on any host.

use std::collections::BTreeSet;
use std::thread::sleep;

use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "plan-writes-nothing",
    cases: &[],
    tier: Tier::Quick,
    start_state: StartState::Applied,
    modifies_hosts: false,
    expected: "no path changed on any host",
    run: ensure_nothing_written,
}];

/// A script that lists every path with its ctime.
///
/// It skips virtual file systems, the private directories of services and the data of running
/// services. Under `/run` it lists only hacluster's own paths.
const LISTING: &str = "find / \\( -path /proc -o -path /sys -o -path /dev -o -path /run -o -path '/tmp/systemd-private-*' \
-o -path /var/lib/rancher -o -path /var/lib/kubelet -o -path /var/lib/cni -o -path /var/log/pods \
-o -path /var/lib/postgresql -o -path /var/lib/etcd-patroni -o -path /var/lib/chrony -o -path /var/lib/systemd \\) -prune \
-o -printf '%C@ %p\\n'
find /run -maxdepth 1 -name '*hac*' -printf '%C@ %p\\n'
find /run/hacluster -printf '%C@ %p\\n' 2>/dev/null || :";

/// A script that runs the services of all one-minute timers now, which postpones their next run. It
/// then prints how many timers are still due within 50 seconds.
const POSTPONE_TIMERS: &str = "cd /etc/systemd/system
grep -slx OnUnitActiveSec=60 *.timer | sed s/timer$/service/ | xargs -r systemctl start || exit
systemctl list-timers -o json | tr '}' '\n' | grep -o '\"next\":[0-9][0-9]*' |
    awk -F: -v now=$(date +%s) '$2 / 1e6 < now + 50 { due++ } END { print NR ? due + 0 : \"none listed\" }'";

/// A script that makes deliberate changes, to prove that the comparison of file listings detects
/// them.
const MAKE_TEST_CHANGES: &str =
    "touch /etc/drill /tmp/drill && rm /etc/drill /tmp/drill && chmod 0644 /etc/hostname";
const TEST_CHANGE_PATHS: [&str; 3] = ["node1 /etc", "node1 /tmp", "node1 /etc/hostname"];

type Listings = Vec<BTreeSet<String>>;

fn list_paths(stage: &Stage) -> Result<Listings> {
    let outputs = stage.lab.on_all(&HOSTS, LISTING)?;
    Ok(outputs.iter().map(|text| text.lines().map(str::to_owned).collect()).collect())
}

/// Returns the paths that were added, were removed or have a new ctime, each prefixed with its
/// host.
fn changed_paths(before: &Listings, after: &Listings) -> BTreeSet<String> {
    let path = |line: &String| line.split_once(' ').map_or(String::new(), |(_, p)| p.to_owned());
    let pairs = HOSTS.iter().zip(before.iter().zip(after));
    pairs
        .flat_map(|(host, (a, b))| {
            a.symmetric_difference(b).map(move |line| format!("{host} {}", path(line)))
        })
        .collect()
}

/// Returns the paths that change during `work`, which must take less than 50 seconds.
///
/// No timer may fire in the meantime, because a service with a private `/tmp` changes the real
/// `/tmp`, just as a temporary file of hacluster would.
fn paths_changed_during(
    stage: &mut Stage,
    work: impl FnOnce(&mut Stage) -> Result,
) -> Result<BTreeSet<String>> {
    wait_for("a time without timers", seconds(180), seconds(2), || {
        let due = stage.lab.on_all(&HOSTS, POSTPONE_TIMERS)?;
        ensure!(due.iter().all(|count| count.trim() == "0"), "timers that are due, by host: {due:?}");
        Ok(())
    })?;
    let before = list_paths(stage)?;
    work(stage)?;
    Ok(changed_paths(&before, &list_paths(stage)?))
}

pub(super) fn ensure_nothing_written(stage: &mut Stage) -> Result<String> {
    // For comparison, wait and log in without hacluster, to find the paths that change anyway.
    let control = paths_changed_during(stage, |stage| {
        sleep(seconds(8));
        stage.lab.on_all(&HOSTS, "true").map(drop)
    })?;
    let written = &paths_changed_during(stage, run_read_only_commands)? - &control;
    ensure!(written.is_empty(), "{} paths changed: {written:?}", written.len());
    let detected =
        &paths_changed_during(stage, |stage| stage.lab.sh("node1", MAKE_TEST_CHANGES).map(drop))? - &control;
    ensure!(
        TEST_CHANGE_PATHS.iter().all(|path| detected.contains(*path)),
        "a planted change was missed: {detected:?}"
    );
    let paths: usize = list_paths(stage)?.iter().map(BTreeSet::len).sum();
    Ok(format!("0 of {paths} paths ({} by the hosts alone)", control.len()))
}

fn run_read_only_commands(stage: &mut Stage) -> Result {
    for command in ["plan", "drift-check", "status"] {
        stage.expect(0, &[command])?;
    }
    sleep(seconds(2));
    Ok(())
}
