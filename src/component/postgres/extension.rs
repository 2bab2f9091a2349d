//! The `postgres_extension` resource kind, which installs an extension in a database and keeps it
//! at the version of its package.

use serde::{Deserialize, Serialize};

use crate::component::postgres::facts::{ExtensionFact, PostgresServer};
use crate::component::postgres::psql::{PRODUCT, leading, reading, script};
use crate::facts::{Facts, Needs, View};
use crate::resource::change::{Change, Fields, Have, fields};
use crate::resource::{Manage, Prerequisite, Removal, Retire, Script, Turn};
use crate::sql::identifier;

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

impl Manage for PostgresExtension {
    fn name(&self) -> String {
        format!("{}/{}", self.database, self.name)
    }

    fn paths(&self) -> Vec<&str> {
        Vec::new()
    }

    fn needs(&self, needs: &mut Needs) {
        needs.services.postgres(&self.server).extensions.insert(self.key());
    }

    fn want(&self) -> Option<Fields> {
        Some(fields([("installed", "yes")]))
    }

    fn have(&self, host: &Facts, _cluster: &View) -> Have {
        let found = leading(host, &self.server)
            .and_then(|facts| reading(facts.extensions.get(&self.key()), &self.name));
        let installed = |found: &ExtensionFact| {
            let ExtensionFact { version, package } = found;
            let newer = package.as_ref().filter(|package| *package != version);
            newer.map_or_else(|| "yes".to_owned(), |newer| format!("{version}, and its package is {newer}"))
        };
        found.map_or_else(|have| have, |found| Have::Fields(fields([("installed", &*installed(found))])))
    }

    /// Creates the extension with its dependencies, but does not drop it while other objects depend
    /// on it. The default verbosity shows PostgreSQL's hint if the package is missing.
    fn apply(&self, change: &Change) -> Script {
        let name = identifier(&self.name);
        let statement = match change {
            Change::Remove => format!("DROP EXTENSION {name}"),
            // TimescaleDB requires this to be the first statement of the session.
            Change::Update(_) => format!("ALTER EXTENSION {name} UPDATE"),
            _ => format!("CREATE EXTENSION {name} CASCADE"),
        };
        let text = format!("\\set VERBOSITY default\n{statement};\n");
        script(&self.server, &self.database, &text)
    }

    fn follows_packages(&self) -> bool {
        true
    }

    fn after(&self) -> Vec<Prerequisite> {
        vec![(format!("postgres_database:{}", self.database), "its database comes first")]
    }
}

impl Retire for PostgresExtension {
    fn removal(&self) -> Removal {
        let lost = format!("extension {} of database {}", self.name, self.database);
        Removal::WithData { turn: Turn::Things, why: "columns and indexes may depend on it", lost }
    }

    fn shared_in(&self) -> Option<&'static str> {
        Some(PRODUCT)
    }
}
