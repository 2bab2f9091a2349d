//! The users whose passwords can be rotated gradually, by way of a second login.

use super::objects::PostgresUser;
use crate::inventory::product::app::{built_in_apps, database_user, has_app};
use crate::inventory::product::app_files::AppFile;
use crate::inventory::tables::{DeclaredTable, Tables};
use crate::inventory::value::variable_value::{Part, PartKind};

const MAX_NAME_BYTES: usize = 63;

/// Returns the users, with `gradual_rotation` on wherever it is unset and possible.
pub(crate) fn users_with_defaults(tables: &Tables) -> Vec<PostgresUser> {
    let resolve = |user: &PostgresUser| {
        let gradual = PostgresUser { gradual_rotation: Some(true), ..user.clone() };
        let is_default = user.gradual_rotation.is_none()
            && has_app(tables, user)
            && obstacle(tables, &gradual).is_none()
            && app_with_fixed_login(tables, user).is_none();
        if is_default { gradual } else { user.clone() }
    };
    tables.postgres.user.iter().map(resolve).collect()
}

pub(crate) fn app_with_fixed_login<'t>(tables: &'t Tables, user: &PostgresUser) -> Option<DeclaredTable<'t>> {
    built_in_apps(tables).into_iter().find(|app| has_fixed_login(tables, app, user))
}

/// Returns why the user cannot have a second login.
pub(crate) fn obstacle(tables: &Tables, user: &PostgresUser) -> Option<String> {
    let Some((login, secret)) = user.rotation_login().zip(user.password.as_ref()) else {
        return Some("this key applies only to a user whose password hacluster manages".to_owned());
    };
    if tables.secrets.external.iter().any(|external| *external.name == *secret.name()) {
        return Some("hacluster does not know the old value of an external secret".to_owned());
    }
    let is_taken = tables.postgres.user.iter().any(|other| *other.name == *login);
    (is_taken || login.len() > MAX_NAME_BYTES)
        .then(|| format!("the name of the second login, {login}, is taken or too long"))
}

/// Returns whether the application gets the user's password without the name that belongs to it.
fn has_fixed_login(tables: &Tables, app: &DeclaredTable<'_>, user: &PostgresUser) -> bool {
    let values = ["env", "secrets"].into_iter().filter_map(|key| app.values[key].as_object()).flatten();
    let files = tables.app_files.iter().filter(|file| file.app == app.text("name"));
    let texts: Vec<&str> =
        values.filter_map(|(_, value)| value.as_str()).chain(files.map(AppFile::template)).collect();
    let refers_to =
        |kind, name: &str| texts.iter().any(|text| Part::names(text, kind).any(|one| one == name));
    let is_own = database_user(tables, app).is_some_and(|own| own.name == user.name);
    user.password.as_ref().is_some_and(|secret| refers_to(PartKind::Secret, secret.name()))
        || (is_own
            && refers_to(PartKind::Given, "DATABASE_PASSWORD")
            && !refers_to(PartKind::Given, "DATABASE_USER"))
}
