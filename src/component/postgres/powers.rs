//! The `postgres_powers` resource kind, which reports roles with elevated privileges that the
//! inventory does not declare. The privileges are revoked only if the user names the role with
//! `--adopt`.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::component::postgres::facts::PostgresServer;
use crate::component::postgres::psql::leading;
use crate::facts::{Fact, Facts, Needs, View};
use crate::resource::change::{Change, Field, Fields, Have, compare, fields};
use crate::resource::{Manage, Removal, Retire, Script};
use crate::shell::quote;
use crate::sql::identifier;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PostgresPowers {
    pub name: String,
    /// The declared roles, separated by spaces. `postgres_user` manages their privileges.
    pub declared: String,
    pub server: PostgresServer,
    /// The roles whose undeclared privileges may be revoked.
    #[serde(skip)]
    pub adopt: Vec<String>,
}

/// The expected privileges of the roles that Patroni creates.
const OF_PATRONI: [(&str, &[&str]); 2] =
    [("postgres", &["SUPERUSER", "REPLICATION", BYPASSRLS]), ("replicator", &["REPLICATION"])];
/// The one attribute that the inventory cannot declare for a user.
const BYPASSRLS: &str = "BYPASSRLS";

const FIELD: &str = "roles with power that nobody declared";
const NONE: &str = "none";
const SEPARATOR: &str = ", ";

impl PostgresPowers {
    /// Returns the privileges that `role` has but was not declared to have.
    fn undeclared<'a>(&self, role: &str, powers: &'a BTreeSet<String>) -> Vec<&'a str> {
        let declared = self.declared.split_whitespace().any(|name| name == role);
        let known = OF_PATRONI.iter().find(|(name, _)| *name == role).map_or(&[][..], |(_, known)| known);
        let more = |power: &&str| !known.contains(power) && (!declared || *power == BYPASSRLS);
        powers.iter().map(String::as_str).filter(more).collect()
    }

    fn found<'a>(&self, host: &'a Facts) -> Result<Vec<(&'a str, Vec<&'a str>)>, Have> {
        match &leading(host, &self.server)?.powers {
            None => Err(Have::Unreadable("role privileges were not queried".to_owned())),
            Some(Fact::Absent) => Err(Have::Late("PostgreSQL is not running yet".to_owned())),
            Some(Fact::Unreadable(why)) => Err(Have::Unreadable(why.clone())),
            Some(Fact::Present(roles)) => {
                let found = roles.iter().map(|(role, powers)| (role.as_str(), self.undeclared(role, powers)));
                Ok(found.filter(|(_, powers)| !powers.is_empty()).collect())
            }
        }
    }
}

fn say(found: &[(&str, Vec<&str>)]) -> String {
    let say = |(role, powers): &(&str, Vec<&str>)| format!("{role} ({})", powers.join(SEPARATOR));
    found.iter().map(say).collect::<Vec<_>>().join(SEPARATOR)
}

/// Returns the statements that revoke `privileges` from `role`.
fn take(role: &str, powers: &[&str]) -> String {
    let role = identifier(role);
    let (groups, attributes): (Vec<&str>, Vec<&str>) =
        powers.iter().partition(|power| power.starts_with(MEMBER));
    let groups =
        groups.iter().map(|group| format!("REVOKE {} FROM {role};", identifier(&group[MEMBER.len()..])));
    let attributes: Vec<String> = attributes.iter().map(|attribute| format!("NO{attribute}")).collect();
    let alter = (!attributes.is_empty()).then(|| format!("ALTER ROLE {role} {};", attributes.join(" ")));
    alter.into_iter().chain(groups).collect::<Vec<_>>().join(" ")
}

const MEMBER: &str = "member of ";

impl Manage for PostgresPowers {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn paths(&self) -> Vec<&str> {
        Vec::new()
    }

    fn is_unasked(&self) -> bool {
        true
    }

    fn needs(&self, needs: &mut Needs) {
        needs.services.postgres(&self.server).powers = true;
    }

    fn want(&self) -> Option<Fields> {
        Some(fields([(FIELD, NONE)]))
    }

    fn have(&self, host: &Facts, _cluster: &View) -> Have {
        let found = match self.found(host) {
            Ok(found) => found,
            Err(have) => return have,
        };
        let said = if found.is_empty() { NONE.to_owned() } else { say(&found) };
        Have::Fields(fields([(FIELD, &said)]))
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        let found = self.found(host).unwrap_or_default();
        if found.is_empty() {
            return compare(self.want(), self.have(host, cluster));
        }
        if found.iter().all(|(role, _)| self.adopt.iter().any(|adopted| adopted == role)) {
            let field = |(role, powers): &(&str, Vec<&str>)| Field {
                name: (*role).to_owned(),
                from: powers.join(SEPARATOR),
                to: NONE.to_owned(),
            };
            return Change::Update(found.iter().map(field).collect());
        }
        let adopt: Vec<String> = found.iter().map(|(role, _)| format!("--adopt {}", quote(role))).collect();
        let declare = if found.iter().any(|(_, powers)| powers.iter().any(|power| *power != BYPASSRLS)) {
            "declare them in [[postgres.user]], or "
        } else {
            ""
        };
        Change::Refused(format!(
            "undeclared privileges of {}: {declare}revoke them with `hacluster apply {}`",
            say(&found),
            adopt.join(" ")
        ))
    }

    fn apply(&self, change: &Change) -> Script {
        let take = |field: &Field| take(&field.name, &field.from.split(SEPARATOR).collect::<Vec<_>>());
        let statements: Vec<String> = change.fields().iter().map(take).collect();
        let session = self.server.session("postgres", false);
        Script::new(format!("printf '%s\\n' {} | {session}", quote(&statements.join("\n"))))
    }
}

impl Retire for PostgresPowers {
    fn removal(&self) -> Removal {
        Removal::Never
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_statement_takes_all_of_it() {
        let say = |powers: &[&str]| take("o\"Neil", powers);
        assert_eq!(say(&["SUPERUSER", "BYPASSRLS"]), "ALTER ROLE \"o\"\"Neil\" NOSUPERUSER NOBYPASSRLS;");
        assert_eq!(
            say(&["REPLICATION", "member of pg_write_server_files"]),
            "ALTER ROLE \"o\"\"Neil\" NOREPLICATION; REVOKE \"pg_write_server_files\" FROM \"o\"\"Neil\";"
        );
    }
}
