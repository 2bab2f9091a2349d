//! Drill for locales, schemas, session defaults, unusual names, physical slots, the user's own server
//! certificate and separate SSH hosts. `database_options/phases.sh` performs each phase as an operator.

use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "database-options",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "every option works, also after a failover; drift is repaired; removal keeps data",
    run: run_phases,
}];

fn run_phases(stage: &mut Stage) -> Result<String> {
    let run = |phase: &str| {
        let script = repository_root().join("tests/lab/drills/database_options/phases.sh");
        let call = format!("unshare -m bash '{}' {phase} '{}'", script.display(), stage.lab.cache.display());
        stage.workdir.shell(&stage.lab, seconds(600), &call)?.run()?.ok().map(drop)
    };
    ["ssh_hosts", "objects", "dumps", "drift", "certificate"].into_iter().try_for_each(run)?;
    stage.lab.control(&["kill", "node3"])?;
    run("failover")?;
    stage.lab.control(&["boot", "node3"])?;
    ["rejoin", "removal"].into_iter().try_for_each(run)?;
    Ok("created, dumped, repaired, failed over, renewed and removed".to_owned())
}
