//! Validation of `gradual_rotation`.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::product::app::has_app;
use crate::inventory::product::postgres::objects::PostgresUser;
use crate::inventory::product::postgres::rotation::{app_with_fixed_login, obstacle};

const CODE: &str = "HAC-E468";

pub(crate) fn problems(inventory: &Inventory) -> Vec<Problem> {
    let users = inventory.postgres.user.iter().enumerate();
    let check = |(index, user): (usize, &PostgresUser)| {
        let key = format!("postgres.user[{index}].gradual_rotation");
        if let Some(why) = obstacle(inventory, user) {
            return Some(inventory.problem(CODE, &key, why).help(Hint::remove_line()));
        }
        let app = app_with_fixed_login(inventory, user)?;
        let message = format!("{} cannot change its login during a rotation", app.text("name"));
        let help = "give it a URL of hacluster, or both ${hacluster.DATABASE_USER} and ${hacluster.DATABASE_PASSWORD}, instead of the password alone";
        Some(inventory.problem(CODE, &key, message).help(help))
    };
    users
        .filter(|(_, user)| user.gradual_rotation == Some(true) && has_app(inventory, user))
        .filter_map(check)
        .collect()
}
