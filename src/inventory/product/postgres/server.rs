//! The settings and packages of a PostgreSQL instance that follow from the inventory alone, and are
//! therefore the same on all of its nodes.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::{Value, json};

use super::Tuning;
use super::extensions::{merge_libraries, packages};
use super::objects::PostgresInstance;
use super::percentage::is_percentage;
use crate::inventory::component::is_enabled;
use crate::inventory::tables::Tables;

pub(crate) const PRELOAD: &str = "shared_preload_libraries";

/// The settings of every tuned server: name, value and reason.
const TUNED: [(&str, &str, &str); 13] = [
    ("checkpoint_timeout", "15min", "fewer checkpoints write fewer full pages to the WAL"),
    ("autovacuum_vacuum_scale_factor", "0.05", "vacuums a table when 5% of its rows are dead"),
    ("autovacuum_vacuum_insert_scale_factor", "0.1", "vacuums a table when it has grown by 10%"),
    ("autovacuum_analyze_scale_factor", "0.05", "analyzes a table when 5% of its rows have changed"),
    ("max_worker_processes", "48", "room for parallel queries and extensions; must be equal on all members"),
    ("log_lock_waits", "on", "logs waits for a lock that exceed deadlock_timeout"),
    ("log_temp_files", "64MB", "logs large sorts and hashes that spill to disk"),
    ("log_autovacuum_min_duration", "10s", "logs slow autovacuum runs"),
    ("log_checkpoints", "on", "shows whether max_wal_size forces checkpoints"),
    ("log_parameter_max_length", "0", "keeps bind parameters out of the log"),
    ("log_line_prefix", "%m [%p] %q%u@%d ", "names the user and the database"),
    ("track_io_timing", "on", "adds I/O times to pg_stat_statements"),
    ("pg_stat_statements.track_utility", "off", "keeps the passwords in ALTER ROLE out of the statistics"),
];
const OLTP: [(&str, &str, &str); 2] = [
    ("log_min_duration_statement", "1s", "logs slow queries"),
    ("jit", "off", "compilation takes longer than short queries do"),
];
const ANALYTICS: [(&str, &str, &str); 2] = [
    ("log_min_duration_statement", "30s", "logs slow queries"),
    ("default_statistics_target", "500", "better estimates for complex queries"),
];
/// The rotation of PostgreSQL's own log files, which it would otherwise keep forever.
const LOG_ROTATION: [(&str, &str, &str); 3] = [
    ("log_filename", "postgresql-%a.log", "one log file for each day of the week"),
    ("log_truncate_on_rotation", "on", "overwrites a log file after a week"),
    ("log_rotation_size", "0", "rotates only by day"),
];

/// The value of a parameter, and how it was derived.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Derived {
    pub(crate) value: String,
    pub(crate) reason: String,
}

/// Derived values by parameter name.
pub(crate) type Parameters = BTreeMap<String, Derived>;

/// Builds an entry of [`Parameters`].
pub(crate) fn derived(
    name: &str,
    value: impl std::fmt::Display,
    reason: impl Into<String>,
) -> (String, Derived) {
    (name.to_owned(), Derived { value: value.to_string(), reason: reason.into() })
}

/// Returns the values without their reasons, as a table for templates.
pub(crate) fn values(parameters: &Parameters) -> Value {
    parameters.iter().map(|(name, derived)| (name.as_str(), derived.value.as_str())).collect()
}

/// A PostgreSQL instance as the inventory configures it.
pub(crate) struct Server<'t> {
    tables: &'t Tables,
    pub(crate) instance: PostgresInstance,
    /// The inventory table of the instance, which is also the role of its nodes.
    pub(crate) table: &'static str,
    pub(crate) major: u32,
    /// The user's parameters, by lower-case name.
    pub(crate) parameters: BTreeMap<String, String>,
}

impl<'t> Server<'t> {
    pub(crate) fn of(tables: &'t Tables, instance: PostgresInstance) -> Self {
        let postgres = &tables.postgres;
        if instance == PostgresInstance::Cluster {
            let parameters =
                postgres.parameters.iter().map(|(name, value)| (name.clone(), value.to_string()));
            return Self {
                tables,
                instance,
                table: "postgres",
                major: *postgres.version,
                parameters: parameters.collect(),
            };
        }
        let major = tables.setting("timescaledb.version").and_then(|major| major.as_u64()?.try_into().ok());
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let own = tables.setting("timescaledb.parameters").and_then(Value::as_object).into_iter().flatten();
        let parameters = own.map(|(name, value)| (name.to_lowercase(), text(value))).collect();
        Self { tables, instance, table: "timescaledb", major: major.unwrap_or(*postgres.version), parameters }
    }

    /// Returns the instances that the inventory enables.
    pub(crate) fn enabled(tables: &'t Tables) -> Vec<Self> {
        let all = [PostgresInstance::Cluster, PostgresInstance::Timescaledb].map(|one| Self::of(tables, one));
        all.into_iter().filter(|server| is_enabled(tables, server.table)).collect()
    }

    /// Returns each declared extension with its database.
    fn extensions(&self) -> impl Iterator<Item = (&'t str, &'t str)> {
        let databases =
            self.tables.postgres.database.iter().filter(|database| database.instance == self.instance);
        databases.flat_map(|database| database.extensions.iter().map(|name| (&**name, &*database.name)))
    }

    /// Returns the databases that declare `extension`.
    pub(crate) fn databases_with(&self, extension: &str) -> Vec<&'t str> {
        self.extensions().filter(|(name, _)| *name == extension).map(|(_, database)| database).collect()
    }

    fn uses(&self, extension: &str) -> bool {
        let postgres = &self.tables.postgres;
        let is_implied = match extension {
            "timescaledb" => postgres.timescaledb || self.instance == PostgresInstance::Timescaledb,
            "pg_stat_statements" => postgres.is_tuned(),
            _ => false,
        };
        is_implied || !self.databases_with(extension).is_empty()
    }

    /// Returns the value of `shared_preload_libraries`.
    pub(crate) fn preload(&self) -> String {
        merge_libraries(self.parameters.get(PRELOAD).map_or("", String::as_str), |name| self.uses(name))
    }

    fn packages(&self) -> BTreeSet<String> {
        let own = &self.tables.postgres.extension_packages;
        let implied = self.uses("timescaledb").then_some("timescaledb");
        let of_extension = |name: &str| match own.get(name) {
            Some(own) => {
                own.iter().map(|package| package.replace("VERSION", &self.major.to_string())).collect()
            }
            None => packages(name, self.major),
        };
        self.extensions().map(|(name, _)| name).chain(implied).flat_map(of_extension).collect()
    }

    /// Returns the parameters that tuning and extensions add, except those that the user sets.
    pub(crate) fn defaults(&self) -> Parameters {
        let tuned =
            self.tuned_defaults().into_iter().map(|(name, value, reason)| derived(name, value, reason));
        tuned
            .chain(self.extension_defaults())
            .filter(|(name, _)| !self.parameters.contains_key(name))
            .collect()
    }

    fn tuned_defaults(&self) -> Vec<(&'static str, &'static str, &'static str)> {
        let mut rows = match self.tables.postgres.tuning {
            Tuning::Off => return Vec::new(),
            Tuning::Oltp => OLTP.to_vec(),
            Tuning::Analytics => ANALYTICS.to_vec(),
        };
        rows.extend(TUNED);
        if self.major >= 15 {
            rows.push(("wal_compression", "lz4", "less WAL to write, replicate and archive"));
        }
        if self.parameters.contains_key("logging_collector") && !self.parameters.contains_key("log_filename")
        {
            rows.extend(LOG_ROTATION);
        }
        rows
    }

    fn extension_defaults(&self) -> Vec<(String, Derived)> {
        let mut rows = Vec::new();
        if let Some(database) = self.databases_with("pg_cron").first() {
            rows.push(derived("cron.database_name", database, "the database that declares pg_cron"));
            // Either parameter shows that the user has set up pg_cron's connections.
            if !["cron.database_name", "cron.host"].iter().any(|name| self.parameters.contains_key(*name)) {
                rows.push(derived("cron.use_background_workers", "on", "jobs run without a password"));
            }
        }
        let partitioned: Vec<String> =
            self.databases_with("pg_partman").into_iter().map(crate::base::sql::identifier).collect();
        if !partitioned.is_empty() {
            rows.push(derived(
                "pg_partman_bgw.dbname",
                partitioned.join(","),
                "the databases that declare pg_partman",
            ));
        }
        rows
    }

    /// Returns the names and values of the user's parameters that are percentages of memory.
    pub(crate) fn percentages(&self) -> impl Iterator<Item = (&String, &String)> {
        self.parameters.iter().filter(|(name, value)| is_percentage(name, value))
    }

    /// Returns the template variable `computed.postgres_server` or `computed.timescaledb_server`.
    pub(crate) fn variables(&self) -> Value {
        let has_statistics = self.databases_with("pg_stat_statements").contains(&"postgres");
        json!({
            "defaults": values(&self.defaults()),
            "preload": self.preload(),
            "percentages": self.percentages().map(|(name, _)| name).collect::<Vec<_>>(),
            "extensions": self.extensions().map(|(name, _)| name).collect::<BTreeSet<_>>(),
            "packages": self.packages(),
            "adds_statistics": self.tables.postgres.is_tuned() && !has_statistics,
        })
    }
}
