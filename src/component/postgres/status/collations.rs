//! Reports collations whose library has another version than the one that built the indexes.
//!
//! Every member is queried, because a replica uses the primary's indexes with its own libraries.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::base::shell::words;
use crate::facts::{Fact, Needs};
use crate::inventory::Inventory;
use crate::report::section::{LineSeverity, StatusContext, StatusSection};

/// The collations that objects name. The filter comes first, because loading every ICU collation is slow.
const NAMED_COLLATIONS: &str = "with used as materialized (select * from pg_collation
    where oid in (select refobjid from pg_depend where refclassid = 'pg_collation'::regclass))
    select 'COLLATION ' || oid::regcollation, collversion, pg_collation_actual_version(oid) from used";
/// The default collation of the database, whose version PostgreSQL records since version 15.
const DEFAULT_COLLATION: &str = " union all select 'DATABASE ' || quote_ident(datname), datcollversion,
    pg_database_collation_actual_version(oid) from pg_database where datname = current_database()";
/// The last line of the probe's output if a database was not checked.
const INCOMPLETE: &str = "incomplete";

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
struct VersionMismatch {
    database: String,
    /// The object as `ALTER` names it, such as `DATABASE shop`.
    object: String,
    recorded: String,
    actual: String,
}

impl VersionMismatch {
    fn describe(&self, hosts: &[&str]) -> String {
        let Self { database, object, recorded, actual } = self;
        let refresh = if object.starts_with("DATABASE") { "COLLATION VERSION" } else { "VERSION" };
        format!(
            "indexes on text in {database} may be corrupt, because the collation version is {actual} on {} \
             instead of {recorded}: run one operating system release on all members, and then REINDEX DATABASE \
             and `ALTER {object} REFRESH {refresh}` in that database",
            hosts.join(", ")
        )
    }
}

fn probe_script(inventory: &Inventory) -> String {
    let (version, port) = (*inventory.postgres.version, inventory.postgres.port.to_string());
    let query = format!(
        "select to_json(v) from (select current_database() as database, * from ({NAMED_COLLATIONS}{}) c \
         (object, recorded, actual)) v where recorded <> actual",
        if version >= 15 { DEFAULT_COLLATION } else { "" }
    );
    let psql = format!("/usr/lib/postgresql/{version}/bin/psql");
    let script = words(["sh", "-c", include_str!("collations.sh"), "sh", &psql, &port, &query]);
    format!("cd / && setpriv --reuid=postgres --regid=postgres --init-groups --reset-env {script} 2>&1 || :")
}

pub(super) fn add_needs(inventory: &Inventory, needs: &mut Needs) {
    needs.queries.insert(probe_script(inventory));
}

pub(super) fn add_mismatches(cluster: &StatusContext<'_>, section: &mut StatusSection) {
    let script = probe_script(cluster.inventory);
    let outputs = cluster.hosts_with_role("patroni").filter_map(|host| {
        let output = match cluster.facts.get(&host.name)?.query_outputs.get(&script)? {
            Fact::Present(output) => output.as_str(),
            Fact::Unreadable(_) => INCOMPLETE,
            Fact::Absent => "",
        };
        Some((host.name.as_str(), output))
    });
    add_outputs(outputs, section);
}

fn add_outputs<'a>(outputs: impl IntoIterator<Item = (&'a str, &'a str)>, section: &mut StatusSection) {
    let mut mismatches: BTreeMap<VersionMismatch, Vec<&str>> = BTreeMap::new();
    for (host, output) in outputs {
        for mismatch in output.lines().filter_map(|line| serde_json::from_str(line).ok()) {
            mismatches.entry(mismatch).or_default().push(host);
        }
        if output.lines().any(|line| line == INCOMPLETE) {
            let error = output
                .lines()
                .find_map(|line| line.split_once("FATAL:").or_else(|| line.split_once("ERROR:")));
            let cause = error.map_or("the query did not finish", |(_, message)| message.trim());
            let text = format!("the versions on {host} are unknown for some databases: {cause}");
            section.lines.push(("collations", text, LineSeverity::Warning));
        }
    }
    section.findings.problems.extend(mismatches.iter().map(|(mismatch, hosts)| mismatch.describe(hosts)));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mismatch_is_reported_once_with_the_members_that_have_it() {
        let output = "WARNING:  database \"shop\" has a collation version mismatch\n\
            {\"database\":\"shop\",\"object\":\"DATABASE shop\",\"recorded\":\"2.36\",\"actual\":\"2.41\"}\n";
        let mut section = StatusSection::default();
        add_outputs([("node1", ""), ("node2", output), ("node3", output)], &mut section);
        assert!(section.lines.is_empty());
        insta::assert_snapshot!(section.findings.problems.join("\n"), @"indexes on text in shop may be corrupt, because the collation version is 2.41 on node2, node3 instead of 2.36: run one operating system release on all members, and then REINDEX DATABASE and `ALTER DATABASE shop REFRESH COLLATION VERSION` in that database");
    }

    #[test]
    fn a_database_that_cannot_be_opened_is_unknown() {
        let output = "psql: error: connection to server failed: FATAL:  database locale is incompatible with \
            operating system\nincomplete\n";
        let mut section = StatusSection::default();
        add_outputs([("node2", output)], &mut section);
        assert!(section.findings.problems.is_empty());
        insta::assert_snapshot!(section.lines[0].1, @"the versions on node2 are unknown for some databases: database locale is incompatible with operating system");
    }
}
