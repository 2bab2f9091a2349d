//! Samples every host five times per second, from inside the host, and checks the cluster's
//! invariants.
//!
//! There must never be two primaries or two holders of the VIP, and hacluster must never take down
//! two members of a group at the same time.

use std::collections::BTreeMap;

use crate::command::{Call, Result, Running, ensure, signal};
use crate::lab::{HOSTS, VIP, root, seconds};
use crate::stage::Stage;

/// The largest interval between two samples, in seconds, for which the state in between counts as
/// known.
const APART: f64 = 0.9;
/// The interval between two samples, in seconds, from which the host counts as having been down.
const AWAY: f64 = 5.0;
/// The minimum percentage of the time that samples must cover on each host. A split brain that
/// lasts longer than the uncovered time is detected.
const SHARE: f64 = 50.0;
/// The time in seconds within which a host that was frozen must notice that another host is the
/// primary.
const WAKES: f64 = 5.0;
/// The timeout of the samplers in seconds, which exceeds the duration of a drill even on a busy
/// machine.
const LIMIT: u64 = 700;

/// The running samplers, one for each host.
#[derive(Debug)]
pub struct Watch {
    hosts: Vec<(&'static str, Running)>,
}

/// The state of one host at one moment.
#[derive(Debug, Clone, Copy)]
struct Look {
    at: f64,
    /// The state of PostgreSQL: `P` for primary, `S` for standby, `?` for no response in time, and
    /// `-` for down.
    pg: char,
    address: bool,
    /// The number of etcd members that are listening on the host.
    voters: usize,
}

type Looks = BTreeMap<&'static str, Vec<Look>>;

/// Returns the client ports of the etcd members on a host.
fn ports(host: &str) -> &'static [&'static str] {
    if host == "nas" { &["2479", "2489"] } else { &["2479"] }
}

impl Watch {
    /// Starts a sampler on every host. While a host is powered off, its sampler keeps retrying.
    pub fn start(stage: &Stage) -> Result<Self> {
        let (lab, program) = (root().join("tests/lab/lab"), root().join("tests/lab/watch.py"));
        let start = |host: &'static str| {
            let look = format!(
                "while :; do '{}' enter {host} runuser -u postgres -- python3 - {VIP} {} <'{}' 2>/dev/null; sleep 0.2; done",
                lab.display(),
                ports(host).join(" "),
                program.display()
            );
            let call = Call::new(seconds(LIMIT), ["bash", "-c", &look]);
            Ok((host, stage.lab.named(call).start()?))
        };
        Ok(Self { hosts: HOSTS.into_iter().map(start).collect::<Result<_>>()? })
    }

    /// Stops sampling and checks the invariants. The hosts in `allowed_down` may be down because
    /// the drill took them down. Returns the lowest sample coverage of any host, in percent.
    pub fn finish(self, excused: &[&str]) -> Result<f64> {
        let mut looks = Looks::new();
        for (_, running) in &self.hosts {
            signal("TERM", running.id())?;
        }
        for (host, running) in self.hosts {
            looks.insert(host, running.wait()?.stdout.lines().filter_map(parse).collect());
        }
        prove()?;
        judge(&looks, excused)
    }
}

fn parse(line: &str) -> Option<Look> {
    let words: Vec<&str> = line.split(' ').collect();
    let [at, pg, address, voters] = words[..] else { return None };
    Some(Look {
        at: at.parse().ok()?,
        pg: pg.chars().next()?,
        address: address == "1",
        voters: voters.parse().ok()?,
    })
}

/// Returns whether a condition held on a host at the time `at`, which requires it to hold in the
/// samples just before and just after.
fn held(looks: &[Look], at: f64, holds: impl Fn(&Look) -> bool) -> bool {
    let next = looks.partition_point(|look| look.at <= at);
    let (Some(before), Some(after)) = (next.checked_sub(1).and_then(|i| looks.get(i)), looks.get(next))
    else {
        return false;
    };
    after.at - before.at < APART && holds(before) && holds(after)
}

/// Returns the percentage of the time that a host's samples cover. If the host may be down, the
/// periods in which it was down are not counted.
fn share(looks: &[Look], excused: bool) -> f64 {
    let times = looks.iter().zip(looks.iter().skip(1)).map(|(one, next)| next.at - one.at);
    let times: Vec<f64> = times.filter(|time| !excused || *time < AWAY).collect();
    let covered: f64 = times.iter().filter(|time| **time < APART).sum();
    // `abs` is needed because the sum of an empty list is -0.
    (100.0 * covered / times.iter().sum::<f64>().max(1.0)).abs()
}

/// Checks the invariants and returns the lowest coverage of any host. The error names the first
/// violation and its time.
fn judge(looks: &Looks, excused: &[&str]) -> Result<f64> {
    let mut least = 100.0_f64;
    for host in HOSTS {
        let share = share(looks.get(host).map_or(&[], Vec::as_slice), excused.contains(&host));
        ensure!(share >= SHARE, "looks cover only {share:.0} % of the time of {host}");
        least = least.min(share);
    }
    let mut all: Vec<f64> = looks.values().flatten().map(|look| look.at).collect();
    all.sort_by(f64::total_cmp);
    let (mut leading, mut holding) = (None, None);
    for at in all {
        let who = |holds: fn(&Look) -> bool| -> Vec<&str> {
            looks.iter().filter(|(_, rows)| held(rows, at, holds)).map(|(host, _)| *host).collect()
        };
        let primaries = who(|look| look.pg == 'P');
        if primaries.len() > 1 {
            // A primary that was frozen cannot acknowledge writes, because no standby follows it.
            let wakes = wakes(&primaries, excused, *leading.get_or_insert(at), at);
            ensure!(wakes, "two primaries at {at:.1}: {primaries:?}");
        }
        let holders = who(|look| look.address);
        if holders.len() > 1 {
            // The other hosts have learned the new location of the VIP, and the host that was
            // frozen does not announce it again.
            let wakes = wakes(&holders, excused, *holding.get_or_insert(at), at);
            ensure!(wakes, "two holders of {VIP} at {at:.1}: {holders:?}");
        }
        let ours = |hosts: Vec<&'static str>| -> Vec<&str> {
            hosts.into_iter().filter(|host| !excused.contains(host)).collect()
        };
        let stopped = ours(who_of(looks, at, |_, look| look.pg == '-'));
        ensure!(stopped.len() < 2, "two members of Patroni down at {at:.1}: {stopped:?}");
        let voters = ours(who_of(looks, at, |host, look| look.voters < ports(host).len()));
        let both =
            voters.contains(&"nas") && looks.get("nas").is_some_and(|rows| held(rows, at, |l| l.voters == 0));
        ensure!(voters.len() < 2 && !both, "two members of etcd down at {at:.1}: {voters:?}");
    }
    Ok(least)
}

/// Returns whether one of `hosts` was stopped by the drill and is still within its time to notice
/// that another host took over.
fn wakes(who: &[&str], excused: &[&str], since: f64, at: f64) -> bool {
    at - since < WAKES && who.iter().any(|host| excused.contains(host))
}

fn who_of(looks: &Looks, at: f64, holds: fn(&str, &Look) -> bool) -> Vec<&'static str> {
    let held = |(host, rows): &(&&'static str, &Vec<Look>)| held(rows, at, |look| holds(host, look));
    looks.iter().filter(held).map(|(host, _)| *host).collect()
}

/// Verifies that the checker accepts a healthy cluster and detects each kind of violation.
fn prove() -> Result {
    let rows = |apart: f64, pg, address, voters| {
        let look = move |tick: u8| Look { at: f64::from(tick) * apart, pg, address, voters };
        (0..20).map(look).collect::<Vec<_>>()
    };
    let row = |pg, address, voters| rows(0.2, pg, address, voters);
    let well = |host: &'static str| (host, row('S', false, ports(host).len()));
    let others = || HOSTS[1..].iter().map(|host| well(host)).collect::<Looks>();
    let with = |one: Vec<Look>, two: Vec<Look>| {
        let mut looks = others();
        looks.extend([("node1", one), ("node2", two)]);
        judge(&looks, &[]).err().unwrap_or_default()
    };
    ensure!(with(row('P', true, 1), row('S', false, 0)).is_empty(), "a healthy cluster is refused");
    for (said, one, two) in [
        ("looks cover only 0 %", rows(0.95, 'P', true, 1), rows(0.95, 'P', true, 1)),
        ("two primaries", row('P', false, 1), row('P', false, 1)),
        ("two holders", row('P', true, 1), row('S', true, 1)),
        ("two members of Patroni", row('-', false, 1), row('-', false, 1)),
        ("two members of etcd", row('P', false, 0), row('S', false, 0)),
    ] {
        ensure!(with(one, two).starts_with(said), "planted, and not seen: {said}");
    }
    Ok(())
}
