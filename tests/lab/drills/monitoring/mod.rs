//! Drills of Prometheus and Alertmanager with an SMTP server and a webhook. The steps are in `scenario.sh`.

use super::scenario;
use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::{Tier, unless_soaking};

const FAULTS: Drill = Drill {
    name: "monitoring-faults",
    cases: &[],
    tier: Tier::Repeated,
    start_state: StartState::Monitoring,
    modifies_hosts: false,
    expected: "a dead or isolated node sends one notification within 90 s, and one resolution",
    run: |stage| run(stage, "primary_killed replica_cut_off monitoring_node_killed"),
};

/// The third failover within an hour raises an alert that lasts, so only the last phase may cause it.
pub const DRILLS: &[Drill] = &[
    Drill {
        name: "monitoring-healthy",
        expected: "an idle cluster and a rolling apply send nothing; every receiver accepts a test",
        run: |stage| run(stage, "access_control metrics_exist receivers idle panels rolling_apply memory"),
        ..FAULTS
    },
    Drill {
        name: "monitoring-services",
        expected: "a stopped repository, a full disk and a killed Redis each send one notification and one resolution",
        run: |stage| run(stage, "service_faults"),
        tier: Tier::Full,
        ..FAULTS
    },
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
        modifies_hosts: true,
        expected: "the first command of each alert shows its fault; a check that times out is unknown",
        run: |stage| run(stage, "frozen_services drill_command large_group runbooks"),
        tier: Tier::Full,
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

/// Starts the SMTP server and the webhook, which write to `mail.log` and `webhook.log`.
pub(super) fn start_receivers(stage: &mut Stage) -> Result {
    for log in ["mail.log", "webhook.log"] {
        stage.workdir.write(log, "")?;
    }
    let command = format!("exec '{}/tests/lab/drills/monitoring/receivers.py'", repository_root().display());
    stage.servers.push(stage.workdir.shell(&stage.lab, seconds(3 * 3600), &command)?.start()?);
    Ok(())
}

pub fn install_monitoring(stage: &mut Stage) -> Result {
    start_receivers(stage)?;
    add_packages(stage)?;
    let cache = stage.lab.cache.to_string_lossy();
    stage
        .workdir
        .write("cluster.toml", &include_str!("cluster.toml").replace("~/.cache/hacluster-lab", &cache))?;
    run(stage, "install").map(drop)
}

fn run(stage: &Stage, steps: &str) -> Result<String> {
    scenario::run(stage, "monitoring", steps, seconds(unless_soaking(1800, 3600)))
}
