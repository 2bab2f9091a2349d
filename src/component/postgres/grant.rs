//! The `postgres_grant` resource kind, which sets a user's exact privileges on a database, a
//! schema, or all current and future tables or sequences in a schema.
//!
//! Privileges that the user has through ownership, role membership or `PUBLIC` are not considered.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::component::postgres::facts::{GrantFact, GrantKey, GrantOn, PostgresServer};
use crate::component::postgres::psql::{PRODUCT, leading, reading, script};
use crate::facts::{Facts, Needs, View};
use crate::resource::change::{Change, Fields, Have, fields};
use crate::resource::{Manage, Prerequisite, Removal, Retire, Script, Turn};
use crate::sql::{identifier, literal};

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
    /// The database's owner, to whose future objects the default privileges apply.
    pub owner: String,
    pub server: PostgresServer,
    #[serde(default)]
    pub absent: bool,
}

/// The name of the field that holds the default privileges on future objects.
const LATER: &str = "privileges later on";

fn listed<'a>(privileges: impl IntoIterator<Item = &'a str>) -> String {
    let sorted: BTreeSet<&str> = privileges.into_iter().collect();
    sorted.into_iter().collect::<Vec<_>>().join(", ")
}

impl PostgresGrant {
    /// Returns the description of the grant that is used in its resource id.
    pub(crate) fn label(&self) -> String {
        let Self { user, database, schema, on, .. } = self;
        match on.as_str() {
            "database" => format!("{user} on {database}"),
            "schema" => format!("{user} on {database}/{schema}"),
            _ => format!("{user} on {database}/{schema} {on}"),
        }
    }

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
    fn wanted(&self) -> String {
        let word = |word: &&str| word.chars().all(|c| c.is_ascii_uppercase());
        listed(self.privileges.split_whitespace().filter(word))
    }

    /// Returns whether the grant also covers future objects, which is the case for tables and
    /// sequences.
    fn has_later(&self) -> bool {
        matches!(self.on.as_str(), "tables" | "sequences")
    }

    /// Describes the privileges that the user has. If there are no objects, they count as the
    /// desired ones.
    fn held(&self, grant: &GrantFact) -> String {
        if grant.total == 0 {
            return self.wanted();
        }
        let say = |(name, count): (&String, &u64)| {
            if *count == grant.total { name.clone() } else { format!("{name} on {count} of {}", grant.total) }
        };
        grant.held.iter().map(say).collect::<Vec<_>>().join(", ")
    }

    fn judge(&self, grant: &GrantFact) -> Have {
        let nothing = grant.held.is_empty() && grant.future.is_empty();
        if nothing && (self.absent || self.has_later() || grant.total > 0) {
            return Have::Absent;
        }
        let mut have = fields([("privileges", &self.held(grant))]);
        if self.has_later() {
            have.insert(LATER.to_owned(), listed(grant.future.iter().map(String::as_str)));
        }
        Have::Fields(have)
    }

    /// Returns the statements that revoke all privileges and then grant the desired ones. The
    /// caller runs them in one transaction.
    fn statements(&self, removes: bool) -> String {
        let (user, schema) = (identifier(&self.user), identifier(&self.schema));
        let wanted = if removes { String::new() } else { self.wanted() };
        let on = |what: &str| {
            let revoke = format!("REVOKE ALL PRIVILEGES ON {what} FROM {user};\n");
            let grant = format!("GRANT {wanted} ON {what} TO {user};\n");
            if wanted.is_empty() { revoke } else { revoke + &grant }
        };
        match self.on.as_str() {
            "database" => on(&format!("DATABASE {}", identifier(&self.database))),
            "schema" => on(&format!("SCHEMA {schema}")),
            "tables" => self.all(&wanted, "TABLE", "'r', 'p', 'v', 'm', 'f'"),
            _ => self.all(&wanted, "SEQUENCE", "'S'"),
        }
    }

    /// Returns the statements for every table or sequence that the user does not own, and for the
    /// default privileges.
    fn all(&self, wanted: &str, kind: &str, relations: &str) -> String {
        let each = |verb: &str, word: &str| {
            format!(
                "SELECT format('{verb} ON {kind} %I.%I {word} %I', n.nspname, c.relname, r.rolname) \
                 FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
                 JOIN pg_roles r ON r.rolname = {} AND r.oid <> c.relowner \
                 WHERE n.nspname = {} AND c.relkind IN ({relations}) \\gexec\n",
                literal(&self.user),
                literal(&self.schema)
            )
        };
        let later = |what: &str| {
            format!(
                "ALTER DEFAULT PRIVILEGES FOR ROLE {} IN SCHEMA {} {what} {};\n",
                identifier(&self.owner),
                identifier(&self.schema),
                identifier(&self.user)
            )
        };
        let mut text = each("REVOKE ALL PRIVILEGES", "FROM");
        text.push_str(&later(&format!("REVOKE ALL PRIVILEGES ON {kind}S FROM")));
        if !wanted.is_empty() {
            text.push_str(&each(&format!("GRANT {wanted}"), "TO"));
            text.push_str(&later(&format!("GRANT {wanted} ON {kind}S TO")));
        }
        text
    }
}

impl Manage for PostgresGrant {
    fn name(&self) -> String {
        self.label()
    }

    fn paths(&self) -> Vec<&str> {
        Vec::new()
    }

    fn needs(&self, needs: &mut Needs) {
        needs.services.postgres(&self.server).grants.extend(self.key());
    }

    fn want(&self) -> Option<Fields> {
        if self.absent {
            return None;
        }
        let mut want = fields([("privileges", &self.wanted())]);
        if self.has_later() {
            want.insert(LATER.to_owned(), self.wanted());
        }
        Some(want)
    }

    fn have(&self, host: &Facts, _cluster: &View) -> Have {
        let Some(key) = self.key() else {
            let says = format!("`on` is {:?}, but must be database, schema, tables or sequences", self.on);
            return Have::Unreadable(says);
        };
        match leading(host, &self.server).and_then(|facts| reading(facts.grants.get(&key), &self.label())) {
            Ok(grant) => self.judge(grant),
            Err(have) => have,
        }
    }

    fn apply(&self, change: &Change) -> Script {
        let text = self.statements(matches!(change, Change::Remove));
        let database = if self.on == "database" { "postgres" } else { &self.database };
        script(&self.server, database, &format!("BEGIN;\n{text}COMMIT;\n"))
    }

    fn after(&self) -> Vec<Prerequisite> {
        vec![
            (format!("postgres_user:{}", self.user), "its user comes first"),
            (format!("postgres_user:{}", self.owner), "its owner comes first"),
            (format!("postgres_database:{}", self.database), "its database comes first"),
        ]
    }
}

impl Retire for PostgresGrant {
    fn removal(&self) -> Removal {
        Removal::In(Turn::Things)
    }

    fn shared_in(&self) -> Option<&'static str> {
        Some(PRODUCT)
    }

    fn leave(&mut self, _last: bool) {
        self.absent = true;
    }
}
