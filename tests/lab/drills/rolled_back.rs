//! Drill for `hacluster rollback`, which reapplies the inventory of the previous run.

use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "run-rolled-back",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "cluster.toml and hosts are as before",
    run: roll_back_run,
}];

const APPLY: [&str; 2] = ["apply", "--auto-approve"];
const REDIS: &str = "[redis]\nhosts       = [\"node1\"]\npersistence = \"cache\"";
const READ_MAXMEMORY: &str = "sed -n 's/^maxmemory //p' /etc/redis/redis.conf";

fn roll_back_run(stage: &mut Stage) -> Result<String> {
    let (file, mut limits) = (stage.workdir.path("cluster.toml"), Vec::new());
    for limit in ["200mb", "100mb"] {
        stage.workdir.edit(REDIS, &format!("{REDIS}\nmaxmemory = \"{limit}\""))?;
        let text = read(&file)?;
        stage.expect(0, &APPLY)?;
        limits.push((text, stage.lab.sh("node1", READ_MAXMEMORY)?));
        stage.workdir.edit(&format!("\nmaxmemory = \"{limit}\""), "")?;
    }
    // An inventory edit made since the last apply must be saved, and must not change which run is
    // rolled back.
    let edited = format!("{}# never applied\n", limits[1].0);
    stage.workdir.write("cluster.toml", &edited)?;
    let rollback = stage.expect(0, &["rollback", "--auto-approve"])?;
    ensure!(read(&file)? == limits[0].0, "{}", rollback.describe());
    ensure!(stage.lab.sh("node1", READ_MAXMEMORY)? == limits[0].1, "{}", rollback.describe());
    ensure!(read(&stage.workdir.path("cluster.toml.old"))? == edited, "the edit is gone");
    let again = stage.expect(0, &["rollback", "--auto-approve"])?;
    ensure!(
        stage.lab.sh("node1", READ_MAXMEMORY)? == limits[1].1,
        "the rollback was not undone: {}",
        again.describe()
    );
    stage.expect_converged()?;
    Ok(format!("in {:.1} s", rollback.took.as_secs_f64()))
}
