//! The `postgres_extension` resource kind, which installs an extension in a database and keeps it
//! at the version of its package.

use serde::{Deserialize, Serialize};

use crate::base::sql::identifier;
use crate::component::postgres::psql::{PRODUCT, primary_facts, psql_script, require_fact};
use crate::facts::services::postgres::{ExtensionFact, PostgresServer};
use crate::facts::{Fact, Facts, Needs, View};
use crate::playbook::resource::change::{ActualState, Change, Fields, fields};
use crate::playbook::resource::{Prerequisite, Removable, RemovalPolicy, RemovalStage, ResourceKind, Script};

/// The file that exists on each member while an online upgrade keeps a second copy of the data.
pub(crate) const UPGRADE_STATE: &str = "/var/lib/hacluster/upgrade/state.json";

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PostgresExtension {
    pub name: String,
    pub database: String,
    pub server: PostgresServer,
}

impl PostgresExtension {
    fn key(&self) -> (String, String) {
        (self.database.clone(), self.name.clone())
    }
}

impl ResourceKind for PostgresExtension {
    fn name(&self) -> String {
        format!("{}/{}", self.database, self.name)
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.services.postgres(&self.server).extensions.insert(self.key());
        needs.paths.insert(UPGRADE_STATE.to_owned());
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([("installed", "yes")]))
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        let found = primary_facts(host, &self.server)
            .and_then(|facts| require_fact(facts.extensions.get(&self.key()), &self.name));
        // An update would make the other version's copy of an online upgrade unusable.
        let can_update = host.paths.get(UPGRADE_STATE).and_then(Fact::present).is_none();
        let installed = |found: &ExtensionFact| {
            let ExtensionFact { version, package } = found;
            let newer = package.as_ref().filter(|package| can_update && *package != version);
            newer.map_or_else(|| "yes".to_owned(), |newer| format!("{version}, and its package is {newer}"))
        };
        found.map_or_else(
            |have| have,
            |found| ActualState::Fields(fields([("installed", &*installed(found))])),
        )
    }

    /// Returns the script that creates, updates or drops the extension. Dependencies are created
    /// too, but the extension is not dropped while other objects depend on it. psql's default
    /// verbosity shows PostgreSQL's hint if the package is missing.
    fn apply_script(&self, change: &Change) -> Script {
        let name = identifier(&self.name);
        let statement = match change {
            Change::Remove => format!("DROP EXTENSION {name}"),
            // TimescaleDB requires `ALTER EXTENSION` to be the first statement of the session.
            Change::Update(_) => format!("ALTER EXTENSION {name} UPDATE"),
            // A new database may have received the extension from its template.
            _ => format!("CREATE EXTENSION IF NOT EXISTS {name} CASCADE"),
        };
        let text = format!("\\set VERBOSITY default\n{statement};\n");
        psql_script(&self.server, &self.database, &text)
    }

    /// Returns whether `package` may provide the extension. Extensions come in packages such as
    /// `postgresql-17-pgvector` and `timescaledb-2-postgresql-17`.
    fn depends_on_package(&self, package: &str) -> bool {
        package.contains("postgresql-") || package.contains(&self.name)
    }

    fn routine_reason(&self, change: &Change) -> Option<&'static str> {
        matches!(change, Change::Update(_)).then_some("because its package has a newer version")
    }

    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        vec![(format!("postgres_database:{}", self.database), "the database must exist first")]
    }
}

impl Removable for PostgresExtension {
    fn removal_policy(&self) -> RemovalPolicy {
        let lost = format!("extension {} of database {}", self.name, self.database);
        RemovalPolicy::WithData {
            stage: RemovalStage::Objects,
            why: "columns and indexes may depend on it",
            lost,
        }
    }

    fn shared_store(&self) -> Option<&'static str> {
        Some(PRODUCT)
    }
}
