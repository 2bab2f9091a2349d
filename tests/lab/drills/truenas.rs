//! Drill in which a cluster member runs as a TrueNAS app.
//!
//! Docker is real, and `tests/lab/truenas/midclt` stands in for the rest of TrueNAS.

use std::fs;
use std::path::Path;

use super::power::{all_killed, cut};
use crate::artifacts::{self, Program};
use crate::command::{Result, ensure};
use crate::lab::{HOSTS, root, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "truenas",
    cases: &[],
    tier: Tier::Artifacts,
    ground: Ground::Carriers,
    disturbs: true,
    expected: "one apply makes a member on TrueNAS; its two votes count, and it comes back by itself",
    run: truenas,
}];

/// A script that makes the lab's NAS behave like TrueNAS. It imports the host's own root file
/// system as the `debian:13` image.
const BECOMES: &str = r#"set -e
tar -cf /var/lib/rancher/debian.tar --one-file-system --exclude=./srv/brought --exclude='*carry-containers*' -C / .
apt-get -qq update
apt-get -qq -y --no-install-recommends install python3 >/dev/null
mkdir -p /etc/docker /srv/debs
echo '{"data-root": "/var/lib/rancher/docker"}' >/etc/docker/daemon.json
tar -xf /srv/brought/docker.tar -C /srv/debs
dpkg -i /srv/debs/*.deb >/dev/null
docker import --change 'ENV SYSTEMD_PROC_CMDLINE=SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1' /var/lib/rancher/debian.tar debian:13
rm /var/lib/rancher/debian.tar
install -m 0755 /srv/brought/midclt /usr/local/bin/midclt"#;

const ADDRESS: &str = "address      = \"192.168.15.50\"";
const MACHINE: &str = "address      = \"192.168.15.51\"\nruns_on      = \"192.168.15.50\"";

/// Copies `files` to `/srv/brought` on `host`.
fn bring(stage: &Stage, host: &str, files: &[&Path]) -> Result {
    let disk = stage.lab.call(seconds(5), &["root", host])?.stdout;
    let folder = Path::new(disk.trim()).join("srv/brought");
    fs::create_dir_all(&folder).map_err(|e| e.to_string())?;
    for file in files {
        let name = file.file_name().ok_or("a file without a name")?;
        fs::copy(file, folder.join(name)).map_err(|e| format!("{}: {e}", file.display()))?;
    }
    Ok(())
}

fn truenas(stage: &mut Stage) -> Result<String> {
    let docker = Program::all("docker")?.pop().ok_or("no docker")?;
    let docker = artifacts::folder().unwrap_or_default().join(docker.file);
    bring(stage, "nas", &[&docker, &root().join("tests/lab/truenas/midclt")])?;
    let made = stage.lab.command(seconds(180), &["sh", "nas", "bash", "-s"]).stdin(BECOMES);
    made.run()?.ok()?;
    stage.folder.edit(ADDRESS, MACHINE)?;

    let words = ["apply", "--auto-approve"];
    let applied = stage.folder.hacluster(&stage.lab, seconds(900), &words).run()?.ok()?;
    stage.expect_converged()?;
    let status = stage.expect(0, &["status"])?.stdout;
    ensure!(status.contains("nas"), "{status}");

    let leader = stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    let one = cut(stage, &[&leader])?;
    // Without two nodes, the quorum depends on the NAS's two etcd members.
    let two = cut(stage, &["node1", "node2"])?;
    ensure!(one.gap <= 30.0 && two.gap <= 45.0, "writes stopped for {:.1} and {:.1} s", one.gap, two.gap);
    let all = all_killed(stage)?;
    stage.figure("without a write", two.gap);
    Ok(format!(
        "applied in {:.0} s; without the leader {:.1} s, without two nodes {:.1} s, {} rows lost; all at once: {all}",
        applied.took.as_secs_f64(),
        one.gap,
        two.gap,
        one.lost + two.lost
    ))
}
