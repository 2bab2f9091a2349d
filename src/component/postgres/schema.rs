//! The `postgres_schema` resource kind, which manages a schema and its owner.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::base::sql::identifier;
use crate::component::postgres::psql::{PRODUCT, primary_facts, psql_script, require_fact};
use crate::facts::services::postgres::{PostgresServer, SchemaFact};
use crate::facts::{Facts, Needs, View};
use crate::playbook::resource::change::{ActualState, Change, Fields, fields};
use crate::playbook::resource::removable::DATABASES;
use crate::playbook::resource::{Prerequisite, Removable, RemovalPolicy, RemovalStage, ResourceKind, Script};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PostgresSchema {
    pub name: String,
    pub database: String,
    pub owner: String,
    pub server: PostgresServer,
}

impl PostgresSchema {
    fn key(&self) -> (String, String) {
        (self.database.clone(), self.name.clone())
    }

    fn fact<'f>(&self, host: &'f Facts) -> Result<&'f SchemaFact, ActualState> {
        require_fact(primary_facts(host, &self.server)?.schemas.get(&self.key()), &self.name)
    }
}

impl ResourceKind for PostgresSchema {
    fn name(&self) -> String {
        format!("{}/{}", self.database, self.name)
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.services.postgres(&self.server).schemas.insert(self.key());
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([("owner", &self.owner)]))
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        self.fact(host)
            .map_or_else(|have| have, |schema| ActualState::Fields(fields([("owner", &schema.owner)])))
    }

    fn apply_script(&self, change: &Change) -> Script {
        let (name, owner) = (identifier(&self.name), identifier(&self.owner));
        let text = match change {
            Change::Remove => format!("DROP SCHEMA {name} RESTRICT;\n"),
            // A new database may have received the schema from its template.
            _ => format!(
                "BEGIN;\nCREATE SCHEMA IF NOT EXISTS {name};\nALTER SCHEMA {name} OWNER TO {owner};\nCOMMIT;\n"
            ),
        };
        psql_script(&self.server, &self.database, &text)
    }

    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        vec![
            (format!("postgres_user:{}", self.owner), "the owner must exist first"),
            (format!("postgres_database:{}", self.database), "the database must exist first"),
        ]
    }
}

impl Removable for PostgresSchema {
    fn removal_policy(&self) -> RemovalPolicy {
        // PostgreSQL itself creates the schema `public`.
        if self.name == "public" {
            RemovalPolicy::Never
        } else {
            RemovalPolicy::InStage(RemovalStage::Objects)
        }
    }

    fn shared_store(&self) -> Option<&'static str> {
        Some(PRODUCT)
    }

    fn cascades_to(&self) -> Option<&str> {
        Some(DATABASES)
    }

    /// Keeps a schema that is not empty, because `CASCADE` would also drop objects in other schemas.
    fn removal_blocker(
        &self,
        dropped_databases: &BTreeSet<String>,
        host: &Facts,
    ) -> Result<Option<String>, String> {
        let reason = if dropped_databases.contains(&self.database) {
            "only until this run drops its database"
        } else {
            "it is not empty: drop its objects, or move them to another schema"
        };
        match self.fact(host) {
            Ok(schema) => Ok((schema.objects > 0).then(|| reason.to_owned())),
            Err(ActualState::Unreadable(error)) => Err(error),
            Err(_) => Ok(None),
        }
    }
}
