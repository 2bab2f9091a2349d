//! The `destroy` command, which removes everything that hacluster installed by applying an empty
//! configuration.

use super::apply::{self, Consent};
use super::reading::Asked;
use super::unlock::Vault;
use super::world::World;
use super::{block_on, consent};
use crate::cli::{ApplyArgs, DestroyArgs, Globals};
use crate::error::{Exit, Failure};
use crate::facts::Trusted;
use crate::plan::{Allowed, Selection};
use crate::report::ui::Ui;

pub(super) fn run(ui: &Ui, globals: &Globals, args: &DestroyArgs) -> Result<Exit, Failure> {
    let mut world = World::load(globals, Vault::Open)?;
    world.ask_for_nothing()?;
    let allowed = Allowed { destroy: args.data, adopt: Vec::new() };
    let asked = Asked { diff: false, trusted: Trusted::Downloads, allowed, selection: Selection::default() };
    let name = world.name().to_owned();
    let confirm: Consent<'_> = &|lost| {
        let stays = "\nAll cluster services will be stopped and removed. Data and backups are kept.\n";
        ui.say(if lost.is_empty() { stays } else { lost })?;
        consent::name(ui, &name, args.confirm.as_deref())
    };
    block_on(apply::whole(ui, &mut world, &ApplyArgs::default(), asked, None, confirm))?
}
