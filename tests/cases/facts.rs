//! The `facts` suite: each case has the output of the probe's commands and the exact facts that are
//! parsed from it.

use std::collections::BTreeMap;
use std::fmt::{Debug, Write as _};

use hacluster::component::k3s::facts::K3sEndpoint;
use hacluster::component::postgres::facts::{GrantKey, GrantOn, PostgresServer};
use hacluster::facts::{Facts, LanNeeds, Needs, probe_body};
use serde::Deserialize;
use toml::Table;

use super::{Case, answer, line};

pub(super) const SECTIONS: [&str; 23] = [
    "asks",
    "changed",
    "checks",
    "contents",
    "debts",
    "entries",
    "etcd",
    "groups",
    "hashes",
    "identity",
    "kubernetes",
    "lan",
    "ledger",
    "packages",
    "paths",
    "patroni",
    "postgres",
    "public_keys",
    "removals",
    "shipped",
    "sysctls",
    "units",
    "users",
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Given {
    /// The keys to query in the section that the case's directory is named after.
    #[serde(default)]
    ask: Vec<String>,
    #[serde(default)]
    answer: Table,
}

fn needs(section: &str, ask: Vec<String>) -> Needs {
    let mut needs = Needs::default();
    let set = match section {
        "paths" => &mut needs.paths,
        "hashes" => &mut needs.hashes,
        "contents" => &mut needs.contents,
        "packages" => &mut needs.packages,
        "units" => &mut needs.units,
        "users" => &mut needs.users,
        "groups" => &mut needs.groups,
        "sysctls" => &mut needs.sysctls,
        "checks" => &mut needs.checks,
        "changed" => &mut needs.changed,
        "asks" => &mut needs.asks,
        "public_keys" => &mut needs.public_keys,
        "postgres" => {
            postgres(&mut needs, &ask);
            return needs;
        }
        "entries" => &mut needs.entries,
        "lan" => {
            needs.lan = Some(LanNeeds { interface: "eth0".to_owned(), addresses: ask });
            return needs;
        }
        "kubernetes" => {
            needs.services.k3s = Some(K3sEndpoint { more: vec!["/"], ..K3sEndpoint::default() });
            return needs;
        }
        "removals" => &mut needs.removals,
        "shipped" => &mut needs.shipped,
        _ => return needs,
    };
    set.extend(ask);
    needs
}

/// Adds PostgreSQL queries to `needs`. Each line is `powers`, `in_force NAME...`, `role NAME`,
/// `holdings NAME`, `database NAME`, `extension DATABASE NAME`, or a grant such as `tables USER
/// DATABASE SCHEMA OWNER`.
fn postgres(needs: &mut Needs, ask: &[String]) {
    let server = PostgresServer { psql: String::new(), port: String::new() };
    let needs = needs.services.postgres(&server);
    for line in ask {
        let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        match words.as_slice() {
            [kind] if kind == "powers" => needs.powers = true,
            [kind, names @ ..] if kind == "in_force" => {
                needs.in_force.get_or_insert_default().extend(names.iter().cloned());
            }
            [kind, name] if kind == "role" => drop(needs.roles.insert(name.clone())),
            [kind, name] if kind == "holdings" => drop(needs.holdings.insert(name.clone())),
            [kind, name] if kind == "database" => drop(needs.databases.insert(name.clone())),
            [kind, database, name] if kind == "extension" => {
                needs.extensions.insert((database.clone(), name.clone()));
            }
            [on, user, database, schema, owner] => {
                let [user, database, schema, owner] = [user, database, schema, owner].map(Clone::clone);
                let on = GrantOn::parse(on).unwrap();
                needs.grants.insert(GrantKey { user, database, schema, on, owner });
            }
            _ => panic!("what is {line}?"),
        }
    }
}

fn rows<V: Debug>(out: &mut String, rows: &BTreeMap<impl AsRef<str>, V>) {
    for (key, value) in rows {
        let _ = writeln!(out, "{} = {}", line(key.as_ref()), line(&format!("{value:?}")));
    }
}

/// Writes a value in its multi-line `Debug` format.
fn whole(out: &mut String, value: &impl Debug) {
    let _ = writeln!(out, "facts = '''\n{value:#?}\n'''");
}

fn tell(out: &mut String, section: &str, facts: &Facts) {
    match section {
        "paths" => rows(out, &facts.paths),
        "hashes" => rows(out, &facts.hashes),
        "contents" => rows(out, &facts.contents),
        "packages" => rows(out, &facts.packages),
        "units" => rows(out, &facts.units),
        "users" => rows(out, &facts.users),
        "groups" => rows(out, &facts.groups),
        "sysctls" => rows(out, &facts.sysctls),
        "checks" => rows(out, &facts.checks),
        "asks" => rows(out, &facts.asks),
        "changed" => rows(out, &facts.changed),
        "public_keys" => rows(out, &facts.public_keys),
        "debts" => rows(out, &facts.debts),
        "entries" => rows(out, &facts.entries),
        "removals" => rows(out, &facts.removals),
        "shipped" => rows(out, &facts.shipped),
        "etcd" => facts.services.etcd.values().for_each(|fact| whole(out, fact)),
        "kubernetes" => whole(out, &facts.services.kubernetes),
        "lan" => whole(out, &facts.lan),
        "ledger" => whole(out, &facts.ledger),
        "identity" => whole(out, &facts.identity),
        "patroni" => whole(out, &facts.services.patroni),
        "postgres" => facts.services.postgres.values().for_each(|facts| whole(out, facts)),
        other => panic!("no section {other}"),
    }
}

pub(super) fn actual(case: &Case) -> String {
    let given: Given = case.given();
    let mut out = "[expect]\n".to_owned();
    match answer::facts(&given.answer, &needs(&case.folder, given.ask)) {
        Ok(facts) => tell(&mut out, &case.folder, &facts),
        Err(error) => drop(writeln!(out, "error = {}", line(&error.to_string()))),
    }
    out
}

/// A second instance on another port has its own facts.
#[test]
fn two_servers_of_a_host_are_two() {
    let mut needs = Needs::default();
    let server = |port: &str| PostgresServer { psql: "/bin/psql".to_owned(), port: port.to_owned() };
    for port in ["5432", "5433"] {
        needs.services.postgres(&server(port)).databases.insert("shop".to_owned());
    }
    let text = probe_body(&needs, answer::NONCE);
    assert!(text.contains("/bin/psql -X") && text.contains("-p 5432") && text.contains("-p 5433"), "{text}");
    let leads = "{\"server\": \"leads\"}";
    let shop = "{\"database\": \"shop\", \"owner\": \"app\", \"connection_limit\": -1}";
    let over = "{\"over\": true}";
    let answers = [
        ("postgres:5432", format!("{leads}\n{shop}\n{over}")),
        ("postgres:5433", format!("{leads}\n{over}")),
    ];
    let answers = answers.into_iter().map(|(name, text)| (name.to_owned(), text.into())).collect();
    let facts = answer::facts(&answers, &needs).unwrap();
    let shop =
        |port: &str| facts.services.server(&server(port)).unwrap().databases["shop"].present().is_some();
    assert!(shop("5432") && !shop("5433"));
}
