//! The state of a standalone server, and the checks and scripts that adopt it.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::Deserialize;
use serde_json::Value;

use super::SERVER_FUNCTIONS;
use crate::base::printed_command::HACLUSTER;
use crate::base::shell::quote;
use crate::connection::unlocked_hosts::UnlockedHosts;
use crate::inventory::product::postgres::existing::is_configurable;
use crate::project::cluster::Cluster;
use crate::report::error::{Failure, Reason};
use crate::secrets::scram;
use crate::secrets::secret::Secret;

const PROBE_TIMEOUT: Duration = Duration::from_mins(2);
/// Allows for a checkpoint, a shutdown, Patroni's start and a rollback.
const TAKE_OVER_TIMEOUT: Duration = Duration::from_mins(20);

/// The result of `server.sql` on the host that runs the server.
#[derive(Default, Deserialize)]
pub(crate) struct StandaloneServer {
    #[serde(skip)]
    pub host: String,
    #[serde(skip)]
    extensions: BTreeSet<String>,
    version: u32,
    port: u16,
    data: String,
    config_file: String,
    /// Whether the server is a standby or has one.
    is_replicating: bool,
    slots: Vec<String>,
    md5_users: Vec<String>,
    superuser_verifier: Option<String>,
    tablespaces: Vec<String>,
    locales: Vec<String>,
    /// The names of the settings that configuration files change.
    settings: Vec<String>,
}

impl StandaloneServer {
    /// Returns the standalone server on the cluster's members, if there is one.
    pub(crate) async fn find(hosts: &UnlockedHosts, cluster: &Cluster) -> Result<Option<Self>, Failure> {
        let (port, sql) = (cluster.inventory.postgres.port, quote(include_str!("server.sql")));
        let script =
            format!("{SERVER_FUNCTIONS}find_server {port} || exit 0\nquery {sql} && list_extensions");
        let mut found: Option<Self> = None;
        for host in cluster.names_with_role("patroni") {
            let output = hosts.run_checked(host, &script, PROBE_TIMEOUT).await?;
            let Some((state, extensions)) = output.split_once('\n') else { continue };
            if let Some(first) = found {
                let message = format!("both {} and {host} run PostgreSQL: nothing was changed", first.host);
                return Err(Failure::new(Reason::Unsafe, message).hint(
                    "only one server can be adopted; stop the other, and move its data directory away",
                ));
            }
            let server: Self = serde_json::from_str(state).map_err(|error| {
                Failure::new(Reason::Host, format!("cannot inspect PostgreSQL on {host}: {error}"))
            })?;
            let extensions = extensions.lines().map(str::to_owned).collect();
            found = Some(Self { host: host.to_owned(), extensions, ..server });
        }
        Ok(found)
    }

    /// Fails if the inventory does not describe this server, or if the adoption would lock out a client.
    pub(crate) fn check(&self, cluster: &Cluster, superuser_password: &Secret) -> Result<(), Failure> {
        let mut fixes = self.inventory_fixes(&cluster.inventory.context()["postgres"]);
        if cluster.hosts.iter().any(|host| host.name == self.host && host.failover_priority == 0) {
            fixes.push(format!(
                "give {} a failover_priority above 0, because it becomes the primary",
                self.host
            ));
        }
        fixes.extend(self.server_fixes(superuser_password));
        self.refuse_unless_empty(fixes, "nothing was changed")
    }

    fn inventory_fixes(&self, postgres: &Value) -> Vec<String> {
        let actual: [(&str, Value); 3] = [
            ("version", self.version.into()),
            ("port", self.port.into()),
            ("data", self.data.as_str().into()),
        ];
        let differing = actual.iter().filter(|(key, value)| postgres[key] != *value);
        let mut fixes: Vec<String> =
            differing.map(|(key, value)| format!("set {key} = {value} in [postgres]")).collect();
        let is_declared =
            |name: &str| postgres["slot"].as_array().into_iter().flatten().any(|slot| slot["name"] == name);
        fixes.extend(self.slots.iter().filter(|name| !is_declared(name)).map(|name| {
            format!(
                "Patroni would drop the replication slot {name}: declare it in [[postgres.slot]], or drop it"
            )
        }));
        if postgres["synchronous_mode_strict"] == true {
            fixes.push(
                "turn synchronous_mode_strict off until the replicas exist, or commits would block"
                    .to_owned(),
            );
        }
        fixes
    }

    fn server_fixes(&self, superuser_password: &Secret) -> Vec<String> {
        let mut fixes = Vec::new();
        if self.is_replicating {
            fixes.push("the server takes part in streaming replication: adopt the primary, and stop its standbys first".to_owned());
        }
        if !self.md5_users.is_empty() {
            fixes.push(format!(
                "MD5 passwords would stop working: set the password of {} again, with password_encryption = 'scram-sha-256'",
                self.md5_users.join(", ")
            ));
        }
        let verifier = self.superuser_verifier.as_deref().map(Secret::new);
        if verifier.is_some_and(|verifier| !scram::matches_password(&verifier, superuser_password)) {
            fixes.push(
                format!("the user postgres has a password: store it with `{HACLUSTER} secrets set postgres.superuser`, \
                 or remove it with ALTER ROLE postgres PASSWORD NULL"),
            );
        }
        fixes
    }

    /// Fails unless every other member can run a copy of the server. Their packages must be installed first.
    pub(crate) async fn check_replicas(
        &self,
        hosts: &UnlockedHosts,
        cluster: &Cluster,
    ) -> Result<(), Failure> {
        let (script, mut fixes) = (self.replica_check_script(), Vec::new());
        for host in cluster.names_with_role("patroni").into_iter().filter(|host| *host != self.host) {
            let output = hosts.run_checked(host, &script, PROBE_TIMEOUT).await?;
            fixes.extend(output.lines().map(|fix| format!("{host}: {fix}")));
        }
        self.refuse_unless_empty(fixes, "the server is still running unchanged")
    }

    /// Returns a script that prints one line for each requirement that its host does not meet.
    fn replica_check_script(&self) -> String {
        let require = |test: String, fix: String| format!("{test} || printf '%s\\n' {}\n", quote(&fix));
        let is_empty = |path: &str| format!("[ -z \"$(ls -A {} 2>/dev/null)\" ]", quote(path));
        let mut script =
            require(is_empty(&self.data), format!("move {} away, because it is not empty", self.data));
        for locale in &self.locales {
            let test = format!("[ -z \"$(env LC_ALL={} locale 2>&1 >/dev/null)\" ]", quote(locale));
            script += &require(test, format!("generate the locale {locale} with `dpkg-reconfigure locales`"));
        }
        for name in &self.extensions {
            let file = format!("/usr/share/postgresql/{}/extension/{name}.control", self.version);
            let fix =
                format!("the extension {name} is missing: add it to `extensions` in [[postgres.database]]");
            script += &require(format!("[ -e {} ]", quote(&file)), fix);
        }
        for path in &self.tablespaces {
            let test = format!("[ \"$(stat -c %U {} 2>&1)\" = postgres ] && {}", quote(path), is_empty(path));
            script +=
                &require(test, format!("create the empty tablespace directory {path}, owned by postgres"));
        }
        script
    }

    fn refuse_unless_empty(&self, fixes: Vec<String>, state: &str) -> Result<(), Failure> {
        if fixes.is_empty() {
            return Ok(());
        }
        let message = format!("cannot adopt PostgreSQL on {}: {state}", self.host);
        Err(fixes.into_iter().fold(Failure::new(Reason::Unsafe, message), Failure::hint))
    }

    /// Returns the text that precedes the confirmation. `parameters` are the settings that Patroni will use.
    pub(crate) fn describe_adoption(&self, parameters: &Value) -> String {
        let Self { host, version, data, config_file, .. } = self;
        let mut text = format!(
            "{host} runs PostgreSQL {version} without Patroni. Its data stays in {data}.\n\
             PostgreSQL will restart once under Patroni, which closes all connections. The other members then copy it.\n\
             The inventory replaces {config_file} and pg_hba.conf, and the server will listen on all IPv4 addresses.\n"
        );
        let is_declared = |name: &str| {
            parameters.as_object().into_iter().flatten().any(|(key, _)| key.eq_ignore_ascii_case(name))
        };
        let settings = self.settings.iter().map(String::as_str);
        let lost: Vec<&str> = settings.filter(|name| is_configurable(name) && !is_declared(name)).collect();
        if !lost.is_empty() {
            text += &format!(
                "These settings are not in the inventory, and will be reset: {}.\n",
                lost.join(", ")
            );
        }
        if self.settings.iter().any(|name| name == "archive_mode") {
            text += "The server's own WAL archiving will stop. Use [backup] instead.\n";
        }
        text
    }

    /// Restarts the server under Patroni. A transient unit does the work, so that a lost SSH connection cannot
    /// leave PostgreSQL stopped.
    pub(crate) async fn take_over(&self, hosts: &UnlockedHosts) -> Result<(), Failure> {
        let script = format!(
            "{SERVER_FUNCTIONS}{}find_server {} && take_over",
            include_str!("take_over.sh"),
            self.port
        );
        let unit = format!(
            "printf %s {} | systemd-run -q --wait --pipe --collect --unit=hacluster-adopt sh",
            quote(&script)
        );
        hosts.run_checked(&self.host, &unit, TAKE_OVER_TIMEOUT).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn server() -> StandaloneServer {
        StandaloneServer { version: 17, port: 5432, data: "/no/data".into(), ..StandaloneServer::default() }
    }

    #[test]
    fn the_inventory_must_describe_the_server() {
        let server = StandaloneServer { slots: vec!["cdc".into()], ..server() };
        let matching =
            json!({ "version": 17, "port": 5432, "data": "/no/data", "slot": [{ "name": "cdc" }] });
        assert_eq!(server.inventory_fixes(&matching), [""; 0]);
        let other = json!({ "version": 18, "port": 5432, "data": "/other" });
        insta::assert_snapshot!(server.inventory_fixes(&other).join("\n"), @r#"
        set version = 17 in [postgres]
        set data = "/no/data" in [postgres]
        Patroni would drop the replication slot cdc: declare it in [[postgres.slot]], or drop it
        "#);
    }

    #[test]
    fn an_unknown_superuser_password_is_not_replaced() {
        let verifier = scram::reproducible_verifier("known", "cluster", "postgres").expose().to_owned();
        let server = StandaloneServer { superuser_verifier: Some(verifier), ..server() };
        assert_eq!(
            ["known", "generated"].map(|password| server.server_fixes(&Secret::new(password)).len()),
            [0, 1]
        );
    }

    #[test]
    fn a_replica_reports_each_missing_requirement() {
        let server = StandaloneServer {
            locales: vec!["C".into(), "xx_XX.UTF-8".into()],
            extensions: ["it's".to_owned()].into(),
            tablespaces: vec!["/no/space".into()],
            ..server()
        };
        let output =
            std::process::Command::new("sh").args(["-c", &server.replica_check_script()]).output().unwrap();
        insta::assert_snapshot!(String::from_utf8_lossy(&output.stdout), @"
        generate the locale xx_XX.UTF-8 with `dpkg-reconfigure locales`
        the extension it's is missing: add it to `extensions` in [[postgres.database]]
        create the empty tablespace directory /no/space, owned by postgres
        ");
    }
}
