//! Drill of `apt_repository`, `download` and `hacluster pin` against a vendor that the drill simulates
//! with real keys, packages and archives. The scenario is in `scenario.sh`.

use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "vendor-repository",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Bare,
    modifies_hosts: true,
    expected: "a node accepts only the pinned key, the listed packages and the locked files",
    run,
}];

fn run(stage: &mut Stage) -> Result<String> {
    stage.lab.run(seconds(600), &["packages", "gpg", "unzip"])?;
    let inventory = include_str!("cluster.toml");
    let cache = stage.lab.cache.to_string_lossy();
    stage.workdir.write("cluster.toml", &inventory.replace("~/.cache/hacluster-lab", &cache))?;
    let dir = repository_root().join("tests/lab");
    let script = format!("PATH='{0}':$PATH bash '{0}/drills/vendor_repository/scenario.sh'", dir.display());
    let output = stage.workdir.shell(&stage.lab, seconds(900), &script)?.run()?.ok()?;
    Ok(output.stdout.lines().last().unwrap_or_default().to_owned())
}
