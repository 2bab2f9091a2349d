//! Drills for the parts of a node that hacluster shares with the operating system: the resolver, the
//! firewall, package updates and configuration files.

use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "host-network",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Applied,
        modifies_hosts: true,
        expected: "both resolvers forward other names; the firewall survives nftables and cuts no connection",
        run: |stage| stage.as_second_operator(check_network),
    },
    Drill {
        name: "host-packages",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Applied,
        modifies_hosts: true,
        expected: "updates restart no cluster service; plan names removals and conflicting files",
        run: |stage| stage.as_second_operator(check_packages),
    },
];

const APT_INSTALL: &str =
    "apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends install";

/// A script that builds a package that conflicts with chrony.
const OTHER_TIME_DAEMON: &str = r"set -e
mkdir -p /tmp/other/DEBIAN
printf 'Package: other-ntp\nVersion: 1\nArchitecture: all\nMaintainer: drill\nDescription: drill\nProvides: time-daemon\nConflicts: time-daemon\n' >/tmp/other/DEBIAN/control
dpkg-deb -b /tmp/other /tmp/other.deb";

/// A script that makes two other files override hacluster's settings.
const OVERRIDE_SETTINGS: &str = "set -e
echo 'net.ipv4.tcp_keepalive_time = 7100' >/etc/sysctl.d/99-tuning.conf
sysctl -qw net.ipv4.tcp_keepalive_time=7100
sed -i /^confdir/d /etc/chrony/chrony.conf";

fn run_script(stage: &Stage, host: &str, script: &str) -> Result {
    stage.lab.try_sh(host, seconds(120), script)?.ok().map(drop)
}

fn check_network(stage: &mut Stage) -> Result<String> {
    run_script(stage, "node3", include_str!("host_firewall.sh"))?;
    stage.expect_converged()?;
    run_script(stage, "node1", &format!("{APT_INSTALL} systemd-resolved bind9-dnsutils"))?;
    stage.workdir.edit("[\"app.example.org\"]", "[\"app.example.org\", \"example.org\"]")?;
    for server in ["dnsmasq", "unbound"] {
        stage.workdir.edit("resolver = \"dnsmasq\"", &format!("resolver = \"{server}\""))?;
        stage.expect(0, &["apply", "--auto-approve"])?;
        run_script(stage, "node1", &format!("server={server}\n{}", include_str!("host_dns.sh")))?;
    }
    Ok("dnsmasq and Unbound answer as expected; 3 connections kept, 1 dropped".to_owned())
}

fn check_packages(stage: &mut Stage) -> Result<String> {
    let primary = stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    let variables = "packages='patroni keepalived etcd-server' units='keepalived patroni etcd-patroni@*'";
    run_script(stage, &primary, &format!("{variables}\n{}", include_str!("host_packages.sh")))?;
    let leader = stage.cluster()?.leader("node1")?;
    ensure!(leader == primary, "the primary moved from {primary} to {leader}");
    run_script(stage, "node2", &format!("{OTHER_TIME_DAEMON}\n{APT_INSTALL} /tmp/other.deb"))?;
    run_script(stage, "node3", OVERRIDE_SETTINGS)?;
    let plan = stage.expect(2, &["plan", "--detailed-exitcode"])?;
    for expected in [
        "Patroni restarts for an update of patroni",
        "apt removes conflicting packages on node2: other-ntp",
        "node3: /etc/sysctl.d/99-tuning.conf sets net.ipv4.tcp_keepalive_time = 7100",
        "add the missing line `confdir /etc/chrony/conf.d`",
    ] {
        ensure!(plan.stdout.contains(expected), "the plan lacks '{expected}': {}", plan.describe());
    }
    run_script(stage, "node2", "mount --bind /usr /usr && mount -o remount,bind,ro /usr")?;
    let refused = stage.expect(1, &["apply", "--auto-approve"]);
    run_script(stage, "node2", "umount -l /usr")?;
    let refused = refused?;
    ensure!(refused.combined().contains("/usr is mounted read-only"), "{}", refused.describe());
    Ok(format!("{primary} stayed the primary"))
}
