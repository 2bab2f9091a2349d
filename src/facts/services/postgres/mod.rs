//! The types that describe what to query in a PostgreSQL server and what the server returned.

mod response;
mod runtime_config;
mod query;
mod session;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

pub(crate) use self::query::probe_task;
pub(crate) use self::response::parse_facts;
pub use self::runtime_config::{ALL_SETTINGS, AccessRule, RuntimeConfig, SettingFact, SettingLine};
use crate::facts::reading::Fact;
use crate::secrets::secret::Secret;

/// The settings needed to connect to a local PostgreSQL server.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PostgresServer {
    /// The path of the psql binary itself instead of Debian's wrapper, such as
    /// `/usr/lib/postgresql/17/bin/psql`.
    pub psql: String,
    pub port: String,
}

/// The kind of object on which privileges are granted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum GrantOn {
    Database,
    Schema,
    /// All tables and views in a schema, including future ones.
    Tables,
    /// All sequences in a schema, including future ones.
    Sequences,
}

impl GrantOn {
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            "database" => Some(Self::Database),
            "schema" => Some(Self::Schema),
            "tables" => Some(Self::Tables),
            "sequences" => Some(Self::Sequences),
            _ => None,
        }
    }
}

/// Identifies a grant to query.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct GrantKey {
    pub user: String,
    pub database: String,
    /// The schema, or empty for a grant on the database itself.
    pub schema: String,
    pub on: GrantOn,
    /// The role whose future objects the default privileges apply to.
    pub owner: String,
}

/// Identifies a session default. An empty user or database stands for all of them.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SessionDefaultKey {
    pub user: String,
    pub database: String,
    /// The parameter's name in lower case.
    pub name: String,
}

/// The queries to run on one server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PostgresNeeds {
    pub server: PostgresServer,
    pub roles: BTreeSet<String>,
    pub databases: BTreeSet<String>,
    /// The extensions to query, as pairs of database and extension name.
    pub extensions: BTreeSet<(String, String)>,
    /// The schemas to query, as pairs of database and schema name.
    pub schemas: BTreeSet<(String, String)>,
    pub session_defaults: BTreeSet<SessionDefaultKey>,
    pub grants: BTreeSet<GrantKey>,
    /// The roles whose owned objects are queried.
    pub ownership: BTreeSet<String>,
    /// Requests the effective configuration, which standbys report too. The named settings are
    /// included even if they are at their default, and [`ALL_SETTINGS`] includes every setting.
    pub runtime_config: Option<BTreeSet<String>>,
    /// Whether to query the roles that have elevated privileges.
    pub elevated_privileges: bool,
}

impl PostgresNeeds {
    pub fn new(server: &PostgresServer) -> Self {
        Self { server: server.clone(), ..Self::default() }
    }
}

/// The replication role of a server. Only the primary is queried for roles, databases and grants.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServerRole {
    Primary,
    Standby,
}

/// The results of querying one server. The maps contain only the keys that were queried.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PostgresFacts {
    /// The server's replication role, which is absent if no server is running.
    pub server_role: Fact<ServerRole>,
    pub roles: BTreeMap<String, Fact<RoleFact>>,
    pub databases: BTreeMap<String, Fact<DatabaseFact>>,
    /// The extensions, by database and extension name.
    pub extensions: BTreeMap<(String, String), Fact<ExtensionFact>>,
    /// The schemas, by database and schema name.
    pub schemas: BTreeMap<(String, String), Fact<SchemaFact>>,
    pub session_defaults: BTreeMap<SessionDefaultKey, Fact<String>>,
    pub grants: BTreeMap<GrantKey, Fact<GrantFact>>,
    pub ownership: BTreeMap<String, Fact<OwnershipFact>>,
    /// The effective configuration, which is absent if no server is running.
    pub runtime_config: Option<Fact<RuntimeConfig>>,
    /// The elevated privileges of each role, such as `SUPERUSER` or `member of pg_...`.
    pub elevated_privileges: Option<Fact<BTreeMap<String, BTreeSet<String>>>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "each bool is a separate role attribute in PostgreSQL")]
pub struct RoleFact {
    pub login: bool,
    pub superuser: bool,
    pub createdb: bool,
    pub createrole: bool,
    pub replication: bool,
    /// The connection limit, or -1 for no limit.
    pub connection_limit: i64,
    pub member_of: BTreeSet<String>,
    /// The password verifier that the server stores. It is never displayed.
    #[serde(deserialize_with = "hidden")]
    pub verifier: Option<Secret>,
}

fn hidden<'de, D: serde::Deserializer<'de>>(value: D) -> Result<Option<Secret>, D::Error> {
    Ok(Option::<String>::deserialize(value)?.map(Secret::new))
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct DatabaseFact {
    pub owner: String,
    pub connection_limit: i64,
    pub encoding: Option<String>,
    pub lc_collate: Option<String>,
    pub lc_ctype: Option<String>,
    /// The ICU locale, if ICU is the locale provider.
    pub icu_locale: Option<String>,
    /// The built-in locale, if the database uses the built-in locale provider.
    pub builtin_locale: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct SchemaFact {
    pub owner: String,
    /// The number of objects in the schema.
    pub objects: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct ExtensionFact {
    pub version: String,
    /// The version that the package provides, or `None` if the package was removed.
    pub package: Option<String>,
}

/// The privileges granted to a user. Objects that the user owns are not counted.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct GrantFact {
    /// The number of objects that the grant covers.
    pub total: u64,
    /// For each privilege, the number of covered objects on which the user has it.
    pub held: BTreeMap<String, u64>,
    /// The user's default privileges on future objects.
    pub future: BTreeSet<String>,
}

/// The databases and objects that a role owns.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct OwnershipFact {
    pub databases: BTreeSet<String>,
    /// The number of objects that the role owns in each database.
    pub inside: BTreeMap<String, u64>,
}

impl PostgresFacts {
    pub fn merge(&mut self, newer: Self) {
        self.server_role = newer.server_role;
        self.roles.extend(newer.roles);
        self.databases.extend(newer.databases);
        self.extensions.extend(newer.extensions);
        self.schemas.extend(newer.schemas);
        self.session_defaults.extend(newer.session_defaults);
        self.grants.extend(newer.grants);
        self.ownership.extend(newer.ownership);
        self.runtime_config = newer.runtime_config.or(self.runtime_config.take());
        self.elevated_privileges = newer.elevated_privileges.or(self.elevated_privileges.take());
    }
}
