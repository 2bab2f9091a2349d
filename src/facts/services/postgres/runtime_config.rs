//! The effective configuration of a PostgreSQL server, and the query that reads it: settings with
//! their sources, configuration file lines, and access rules.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

use crate::base::sql::literals;

/// The effective configuration that a server reports.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct RuntimeConfig {
    /// The settings by lower-case name. A setting is included if it was requested, is not at its
    /// default, or has a pending restart.
    pub settings: BTreeMap<String, SettingFact>,
    /// Every line that sets a parameter, according to the current contents of the configuration
    /// files.
    #[serde(deserialize_with = "with_a_file")]
    pub lines: Vec<SettingLine>,
    /// The rules in the current `pg_hba.conf`, in order.
    pub access: Vec<AccessRule>,
    /// Whether `pg_hba.conf` was modified or replaced after the server last loaded it. The inode
    /// change time counts too, because a restored file keeps its old modification time.
    pub access_unread: bool,
}

/// One row of `pg_settings`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct SettingFact {
    /// The value, such as `524288`, measured in `unit` if there is one.
    pub value: String,
    /// The unit, such as `8kB`, `MB` or `ms`.
    pub unit: Option<String>,
    /// The type: `bool`, `integer`, `real`, `enum` or `string`.
    pub kind: String,
    /// When the setting can change. `postmaster` means only at server start.
    pub context: String,
    /// The source of the value, such as `default`, `configuration file` or `command line`. It is
    /// `client` if the probe's own session sets it.
    #[serde(default = "at_default")]
    pub source: String,
    pub file: Option<String>,
    pub line: Option<u64>,
    /// The built-in default, measured in `unit`, or `None` if the setting is at its default.
    pub boot: Option<String>,
    #[serde(default)]
    pub pending_restart: bool,
}

fn at_default() -> String {
    "default".to_owned()
}

/// One line of a configuration file, from `pg_file_settings`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct SettingLine {
    pub file: String,
    pub line: u64,
    /// The setting's name in lower case, or `None` if the line cannot be parsed.
    pub name: Option<String>,
    pub value: Option<String>,
    /// Whether the line is valid and no later line overrides it.
    pub applied: bool,
    pub error: Option<String>,
}

/// One rule in `pg_hba.conf`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct AccessRule {
    pub file: String,
    pub line: u64,
    /// The text of the rule, with whitespace collapsed to single spaces.
    #[serde(deserialize_with = "one_space")]
    pub rule: String,
    pub error: Option<String>,
}

/// Deserializes only the rows that have a file. A removed setting with a pending restart appears as
/// a row without a file.
fn with_a_file<'de, D: Deserializer<'de>>(rows: D) -> Result<Vec<SettingLine>, D::Error> {
    let rows = Vec::<serde_json::Value>::deserialize(rows)?.into_iter();
    let lines = rows.filter(|row| !row["file"].is_null()).map(SettingLine::deserialize);
    lines.collect::<Result<_, _>>().map_err(D::Error::custom)
}

fn one_space<'de, D: Deserializer<'de>>(value: D) -> Result<String, D::Error> {
    let text = Option::<String>::deserialize(value)?.unwrap_or_default();
    Ok(text.split_whitespace().collect::<Vec<_>>().join(" "))
}

/// The settings whose values may contain a password. The query reports only that they are set.
const SECRET_SETTINGS: [&str; 2] = ["primary_conninfo", "ssl_passphrase_command"];

/// The wildcard that requests every setting.
pub const ALL_SETTINGS: &str = "*";

/// The query for roles that can exceed their grants: as a superuser, through replication, by
/// bypassing row security, or through the server's operating system account.
pub(super) const ELEVATED_PRIVILEGES_QUERY: &str = "SELECT jsonb_build_object('powers', \
    coalesce(jsonb_object_agg(p.name, p.powers), '{}')) FROM (SELECT r.rolname::text AS name, array_remove(ARRAY[\
    CASE WHEN r.rolsuper THEN 'SUPERUSER' END, CASE WHEN r.rolreplication THEN 'REPLICATION' END, \
    CASE WHEN r.rolbypassrls THEN 'BYPASSRLS' END], NULL) || ARRAY(SELECT 'member of ' || g.rolname FROM pg_roles g \
    WHERE g.rolname IN ('pg_execute_server_program', 'pg_write_server_files', 'pg_read_server_files') \
    AND NOT r.rolsuper AND pg_has_role(r.oid, g.oid, 'MEMBER')) || ARRAY(SELECT 'member of ' || g.rolname \
    FROM pg_roles g WHERE g.rolsuper AND NOT r.rolsuper AND pg_has_role(r.oid, g.oid, 'MEMBER')) AS powers \
    FROM pg_roles r WHERE r.rolname !~ '^pg_') p WHERE cardinality(p.powers) > 0;\n";

/// Returns the query for the effective configuration, which works on standbys too.
///
/// It is a single statement, so its result is either complete or missing, and its failure does not
/// stop the other queries. It uses `to_jsonb` because `pg_hba_file_rules` has no `file_name` column
/// before PostgreSQL 16.
pub(super) fn runtime_config_query(names: &BTreeSet<String>) -> String {
    let name_filter = if names.contains(ALL_SETTINGS) {
        " OR true".to_owned()
    } else if names.is_empty() {
        String::new()
    } else {
        let names: Vec<String> = names.iter().map(|name| name.to_lowercase()).collect();
        format!(" OR lower(s.name) IN ({})", literals(names.iter().map(String::as_str)))
    };
    let [setting, line] = ["s", "f"].map(|view| {
        format!(
            "CASE WHEN lower({view}.name) IN ({}) THEN 'hidden' ELSE {view}.setting END",
            literals(SECRET_SETTINGS)
        )
    });
    format!(
        "\\set ON_ERROR_STOP 0\nSELECT jsonb_build_object('in_force', jsonb_build_object('settings', (SELECT \
         jsonb_object_agg(lower(s.name), jsonb_strip_nulls(jsonb_build_object('value', {setting}, 'unit', s.unit, 'kind', s.vartype, \
         'context', s.context, 'source', nullif(s.source, 'default'), 'file', s.sourcefile, 'line', s.sourceline, \
         'boot', CASE WHEN s.source <> 'default' THEN s.boot_val END, \
         'pending_restart', nullif(s.pending_restart, false)))) FROM pg_settings s WHERE s.source NOT IN ('default', 'override') \
         OR s.pending_restart{name_filter}), \
         'lines', (SELECT coalesce(jsonb_agg(jsonb_build_object('file', f.sourcefile, 'line', f.sourceline, \
         'name', lower(f.name), 'value', {line}, 'applied', f.applied, 'error', f.error) ORDER BY f.seqno), '[]') \
         FROM pg_file_settings f), \
         'access', (SELECT coalesce(jsonb_agg(jsonb_build_object('file', a.path, 'line', a.line_number, \
         'rule', (string_to_array(pg_read_file(a.path), E'\\n'))[a.line_number], 'error', a.error) ORDER BY a.nth), '[]') \
         FROM (SELECT row_number() OVER () AS nth, h.line_number, h.error, \
         coalesce(to_jsonb(h)->>'file_name', current_setting('hba_file')) AS path FROM pg_hba_file_rules h) a), \
         'access_unread', (SELECT greatest(s.modification, s.change) > pg_conf_load_time() FROM pg_stat_file(current_setting('hba_file')) s)));\n\
         \\set ON_ERROR_STOP 1\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::services::postgres::{PostgresFacts, ServerRole};
    use crate::facts::services::probes::ServiceFacts;
    use crate::facts::{Fact, Facts, View};

    #[test]
    fn requested_names_match_case_insensitively() {
        let text = runtime_config_query(&["Work_Mem".to_owned(), "o'Neil".to_owned()].into());
        assert!(text.contains("OR lower(s.name) IN ('work_mem', 'o''neil')"), "{text}");
        assert_eq!(text.lines().count(), 3, "\\n of a string stays two characters: {text}");
        assert!(!runtime_config_query(&BTreeSet::new()).contains("OR lower(s.name) IN"));
        assert!(text.contains("IN ('primary_conninfo', 'ssl_passphrase_command') THEN 'hidden'"), "{text}");
    }

    #[test]
    fn the_view_has_the_configuration_of_every_host_that_reported_it() {
        let server = |config| PostgresFacts {
            server_role: Fact::Present(ServerRole::Standby),
            roles: BTreeMap::new(),
            databases: BTreeMap::new(),
            extensions: BTreeMap::new(),
            schemas: BTreeMap::new(),
            session_defaults: BTreeMap::new(),
            grants: BTreeMap::new(),
            ownership: BTreeMap::new(),
            runtime_config: Some(config),
            elevated_privileges: None,
        };
        let host_facts = |config| Facts {
            services: ServiceFacts {
                postgres: [("5432".to_owned(), server(config))].into(),
                ..ServiceFacts::default()
            },
            ..Facts::default()
        };
        let expected = RuntimeConfig { access_unread: true, ..RuntimeConfig::default() };
        let hosts = [
            ("n1", host_facts(Fact::Present(expected.clone()))),
            ("n2", host_facts(Fact::Unreadable("time".to_owned()))),
        ];
        let hosts = hosts.map(|(name, facts)| (name.to_owned(), facts)).into();
        let view = View::from_facts(&hosts, Vec::new(), 0);
        assert_eq!(
            (view.services.patroni_runtime_config("n1"), view.services.patroni_runtime_config("n2")),
            (Some(&expected), None)
        );
    }
}
