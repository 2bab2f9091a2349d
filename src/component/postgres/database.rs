//! The `postgres_database` resource kind, which manages a database, its owner and its connection
//! limit.

use serde::{Deserialize, Serialize};

use crate::component::postgres::facts::PostgresServer;
use crate::component::postgres::psql::{PRODUCT, leading, limit, reading, script};
use crate::component::postgres::user::unlimited;
use crate::facts::{Facts, Needs, View};
use crate::resource::change::{Change, Fields, Have, fields};
use crate::resource::retire::DATABASES;
use crate::resource::{Manage, Prerequisite, Removal, Retire, Script, Turn};
use crate::sql::identifier;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PostgresDatabase {
    pub name: String,
    pub owner: String,
    #[serde(default = "unlimited")]
    pub connection_limit: String,
    pub server: PostgresServer,
}

impl Manage for PostgresDatabase {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn paths(&self) -> Vec<&str> {
        Vec::new()
    }

    fn needs(&self, needs: &mut Needs) {
        needs.services.postgres(&self.server).databases.insert(self.name.clone());
    }

    fn want(&self) -> Option<Fields> {
        Some(fields([("connection limit", &limit(&self.connection_limit)), ("owner", &self.owner)]))
    }

    fn have(&self, host: &Facts, _cluster: &View) -> Have {
        let found = leading(host, &self.server)
            .and_then(|facts| reading(facts.databases.get(&self.name), &self.name));
        match found {
            Ok(database) => Have::Fields(fields([
                ("connection limit", &limit(&database.connection_limit.to_string())),
                ("owner", &database.owner),
            ])),
            Err(have) => have,
        }
    }

    /// Uses no transaction, because `CREATE DATABASE` cannot run inside one.
    fn apply(&self, change: &Change) -> Script {
        let (name, owner) = (identifier(&self.name), identifier(&self.owner));
        let mut text = String::new();
        if matches!(change, Change::Remove) {
            // Open connections prevent the drop, and the default verbosity includes them in the
            // error.
            text.push_str(&format!("\\set VERBOSITY default\nDROP DATABASE {name};\n"));
        } else if matches!(change, Change::Create(_)) {
            let limit = &self.connection_limit;
            text.push_str(&format!("CREATE DATABASE {name} WITH OWNER {owner} CONNECTION LIMIT {limit};\n"));
        } else {
            if change.to("owner").is_some() {
                text.push_str(&format!("ALTER DATABASE {name} OWNER TO {owner};\n"));
            }
            if change.to("connection limit").is_some() {
                text.push_str(&format!(
                    "ALTER DATABASE {name} CONNECTION LIMIT {};\n",
                    self.connection_limit
                ));
            }
        }
        script(&self.server, "postgres", &text)
    }

    fn after(&self) -> Vec<Prerequisite> {
        vec![(format!("postgres_user:{}", self.owner), "its owner comes first")]
    }
}

impl Retire for PostgresDatabase {
    fn removal(&self) -> Removal {
        let lost = format!("database {} and all its contents", self.name);
        Removal::WithData { turn: Turn::Things, why: "it holds data", lost }
    }

    fn shared_in(&self) -> Option<&'static str> {
        Some(PRODUCT)
    }

    fn within(&self) -> Option<(&str, &str)> {
        Some((DATABASES, &self.name))
    }
}
