//! The `facts` suite: each case has the output of the probe's commands and the exact facts that are
//! parsed from it.

use std::collections::BTreeMap;
use std::fmt::{Debug, Write as _};

use hacluster::facts::services::k3s::K3sEndpoint;
use hacluster::facts::services::postgres::{GrantKey, GrantOn, PostgresServer};
use hacluster::facts::{Facts, LanNeeds, Needs, probe_body};
use serde::Deserialize;
use toml::Table;

use super::{Case, probe_response, toml_string};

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
struct FactsCaseInput {
    /// The keys to query in the section that the case's directory is named after.
    #[serde(default)]
    ask: Vec<String>,
    #[serde(default)]
    answer: Table,
}

fn needs_for_section(section: &str, queries: Vec<String>) -> Needs {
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
        "changed" => &mut needs.change_times,
        "asks" => &mut needs.queries,
        "public_keys" => &mut needs.public_keys,
        "postgres" => {
            add_postgres_needs(&mut needs, &queries);
            return needs;
        }
        "entries" => &mut needs.entries,
        "lan" => {
            needs.lan = Some(LanNeeds { interface: "eth0".to_owned(), addresses: queries });
            return needs;
        }
        "kubernetes" => {
            needs.services.k3s = Some(K3sEndpoint { extra_paths: vec!["/"], ..K3sEndpoint::default() });
            return needs;
        }
        "removals" => &mut needs.removals,
        "shipped" => &mut needs.package_defaults,
        _ => return needs,
    };
    set.extend(queries);
    needs
}

/// Adds PostgreSQL queries to `needs`. Each line is `powers`, `in_force NAME...`, `role NAME`,
/// `holdings NAME`, `database NAME`, `extension DATABASE NAME`, or a grant such as `tables USER
/// DATABASE SCHEMA OWNER`.
fn add_postgres_needs(needs: &mut Needs, queries: &[String]) {
    let server = PostgresServer { psql: String::new(), port: String::new() };
    let needs = needs.services.postgres(&server);
    for line in queries {
        let fields: Vec<String> = line.split(' ').map(str::to_owned).collect();
        match fields.as_slice() {
            [kind] if kind == "powers" => needs.elevated_privileges = true,
            [kind, names @ ..] if kind == "in_force" => {
                needs.runtime_config.get_or_insert_default().extend(names.iter().cloned());
            }
            [kind, name] if kind == "role" => drop(needs.roles.insert(name.clone())),
            [kind, name] if kind == "holdings" => drop(needs.ownership.insert(name.clone())),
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

fn write_rows<V: Debug>(out: &mut String, rows: &BTreeMap<impl AsRef<str>, V>) {
    for (key, value) in rows {
        let _ = writeln!(out, "{} = {}", toml_string(key.as_ref()), toml_string(&format!("{value:?}")));
    }
}

/// Writes a value in its multi-line `Debug` format.
fn write_pretty(out: &mut String, value: &impl Debug) {
    let _ = writeln!(out, "facts = '''\n{value:#?}\n'''");
}

fn write_section_facts(out: &mut String, section: &str, facts: &Facts) {
    match section {
        "paths" => write_rows(out, &facts.paths),
        "hashes" => write_rows(out, &facts.hashes),
        "contents" => write_rows(out, &facts.contents),
        "packages" => write_rows(out, &facts.packages),
        "units" => write_rows(out, &facts.units),
        "users" => write_rows(out, &facts.users),
        "groups" => write_rows(out, &facts.groups),
        "sysctls" => write_rows(out, &facts.sysctls),
        "checks" => write_rows(out, &facts.checks),
        "asks" => write_rows(out, &facts.query_outputs),
        "changed" => write_rows(out, &facts.change_times),
        "public_keys" => write_rows(out, &facts.public_keys),
        "debts" => write_rows(out, &facts.pending_restarts),
        "entries" => write_rows(out, &facts.entries),
        "removals" => write_rows(out, &facts.removals),
        "shipped" => write_rows(out, &facts.package_defaults),
        "etcd" => facts.services.etcd.values().for_each(|fact| write_pretty(out, fact)),
        "kubernetes" => write_pretty(out, &facts.services.kubernetes),
        "lan" => write_pretty(out, &facts.lan),
        "ledger" => write_pretty(out, &facts.ledger),
        "identity" => write_pretty(out, &facts.identity),
        "patroni" => write_pretty(out, &facts.services.patroni),
        "postgres" => facts.services.postgres.values().for_each(|facts| write_pretty(out, facts)),
        other => panic!("no section {other}"),
    }
}

pub(super) fn render_result(case: &Case) -> String {
    let input: FactsCaseInput = case.parse_input();
    let mut out = "[expect]\n".to_owned();
    match probe_response::parse_facts(&input.answer, &needs_for_section(&case.category, input.ask)) {
        Ok(facts) => write_section_facts(&mut out, &case.category, &facts),
        Err(error) => drop(writeln!(out, "error = {}", toml_string(&error.to_string()))),
    }
    out
}

/// A second instance on another port has its own facts.
#[test]
fn two_postgres_servers_on_one_host_have_separate_facts() {
    let mut needs = Needs::default();
    let server = |port: &str| PostgresServer { psql: "/bin/psql".to_owned(), port: port.to_owned() };
    for port in ["5432", "5433"] {
        needs.services.postgres(&server(port)).databases.insert("shop".to_owned());
    }
    let text = probe_body(&needs, probe_response::NONCE);
    assert!(text.contains(".s.PGSQL.5432") && text.contains(".s.PGSQL.5433"), "{text}");
    let leads = "{\"server\": \"leads\"}";
    let shop = "{\"database\": \"shop\", \"owner\": \"app\", \"connection_limit\": -1}";
    let over = "{\"over\": true}";
    let answers = [
        ("postgres:5432", format!("{leads}\n{shop}\n{over}")),
        ("postgres:5433", format!("{leads}\n{over}")),
    ];
    let answers = answers.into_iter().map(|(name, text)| (name.to_owned(), text.into())).collect();
    let facts = probe_response::parse_facts(&answers, &needs).unwrap();
    let shop =
        |port: &str| facts.services.server(&server(port)).unwrap().databases["shop"].present().is_some();
    assert!(shop("5432") && !shop("5433"));
}
