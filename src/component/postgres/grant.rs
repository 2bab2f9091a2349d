//! The `postgres_grant` resource kind, which sets a user's exact privileges on a database, a
//! schema, or all current and future tables or sequences in a schema.
//!
//! Privileges that the user has through ownership, role membership or `PUBLIC` are not considered.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::base::sql::{identifier, literal};
use crate::component::postgres::psql::{PRODUCT, primary_facts, psql_script, require_fact};
use crate::facts::services::postgres::{GrantFact, GrantKey, GrantOn, PostgresServer};
use crate::facts::{Facts, Needs, View};
use crate::playbook::resource::change::{ActualState, Change, Fields, fields};
use crate::playbook::resource::{Prerequisite, Removable, RemovalPolicy, RemovalStage, ResourceKind, Script};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PostgresGrant {
    pub user: String,
    pub database: String,
    /// The schema, or empty for a grant on the database itself.
    #[serde(default)]
    pub schema: String,
    /// The kind of object: `database`, `schema`, `tables` or `sequences`.
    pub on: String,
    /// The privileges, separated by spaces.
    pub privileges: String,
    /// The owner of the schema or database, to whose future objects the default privileges apply.
    pub owner: String,
    pub server: PostgresServer,
    #[serde(default)]
    pub absent: bool,
}

/// The name of the field that holds the default privileges on future objects.
const DEFAULT_PRIVILEGES_FIELD: &str = "privileges later on";

fn sorted_list<'a>(privileges: impl IntoIterator<Item = &'a str>) -> String {
    let sorted: BTreeSet<&str> = privileges.into_iter().collect();
    sorted.into_iter().collect::<Vec<_>>().join(", ")
}

impl PostgresGrant {
    fn key(&self) -> Option<GrantKey> {
        Some(GrantKey {
            user: self.user.clone(),
            database: self.database.clone(),
            schema: self.schema.clone(),
            on: GrantOn::parse(&self.on)?,
            owner: self.owner.clone(),
        })
    }

    /// Returns the desired privileges. Only upper-case words are accepted, because privileges are
    /// SQL keywords and cannot be quoted.
    fn wanted_privileges(&self) -> String {
        let is_keyword = |word: &&str| word.chars().all(|c| c.is_ascii_uppercase());
        sorted_list(self.privileges.split_whitespace().filter(is_keyword))
    }

    /// Returns whether the grant also covers future objects, which is the case for tables and
    /// sequences.
    fn has_default_privileges(&self) -> bool {
        matches!(self.on.as_str(), "tables" | "sequences")
    }

    /// Describes the privileges that the user has. If the grant covers no objects, the user counts
    /// as having the desired privileges.
    fn held_privileges(&self, grant: &GrantFact) -> String {
        if grant.total == 0 {
            return self.wanted_privileges();
        }
        let describe = |(name, count): (&String, &u64)| {
            if *count == grant.total { name.clone() } else { format!("{name} on {count} of {}", grant.total) }
        };
        grant.held.iter().map(describe).collect::<Vec<_>>().join(", ")
    }

    fn assess(&self, grant: &GrantFact) -> ActualState {
        let has_no_privileges = grant.held.is_empty() && grant.future.is_empty();
        if has_no_privileges && (self.absent || self.has_default_privileges() || grant.total > 0) {
            return ActualState::Absent;
        }
        let mut have = fields([("privileges", &self.held_privileges(grant))]);
        if self.has_default_privileges() {
            have.insert(
                DEFAULT_PRIVILEGES_FIELD.to_owned(),
                sorted_list(grant.future.iter().map(String::as_str)),
            );
        }
        ActualState::Fields(have)
    }

    /// Returns the statements that revoke all privileges and then grant the desired ones, in one
    /// transaction for each object.
    fn statements(&self, is_removal: bool) -> String {
        let wanted = if is_removal { String::new() } else { self.wanted_privileges() };
        let on = |object: String| self.transaction("", &object, &wanted);
        match self.on.as_str() {
            "database" => on(format!("DATABASE {}", identifier(&self.database))),
            "schema" => on(format!("SCHEMA {}", identifier(&self.schema))),
            "tables" => self.relation_statements(&wanted, "TABLE", "'r', 'p', 'v', 'm', 'f'"),
            _ => self.relation_statements(&wanted, "SEQUENCE", "'S'"),
        }
    }

    fn transaction(&self, prefix: &str, object: &str, wanted: &str) -> String {
        let user = identifier(&self.user);
        let grant = format!("{prefix}GRANT {wanted} ON {object} TO {user};\n");
        let grant = if wanted.is_empty() { "" } else { &grant };
        format!("BEGIN;\n{prefix}REVOKE ALL PRIVILEGES ON {object} FROM {user};\n{grant}COMMIT;\n")
    }

    /// Returns the statements for the default privileges, and for every table or sequence that the user
    /// does not own.
    fn relation_statements(&self, wanted: &str, kind: &str, relations: &str) -> String {
        let (owner, schema) = (identifier(&self.owner), identifier(&self.schema));
        let defaults = format!("ALTER DEFAULT PRIVILEGES FOR ROLE {owner} IN SCHEMA {schema} ");
        let grant = if wanted.is_empty() {
            String::new()
        } else {
            format!("GRANT {wanted} ON {kind} %1$s TO %2$I; ")
        };
        // GRANT takes no table lock, so a concurrent ALTER TABLE would fail with "tuple concurrently updated".
        let lock = "CASE WHEN c.relkind IN ('r', 'p') THEN format('LOCK ONLY %s IN ACCESS SHARE MODE; ', c.oid::regclass) END";
        // Only the last transaction waits for the disk and the standbys.
        format!(
            "{}SET search_path = pg_catalog; SET synchronous_commit = off;\n\
             SELECT format('DO %L', format('BEGIN %3$sREVOKE ALL PRIVILEGES ON {kind} %1$s FROM %2$I; {grant}\
             EXCEPTION WHEN undefined_table THEN END', c.oid::regclass, r.rolname, {lock})) \
             FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
             JOIN pg_roles r ON r.rolname = {} AND r.oid <> c.relowner \
             WHERE n.nspname = {} AND c.relkind IN ({relations}) \\gexec\n\
             RESET synchronous_commit; SELECT pg_logical_emit_message(true, 'hacluster', '');\n",
            self.transaction(&defaults, &format!("{kind}S"), wanted),
            literal(&self.user),
            literal(&self.schema)
        )
    }
}

impl ResourceKind for PostgresGrant {
    fn name(&self) -> String {
        let Self { user, database, schema, on, .. } = self;
        match on.as_str() {
            "database" => format!("{user} on {database}"),
            "schema" => format!("{user} on {database}/{schema}"),
            _ => format!("{user} on {database}/{schema} {on}"),
        }
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.services.postgres(&self.server).grants.extend(self.key());
    }

    fn desired_state(&self) -> Option<Fields> {
        if self.absent {
            return None;
        }
        let mut want = fields([("privileges", &self.wanted_privileges())]);
        if self.has_default_privileges() {
            want.insert(DEFAULT_PRIVILEGES_FIELD.to_owned(), self.wanted_privileges());
        }
        Some(want)
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        let Some(key) = self.key() else {
            let message = format!("`on` is {:?}, but must be database, schema, tables or sequences", self.on);
            return ActualState::Unreadable(message);
        };
        match primary_facts(host, &self.server)
            .and_then(|facts| require_fact(facts.grants.get(&key), &self.name()))
        {
            Ok(grant) => self.assess(grant),
            Err(have) => have,
        }
    }

    fn apply_script(&self, change: &Change) -> Script {
        let text = self.statements(matches!(change, Change::Remove));
        let database = if self.on == "database" { "postgres" } else { &self.database };
        psql_script(&self.server, database, &text)
    }

    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        vec![
            (format!("postgres_user:{}", self.user), "the user must exist first"),
            (format!("postgres_user:{}", self.owner), "the owner must exist first"),
            (format!("postgres_database:{}", self.database), "the database must exist first"),
            (format!("postgres_schema:{}/{}", self.database, self.schema), "the schema must exist first"),
        ]
    }
}

impl Removable for PostgresGrant {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::InStage(RemovalStage::Objects)
    }

    fn shared_store(&self) -> Option<&'static str> {
        Some(PRODUCT)
    }

    fn prepare_removal(&mut self, _last: bool) {
        self.absent = true;
    }
}
