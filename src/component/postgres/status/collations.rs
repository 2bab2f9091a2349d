//! Reports collations whose library has another version than the one that built the indexes.
//!
//! Every member is queried, because a replica uses the primary's indexes with its own libraries.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::facts::Needs;
use crate::facts::services::sql::{SqlError, SqlQuery, SqlResult};
use crate::inventory::Inventory;
use crate::report::section::{LineSeverity, StatusContext, StatusSection};

/// The collations that objects name. The filter comes first, because loading every ICU collation is slow.
const NAMED_COLLATIONS: &str = "with used as materialized (select * from pg_collation
    where oid in (select refobjid from pg_depend where refclassid = 'pg_collation'::regclass))
    select 'COLLATION ' || oid::regcollation, collversion, pg_collation_actual_version(oid) from used";
/// The default collation of the database, whose version PostgreSQL records since version 15.
const DEFAULT_COLLATION: &str = " union all select 'DATABASE ' || quote_ident(datname), datcollversion,
    pg_database_collation_actual_version(oid) from pg_database where datname = current_database()";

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

fn query(inventory: &Inventory) -> SqlQuery {
    let text = format!(
        "select current_database() as database, * from ({NAMED_COLLATIONS}{}) c (object, recorded, actual) \
         where recorded <> actual",
        if *inventory.postgres.version >= 15 { DEFAULT_COLLATION } else { "" }
    );
    SqlQuery::new(&inventory.postgres.port.to_string(), &text).in_each_database()
}

pub(super) fn add_needs(inventory: &Inventory, needs: &mut Needs) {
    needs.services.add_sql(&query(inventory));
}

pub(super) fn add_mismatches(cluster: &StatusContext<'_>, section: &mut StatusSection) {
    let query = query(cluster.inventory);
    let results = cluster.hosts_with_role("patroni").filter_map(|host| {
        Some((host.name.as_str(), cluster.facts.get(&host.name)?.services.sql.get(&query)?))
    });
    add_results(results, section);
}

fn add_results<'a>(results: impl IntoIterator<Item = (&'a str, &'a SqlResult)>, section: &mut StatusSection) {
    let mut mismatches: BTreeMap<VersionMismatch, Vec<&str>> = BTreeMap::new();
    for (host, result) in results {
        for mismatch in result.typed_rows() {
            mismatches.entry(mismatch).or_default().push(host);
        }
        let cause = match &result.error {
            None | Some(SqlError::NoSession) => continue,
            Some(SqlError::TimedOut) => "the query did not finish",
            Some(SqlError::Failed(message)) => message,
        };
        let text = format!("the versions on {host} are unknown for some databases: {cause}");
        section.lines.push(("collations", text, LineSeverity::Warning));
    }
    section.findings.problems.extend(mismatches.iter().map(|(mismatch, hosts)| mismatch.describe(hosts)));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mismatch_is_reported_once_with_the_members_that_have_it() {
        let row = serde_json::json!({"database": "shop", "object": "DATABASE shop", "recorded": "2.36", "actual": "2.41"});
        let result = &SqlResult { rows: vec![row], error: None };
        let mut section = StatusSection::default();
        add_results([("node1", &SqlResult::default()), ("node2", result), ("node3", result)], &mut section);
        assert_eq!(section.lines, []);
        insta::assert_snapshot!(section.findings.problems.join("\n"), @"indexes on text in shop may be corrupt, because the collation version is 2.41 on node2, node3 instead of 2.36: run one operating system release on all members, and then REINDEX DATABASE and `ALTER DATABASE shop REFRESH COLLATION VERSION` in that database");
    }

    #[test]
    fn a_database_that_cannot_be_opened_is_unknown() {
        let error = SqlError::Failed("database locale is incompatible with operating system".to_owned());
        let mut section = StatusSection::default();
        add_results([("node2", &SqlResult { rows: Vec::new(), error: Some(error) })], &mut section);
        assert_eq!(section.findings.problems, [""; 0]);
        insta::assert_snapshot!(section.lines[0].1, @"the versions on node2 are unknown for some databases: database locale is incompatible with operating system");
    }
}
