//! Rules for `[[postgres.hba]]`, the client authentication rules of `pg_hba.conf`.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::product::postgres::objects::{HbaType, PostgresHba};

use super::objects::KnownNames;

const METHODS: &[&str] = &["scram-sha-256", "cert", "peer", "reject"];

/// Authentication methods that hacluster rejects, each with the reason.
const REJECTED_METHODS: &[(&str, &str)] = &[
    ("trust", "lets anyone who can reach the port log in as any user without a password"),
    ("password", "sends the password in clear text"),
    ("md5", "requires hashes that are usable as passwords; this cluster stores only SCRAM verifiers"),
    ("ident", "trusts the user name that the client machine reports"),
];

/// Returns a problem that points at `key` in the rule at `index`.
fn problem(
    inventory: &Inventory,
    index: usize,
    key: &str,
    message: String,
    help: impl Into<Hint>,
) -> Problem {
    inventory.problem("HAC-E058", &format!("postgres.hba[{index}].{key}"), message).help(help)
}

pub(crate) fn methods(inventory: &Inventory) -> Vec<Problem> {
    let rules = inventory.postgres.hba.iter().enumerate();
    rules.filter_map(|(index, rule)| method(inventory, index, rule)).collect()
}

fn method(inventory: &Inventory, index: usize, rule: &PostgresHba) -> Option<Problem> {
    let method = &*rule.method;
    let error = |message: String, help: Hint| Some(problem(inventory, index, "method", message, help));
    if let Some((_, reason)) = REJECTED_METHODS.iter().find(|(refused, _)| *refused == method) {
        return error(
            format!("the method {method} {reason}"),
            Hint::set("write", "method", "\"scram-sha-256\"").then(", or remove the line"),
        );
    }
    if !METHODS.contains(&method) {
        let message = format!("`method` is \"{method}\"; allowed methods are {}", METHODS.join(", "));
        return error(
            message,
            Hint::set("write", "method", "\"scram-sha-256\"").then(", or remove the line"),
        );
    }
    match (method, rule.r#type) {
        ("peer", HbaType::Hostssl | HbaType::Host | HbaType::Hostnossl) => error(
            "peer works only for local connections, because the kernel identifies the client".to_owned(),
            Hint::set("write", "type", "\"local\"").then(", or another method"),
        ),
        ("cert", HbaType::Local | HbaType::Host | HbaType::Hostnossl) => error(
            "cert requires TLS, because a certificate identifies the client".to_owned(),
            Hint::set("write", "type", "\"hostssl\"").then(", or another method"),
        ),
        _ => None,
    }
}

pub(crate) fn addresses(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (index, rule) in inventory.postgres.hba.iter().enumerate() {
        let local = rule.r#type == HbaType::Local;
        if local && rule.address.is_some() {
            let message =
                "a local rule cannot have an address, because it applies to the Unix socket".to_owned();
            problems.push(problem(inventory, index, "address", message, Hint::remove_line()));
        }
        let missing = !local && rule.address.is_none();
        if missing && !inventory.is_written(&format!("postgres.hba[{index}].address")) {
            let message = format!("a {} rule requires an address", rule.r#type);
            let help = Hint::set("add a line", "address", format!("\"{}\"", inventory.network.subnet));
            problems.push(problem(inventory, index, "address", message, help));
        }
    }
    problems
}

pub(crate) fn unknown_references(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (index, rule) in inventory.postgres.hba.iter().enumerate() {
        let user = rule.user.strip_prefix('+').unwrap_or(&rule.user);
        if user != "all" {
            let known = KnownNames::users(inventory, rule.instance);
            problems.extend(known.check(&format!("postgres.hba[{index}].user"), user));
        }
        let is_builtin =
            ["all", "postgres", "replication", "sameuser", "samerole"].contains(&&*rule.database);
        if !is_builtin {
            let known = KnownNames::databases(inventory, rule.instance);
            problems.extend(known.check(&format!("postgres.hba[{index}].database"), &rule.database));
        }
    }
    problems
}

/// Warns about rules that allow connections without TLS.
pub(crate) fn without_tls(inventory: &Inventory) -> Vec<Problem> {
    let allows_plaintext = |rule: &PostgresHba| {
        matches!(rule.r#type, HbaType::Host | HbaType::Hostnossl) && &*rule.method != "reject"
    };
    let rules = inventory.postgres.hba.iter().enumerate().filter(|(_, rule)| allows_plaintext(rule));
    let warn = |(index, rule): (usize, &PostgresHba)| {
        let message =
            format!("type = \"{}\" allows unencrypted connections, which others can read", rule.r#type);
        let path = format!("postgres.hba[{index}].type");
        inventory.problem("HAC-W058", &path, message).warning().help(Hint::set(
            "write",
            "type",
            "\"hostssl\"",
        ))
    };
    rules.map(warn).collect()
}

/// Reports the names that a rule cannot match literally.
pub(crate) fn ambiguous_names(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (index, rule) in inventory.postgres.hba.iter().enumerate() {
        for (key, name) in [("database", &*rule.database), ("user", &*rule.user)] {
            let is_user =
                || KnownNames::users(inventory, rule.instance).names.iter().any(|user| user == name);
            let meaning = match name.chars().next() {
                Some('/') => "a regular expression",
                Some('+') if key == "user" && is_user() => "the members of a role",
                _ => continue,
            };
            let message =
                format!("a rule cannot name the {key} {name:?}, because it would be read as {meaning}");
            problems.push(problem(
                inventory,
                index,
                key,
                message,
                format!("rename the {key}, or write {key} = \"all\""),
            ));
        }
    }
    problems
}
