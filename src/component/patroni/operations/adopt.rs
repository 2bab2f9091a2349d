//! The scripts that replace an existing Patroni with hacluster's while PostgreSQL keeps running.

use serde::Deserialize;
use serde_json::{Value, json};

use crate::base::node_package;
use crate::base::shell::quote;
use crate::component::postgres::psql::psql_script;
use crate::facts::services::postgres::PostgresServer;
use crate::playbook::resource::Script;

/// Whether the Patroni on a host was set up by hacluster or by someone else.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum PatroniOwner {
    Ours,
    Theirs,
}

/// The state of a host while `hacluster adopt` takes over its existing Patroni.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct AdoptionState {
    pub patroni: Option<PatroniOwner>,
    /// Whether PostgreSQL is the primary, or `None` if it does not respond.
    pub leads: Option<bool>,
    /// The PostgreSQL data directory.
    pub data: String,
    /// Whether PostgreSQL keeps running when Patroni's unit is stopped.
    pub stays: bool,
}

/// Returns a script that calls the named function of `adopt.py`. `params` may contain secrets, so
/// it is passed on standard input instead of the command line.
fn python_call(name: &str, params: &Value) -> String {
    format!("printf %s {} | {}", quote(&params.to_string()), node_package::command("patroni.adopt", [name]))
}

/// Returns a script that prints the host's `AdoptionState` as JSON.
pub(crate) fn probe_script(port: u16) -> String {
    python_call("look", &json!({ "port": port }))
}

/// Returns a script that prints the existing Patroni's superuser password, if that user is
/// `postgres`.
pub(crate) fn password_script() -> String {
    python_call("password", &Value::Null)
}

/// Returns a script that initializes the new etcd with the data's system identifier and the
/// configuration. `dcs` holds Patroni's connection settings, and `config` is the dynamic
/// configuration.
pub(crate) fn seed_script(port: u16, dcs: &Value, config: &Value) -> String {
    python_call("seed", &json!({ "port": port, "dcs": dcs, "config": config }))
}

/// Returns a script that pauses the existing Patroni cluster.
pub(crate) fn pause_script() -> String {
    python_call("pause", &Value::Null)
}

/// Returns a script that stops the existing Patroni and switches the running PostgreSQL to
/// hacluster's certificates.
pub(crate) fn detach_script(port: u16) -> String {
    let tls = json!({
        "ssl": "on", "ssl_ca_file": "/etc/patroni/tls/ca.crt",
        "ssl_cert_file": "/etc/patroni/tls/pg.crt", "ssl_key_file": "/etc/patroni/tls/pg.key",
    });
    python_call("leave", &json!({ "port": port, "tls": tls }))
}

/// Returns a script that creates the roles that Patroni would create at bootstrap. `roles` pairs
/// each name with its SCRAM verifier.
pub(crate) fn create_roles_script(server: &PostgresServer, roles: &[(&str, String)]) -> Script {
    let role = |(name, verifier): &(&str, String)| {
        let attribute = if *name == "replicator" { " REPLICATION" } else { "" };
        format!(
            "SELECT 'CREATE ROLE {name}' WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = '{name}') \\gexec\n\
             ALTER ROLE {name} WITH LOGIN{attribute} PASSWORD '{verifier}';\n"
        )
    };
    // pg_rewind needs these functions to read from the source server.
    let functions = [
        "pg_ls_dir(text, boolean, boolean)",
        "pg_stat_file(text, boolean)",
        "pg_read_binary_file(text)",
        "pg_read_binary_file(text, bigint, bigint, boolean)",
    ];
    let functions =
        functions.map(|name| format!("GRANT EXECUTE ON FUNCTION pg_catalog.{name} TO rewind_user;\n"));
    psql_script(server, "postgres", &roles.iter().map(role).chain(functions).collect::<String>())
}
