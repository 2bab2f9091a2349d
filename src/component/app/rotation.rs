//! Validation of `gradual_rotation`.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::product::app::{built_in_apps, database_user, has_app};
use crate::inventory::product::app_files::AppFile;
use crate::inventory::product::postgres::objects::PostgresUser;
use crate::inventory::tables::DeclaredTable;
use crate::inventory::value::variable_value::{Part, PartKind};

const CODE: &str = "HAC-E468";
const MAX_NAME_BYTES: usize = 63;

pub(crate) fn problems(inventory: &Inventory) -> Vec<Problem> {
    let users = inventory.postgres.user.iter().enumerate();
    let check = |(index, user): (usize, &PostgresUser)| {
        let key = format!("postgres.user[{index}].gradual_rotation");
        if let Some(why) = obstacle(inventory, user) {
            return Some(inventory.problem(CODE, &key, why).help(Hint::remove_line()));
        }
        let app = built_in_apps(inventory).into_iter().find(|app| has_fixed_login(inventory, app, user))?;
        let message = format!("{} cannot change its login during a rotation", app.text("name"));
        let help = "give it a URL of hacluster, or both ${hacluster.DATABASE_USER} and ${hacluster.DATABASE_PASSWORD}, instead of the password alone";
        Some(inventory.problem(CODE, &key, message).help(help))
    };
    users
        .filter(|(_, user)| user.gradual_rotation == Some(true) && has_app(inventory, user))
        .filter_map(check)
        .collect()
}

fn obstacle(inventory: &Inventory, user: &PostgresUser) -> Option<String> {
    let Some((login, secret)) = user.rotation_login().zip(user.password.as_ref()) else {
        return Some("this key applies only to a user whose password hacluster manages".to_owned());
    };
    if inventory.secrets.external.iter().any(|external| *external.name == *secret.name()) {
        return Some("hacluster does not know the old value of an external secret".to_owned());
    }
    let is_taken = inventory.postgres.user.iter().any(|other| *other.name == *login);
    (is_taken || login.len() > MAX_NAME_BYTES)
        .then(|| format!("the name of the second login, {login}, is taken or too long"))
}

/// Returns whether the application gets the user's password without the name that belongs to it.
fn has_fixed_login(inventory: &Inventory, app: &DeclaredTable<'_>, user: &PostgresUser) -> bool {
    let values = ["env", "secrets"].into_iter().filter_map(|key| app.values[key].as_object()).flatten();
    let files = inventory.app_files.iter().filter(|file| file.app == app.text("name"));
    let texts: Vec<&str> =
        values.filter_map(|(_, value)| value.as_str()).chain(files.map(AppFile::template)).collect();
    let refers_to =
        |kind, name: &str| texts.iter().any(|text| Part::names(text, kind).any(|one| one == name));
    let is_own = database_user(inventory, app).is_some_and(|own| own.name == user.name);
    user.password.as_ref().is_some_and(|secret| refers_to(PartKind::Secret, secret.name()))
        || (is_own
            && refers_to(PartKind::Given, "DATABASE_PASSWORD")
            && !refers_to(PartKind::Given, "DATABASE_USER"))
}
