//! The effect of a lost node on Redis with a standby, for `explain faults`.

use super::config::standby_pair;
use crate::base::printed_command::HACLUSTER;
use crate::inventory::Inventory;
use crate::report::faults::LossOutcome;

pub(crate) fn single_loss(inventory: &Inventory) -> Option<LossOutcome> {
    let description =
        format!("if the primary is lost, writes stop until you run `{HACLUSTER} redis promote`");
    standby_pair(inventory).map(|_| LossOutcome { component: "redis", description })
}

pub(crate) fn outcomes_without(inventory: &Inventory, lost: &[&str]) -> Vec<LossOutcome> {
    let pair = standby_pair(inventory).into_iter().flatten();
    let is_one_lost = pair.filter(|host| lost.contains(&host.as_str())).count() == 1;
    single_loss(inventory).filter(|_| is_one_lost).into_iter().collect()
}
