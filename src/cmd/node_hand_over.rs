//! `node hand-over`: moves all leader roles off a node, so that it can be restarted or shut down.

use super::unlock::Vault;
use super::world::World;
use super::{apply, block_on, node_remove};
use crate::cli::Globals;
use crate::error::{Exit, Failure, Reason};
use crate::exec::Retirement;
use crate::report::Reporter;
use crate::report::ui::Ui;

pub(super) fn run(ui: &Ui, globals: &Globals, name: &str) -> Result<Exit, Failure> {
    let world = World::load(globals, Vault::Open)?;
    world.check_hosts([&name.to_owned()])?;
    block_on(hand_over(ui, &world, name))??;
    Ok(Exit::Clean)
}

async fn hand_over(ui: &Ui, world: &World, name: &str) -> Result<(), Failure> {
    let reporter = Reporter::reading(ui);
    let leaving = node_remove::look(world, name, &reporter).await;
    reporter.finish();
    let mut leaving = leaving?;
    leaving.allowed()?;
    let away = || Failure::new(Reason::Unreachable, format!("cannot hand over: {name} is unreachable"));
    let retirement = Retirement::begin(&leaving.reached.ok, name, "node hand-over").await;
    let retirement = retirement.map_err(apply::failure)?.ok_or_else(away)?;
    ui.say(&leaving.leads())?;
    leaving.hand_over(ui, world, &retirement).await?;
    Ok(ui.done(&format!(
        "{name} has no leader role, and the cluster can run without it. You can restart it or shut it down.\n"
    ))?)
}
