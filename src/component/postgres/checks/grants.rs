//! Rules for `[[postgres.grant]]`.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::product::postgres::objects::{GrantOn, PostgresGrant, Privilege};

pub(crate) fn errors(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (index, grant) in inventory.postgres.grant.iter().enumerate() {
        let errors = privilege_errors(grant).into_iter().chain(target_errors(inventory, grant));
        for GrantError { key, message, help } in errors.chain(duplicate_error(inventory, index)) {
            let path = format!("postgres.grant[{index}]{key}");
            problems.push(inventory.problem("HAC-E059", &path, message).help(help));
        }
    }
    problems
}

/// A problem with a grant. `key` is appended to the grant's path, and is empty for the whole grant.
struct GrantError {
    key: String,
    message: String,
    help: Hint,
}

fn grant_error(key: &str, message: impl Into<String>, help: impl Into<Hint>) -> GrantError {
    GrantError { key: key.to_owned(), message: message.into(), help: help.into() }
}

fn privilege_errors(grant: &PostgresGrant) -> Vec<GrantError> {
    let on = grant.target();
    let known = on.privileges();
    if grant.privileges.is_empty() {
        return vec![grant_error(
            "",
            "the grant has no privileges",
            format!("add privileges = [\"{}\"]", known[0]),
        )];
    }
    let unsupported = grant.privileges.iter().enumerate();
    let unsupported =
        unsupported.filter(|(_, item)| **item != Privilege::All && !known.contains(&item.as_str()));
    let to_error = |(index, item): (usize, &Privilege)| {
        let message = format!("{item} is not a privilege on a {}", singular(on));
        grant_error(
            &format!(".privileges[{index}]"),
            message,
            format!("available privileges: {} and ALL{}", known.join(", "), table_hint(on)),
        )
    };
    unsupported.map(to_error).collect()
}

/// Checks that `on` and `schema` agree, and that the user does not already own the database.
fn target_errors(inventory: &Inventory, grant: &PostgresGrant) -> Vec<GrantError> {
    let on = grant.target();
    let mut all = Vec::new();
    match (&grant.schema, on) {
        (Some(_), GrantOn::Database) => {
            all.push(grant_error(
                ".on",
                "on = \"database\" cannot be combined with `schema`",
                "remove one of the two lines",
            ));
        }
        (None, GrantOn::Schema | GrantOn::Tables | GrantOn::Sequences) => {
            let message = format!("on = \"{on}\" requires a schema");
            all.push(grant_error(".on", message, Hint::set("add a line", "schema", "\"public\"")));
        }
        _ => {}
    }
    let mut databases = inventory.postgres.database.iter();
    let owns = databases.any(|item| {
        item.instance == grant.instance && item.name == grant.database && item.owner == grant.user
    });
    let schema_owner = grant.schema_owner(&inventory.postgres.schema);
    if schema_owner == Some(&grant.user) && on != GrantOn::Schema {
        let message = format!("\"{}\" owns the schema and already has these privileges", grant.user);
        all.push(grant_error(".user", message, "remove the grant"));
    } else if owns && schema_owner.is_none() && on != GrantOn::Schema {
        let message =
            format!("\"{}\" owns \"{}\" and already has these privileges", grant.user, grant.database);
        all.push(grant_error(".user", message, "remove the grant"));
    }
    all
}

/// Reports a second grant to the same user on the same object, because each would revoke the privileges
/// of the other.
fn duplicate_error(inventory: &Inventory, index: usize) -> Option<GrantError> {
    let grants = &inventory.postgres.grant;
    let key = |item: &PostgresGrant| {
        (item.instance, item.user.clone(), item.database.clone(), item.schema.clone(), item.target())
    };
    let is_duplicate = grants[..index].iter().any(|other| key(other) == key(&grants[index]));
    let message = format!("\"{}\" has two grants on the same object", grants[index].user);
    is_duplicate.then(|| grant_error("", message, "merge the privileges into one grant"))
}

fn singular(on: GrantOn) -> &'static str {
    match on {
        GrantOn::Database => "database",
        GrantOn::Schema => "schema",
        GrantOn::Tables => "table",
        GrantOn::Sequences => "sequence",
    }
}

/// Returns a hint suffix for users who list a table privilege on a database or schema.
fn table_hint(on: GrantOn) -> &'static str {
    match on {
        GrantOn::Database => "; for tables add schema and on = \"tables\"",
        GrantOn::Schema => "; for its tables add on = \"tables\"",
        GrantOn::Tables | GrantOn::Sequences => "",
    }
}
