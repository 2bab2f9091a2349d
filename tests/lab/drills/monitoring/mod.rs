//! Drills of Prometheus and Alertmanager with an SMTP server and a webhook. The steps are in `scenario.sh`.

use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

const FAULTS: Drill = Drill {
    name: "monitoring-faults",
    cases: &[],
    tier: Tier::Repeated,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "each fault sends one notification and one resolution; a dead node within 90 s",
    run: |stage| {
        let nodes = "primary_killed replica_cut_off monitoring_node_killed";
        run(stage, &format!("{nodes} repository_down disk_full redis_primary_killed drill_command"))
    },
};

pub const DRILLS: &[Drill] = &[
    FAULTS,
    Drill {
        name: "monitoring-overlap",
        expected: "three overlapping faults are each reported once, and resolved only when they have ended",
        run: |stage| run(stage, "overlapping_faults"),
        tier: Tier::Full,
        ..FAULTS
    },
    Drill {
        name: "monitoring-runbooks",
        expected: "the first command of each alert shows its fault; a check that times out is unknown",
        run: |stage| run(stage, "frozen_services large_group runbooks"),
        tier: Tier::Full,
        ..FAULTS
    },
    Drill {
        name: "monitoring-healthy",
        expected: "an idle cluster and a rolling apply send nothing; every receiver accepts a test",
        run: |stage| run(stage, "access_control metrics_exist receivers idle panels rolling_apply memory"),
        ..FAULTS
    },
];

pub(super) const PACKAGES: &str = "prometheus promtool prometheus-alertmanager prometheus-exporter-exporter \
    prometheus-blackbox-exporter prometheus-redis-exporter prometheus-pgbouncer-exporter whois ntfy";

/// Adds the packages of `[monitoring]` to the repository of the running hosts.
pub(super) fn add_packages(stage: &Stage) -> Result {
    let arguments: Vec<&str> = ["packages"].into_iter().chain(PACKAGES.split(' ')).collect();
    stage.lab.run(seconds(600), &arguments).map(drop)
}

fn run(stage: &mut Stage, steps: &str) -> Result<String> {
    add_packages(stage)?;
    let cache = stage.lab.cache.to_string_lossy();
    stage
        .workdir
        .write("cluster.toml", &include_str!("cluster.toml").replace("~/.cache/hacluster-lab", &cache))?;
    let dir = repository_root().join("tests/lab");
    let script =
        format!("PATH='{0}':$PATH bash '{0}/drills/monitoring/scenario.sh' install {steps}", dir.display());
    let output = stage.workdir.shell(&stage.lab, seconds(4200), &script)?.run()?.ok()?;
    Ok(output.stdout.lines().last().unwrap_or_default().trim_end_matches("; ").to_owned())
}
