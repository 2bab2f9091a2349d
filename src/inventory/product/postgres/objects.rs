//! The inventory tables for `PostgreSQL` users, databases, schemas, grants, `pg_hba` rules and replication slots.

use std::collections::BTreeMap;

use crate::base::escape::slug;
use crate::base::sql::token;
use crate::inventory::table::table;
use crate::inventory::value::address::Cidr;
use crate::inventory::value::choice::{Scalar, choice};
use crate::inventory::value::counts::ConnectionLimit;
use crate::inventory::value::text::{ExtensionName, PostgresName, SecretName, Text, Word};

choice! {
    /// The `PostgreSQL` instance that an object belongs to.
    PostgresInstance: "\"cluster\" or \"timescaledb\"" { Cluster = "cluster", Timescaledb = "timescaledb" }
    /// The kind of object that a privilege is granted on.
    GrantOn: "\"database\", \"schema\", \"tables\" or \"sequences\"" {
        Database = "database", Schema = "schema", Tables = "tables", Sequences = "sequences",
    }
    /// The way in which `import backup` hides the values of a column.
    MaskRule: "\"hash\", \"email\", \"clear\" or \"keep\"" { Hash = "hash", Email = "email", Clear = "clear", Keep = "keep" }
    /// The type of a replication slot.
    SlotType: "\"logical\" or \"physical\"" { Logical = "logical", Physical = "physical" }
    /// An SQL privilege.
    Privilege: "a privilege in quotes, such as \"SELECT\"" {
        All = "ALL", Connect = "CONNECT", Create = "CREATE", Temporary = "TEMPORARY", Usage = "USAGE",
        Select = "SELECT", Insert = "INSERT", Update = "UPDATE", Delete = "DELETE",
        Truncate = "TRUNCATE", References = "REFERENCES", Trigger = "TRIGGER",
    }
    /// The connection type of a `pg_hba.conf` rule.
    HbaType: "\"hostssl\", \"local\", \"host\" or \"hostnossl\"" {
        Hostssl = "hostssl", Local = "local", Host = "host", Hostnossl = "hostnossl",
    }
}

table! {
    /// `[[postgres.user]]`: a `PostgreSQL` role.
    PostgresUser {
        /// name of the role
        name: PostgresName;
        /// secret that holds the password; defaults to a secret named after the role, generated if missing
        password: Option<SecretName>;
        /// manage the role's password; false leaves the current password unchanged
        set_password: bool = true;
        /// keep the old password valid until the applications have the new one, by way of a second login; true if an
        /// application logs in as this user and can change its login
        gradual_rotation: Option<bool>;
        /// allow the role to log in; false for a group role
        login: bool = true;
        /// make the role a superuser
        superuser: bool = false;
        /// allow the role to create databases
        createdb: bool = false;
        /// allow the role to create roles
        createrole: bool = false;
        /// allow the role to stream WAL over replication connections
        replication: bool = false;
        /// maximum number of concurrent connections; unlimited by default
        connection_limit: Option<ConnectionLimit>;
        /// roles that this role is a member of
        member_of: Vec<PostgresName>;
        /// session defaults of the role, such as `{ statement_timeout = "30s" }`
        parameters: BTreeMap<String, Scalar>;
        /// session defaults of the role by database, such as `{ shop = { work_mem = "64MB" } }`
        database_parameters: BTreeMap<String, BTreeMap<String, Scalar>>;
        /// PostgreSQL instance: the Patroni cluster, or the instance of `[timescaledb]`
        instance: PostgresInstance = PostgresInstance::Cluster;
    }
}

table! {
    /// `[[postgres.database]]`
    PostgresDatabase {
        /// name of the database
        name: PostgresName;
        /// owner of the database: a declared user, or postgres by default
        owner: PostgresName = "postgres".into();
        /// extensions to create in the database
        extensions: Vec<ExtensionName>;
        /// character encoding; UTF8 by default, and fixed once the database exists
        encoding: Option<Word>;
        /// libc locale, such as `en_US.UTF-8` or `C`; C.UTF-8 by default, and fixed once the database exists
        locale: Option<Word>;
        /// ICU locale for sorting and case conversion, such as `de-DE`; fixed once the database exists
        icu_locale: Option<Word>;
        /// database to copy at creation; template0 if an encoding or locale is set, and otherwise template1
        template: Option<PostgresName>;
        /// session defaults in the database, such as `{ search_path = "app, public" }`
        parameters: BTreeMap<String, Scalar>;
        /// maximum number of concurrent connections; unlimited by default
        connection_limit: Option<ConnectionLimit>;
        /// PostgreSQL instance: the Patroni cluster, or the instance of `[timescaledb]`
        instance: PostgresInstance = PostgresInstance::Cluster;
        /// allow `import backup` to delete the data, as in a staging cluster
        replaceable: bool = false;
        /// masking rules of `import backup` and `branch create --mask` by column, such as `{ "customers.email" = "email" }`
        mask: BTreeMap<String, MaskRule>;
    }
}

table! {
    /// `[[postgres.schema]]`
    PostgresSchema {
        /// name of the schema
        name: PostgresName;
        /// declared database that contains the schema
        database: PostgresName;
        /// owner of the schema: a declared user or postgres; defaults to the owner of the database
        owner: Option<PostgresName>;
        /// PostgreSQL instance: the Patroni cluster, or the instance of `[timescaledb]`
        instance: PostgresInstance = PostgresInstance::Cluster;
    }
}

table! {
    /// `[[postgres.grant]]`: the complete set of a user's privileges on one object.
    PostgresGrant {
        /// role that receives the privileges
        user: PostgresName;
        /// database of the grant; also its target if `schema` is not set
        database: PostgresName;
        /// schema that is the target, or that contains the target objects
        schema: Option<PostgresName>;
        /// target of the grant: the schema itself, or all its tables or sequences, including future ones
        on: Option<GrantOn>;
        /// privileges to grant
        privileges: Vec<Privilege>;
        /// PostgreSQL instance: the Patroni cluster, or the instance of `[timescaledb]`
        instance: PostgresInstance = PostgresInstance::Cluster;
    }
}

table! {
    /// `[[postgres.hba]]`: a `pg_hba.conf` rule, placed before the default rules.
    PostgresHba {
        /// connection type: "hostssl" (TLS), "local" (Unix socket), "host" (TLS optional) or "hostnossl"
        r#type: HbaType = HbaType::Hostssl;
        /// a declared database, "all", "postgres" or "replication"
        database: Text;
        /// a declared user, "all", or "+role" for its members
        user: Text;
        /// client network that the rule matches
        address: Option<Cidr>;
        /// authentication method
        method: Word = "scram-sha-256".into();
        /// PostgreSQL instance: the Patroni cluster, or the instance of `[timescaledb]`
        instance: PostgresInstance = PostgresInstance::Cluster;
    }
}

table! {
    /// `[[postgres.slot]]`: a replication slot. It retains changes until a consumer has
    /// read them, even if the primary changes.
    PostgresSlot {
        /// name of the replication slot
        name: PostgresName;
        /// "logical" for subscriptions and change data capture, "physical" for a standby or `pg_receivewal`
        r#type: SlotType = SlotType::Logical;
        /// database whose changes the slot decodes; required for a logical slot
        database: Option<PostgresName>;
        /// output plugin of a logical slot; use "pgoutput" for publications
        plugin: Word = "pgoutput".into();
    }
}

impl PostgresUser {
    /// Returns the login that acts as this user while its password is rotated.
    pub(crate) fn rotation_login(&self) -> Option<String> {
        let is_gradual = self.gradual_rotation == Some(true) && self.instance == PostgresInstance::Cluster;
        (is_gradual && self.password.is_some()).then(|| format!("{}_rotation", self.name))
    }
}

impl PostgresGrant {
    /// Returns the owner of the grant's schema, if `schemas` declares that schema with an owner.
    pub fn schema_owner<'a>(&self, schemas: &'a [PostgresSchema]) -> Option<&'a PostgresName> {
        let key = (self.instance, &self.database, self.schema.as_ref()?);
        schemas.iter().find(|schema| (schema.instance, &schema.database, &schema.name) == key)?.owner.as_ref()
    }

    pub fn target(&self) -> GrantOn {
        self.on.unwrap_or(if self.schema.is_some() { GrantOn::Schema } else { GrantOn::Database })
    }

    /// Returns the granted privileges without duplicates, with `ALL` expanded.
    pub fn expanded_privileges(&self) -> Vec<&'static str> {
        let all = self.privileges.contains(&Privilege::All);
        let granted = || self.privileges.iter().map(|privilege| privilege.as_str());
        let applicable = self.target().privileges().iter().copied();
        applicable.filter(|name| all || granted().any(|privilege| privilege == *name)).collect()
    }
}

impl GrantOn {
    /// Returns the privileges that apply to this kind of object, except version-specific ones.
    pub fn privileges(self) -> &'static [&'static str] {
        match self {
            Self::Database => &["CONNECT", "CREATE", "TEMPORARY"],
            Self::Schema => &["CREATE", "USAGE"],
            Self::Tables => &["DELETE", "INSERT", "REFERENCES", "SELECT", "TRIGGER", "TRUNCATE", "UPDATE"],
            Self::Sequences => &["SELECT", "UPDATE", "USAGE"],
        }
    }
}

impl PostgresHba {
    /// Formats the rule as a line of `pg_hba.conf`.
    pub fn line(&self) -> String {
        let Self { r#type, database, user, address, method, instance: _ } = self;
        let address = address.map_or_default(|address| format!("{address} "));
        let database = token(database);
        let user = user.strip_prefix('+').map_or_else(|| token(user), |role| format!("+{}", token(role)));
        format!("{type} {database} {user} {address}{method}")
    }
}

/// Returns the default secret name for a user's password.
pub(crate) fn default_password_name(user: &PostgresUser) -> SecretName {
    let name = slug(&user.name).to_lowercase().replace('$', "-");
    let instance =
        if user.instance == PostgresInstance::Cluster { "postgres" } else { user.instance.as_str() };
    format!("secret://{instance}-{name}").as_str().into()
}
