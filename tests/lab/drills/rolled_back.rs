//! Drill for `hacluster rollback`, which reapplies the inventory of the previous run.

use crate::command::{Result, ensure};
use crate::product::read;
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "run-rolled-back",
    cases: &[],
    tier: Tier::Full,
    ground: Ground::Applied,
    disturbs: true,
    expected: "cluster.toml and hosts are as before",
    run: rolled_back,
}];

const APPLY: [&str; 2] = ["apply", "--auto-approve"];
const REDIS: &str = "[redis]\nhosts = [\"node1\"]";
const LIMIT: &str = "sed -n 's/^maxmemory //p' /etc/redis/redis.conf";

fn rolled_back(stage: &mut Stage) -> Result<String> {
    let (file, mut limits) = (stage.folder.path("cluster.toml"), Vec::new());
    for limit in ["200mb", "100mb"] {
        stage.folder.edit(REDIS, &format!("{REDIS}\nmaxmemory = \"{limit}\""))?;
        let text = read(&file)?;
        stage.expect(0, &APPLY)?;
        limits.push((text, stage.lab.sh("node1", LIMIT)?));
        stage.folder.edit(&format!("\nmaxmemory = \"{limit}\""), "")?;
    }
    // An edit since the last apply does not change which run is undone, and it is saved.
    let edited = format!("{}# never applied\n", limits[1].0);
    stage.folder.write("cluster.toml", &edited)?;
    let back = stage.expect(0, &["rollback", "--auto-approve"])?;
    ensure!(read(&file)? == limits[0].0, "{}", back.describe());
    ensure!(stage.lab.sh("node1", LIMIT)? == limits[0].1, "{}", back.describe());
    ensure!(read(&stage.folder.path("cluster.toml.old"))? == edited, "the edit is gone");
    let again = stage.expect(0, &["rollback", "--auto-approve"])?;
    ensure!(
        stage.lab.sh("node1", LIMIT)? == limits[1].1,
        "the rollback was not undone: {}",
        again.describe()
    );
    stage.expect_converged()?;
    Ok(format!("in {:.1} s", back.took.as_secs_f64()))
}
