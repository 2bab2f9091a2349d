//! Drills of `[[geodns]]`: real gdnsd servers, and stand-ins for the APIs of Route 53 and Cloudflare.

use crate::command::{Result, TimedCommand};
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "geodns-gdnsd",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Fresh,
        modifies_hosts: true,
        expected: "a name resolves to the nearest healthy pool, or to the one primary",
        run: |stage| run_scenario(stage, "gdnsd.sh"),
    },
    Drill {
        name: "geodns-providers",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Fresh,
        modifies_hosts: true,
        expected: "the providers' objects follow the inventory, and those of other owners stay",
        run: |stage| run_scenario(stage, "providers.sh"),
    },
];

const INSTALL_TOOLS: &str = r#"python3 -m venv "$0" && "$0/bin/pip" install -q --no-compile "$@""#;
const TOOLS: [&str; 4] = ["Flask==3.1.3", "flask-cors==6.0.5", "mmdb_writer==0.2.7", "moto==5.2.5"];

fn run_scenario(stage: &mut Stage, file: &str) -> Result<String> {
    stage.lab.run(seconds(600), &["packages", "gdnsd", "python3-boto3"])?;
    let cache = stage.lab.cache.to_string_lossy();
    let tools = format!("{cache}/geodns-tools");
    TimedCommand::new(seconds(600), ["sh", "-c", INSTALL_TOOLS, &tools].into_iter().chain(TOOLS))
        .run()?
        .ok()?;
    let inventory = include_str!("cluster.toml").replace("~/.cache/hacluster-lab", &cache);
    stage.workdir.write("cluster.toml", &inventory)?;
    let dir = repository_root().join("tests/lab");
    let script = format!("PATH='{0}':$PATH bash '{0}/drills/geodns/{file}'", dir.display());
    let output = stage.workdir.shell(&stage.lab, seconds(1200), &script)?.env("TOOLS", &tools).run()?.ok()?;
    Ok(output.stdout.lines().last().unwrap_or_default().to_owned())
}
