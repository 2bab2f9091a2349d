//! Owns: what only reads writes nothing on a host.

use std::collections::BTreeSet;
use std::thread::sleep;

use crate::command::{Result, ensure, wait_for};
use crate::lab::{HOSTS, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "plan-writes-nothing",
    cases: &[],
    tier: Tier::Quick,
    ground: Ground::Applied,
    disturbs: false,
    expected: "no path changed on any host",
    run: writes_nothing,
}];

/// Every path with its inode change time. Left out: what is no disk, private
/// folders of services, and the data of services that run. Of /run only names
/// of our own count.
const LISTING: &str = "find / \\( -path /proc -o -path /sys -o -path /dev -o -path /run -o -path '/tmp/systemd-private-*' \
-o -path /var/lib/rancher -o -path /var/lib/kubelet -o -path /var/lib/cni -o -path /var/log/pods \
-o -path /var/lib/postgresql -o -path /var/lib/etcd-patroni -o -path /var/lib/chrony -o -path /var/lib/systemd \\) -prune \
-o -printf '%C@ %p\\n'
find /run -maxdepth 1 -name '*hac*' -printf '%C@ %p\\n'
find /run/hacluster -printf '%C@ %p\\n' 2>/dev/null || :";

/// Runs now what a timer runs each minute, which puts its next run off. Then says how many
/// timers are still due within 50 s.
const TIMERS: &str = "cd /etc/systemd/system
grep -slx OnUnitActiveSec=60 *.timer | sed s/timer$/service/ | xargs -r systemctl start || exit
systemctl list-timers -o json | grep -o '\"next\":[0-9][0-9]*' |
    awk -F: -v now=$(date +%s) '$2 / 1e6 < now + 50 { due++ } END { print NR ? due + 0 : \"none listed\" }'";

/// What the method must see, and the control window must not excuse.
const PLANT: &str = "touch /etc/drill /tmp/drill && rm /etc/drill /tmp/drill && chmod 0644 /etc/hostname";
const PLANTED: [&str; 3] = ["node1 /etc", "node1 /tmp", "node1 /etc/hostname"];

type Listings = Vec<BTreeSet<String>>;

fn listings(stage: &Stage) -> Result<Listings> {
    let said = stage.lab.on_all(&HOSTS, LISTING)?;
    Ok(said.iter().map(|text| text.lines().map(str::to_owned).collect()).collect())
}

/// Paths that are new, gone, or have another change time, by host.
fn changed(before: &Listings, after: &Listings) -> BTreeSet<String> {
    let path = |line: &String| line.split_once(' ').map_or(String::new(), |(_, p)| p.to_owned());
    let pairs = HOSTS.iter().zip(before.iter().zip(after));
    pairs
        .flat_map(|(host, (a, b))| {
            a.symmetric_difference(b).map(move |line| format!("{host} {}", path(line)))
        })
        .collect()
}

/// Paths that change during some work of under 50 s. No timer runs meanwhile: a service with
/// a private /tmp changes the real one, as a forgotten temporary file of ours would.
fn during(stage: &mut Stage, work: impl FnOnce(&mut Stage) -> Result) -> Result<BTreeSet<String>> {
    wait_for("a time without timers", seconds(180), seconds(2), || {
        let due = stage.lab.on_all(&HOSTS, TIMERS)?;
        ensure!(due.iter().all(|count| count.trim() == "0"), "timers that are due, by host: {due:?}");
        Ok(())
    })?;
    let before = listings(stage)?;
    work(stage)?;
    Ok(changed(&before, &listings(stage)?))
}

pub(super) fn writes_nothing(stage: &mut Stage) -> Result<String> {
    // The control window: the same wait, the same logins, nothing of ours.
    let control = during(stage, |stage| {
        sleep(seconds(8));
        stage.lab.on_all(&HOSTS, "true").map(drop)
    })?;
    let ours = &during(stage, read)? - &control;
    ensure!(ours.is_empty(), "{} paths changed: {ours:?}", ours.len());
    let seen = &during(stage, |stage| stage.lab.sh("node1", PLANT).map(drop))? - &control;
    ensure!(PLANTED.iter().all(|path| seen.contains(*path)), "a planted change was missed: {seen:?}");
    let paths: usize = listings(stage)?.iter().map(BTreeSet::len).sum();
    Ok(format!("0 of {paths} paths ({} by the hosts alone)", control.len()))
}

fn read(stage: &mut Stage) -> Result {
    for command in ["plan", "drift-check", "status"] {
        stage.expect(0, &[command])?;
    }
    sleep(seconds(2));
    Ok(())
}
