//! The inventory tables for `PostgreSQL` users, databases, grants, `pg_hba` rules and replication slots.

use crate::inventory::table::table;
use crate::inventory::value::address::Cidr;
use crate::inventory::value::choice::choice;
use crate::inventory::value::text::{PostgresName, SecretName, Word};

choice! {
    /// The `PostgreSQL` instance that an object belongs to.
    PostgresInstance: "\"cluster\" or \"timescaledb\"" { Cluster = "cluster", Timescaledb = "timescaledb" }
    /// The kind of object that a privilege is granted on.
    GrantOn: "\"database\", \"schema\", \"tables\" or \"sequences\"" {
        Database = "database", Schema = "schema", Tables = "tables", Sequences = "sequences",
    }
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
        connection_limit: Option<u32>;
        /// roles that this role is a member of
        member_of: Vec<PostgresName>;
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
        extensions: Vec<PostgresName>;
        /// maximum number of concurrent connections; unlimited by default
        connection_limit: Option<u32>;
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
        database: Word;
        /// a declared user, "all", or "+role" for its members
        user: Word;
        /// client network that the rule matches
        address: Option<Cidr>;
        /// authentication method
        method: Word = "scram-sha-256".into();
        /// PostgreSQL instance: the Patroni cluster, or the instance of `[timescaledb]`
        instance: PostgresInstance = PostgresInstance::Cluster;
    }
}

table! {
    /// `[[postgres.slot]]`: a logical replication slot. It retains a database's changes until a consumer has
    /// read them, even if the primary changes.
    PostgresSlot {
        /// name of the replication slot
        name: PostgresName;
        /// database whose changes the slot decodes
        database: PostgresName;
        /// output plugin; use "pgoutput" for publications
        plugin: Word = "pgoutput".into();
    }
}

impl PostgresGrant {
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
        let address = address.map(|address| format!("{address} ")).unwrap_or_default();
        format!("{type} {database} {user} {address}{method}")
    }
}

/// Returns the default secret name for a user's password.
pub(crate) fn default_password_name(user: &PostgresUser) -> SecretName {
    let name = user.name.to_lowercase().replace('$', "-");
    let instance =
        if user.instance == PostgresInstance::Cluster { "postgres" } else { user.instance.as_str() };
    format!("secret://{instance}-{name}").as_str().into()
}
