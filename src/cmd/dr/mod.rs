//! `hacluster dr`: shows and changes the roles of regions.

mod demote;
mod promote;
mod status;
pub(crate) mod args;

use crate::cmd::dr::args::DrCommand;
use crate::cmd::runtime::block_on;
use crate::component::dr::operations::region::open_all;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::tolerant_load;

pub(super) fn run(ui: &Ui, globals: &Globals, command: &DrCommand) -> Result<Exit, Failure> {
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::IfReadable)?;
    let workspaces = workspace.other_regions()?;
    if workspaces.is_empty() {
        return Err(Failure::new(Reason::Usage, "the inventory has no other regions")
            .hint("list their inventories in [dr]; see `hacluster explain dr`"));
    }
    let lock = match command {
        DrCommand::Status => None,
        DrCommand::Promote(_) => Some((ui, "dr promote")),
        DrCommand::Demote(_) => Some((ui, "dr demote")),
    };
    block_on(async {
        let (mut own, mut others) = open_all(&workspace, &workspaces, lock).await?;
        match command {
            DrCommand::Status => status::show(ui, &own, &others),
            DrCommand::Promote(args) => promote::run(ui, &mut own, &mut others, args).await,
            DrCommand::Demote(args) => demote::run(ui, &mut own, &others, args).await,
        }
    })?
}
