//! A session with an agent on one host.
//!
//! The agent runs only while it receives this session's heartbeat. When the session ends for any
//! reason, the agent cancels its current request, cleans up and exits.

use std::time::Duration;

use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::task::JoinHandle;

use crate::exec::{Event, EventSink};
use crate::report::error::Failure;
use crate::transport::{Connection, HeldProcess};

const HEARTBEAT: Duration = Duration::from_secs(5);

pub(crate) struct HostAgent {
    pub(crate) host: String,
    /// The name of the agent in error messages.
    title: &'static str,
    /// The agent's process, or `None` once the agent has exited.
    process: Option<HeldProcess>,
    heartbeat: JoinHandle<()>,
}

impl Drop for HostAgent {
    fn drop(&mut self) {
        self.heartbeat.abort();
    }
}

impl HostAgent {
    pub(crate) async fn start(
        title: &'static str,
        host: &str,
        link: &Connection,
        script: &str,
    ) -> Result<Self, Failure> {
        let process = link.hold(script).await.map_err(|error| Failure::on_host(host, error))?;
        Ok(Self {
            host: host.to_owned(),
            title,
            heartbeat: process.spawn_heartbeat(HEARTBEAT),
            process: Some(process),
        })
    }

    /// Calls a method of the agent's request handler. `fields` is a JSON object with the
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
        self.process.iter().for_each(HeldProcess::reset_output_count);
        self.send(&fields);
        while let Some(mut message) = self.receive().await {
            if let Some(what) = message["progress"].as_str() {
                progress.event(Event::Progress { host: self.host.clone(), what: what.to_owned() });
            } else if let Some(error) = message["error"].as_str() {
                let hints = message["hints"].as_array().into_iter().flatten().filter_map(Value::as_str);
                return Err(hints.fold(self.failure(error), Failure::hint));
            } else if let Some(result) = message.get_mut("result") {
                let unexpected = |error| self.failure(&format!("unexpected response to {method}: {error}"));
                return serde_json::from_value(result.take()).map_err(unexpected);
            }
        }
        Err(self.exit_failure().await)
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
            return self.failure(&format!("the connection to the {} was lost", self.title));
        };
        match process.close().await {
            Ok(output) => {
                self.failure(&format!("the {} failed: {}", self.title, output.redacted_error_text()))
            }
            Err(error) => self.failure(&error.to_string()),
        }
    }

    pub(crate) fn failure(&self, cause: &str) -> Failure {
        Failure::on_host(&self.host, cause)
    }
}
