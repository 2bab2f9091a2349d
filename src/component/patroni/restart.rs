//! The `patroni_restart` resource kind, which restarts PostgreSQL on one host if it has a pending
//! restart. The restart always goes through Patroni's API instead of systemd.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::base::shell::quote;
use crate::component::patroni::rest::{PATRONI_API, PatroniClient};
use crate::component::patroni::synchronous::AWAIT_COPIES;
use crate::facts::services::patroni::PatroniEndpoint;
use crate::facts::services::postgres::PostgresServer;
use crate::facts::{Fact, Facts, Needs, View};
use crate::playbook::resource::change::{ActualState, Change, Fields, fields};
use crate::playbook::resource::package_update::update_restart_reason;
use crate::playbook::resource::{PendingAction, RestartReason, ServiceAction};
use crate::playbook::resource::{
    Removable, RemovalPolicy, ResolveError, Resolver, ResourceKind, Script, Unit,
};
use crate::secrets::secret::Secret;

/// The timeout for a restart. The shutdown checkpoint can take minutes on slow disks.
const RESTART_SECONDS: u32 = 500;
/// The timeout for Patroni to see PostgreSQL running after the shutdown.
const START_SECONDS: u32 = 20;
/// The timeout for WAL replay. A standby replays everything since its last restartpoint, up to
/// `max_wal_size`.
const REPLAY_SECONDS: u32 = 300;
/// The seconds to wait before restarting a stopped server, because Patroni itself tries to start it
/// in every loop.
const REVIVE_SECONDS: u32 = 10;
/// The timeout for a switchover request. Patroni itself gives up after 20 s.
const SWITCHOVER_SECONDS: u32 = 60;
/// The pause after a switchover request. Patroni responds before the promotion, and a health check in that time
/// would compete with it for the CPUs and prolong the write downtime.
const PROMOTION_SECONDS: u32 = 2;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PatroniRestart {
    #[serde(default)]
    pub name: String,
    /// The URL of the local REST API, such as `https://127.0.0.1:8008`.
    pub url: String,
    pub ca: String,
    /// The path of the client certificate and key, without the extension.
    pub identity: String,
    pub data: String,
    /// The packages whose update requires a restart of PostgreSQL.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub packages: Vec<String>,
    /// The server to query for the options with which it was started.
    #[serde(default)]
    pub server: Option<PostgresServer>,
    #[serde(skip)]
    pub passwords: Vec<Secret>,
}

impl PatroniRestart {
    fn rest(&self) -> PatroniClient<'_> {
        PatroniClient { url: &self.url, ca: &self.ca, identity: &self.identity, passwords: &self.passwords }
    }

    /// Returns the restart command. On failure it prints Patroni's response and the end of
    /// PostgreSQL's log.
    fn restart_command(&self, body: &Value) -> String {
        let send = self.rest().request_command("POST", "/restart", &body.to_string(), RESTART_SECONDS);
        let (ca, url, data) = (quote(&self.ca), quote(&self.url), quote(&self.data));
        let replay_check = self.server.as_ref().map_or_else(String::new, |server| {
            let ready = quote(&server.psql.replace("psql", "pg_isready"));
            format!(" && ! patroni_replays {REPLAY_SECONDS} {ready} {} {ca} {url}", quote(&server.port))
        });
        format!(
            "since=$(date +%s)\nif ! {{ {send}; }}{replay_check}; then\n\
             echo; patroni_last_words \"$since\" {ca} {url} {data}; exit 1; fi"
        )
    }
}

/// The name of the field that describes the server's command line.
const COMMAND_LINE_FIELD: &str = "command line";
const STARTED_BY_PATRONI: &str = "as Patroni starts it";
/// The settings that Patroni always passes on the command line (its `CMDLINE_OPTIONS`).
const PATRONI_OPTIONS: [&str; 14] = [
    "cluster_name",
    "hot_standby",
    "listen_addresses",
    "max_connections",
    "max_locks_per_transaction",
    "max_prepared_transactions",
    "max_replication_slots",
    "max_wal_senders",
    "max_worker_processes",
    "port",
    "track_commit_timestamp",
    "wal_keep_size",
    "wal_level",
    "wal_log_hints",
];

/// Returns the command-line settings that Patroni never passes, which indicate a manual start.
fn manual_start_options(server: Option<&PostgresServer>, host: &Facts) -> Option<String> {
    let live = host.services.server(server?)?.runtime_config.as_ref()?.present()?;
    let given = live.settings.iter().filter(|(name, setting)| {
        setting.source == "command line" && !PATRONI_OPTIONS.contains(&name.as_str())
    });
    let given: Vec<String> = given.map(|(name, setting)| format!("{name}={}", setting.value)).collect();
    (!given.is_empty()).then(|| given.join(", "))
}

/// Returns the postmaster's start time in Unix seconds, parsed from a value such as `2026-11-21
/// 15:58:46.083219+00:00`.
fn postmaster_start_time(member: &Value) -> Option<u64> {
    let time: jiff::Timestamp = member["postmaster_start_time"].as_str()?.parse().ok()?;
    u64::try_from(time.as_second()).ok()
}

impl ResourceKind for PatroniRestart {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn set_step_name(&mut self, step: &str) {
        step.clone_into(&mut self.name);
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.ca, &self.data]
    }

    fn add_needs(&self, needs: &mut Needs) {
        let endpoint =
            PatroniEndpoint { url: self.url.clone(), ca: self.ca.clone(), data: self.data.clone() };
        needs.services.patroni = Some(endpoint);
        needs.packages.extend(self.packages.iter().cloned());
        if let Some(server) = &self.server {
            needs.services.postgres(server).runtime_config.get_or_insert_default();
        }
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([(Unit::CONFIGURATION, "current"), (COMMAND_LINE_FIELD, STARTED_BY_PATRONI)]))
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        let member = match &host.services.patroni {
            None => return ActualState::Unreadable("Patroni was not probed".to_owned()),
            Some(Fact::Unreadable(error)) => return ActualState::Unreadable(error.clone()),
            Some(Fact::Absent) => None,
            Some(Fact::Present(fact)) => fact.member.as_ref(),
        };
        // A stopped server needs no restart, because it loads its settings when it starts.
        let is_pending = member.is_some_and(|member| member["pending_restart"] == true);
        // The packages of another major version are installed before an upgrade, and a restart does not load them.
        let running = host.services.patroni.as_ref().and_then(|fact| fact.present()?.major_version());
        let version_of = |package: &String| package.strip_prefix("postgresql-")?.parse::<u32>().ok();
        let is_other_version =
            running.zip(self.packages.iter().find_map(version_of)).is_some_and(|(a, b)| a != b);
        let loaded = if is_other_version { &[] } else { &self.packages[..] };
        let overdue = update_restart_reason(loaded, member.and_then(postmaster_start_time), host);
        let manual_options = manual_start_options(self.server.as_ref(), host);
        let reason = manual_options.as_deref().map(RestartReason::StartOptions).or(overdue);
        let pending = (is_pending || reason.is_some()).then(|| ServiceAction::Restart.to_field(reason));
        ActualState::Fields(fields([
            (Unit::CONFIGURATION, pending.as_deref().unwrap_or("current")),
            (COMMAND_LINE_FIELD, manual_options.as_deref().unwrap_or(STARTED_BY_PATRONI)),
        ]))
    }

    /// Returns the restart script. A restart for changed settings happens only if it is still
    /// pending, because someone else may have restarted the server. Other restarts are
    /// unconditional, because Patroni is unaware of package updates.
    fn apply_script(&self, change: &Change) -> Script {
        let is_unconditional =
            PendingAction::among(change.fields()).is_some_and(|pending| pending.reason.is_some());
        let mut body = json!({ "timeout": START_SECONDS });
        if !is_unconditional {
            body["restart_pending"] = json!(true);
        }
        // If the primary lowered a limit such as `max_connections`, a standby that has not received
        // the new value yet needs another restart.
        let (ca, url) = (quote(&self.ca), quote(&self.url));
        let retry = format!(
            "for _ in 1 2 3; do\npatroni_owes {ca} {url} || break\nsleep 2\n{}\ndone",
            self.restart_command(&body)
        );
        Script::new(format!("{PATRONI_API}\n{AWAIT_COPIES}\n{}\n{retry}", self.restart_command(&body)))
    }

    fn leader_transfer_script(&self, from: &str, to: &str) -> Option<Script> {
        let body = json!({ "leader": from, "candidate": to }).to_string();
        let request = self.rest().request_command("POST", "/switchover", &body, SWITCHOVER_SECONDS);
        let script = format!("{{ {request}; }} && sleep {PROMOTION_SECONDS}");
        (!self.passwords.is_empty()).then(|| Script::new(script))
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        self.passwords =
            resolver.secrets().map_or_default(|secrets| secrets.current_and_previous("patroni.rest"));
        Ok(())
    }

    fn creates_member(&self) -> bool {
        false
    }

    fn packages(&self) -> &[String] {
        &self.packages
    }

    /// Matches extension packages, whose names contain that of the server's package.
    fn may_load_package(&self, package: &str) -> bool {
        self.packages.iter().any(|server| package.contains(server))
    }

    fn is_disrupted_by(&self, _change: &Change) -> bool {
        true
    }

    fn recovery_script(&self) -> Option<Script> {
        let (ca, url) = (quote(&self.ca), quote(&self.url));
        let restart = self.restart_command(&json!({ "timeout": START_SECONDS }));
        Some(Script::new(format!(
            "{PATRONI_API}\nif patroni_runs {REVIVE_SECONDS} {ca} {url}; then\n\
             patroni_owes {ca} {url} || exit 0; fi\n{restart}"
        )))
    }
}

impl Removable for PatroniRestart {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::Never
    }
}
