//! Checks that must pass before any host is changed: writable disks with enough space, synchronized
//! clocks and unique machine IDs.
//!
//! The checks use facts that have already been gathered, and contact no host.

use std::collections::{BTreeMap, BTreeSet};

use crate::facts::{Disk, HostIdentity};
use crate::plan::{Assessment, ObservedState};
use crate::playbook::resource::{Change, Kind};
use crate::report::error::{Failure, Reason};

/// The free space required to write configuration files. New files are written next to the old files, which
/// are kept for several runs.
const MIN_FREE_MIB: u64 = 64;
/// The free space required to install packages. The database stack of Debian 13 takes 166 MiB as
/// archives and 600 MiB unpacked.
const MIN_FREE_MIB_FOR_PACKAGES: u64 = 1024;
/// The free space required in `/run` for scripts and their output. It is a tmpfs, which Debian
/// limits to a tenth of the RAM.
const MIN_FREE_MIB_IN_RUN: u64 = 16;
/// The free inodes required for a directory and a few hundred small files.
const MIN_FREE_INODES: u64 = 1000;
/// The largest tolerated clock difference. Certificates are backdated by an hour. etcd and logs
/// need clocks that agree within seconds, which chrony ensures once it is running.
const MAX_CLOCK_SKEW_SECONDS: u64 = 300;

/// The hosts that the plan changes. The value is true if the plan installs packages on the host.
type ChangedHosts<'a> = BTreeMap<&'a str, bool>;

/// Fails with all `refusals` in one error, if there are any.
pub(crate) fn check_no_refusals(refusals: &[String]) -> Result<(), Failure> {
    if refusals.is_empty() {
        return Ok(());
    }
    Err(Failure::new(Reason::Unsafe, format!("nothing was changed: {}", refusals.join("; "))))
}

/// Returns the failed assertions that block the whole run, even if `--target` does not select them.
pub(crate) fn failed_assertions<'a>(changes: impl Iterator<Item = &'a Assessment>) -> Vec<String> {
    let mut hosts: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for assessment in changes {
        if let (Kind::Assert(assert), Change::Refused(why)) = (&assessment.kind, &assessment.change)
            && assert.fatal
        {
            hosts.entry(why).or_default().push(&assessment.host);
        }
    }
    let describe = |(why, mut hosts): (&str, Vec<&str>)| {
        hosts.sort_unstable();
        format!("{}: {why}", hosts.join(", "))
    };
    hosts.into_iter().map(describe).collect()
}

fn changed_hosts<'a>(chosen: impl Iterator<Item = &'a Assessment>) -> ChangedHosts<'a> {
    let mut hosts = ChangedHosts::new();
    for assessment in chosen {
        let installs = matches!(
            (&assessment.kind, &assessment.change),
            (Kind::Package(_), Change::Create(_) | Change::Update(_))
        );
        *hosts.entry(assessment.host.as_str()).or_default() |= installs;
    }
    hosts
}

/// Returns a message for each condition on the hosts that blocks the selected changes.
pub(crate) fn host_blockers<'a>(
    observed: &ObservedState,
    chosen: impl Iterator<Item = &'a Assessment>,
) -> Vec<String> {
    blockers_on_hosts(observed, &changed_hosts(chosen))
}

fn blockers_on_hosts(observed: &ObservedState, changed: &ChangedHosts<'_>) -> Vec<String> {
    let mut blockers = duplicate_machine_ids(observed);
    if !changed.is_empty() {
        blockers.extend(observed.view.services.alarms());
    }
    for (host, installs) in changed {
        let Some(identity) = observed.facts.get(*host).map(|facts| &facts.identity) else { continue };
        blockers.extend(
            identity
                .disks
                .iter()
                .filter(|disk| *installs || disk.path != "/usr")
                .filter_map(|disk| disk_problem(host, disk, required_free_mib(disk, *installs))),
        );
        blockers.extend(local_clock_skew(host, identity, observed.view.now));
    }
    blockers.extend(clock_skew_between_hosts(observed, changed));
    blockers
}

/// Returns the free space, in MiB, that is required on `disk`. Packages install into `/usr` and
/// `/var`.
fn required_free_mib(disk: &Disk, installs: bool) -> u64 {
    match &*disk.path {
        "/run" => MIN_FREE_MIB_IN_RUN,
        "/etc" => MIN_FREE_MIB,
        // No packages are installed on a file system that holds only a data directory.
        path if path.starts_with("/var/lib/") => MIN_FREE_MIB,
        _ if installs => MIN_FREE_MIB_FOR_PACKAGES,
        _ => MIN_FREE_MIB,
    }
}

fn disk_problem(host: &str, disk: &Disk, required: u64) -> Option<String> {
    let Disk { path, mount, free_mib, free_inodes, read_only, .. } = disk;
    if *read_only {
        return Some(format!(
            "{host}: cannot write to {path} because {mount} is mounted read-only (check `dmesg` on the host)"
        ));
    }
    if *free_mib < required {
        return Some(format!(
            "{host}: {path} has {free_mib} MiB free, but {required} MiB are required (`df -h {path}`)"
        ));
    }
    free_inodes.filter(|free| *free < MIN_FREE_INODES).map(|free| {
        format!("{host}: {path} has {free} free inodes, but {MIN_FREE_INODES} are required (`df -i {path}`)")
    })
}

fn local_clock_skew(host: &str, identity: &HostIdentity, now: u64) -> Option<String> {
    let skew = identity.time.abs_diff(now);
    let direction = if identity.time < now { "behind" } else { "ahead of" };
    (identity.time > 0 && skew > MAX_CLOCK_SKEW_SECONDS).then(|| {
        format!(
            "{host}: the clock is {skew} s {direction} the local clock, so certificates would be invalid; \
             correct the wrong clock with `date -s @SECONDS` (chrony keeps it in sync afterwards)"
        )
    })
}

/// Reports two hosts whose clocks are too far apart, even though each is close enough to the local
/// clock.
fn clock_skew_between_hosts(observed: &ObservedState, changed: &ChangedHosts<'_>) -> Option<String> {
    let time = |host: &&'_ str| observed.facts.get(*host).map_or_default(|facts| facts.identity.time);
    let is_near_local_clock =
        |time: u64| time > 0 && time.abs_diff(observed.view.now) <= MAX_CLOCK_SKEW_SECONDS;
    let hosts = || changed.keys().filter(|host| is_near_local_clock(time(host)));
    let (first, last) = (hosts().min_by_key(|host| time(host))?, hosts().max_by_key(|host| time(host))?);
    let skew = time(last) - time(first);
    (skew > MAX_CLOCK_SKEW_SECONDS).then(|| {
        format!(
            "{last}: the clock is {skew} s ahead of the clock on {first}; \
             correct the wrong clock with `date -s @SECONDS` (chrony keeps it in sync afterwards)"
        )
    })
}

/// Reports hosts that share a machine ID, usually after cloning. DHCP, journald and systemd treat
/// them as one machine.
fn duplicate_machine_ids(observed: &ObservedState) -> Vec<String> {
    let mut by_id: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (host, facts) in &observed.facts {
        by_id.entry(&facts.identity.machine_id).or_default().insert(host);
    }
    let same = by_id.into_iter().filter(|(id, hosts)| !id.is_empty() && hosts.len() > 1);
    let describe = |(id, hosts): (&str, BTreeSet<&str>)| {
        let hosts: Vec<&str> = hosts.into_iter().collect();
        format!(
            "{} have the same machine-id ({id}), so they are either one machine or clones. On a clone, run \
             `rm /etc/machine-id; systemd-machine-id-setup`, then reboot",
            hosts.join(" and ")
        )
    };
    same.map(describe).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::Facts;

    fn host(name: &str, change: impl FnOnce(&mut HostIdentity)) -> (String, Facts) {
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
    fn each_blocker_is_reported_with_a_fix() {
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
        let mut observed = ObservedState::new(facts.into(), BTreeMap::new(), 1_000_000);
        observed.view.services.etcd.alarms.insert("NOSPACE".to_owned());
        let touched = ["a", "b", "c", "d", "e", "f", "g"].map(|host| (host, host == "a")).into();
        insta::assert_snapshot!(blockers_on_hosts(&observed, &touched).join("\n"), @r"
        a and g have the same machine-id (id of a), so they are either one machine or clones. On a clone, run `rm /etc/machine-id; systemd-machine-id-setup`, then reboot
        etcd rejects writes (alarm NOSPACE): as root on an etcd node, free space with `etcdctl compact $(etcdctl endpoint status -w fields | grep -Pom1 'Revision\D+\K\d+')` and `etcdctl defrag --cluster`, then `etcdctl alarm disarm` (for CORRUPT, remove the affected member and run `hacluster apply` to rejoin it)
        a: /var/lib has 80 MiB free, but 1024 MiB are required (`df -h /var/lib`)
        b: /var/lib has 63 MiB free, but 64 MiB are required (`df -h /var/lib`)
        c: /var/lib has 10 free inodes, but 1000 are required (`df -i /var/lib`)
        d: cannot write to /var/lib because /var is mounted read-only (check `dmesg` on the host)
        e: the clock is 301 s behind the local clock, so certificates would be invalid; correct the wrong clock with `date -s @SECONDS` (chrony keeps it in sync afterwards)
        ");
    }

    /// The free space for packages must not be required in `/run`, which has only 197 MiB on a machine with
    /// 2 GiB of RAM.
    #[test]
    fn package_space_is_required_only_where_packages_install() {
        let passes = |path: &str, free_mib| {
            let disks = vec![Disk { path: path.to_owned(), ..disk(free_mib, None, false) }];
            let facts = [host("a", |identity| identity.disks = disks)];
            let observed = ObservedState::new(facts.into(), BTreeMap::new(), 1_000_000);
            blockers_on_hosts(&observed, &[("a", true)].into()).is_empty()
        };
        let enough = [("/run", 197), ("/etc", 64), ("/", 1024), ("/var/lib", 1024)];
        assert!(enough.iter().all(|(path, free)| passes(path, *free)));
        let short = [("/run", 15), ("/etc", 63), ("/", 1023), ("/var/lib", 1023)];
        assert!(!short.iter().any(|(path, free)| passes(path, *free)));
    }

    #[test]
    fn a_read_only_usr_blocks_only_package_installation() {
        let disks = vec![Disk { path: "/usr".into(), mount: "/usr".into(), ..disk(5000, None, true) }];
        let facts = [host("a", |identity| identity.disks = disks)];
        let observed = ObservedState::new(facts.into(), BTreeMap::new(), 1_000_000);
        let blockers = |installs| blockers_on_hosts(&observed, &[("a", installs)].into()).join("\n");
        assert!(blockers(true).contains("/usr is mounted read-only"), "{}", blockers(true));
        assert_eq!(blockers(false), "");
    }

    #[test]
    fn clock_skew_between_two_hosts_is_detected() {
        let at = |late: u64| {
            let facts = [
                host("a", |identity| identity.time -= 150),
                host("b", |identity| identity.time += late),
                host("c", |_| {}),
                host("off", |identity| identity.time += 290),
            ];
            let observed = ObservedState::new(facts.into(), BTreeMap::new(), 1_000_000);
            blockers_on_hosts(&observed, &["a", "b", "c"].map(|host| (host, false)).into())
        };
        assert_eq!(at(150), Vec::<String>::new());
        insta::assert_snapshot!(at(151).join("\n"), @"b: the clock is 301 s ahead of the clock on a; correct the wrong clock with `date -s @SECONDS` (chrony keeps it in sync afterwards)");
        assert_eq!(at(301).len(), 1, "a host is reported only once");
    }
}
