//! Drill in which a cluster member runs as a TrueNAS app.
//!
//! Docker is real, and `tests/lab/truenas/midclt` stands in for the rest of TrueNAS.

use std::fs;
use std::path::Path;

use super::power::{cut_power, kill_all_hosts};
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "truenas",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "one apply makes a member on TrueNAS; its two votes count, and it comes back by itself",
    run: check_truenas_member,
}];

/// A script that makes the lab's NAS behave like TrueNAS. It imports the host's own root file
/// system as the `debian:13` image.
const EMULATE_TRUENAS: &str = r#"set -e
tar -cf /var/lib/rancher/debian.tar --one-file-system --exclude=./srv/brought --exclude='*carry-containers*' -C / .
mkdir -p /etc/docker
echo '{"data-root": "/var/lib/rancher/docker"}' >/etc/docker/daemon.json
apt-get -qq -y --no-install-recommends install python3 docker.io docker-cli docker-compose >/dev/null
docker import --change 'ENV SYSTEMD_PROC_CMDLINE=SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1' /var/lib/rancher/debian.tar debian:13
rm /var/lib/rancher/debian.tar
install -m 0755 /srv/brought/midclt /usr/local/bin/midclt"#;

const NAS_ADDRESS: &str = "address      = \"192.168.15.50\"";
const APP_ADDRESS: &str =
    "address      = \"192.168.15.51\"\nruns_on      = \"192.168.15.50\"\nsnapshot_retention_days = 7";

/// A script for TrueNAS that prints the datasets with a snapshot task, and the PostgreSQL and etcd
/// data that it finds in the database's dataset.
const LIST_SNAPSHOT_CONTENTS: &str = r#"midclt call pool.snapshottask.query | grep -o '"dataset": "[^"]*"'
find /mnt/tank/hacluster/postgres -name pg_control -printf '%f\n' -o -name member -printf '%f\n'"#;

/// Copies `files` to `/srv/brought` on `host`.
fn copy_to_host(stage: &Stage, host: &str, files: &[&Path]) -> Result {
    let disk = stage.lab.run(seconds(5), &["root", host])?.stdout;
    let dir = Path::new(disk.trim()).join("srv/brought");
    fs::create_dir_all(&dir).map_err(|e| e.to_string())?;
    for file in files {
        let name = file.file_name().ok_or("a file without a name")?;
        fs::copy(file, dir.join(name)).map_err(|e| format!("{}: {e}", file.display()))?;
    }
    Ok(())
}

fn check_truenas_member(stage: &mut Stage) -> Result<String> {
    // The hosts' disks are in memory, so Docker and its image count against the memory limit.
    stage.lab.run(seconds(30), &["memory", "4096"])?;
    stage.lab.run(seconds(600), &["packages", "docker.io", "docker-cli", "docker-compose"])?;
    copy_to_host(stage, "nas", &[&repository_root().join("tests/lab/truenas/midclt")])?;
    let setup = stage.lab.command(seconds(180), &["sh", "nas", "bash", "-s"]).stdin(EMULATE_TRUENAS);
    setup.run()?.ok()?;
    stage.workdir.edit(NAS_ADDRESS, APP_ADDRESS)?;

    let args = ["apply", "--auto-approve"];
    let applied = stage.workdir.hacluster(&stage.lab, seconds(900), &args).run()?.ok()?;
    stage.expect_converged()?;
    let status = stage.expect(0, &["status"])?.stdout;
    ensure!(status.contains("nas"), "{status}");
    let contents = stage.lab.enter("nas", LIST_SNAPSHOT_CONTENTS)?;
    ensure!(contents.trim() == "\"dataset\": \"tank/hacluster/postgres\"\npg_control", "{contents}");

    let leader = stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    let primary_cut = cut_power(stage, &[&leader])?;
    // When two nodes are down, the etcd quorum depends on the NAS's two etcd members.
    let two_node_cut = cut_power(stage, &["node1", "node2"])?;
    ensure!(
        primary_cut.gap <= 30.0 && two_node_cut.gap <= 45.0,
        "writes stopped for {:.1} and {:.1} s",
        primary_cut.gap,
        two_node_cut.gap
    );
    let full_cut_summary = kill_all_hosts(stage)?;
    stage.record_measurement("write downtime", two_node_cut.gap);
    Ok(format!(
        "applied in {:.0} s; without the leader {:.1} s, without two nodes {:.1} s, {} rows lost; all at once: {full_cut_summary}",
        applied.took.as_secs_f64(),
        primary_cut.gap,
        two_node_cut.gap,
        primary_cut.lost + two_node_cut.lost
    ))
}
