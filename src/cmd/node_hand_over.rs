//! Owns `node hand-over`: a machine leads nothing more, so that it may go for a while. Must not
//! know how leadership moves.

use super::tolerant_load;
use super::unlock::Vault;
use super::world::World;
use super::{apply, block_on, node_remove};
use crate::cli::Globals;
use crate::error::{Exit, Failure, Reason};
use crate::exec::Retirement;
use crate::report::Reporter;
use crate::report::ui::Ui;

pub(super) fn run(ui: &Ui, globals: &Globals, name: &str) -> Result<Exit, Failure> {
    let world = tolerant_load::world(ui, globals, Vault::Open)?;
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
    let away = || Failure::new(Reason::Unreachable, format!("{name} does not answer, so it leads nothing"));
    let retirement = Retirement::begin(&leaving.reached.ok, name, "node hand-over").await;
    let retirement = retirement.map_err(apply::failure)?.ok_or_else(away)?;
    ui.say(&leaving.leads())?;
    leaving.hand_over(ui, world, &retirement).await?;
    Ok(ui.done(&format!(
        "{name} leads nothing, and the others can do without it. You may restart it or switch it off.\n"
    ))?)
}
