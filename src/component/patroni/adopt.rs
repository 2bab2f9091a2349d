//! The scripts that replace an existing Patroni with hacluster's while PostgreSQL keeps running.

use data_encoding::BASE64;
use serde::Deserialize;
use serde_json::{Value, json};

use super::found::RUNNING;
use crate::component::postgres::facts::PostgresServer;
use crate::component::postgres::psql::script;
use crate::resource::Script;

const ADOPT: &str = include_str!("adopt.py");

/// Whether the Patroni on a host was set up by hacluster or by someone else.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Whose {
    Ours,
    Theirs,
}

/// The state of a host during adoption.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Seen {
    pub patroni: Option<Whose>,
    /// Whether PostgreSQL is the primary, or `None` if it does not respond.
    pub leads: Option<bool>,
    /// The PostgreSQL data directory.
    pub data: String,
    /// Whether PostgreSQL keeps running when Patroni's unit is stopped.
    pub stays: bool,
}

/// Returns a script that calls the named function of `adopt.py`. `params` may contain secrets, so
/// it is passed on standard input instead of the command line.
fn step(name: &str, told: &Value) -> String {
    let told = BASE64.encode(told.to_string().as_bytes());
    format!(
        "python3 - <<'ADOPT'\n{RUNNING}{ADOPT}\n\n{name}(json.loads(base64.b64decode(\"{told}\")))\nADOPT"
    )
}

/// Returns a script that prints the host's `AdoptionState` as JSON.
pub(crate) fn look(port: u16) -> String {
    step("look", &json!({ "port": port }))
}

/// Returns a script that prints the existing Patroni's superuser password, if that user is
/// `postgres`.
pub(crate) fn password() -> String {
    step("password", &Value::Null)
}

/// Returns a script that initializes the new etcd with the data's system identifier and a paused
/// configuration. `dcs` holds Patroni's connection settings, and `config` is the dynamic
/// configuration.
pub(crate) fn seed(port: u16, dcs: &Value, config: &Value) -> String {
    step("seed", &json!({ "port": port, "dcs": dcs, "config": config }))
}

/// Returns a script that pauses the existing Patroni cluster.
pub(crate) fn pause() -> String {
    step("pause", &Value::Null)
}

/// Returns a script that stops the existing Patroni and switches the running PostgreSQL to
/// hacluster's certificates.
pub(crate) fn leave(port: u16) -> String {
    let tls = json!({
        "ssl": "on", "ssl_ca_file": "/etc/patroni/tls/ca.crt",
        "ssl_cert_file": "/etc/patroni/tls/pg.crt", "ssl_key_file": "/etc/patroni/tls/pg.key",
    });
    step("leave", &json!({ "port": port, "tls": tls }))
}

/// Returns a script that creates the roles that Patroni would create at bootstrap. `roles` pairs
/// each name with its SCRAM verifier.
pub(crate) fn roles(server: &PostgresServer, roles: &[(&str, String)]) -> Script {
    let role = |(name, verifier): &(&str, String)| {
        let may = if *name == "replicator" { " REPLICATION" } else { "" };
        format!(
            "SELECT 'CREATE ROLE {name}' WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = '{name}') \\gexec\n\
             ALTER ROLE {name} WITH LOGIN{may} PASSWORD '{verifier}';\n"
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
    script(server, "postgres", &roles.iter().map(role).chain(functions).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_is_a_program_with_all_that_it_is_told() {
        let python = |script: &str| {
            let text = script.strip_prefix("python3 - <<'ADOPT'\n").unwrap().strip_suffix("\nADOPT").unwrap();
            let parse = ["-c", "import ast, sys; ast.parse(sys.argv[1])", text];
            std::process::Command::new("python3").args(parse).status().unwrap().success()
        };
        assert!(python(&leave(5432)) && python(&seed(5432, &json!({ "scope": "it's" }), &Value::Null)));
    }
}
