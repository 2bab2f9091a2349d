//! Drills of Grafana, central logs and traces. Each scenario is a shell script in this directory.

use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

const GRAFANA: Drill = Drill {
    name: "grafana",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "a stand-in for Grafana is installed; every data source and panel query works",
    run: |stage| {
        add_packages(stage, GRAFANA_PACKAGES)?;
        build_programs(stage, &["victoria-logs", "jaeger", "otelcol"])?;
        run_scenario(stage, "grafana.sh")
    },
};

pub const DRILLS: &[Drill] = &[
    GRAFANA,
    Drill {
        name: "central-logs",
        expected: "every journal arrives in VictoriaLogs, also after an outage; queries need the password",
        run: |stage| {
            add_packages(stage, "systemd-journal-remote")?;
            build_programs(stage, &["victoria-logs"])?;
            run_scenario(stage, "logs.sh")
        },
        ..GRAFANA
    },
    Drill {
        name: "traces",
        expected: "spans that are sent over OTLP arrive in Jaeger; queries need the password",
        run: |stage| {
            build_programs(stage, &["jaeger", "otelcol"])?;
            run_scenario(stage, "traces.sh")
        },
        ..GRAFANA
    },
];

pub(super) const GRAFANA_PACKAGES: &str = "gpg prometheus promtool prometheus-alertmanager prometheus-exporter-exporter \
    prometheus-blackbox-exporter whois systemd-journal-remote";

fn add_packages(stage: &Stage, names: &str) -> Result {
    let arguments: Vec<&str> = ["packages"].into_iter().chain(names.split(' ')).collect();
    stage.lab.run(seconds(600), &arguments).map(drop)
}

/// Builds the programs in advance, because a scenario runs in the lab's network and cannot download modules.
fn build_programs(stage: &Stage, names: &[&str]) -> Result {
    names.iter().try_for_each(|name| stage.lab.run(seconds(3600), &["program", name]).map(drop))
}

fn run_scenario(stage: &mut Stage, scenario: &str) -> Result<String> {
    let cache = stage.lab.cache.to_string_lossy();
    let inventory = include_str!("cluster.toml").replace("~/.cache/hacluster-lab", &cache);
    stage.workdir.write("cluster.toml", &inventory)?;
    let dir = repository_root().join("tests/lab");
    let script = format!("PATH='{0}':$PATH bash '{0}/drills/telemetry/{scenario}'", dir.display());
    let output = stage.workdir.shell(&stage.lab, seconds(1800), &script)?.run()?.ok()?;
    Ok(output.stdout.lines().last().unwrap_or_default().to_owned())
}
