//! The `postgres_setting` resource kind, which manages the session default of one parameter for a
//! role, a database, or a role in a database.
//!
//! Each parameter is a resource of its own, so defaults that an application sets are left alone.

use serde::{Deserialize, Serialize};

use crate::base::sql::{identifier, literal, split_list, unquote};
use crate::component::postgres::psql::{PRODUCT, primary_facts, psql_script, require_fact};
use crate::facts::services::postgres::{PostgresServer, SessionDefaultKey};
use crate::facts::{Facts, Needs, View};
use crate::playbook::resource::change::{ActualState, Change, Fields, fields};
use crate::playbook::resource::{Prerequisite, Removable, RemovalPolicy, RemovalStage, ResourceKind, Script};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SessionDefault {
    pub name: String,
    /// The value as in `postgresql.conf`, without the enclosing quotes.
    pub value: String,
    /// The role, or empty for all roles.
    #[serde(default)]
    pub user: String,
    /// The database, or empty for all databases.
    #[serde(default)]
    pub database: String,
    pub server: PostgresServer,
}

impl SessionDefault {
    fn key(&self) -> SessionDefaultKey {
        SessionDefaultKey {
            user: self.user.clone(),
            database: self.database.clone(),
            name: self.name.to_lowercase(),
        }
    }

    /// Returns `value` in the syntax of `SET`. A list of names needs one literal per item, because
    /// PostgreSQL would store a single literal as one name.
    fn sql_value(&self, value: &str) -> String {
        let unquoted = match self.name.to_lowercase().as_str() {
            "search_path" | "temp_tablespaces" => str::to_ascii_lowercase,
            "local_preload_libraries" | "session_preload_libraries" => str::to_owned,
            _ => return literal(value),
        };
        let items =
            split_list(value, |c| c == ',').map(|item| unquote(item).unwrap_or_else(|| unquoted(item)));
        let items: Vec<String> = items.map(|item| literal(&item)).collect();
        if items.is_empty() { literal("") } else { items.join(", ") }
    }
}

impl ResourceKind for SessionDefault {
    fn name(&self) -> String {
        let scopes =
            [("for", &self.user), ("in", &self.database)].into_iter().filter(|(_, name)| !name.is_empty());
        scopes.fold(self.name.clone(), |label, (preposition, name)| format!("{label} {preposition} {name}"))
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.services.postgres(&self.server).session_defaults.insert(self.key());
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([("value", &self.value)]))
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        let found = primary_facts(host, &self.server)
            .and_then(|facts| require_fact(facts.session_defaults.get(&self.key()), &self.name));
        match found {
            Ok(value) if self.sql_value(value) == self.sql_value(&self.value) => {
                ActualState::Fields(fields([("value", &self.value)]))
            }
            Ok(value) => ActualState::Fields(fields([("value", value)])),
            Err(have) => have,
        }
    }

    fn apply_script(&self, change: &Change) -> Script {
        let role = if self.user.is_empty() { "ALL".to_owned() } else { identifier(&self.user) };
        let database = if self.database.is_empty() {
            String::new()
        } else {
            format!(" IN DATABASE {}", identifier(&self.database))
        };
        let name = self.name.split('.').map(identifier).collect::<Vec<_>>().join(".");
        let action = match change {
            Change::Remove => format!("RESET {name}"),
            _ => format!("SET {name} TO {}", self.sql_value(&self.value)),
        };
        psql_script(&self.server, "postgres", &format!("ALTER ROLE {role}{database} {action};\n"))
    }

    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        vec![
            (format!("postgres_user:{}", self.user), "the user must exist first"),
            (format!("postgres_database:{}", self.database), "the database must exist first"),
        ]
    }
}

impl Removable for SessionDefault {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::InStage(RemovalStage::Objects)
    }

    fn shared_store(&self) -> Option<&'static str> {
        Some(PRODUCT)
    }
}
