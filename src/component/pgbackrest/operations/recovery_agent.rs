//! A session with the recovery agent on one host.
//!
//! The agent runs only while it receives this session's heartbeat. When the session ends for any
//! reason, the agent removes an unfinished recovery, restarts the services that it stopped, and
//! exits.

use std::time::Duration;

use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::task::JoinHandle;

use crate::component::pgbackrest::{Catalog, Instance};
use crate::error::{Failure, Reason};
use crate::exec::{Event, EventSink};
use crate::transport::{Connection, HeldProcess};

const HEARTBEAT: Duration = Duration::from_secs(5);

pub(crate) struct RecoveryAgent {
    pub(crate) host: String,
    /// The agent's process, or `None` once the agent has exited.
    process: Option<HeldProcess>,
    heartbeat: JoinHandle<()>,
}

impl Drop for RecoveryAgent {
    fn drop(&mut self) {
        self.heartbeat.abort();
    }
}

impl RecoveryAgent {
    pub(crate) async fn start(host: &str, link: &Connection, instance: &Instance) -> Result<Self, Failure> {
        let process = link.hold(&instance.session_script()).await;
        let process = process.map_err(|error| Failure::new(Reason::Host, format!("{host}: {error}")))?;
        Ok(Self {
            host: host.to_owned(),
            heartbeat: process.spawn_heartbeat(HEARTBEAT),
            process: Some(process),
        })
    }

    /// Calls a method of the recovery agent's `Restore` class. `fields` is a JSON object with the
    /// method's arguments.
    pub(crate) async fn call<T: DeserializeOwned>(
        &mut self,
        method: &str,
        fields: Value,
    ) -> Result<T, Failure> {
        self.call_with_progress(method, fields, &()).await
    }

    pub(crate) async fn call_with_progress<T: DeserializeOwned>(
        &mut self,
        method: &str,
        mut fields: Value,
        progress: &dyn EventSink,
    ) -> Result<T, Failure> {
        fields["request"] = method.into();
        self.send(&fields);
        while let Some(mut message) = self.receive().await {
            if let Some(what) = message["progress"].as_str() {
                progress.event(Event::Progress { host: self.host.clone(), what: what.to_owned() });
            } else if let Some(error) = message["error"].as_str() {
                return Err(self.failure(error));
            } else if let Some(result) = message.get_mut("result") {
                let unexpected = |error| self.failure(&format!("unexpected response to {method}: {error}"));
                return serde_json::from_value(result.take()).map_err(unexpected);
            }
        }
        Err(self.exit_failure().await)
    }

    /// Reads the repository. Timelines that began after `exact_since` get their exact start time.
    pub(crate) async fn catalog(&mut self, exact_since: Timestamp) -> Result<Catalog, Failure> {
        let report = self.call("catalog", json!({ "exact_since": exact_since.as_second() })).await?;
        Catalog::parse(report).map_err(|cause| self.failure(&cause))
    }

    /// Cancels the current request and waits for the cleanup. Returns the agent's warning, if any.
    pub(crate) async fn end(&mut self) -> Option<String> {
        self.send(&json!({ "request": "end" }));
        loop {
            if let Some(warning) = self.receive().await?.get("ended") {
                return warning.as_str().map(|warning| format!("{}: {warning}", self.host));
            }
        }
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.process.is_none()
    }

    fn send(&mut self, request: &Value) {
        // A send error is ignored, because `receive` detects a lost connection and reports the
        // cause.
        let _ = self.process.as_mut().map(|process| process.send_line(&request.to_string()));
    }

    async fn receive(&mut self) -> Option<Value> {
        let line = self.process.as_mut()?.next_line().await?;
        Some(serde_json::from_str(&line).unwrap_or_default())
    }

    async fn exit_failure(&mut self) -> Failure {
        self.heartbeat.abort();
        let Some(process) = self.process.take() else {
            return self.failure("the connection to the recovery agent was lost");
        };
        match process.close().await {
            Ok(output) => {
                self.failure(&format!("the recovery agent failed: {}", output.redacted_error_text()))
            }
            Err(error) => self.failure(&error.to_string()),
        }
    }

    fn failure(&self, cause: &str) -> Failure {
        Failure::new(Reason::Host, format!("{}: {cause}", self.host))
    }
}
