//! Rules for replication slots.

use super::objects::KnownNames;
use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::product::postgres::objects::{PostgresInstance, PostgresSlot, SlotType};
use crate::inventory::{Inventory, Scalar};

const CODE: &str = "HAC-E067";

fn slots(inventory: &Inventory) -> impl Iterator<Item = (usize, &PostgresSlot)> {
    inventory.postgres.slot.iter().enumerate()
}

/// Checks that slot names use only the characters that PostgreSQL allows, and differ from each other
/// and from the slots that Patroni creates for members.
pub(crate) fn names(inventory: &Inventory) -> Vec<Problem> {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_';
    let normalize = |name: &str| name.to_lowercase().replace(|c| !is_allowed(c), "_");
    let members: Vec<String> = inventory.hosts().iter().map(|host| normalize(&host.name)).collect();
    let problem = |(index, slot): (usize, &PostgresSlot)| {
        let name = &*slot.name;
        let (message, help) = if !name.chars().all(is_allowed) {
            (format!("the slot name {name:?} can contain only a-z, 0-9 and _"), normalize(name))
        } else if members.iter().any(|member| member == name) {
            (
                format!("Patroni already uses the slot {name:?} for the member of that name"),
                format!("{name}_changes"),
            )
        } else if inventory.postgres.slot[..index].iter().any(|other| *other.name == *name) {
            (format!("the slot {name:?} is declared twice"), format!("{name}_2"))
        } else {
            return None;
        };
        let path = format!("postgres.slot[{index}].name");
        Some(
            inventory
                .problem(CODE, &path, message)
                .help(Hint::replace("write for example", format!("{help:?}"))),
        )
    };
    slots(inventory).filter_map(problem).collect()
}

/// Checks that a slot has exactly the keys that its type takes.
pub(crate) fn keys_of_type(inventory: &Inventory) -> Vec<Problem> {
    let problem = |(index, slot): (usize, &PostgresSlot)| {
        let path = |key: &str| format!("postgres.slot[{index}].{key}");
        if slot.r#type == SlotType::Physical {
            let key = ["database", "plugin"].into_iter().find(|key| inventory.is_written(&path(key)))?;
            let message =
                format!("a physical slot has no `{key}`, because it streams the WAL of all databases");
            return Some(inventory.problem(CODE, &path(key), message).help(Hint::remove_line()));
        }
        (!inventory.is_written(&path("database"))).then(|| {
            let message = "a logical slot requires a database".to_owned();
            inventory.problem(CODE, &path("name"), message).help("add `database`, or type = \"physical\"")
        })
    };
    slots(inventory).filter_map(problem).collect()
}

pub(crate) fn unknown_databases(inventory: &Inventory) -> Vec<Problem> {
    let known = KnownNames::databases(inventory, PostgresInstance::Cluster).with(&["postgres"]);
    let missing = |(index, slot): (usize, &PostgresSlot)| {
        known.check(&format!("postgres.slot[{index}].database"), slot.database.as_deref()?)
    };
    slots(inventory).filter_map(missing).collect()
}

/// Reports a `wal_level` that rules out logical slots. If the parameter is omitted, hacluster sets
/// a suitable value.
pub(crate) fn wal_level(inventory: &Inventory) -> Vec<Problem> {
    let level = inventory.postgres.parameters.get("wal_level").map(Scalar::to_string);
    let level = level.filter(|level| {
        slots(inventory).any(|(_, slot)| slot.r#type == SlotType::Logical)
            && !level.trim_matches('"').eq_ignore_ascii_case("logical")
    });
    let problem = |level: String| {
        let message = format!("`wal_level` is {level}, but logical replication slots require \"logical\"");
        inventory.problem(CODE, "postgres.parameters.wal_level", message).help(Hint::remove_line())
    };
    level.into_iter().map(problem).collect()
}
