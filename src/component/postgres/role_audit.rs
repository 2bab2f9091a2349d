//! The `postgres_role_audit` resource kind, which reports roles with elevated privileges that the
//! inventory does not declare. The privileges are revoked only if the user names the role with
//! `--adopt`.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::base::printed_command::HACLUSTER;
use crate::base::shell::quote;
use crate::base::sql::{identifier, parse_tokens, split_list, token, unquote};
use crate::component::postgres::psql::{primary_facts, psql_script};
use crate::component::postgres::user::PostgresUser;
use crate::facts::services::postgres::PostgresServer;
use crate::facts::{Fact, Facts, Needs, View};
use crate::playbook::resource::change::{ActualState, Change, FieldChange, Fields, compare, fields};
use crate::playbook::resource::{Removable, RemovalPolicy, ResourceKind, Script};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PostgresRoleAudit {
    pub name: String,
    /// The declared roles, separated by spaces. `postgres_user` manages their privileges.
    pub declared: String,
    pub server: PostgresServer,
    /// The roles whose undeclared privileges may be revoked.
    #[serde(skip)]
    pub adopt: Vec<String>,
    /// The privileges that were declared for roles that have since left the inventory, with their roles.
    #[serde(skip)]
    formerly_declared: BTreeSet<(String, String)>,
}

/// The expected privileges of the roles that Patroni creates.
const PATRONI_ROLES: [(&str, &[&str]); 2] =
    [("postgres", &["SUPERUSER", "REPLICATION", BYPASSRLS]), ("replicator", &["REPLICATION"])];
/// The only role attribute that the inventory cannot declare for a user.
const BYPASSRLS: &str = "BYPASSRLS";

const FIELD: &str = "roles with power that nobody declared";
const NONE: &str = "none";
const SEPARATOR: &str = ", ";

impl PostgresRoleAudit {
    /// Accepts the privileges with which an orphaned user was declared. The plan reports that user itself,
    /// and a failed audit would block its removal.
    pub(crate) fn accept_orphan(&mut self, user: &PostgresUser) {
        if user.server.port == self.server.port {
            let attributes = user.attributes.split_whitespace().map(str::to_uppercase);
            let groups =
                parse_tokens(&user.member_of).into_iter().map(|group| format!("{MEMBER_PREFIX}{group}"));
            self.formerly_declared
                .extend(attributes.chain(groups).map(|privilege| (user.name.clone(), privilege)));
        }
    }

    /// Returns the privileges that `role` has but was not declared to have.
    fn undeclared<'a>(&self, role: &str, privileges: &'a BTreeSet<String>) -> Vec<&'a str> {
        let is_declared = parse_tokens(&self.declared).iter().any(|name| name == role);
        let known = PATRONI_ROLES.iter().find(|(name, _)| *name == role).map_or(&[][..], |(_, known)| known);
        let is_undeclared = |privilege: &&str| {
            !known.contains(privilege)
                && (!is_declared || *privilege == BYPASSRLS)
                && !self.formerly_declared.contains(&(role.to_owned(), (*privilege).to_owned()))
        };
        privileges.iter().map(String::as_str).filter(is_undeclared).collect()
    }

    fn offending_roles<'a>(&self, host: &'a Facts) -> Result<Vec<(&'a str, Vec<&'a str>)>, ActualState> {
        match &primary_facts(host, &self.server)?.elevated_privileges {
            None => Err(ActualState::Unreadable("role privileges were not queried".to_owned())),
            Some(Fact::Absent) => Err(ActualState::Deferred("PostgreSQL is not running yet".to_owned())),
            Some(Fact::Unreadable(reason)) => Err(ActualState::Unreadable(reason.clone())),
            Some(Fact::Present(roles)) => {
                let found =
                    roles.iter().map(|(role, privileges)| (role.as_str(), self.undeclared(role, privileges)));
                Ok(found.filter(|(_, privileges)| !privileges.is_empty()).collect())
            }
        }
    }
}

fn describe_roles(roles: &[(&str, Vec<&str>)]) -> String {
    let describe =
        |(role, privileges): &(&str, Vec<&str>)| format!("{role} ({})", privileges.join(SEPARATOR));
    roles.iter().map(describe).collect::<Vec<_>>().join(SEPARATOR)
}

/// Quotes the role in a `member of` privilege, because its name can contain the list separator.
fn quote_group(privilege: &str) -> String {
    let group = privilege.strip_prefix(MEMBER_PREFIX);
    group.map_or_else(|| privilege.to_owned(), |group| format!("{MEMBER_PREFIX}{}", token(group)))
}

/// Returns the statements that revoke `privileges` from `role`.
fn revoke_statements(role: &str, privileges: &[&str]) -> String {
    let role = identifier(role);
    let (groups, attributes): (Vec<&str>, Vec<&str>) =
        privileges.iter().partition(|privilege| privilege.starts_with(MEMBER_PREFIX));
    let groups = groups.iter().map(|privilege| &privilege[MEMBER_PREFIX.len()..]).map(|group| {
        format!("REVOKE {} FROM {role};", identifier(unquote(group).as_deref().unwrap_or(group)))
    });
    let attributes: Vec<String> = attributes.iter().map(|attribute| format!("NO{attribute}")).collect();
    let alter = (!attributes.is_empty()).then(|| format!("ALTER ROLE {role} {};", attributes.join(" ")));
    alter.into_iter().chain(groups).collect::<Vec<_>>().join(" ")
}

const MEMBER_PREFIX: &str = "member of ";

impl ResourceKind for PostgresRoleAudit {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn is_always_drift(&self) -> bool {
        true
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.services.postgres(&self.server).elevated_privileges = true;
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([(FIELD, NONE)]))
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        let found = match self.offending_roles(host) {
            Ok(found) => found,
            Err(have) => return have,
        };
        let summary = if found.is_empty() { NONE.to_owned() } else { describe_roles(&found) };
        ActualState::Fields(fields([(FIELD, &summary)]))
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        let found = self.offending_roles(host).unwrap_or_default();
        if found.is_empty() {
            return compare(self.desired_state(), self.actual_state(host, cluster));
        }
        if found.iter().all(|(role, _)| self.adopt.iter().any(|adopted| adopted == role)) {
            let field = |(role, privileges): &(&str, Vec<&str>)| FieldChange {
                name: (*role).to_owned(),
                from: privileges.iter().copied().map(quote_group).collect::<Vec<_>>().join(SEPARATOR),
                to: NONE.to_owned(),
            };
            return Change::Update(found.iter().map(field).collect());
        }
        let adopt: Vec<String> = found.iter().map(|(role, _)| format!("--adopt {}", quote(role))).collect();
        let declare =
            if found.iter().any(|(_, privileges)| privileges.iter().any(|privilege| *privilege != BYPASSRLS))
            {
                "declare the privileges in [[postgres.user]], or "
            } else {
                ""
            };
        Change::Refused(format!(
            "undeclared privileges of {}: {declare}revoke them with `{HACLUSTER} apply {}`",
            describe_roles(&found),
            adopt.join(" ")
        ))
    }

    fn apply_script(&self, change: &Change) -> Script {
        let revoke = |field: &FieldChange| {
            revoke_statements(&field.name, &split_list(&field.from, |c| c == ',').collect::<Vec<_>>())
        };
        let statements: Vec<String> = change.fields().iter().map(revoke).collect();
        psql_script(&self.server, "postgres", &(statements.join("\n") + "\n"))
    }
}

impl Removable for PostgresRoleAudit {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::Never
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_orphaned_user_may_keep_only_its_declared_privileges() {
        let server = serde_json::json!({ "psql": "psql", "port": "5432" });
        let audit = serde_json::json!({ "name": "audit", "declared": "", "server": server });
        let user = serde_json::json!({ "name": "cdc", "attributes": "login replication", "server": server });
        let mut audit: PostgresRoleAudit = serde_json::from_value(audit).unwrap();
        audit.accept_orphan(&serde_json::from_value(user).unwrap());
        let privileges = ["REPLICATION", "SUPERUSER"].map(str::to_owned).into();
        assert_eq!(audit.undeclared("cdc", &privileges), ["SUPERUSER"]);
        assert_eq!(audit.undeclared("other", &privileges), ["REPLICATION", "SUPERUSER"]);
    }

    #[test]
    fn the_statements_revoke_every_attribute_and_membership() {
        let revoke = |privileges: &[&str]| revoke_statements("o\"Neil", privileges);
        assert_eq!(revoke(&["SUPERUSER", "BYPASSRLS"]), "ALTER ROLE \"o\"\"Neil\" NOSUPERUSER NOBYPASSRLS;");
        assert_eq!(
            revoke(&["REPLICATION", "member of pg_write_server_files"]),
            "ALTER ROLE \"o\"\"Neil\" NOREPLICATION; REVOKE \"pg_write_server_files\" FROM \"o\"\"Neil\";"
        );
    }
}
