//! Checks that must pass before any host is changed: writable disks with enough space, synchronized
//! clocks and unique machine IDs.
//!
//! The checks use facts that have already been gathered, and contact no host.

use std::collections::{BTreeMap, BTreeSet};

use crate::error::{Failure, Reason};
use crate::facts::{Disk, Identity};
use crate::plan::{Assessment, Observed};
use crate::resource::{Change, Kind};

/// The free space required for files. New files are written next to the old ones, which are kept
/// for several runs.
const ROOM_MIB: u64 = 64;
/// The free space required to install packages. The database stack of Debian 13 takes 166 MiB as
/// archives and 600 MiB unpacked.
const PACKAGES_MIB: u64 = 1024;
/// The free space required in `/run` for scripts and their output. It is a tmpfs, which Debian
/// limits to a tenth of the RAM.
const RUN_MIB: u64 = 16;
/// The free inodes required for a directory and a few hundred small files.
const ROOM_INODES: u64 = 1000;
/// The largest tolerated clock difference. Certificates are backdated by an hour. etcd and logs
/// need clocks that agree within seconds, which chrony ensures once it is running.
const CLOCK_SECONDS: u64 = 300;

/// The hosts that have changes, each with whether it installs packages.
type Touched<'a> = BTreeMap<&'a str, bool>;

/// Fails with all `refusals` in one error, if there are any.
pub(super) fn refuse(refusals: &[String]) -> Result<(), Failure> {
    if refusals.is_empty() {
        return Ok(());
    }
    Err(Failure::new(Reason::Unsafe, format!("nothing was changed: {}", refusals.join("; "))))
}

/// Returns the failed assertions that block the whole run, even if `--target` does not select them.
pub(super) fn asserted<'a>(changes: impl Iterator<Item = &'a Assessment>) -> Vec<String> {
    let mut hosts: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for assessment in changes {
        if let (Kind::Assert(assert), Change::Refused(why)) = (&assessment.kind, &assessment.change)
            && assert.stops_all
        {
            hosts.entry(why).or_default().push(&assessment.host);
        }
    }
    let sentence = |(why, mut hosts): (&str, Vec<&str>)| {
        hosts.sort_unstable();
        format!("{}: {why}", hosts.join(", "))
    };
    hosts.into_iter().map(sentence).collect()
}

fn touched<'a>(chosen: impl Iterator<Item = &'a Assessment>) -> Touched<'a> {
    let mut touched = Touched::new();
    for assessment in chosen {
        let installs =
            matches!((&assessment.kind, &assessment.change), (Kind::Package(_), Change::Create(_)));
        *touched.entry(assessment.host.as_str()).or_default() |= installs;
    }
    touched
}

/// Returns a message for each condition on the hosts that blocks the selected changes.
pub(super) fn unfit<'a>(observed: &Observed, chosen: impl Iterator<Item = &'a Assessment>) -> Vec<String> {
    against(observed, &touched(chosen))
}

fn against(observed: &Observed, touched: &Touched<'_>) -> Vec<String> {
    let mut unfit = twins(observed);
    if !touched.is_empty() {
        unfit.extend(observed.view.services.alarms());
    }
    for (host, installs) in touched {
        let Some(identity) = observed.facts.get(*host).map(|facts| &facts.identity) else { continue };
        unfit.extend(identity.disks.iter().filter_map(|disk| cramped(host, disk, room(disk, *installs))));
        unfit.extend(clock(host, identity, observed.view.now));
    }
    unfit.extend(spread(observed, touched));
    unfit
}

/// Returns the free space, in MiB, that is required on `disk`. Packages install into `/usr` and
/// `/var`.
fn room(disk: &Disk, installs: bool) -> u64 {
    match &*disk.path {
        "/run" => RUN_MIB,
        "/etc" => ROOM_MIB,
        // A data directory with its own file system receives no packages.
        path if path.starts_with("/var/lib/") => ROOM_MIB,
        _ if installs => PACKAGES_MIB,
        _ => ROOM_MIB,
    }
}

fn cramped(host: &str, disk: &Disk, room: u64) -> Option<String> {
    let Disk { path, mount, free_mib, free_inodes, read_only, .. } = disk;
    if *read_only {
        return Some(format!(
            "{host}: cannot write to {path} because {mount} is mounted read-only (check `dmesg` on the host)"
        ));
    }
    if *free_mib < room {
        return Some(format!(
            "{host}: {path} has {free_mib} MiB free, but {room} MiB are required (`df -h {path}`)"
        ));
    }
    free_inodes.filter(|free| *free < ROOM_INODES).map(|free| {
        format!(
            "{host}: {path} has {free} free inodes, but {ROOM_INODES} are required (`df -i {path}`)"
        )
    })
}

fn clock(host: &str, identity: &Identity, now: u64) -> Option<String> {
    let apart = identity.time.abs_diff(now);
    let way = if identity.time < now { "behind" } else { "ahead of" };
    (identity.time > 0 && apart > CLOCK_SECONDS).then(|| {
        format!(
            "{host}: the clock is {apart} s {way} the local clock, so certificates would be invalid; \
             correct the wrong clock with `date -s @SECONDS` (chrony keeps it in sync afterwards)"
        )
    })
}

/// Reports two hosts whose clocks are too far apart, even though each is close enough to the local
/// clock.
fn spread(observed: &Observed, touched: &Touched<'_>) -> Option<String> {
    let time =
        |host: &&'_ str| observed.facts.get(*host).map(|facts| facts.identity.time).unwrap_or_default();
    let near = |time: u64| time > 0 && time.abs_diff(observed.view.now) <= CLOCK_SECONDS;
    let hosts = || touched.keys().filter(|host| near(time(host)));
    let (first, last) = (hosts().min_by_key(|host| time(host))?, hosts().max_by_key(|host| time(host))?);
    let apart = time(last) - time(first);
    (apart > CLOCK_SECONDS).then(|| {
        format!(
            "{last}: the clock is {apart} s ahead of the clock on {first}; \
             correct the wrong clock with `date -s @SECONDS` (chrony keeps it in sync afterwards)"
        )
    })
}

/// Reports hosts that share a machine ID, usually after cloning. DHCP, journald and systemd treat
/// them as one machine.
fn twins(observed: &Observed) -> Vec<String> {
    let mut by_id: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (host, facts) in &observed.facts {
        by_id.entry(&facts.identity.machine_id).or_default().insert(host);
    }
    let same = by_id.into_iter().filter(|(id, hosts)| !id.is_empty() && hosts.len() > 1);
    let say = |(id, hosts): (&str, BTreeSet<&str>)| {
        let hosts: Vec<&str> = hosts.into_iter().collect();
        format!(
            "{} have the same machine-id ({id}), so they are either one machine or clones. On a clone, run \
             `rm /etc/machine-id; systemd-machine-id-setup`, then reboot",
            hosts.join(" and ")
        )
    };
    same.map(say).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::Facts;

    fn host(name: &str, change: impl FnOnce(&mut Identity)) -> (String, Facts) {
        let mut facts = Facts::default();
        facts.identity.machine_id = format!("id of {name}");
        facts.identity.time = 1_000_000;
        change(&mut facts.identity);
        (name.to_owned(), facts)
    }

    fn disk(free_mib: u64, free_inodes: Option<u64>, read_only: bool) -> Disk {
        Disk {
            path: "/var/lib".to_owned(),
            mount: "/var".to_owned(),
            free_mib,
            free_inodes,
            read_only,
            ..Disk::default()
        }
    }

    #[test]
    fn what_stands_against_a_change_is_told_with_its_fix() {
        let facts = [
            host("a", |identity| identity.disks = vec![disk(80, None, false)]),
            host("b", |identity| identity.disks = vec![disk(63, Some(10), false)]),
            host("c", |identity| identity.disks = vec![disk(5000, Some(10), false)]),
            host("d", |identity| identity.disks = vec![disk(5000, None, true)]),
            host("e", |identity| identity.time -= 301),
            host("f", |identity| identity.time += 300),
            host("g", |identity| identity.machine_id = "id of a".to_owned()),
            host("idle", |identity| identity.time = 5),
        ];
        let mut observed = Observed::new(facts.into(), BTreeMap::new(), 1_000_000);
        observed.view.services.etcd.alarms.insert("NOSPACE".to_owned());
        let touched = ["a", "b", "c", "d", "e", "f", "g"].map(|host| (host, host == "a")).into();
        insta::assert_snapshot!(against(&observed, &touched).join("\n"), @r"
        a and g have the same machine-id (id of a), so they are either one machine or clones. On a clone, run `rm /etc/machine-id; systemd-machine-id-setup`, then reboot
        etcd takes no writes, its alarm is NOSPACE: make room with `etcdctl compact REVISION` and `etcdctl defrag --cluster`, then `etcdctl alarm disarm` (CORRUPT: remove that member, and `hacluster apply` joins it anew)
        a: /var/lib has 80 MiB free, but 1024 MiB are required (`df -h /var/lib`)
        b: /var/lib has 63 MiB free, but 64 MiB are required (`df -h /var/lib`)
        c: /var/lib has 10 free inodes, but 1000 are required (`df -i /var/lib`)
        d: cannot write to /var/lib because /var is mounted read-only (check `dmesg` on the host)
        e: the clock is 301 s behind the local clock, so certificates would be invalid; correct the wrong clock with `date -s @SECONDS` (chrony keeps it in sync afterwards)
        ");
    }

    /// A machine with 2 GiB of RAM has only 197 MiB in `/run`.
    #[test]
    fn packages_want_room_where_they_lie() {
        let there = |path: &str, free_mib| {
            let disks = vec![Disk { path: path.to_owned(), ..disk(free_mib, None, false) }];
            let facts = [host("a", |identity| identity.disks = disks)];
            let observed = Observed::new(facts.into(), BTreeMap::new(), 1_000_000);
            against(&observed, &[("a", true)].into()).is_empty()
        };
        let enough = [("/run", 197), ("/etc", 64), ("/", 1024), ("/var/lib", 1024)];
        assert!(enough.iter().all(|(path, free)| there(path, *free)));
        let short = [("/run", 15), ("/etc", 63), ("/", 1023), ("/var/lib", 1023)];
        assert!(!short.iter().any(|(path, free)| there(path, *free)));
    }

    #[test]
    fn two_hosts_may_be_too_far_apart_where_each_is_near_this_machine() {
        let at = |late: u64| {
            let facts = [
                host("a", |identity| identity.time -= 150),
                host("b", |identity| identity.time += late),
                host("c", |_| {}),
                host("off", |identity| identity.time += 290),
            ];
            let observed = Observed::new(facts.into(), BTreeMap::new(), 1_000_000);
            against(&observed, &["a", "b", "c"].map(|host| (host, false)).into())
        };
        assert_eq!(at(150), Vec::<String>::new());
        insta::assert_snapshot!(at(151).join("\n"), @"b: the clock is 301 s ahead of the clock on a; correct the wrong clock with `date -s @SECONDS` (chrony keeps it in sync afterwards)");
        assert_eq!(at(301).len(), 1, "a host is reported only once");
    }
}
