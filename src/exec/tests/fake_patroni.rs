//! A fake Patroni cluster. It serves the REST API of two members to the real `curl`, and models
//! their reaction to configuration changes.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;

use serde_json::{Value, json};

/// The value of `max_connections` with which no member starts.
pub(super) const TOO_MANY_CONNECTIONS: u64 = 9999;
const HOSTS: [&str; 2] = ["n1", "n2"];
/// The parameter whose change requires a restart.
const PARAMETER: &str = "max_connections";

/// The state of the fake cluster. The arrays have one element per host.
#[derive(Debug)]
pub(super) struct FakePatroniState {
    pub leader: usize,
    /// The dynamic configuration, which real members share through etcd.
    pub config: Value,
    /// The `max_connections` that each server runs with, or `None` if it failed to start.
    pub max_connections: [Option<u64>; 2],
    /// The number of status queries until each member stops reporting `starting`.
    pub starting_polls: [u32; 2],
    /// The number of further status queries during which the WAL replay position advances.
    pub catch_up_polls: u64,
    /// Whether each member is running without streaming from the leader.
    pub not_streaming: [bool; 2],
    /// The published lag of the replica, in bytes.
    pub lag: u64,
    /// A file that must exist before any member responds.
    pub responds_after: Option<PathBuf>,
    /// All requests other than `GET`, such as `n1 POST /restart`.
    pub requests: Vec<String>,
    urls: [String; 2],
}

/// A handle to the fake cluster. All clones share one state.
#[derive(Clone)]
pub(super) struct FakePatroni(Arc<Mutex<FakePatroniState>>);

impl FakePatroni {
    /// Starts a cluster in which `n1` is the leader and both members run with 100 connections.
    pub(super) fn start() -> Self {
        let listeners = HOSTS.map(|_| TcpListener::bind("127.0.0.1:0").unwrap());
        let urls = [0, 1].map(|at| format!("http://{}", listeners[at].local_addr().unwrap()));
        let config = json!({ "ttl": 30, "loop_wait": 1, "postgresql": { "parameters": { PARAMETER: 100 } } });
        let (max_connections, starting_polls, not_streaming) = ([Some(100); 2], [0; 2], [false; 2]);
        let state = FakePatroniState {
            leader: 0,
            config,
            max_connections,
            starting_polls,
            catch_up_polls: 0,
            not_streaming,
            lag: 0,
            responds_after: None,
            requests: Vec::new(),
            urls,
        };
        let members = Self(Arc::new(Mutex::new(state)));
        for (at, listener) in listeners.into_iter().enumerate() {
            let members = members.clone();
            thread::spawn(move || listener.incoming().flatten().for_each(|call| members.serve(at, call)));
        }
        members
    }

    pub(super) fn state(&self) -> MutexGuard<'_, FakePatroniState> {
        self.0.lock().unwrap()
    }

    /// Returns the API URL of the member on `host`.
    pub(super) fn url(&self, host: &str) -> String {
        self.state().urls[usize::from(host == "n2")].clone()
    }

    fn serve(&self, at: usize, mut call: TcpStream) {
        if self.state().responds_after.as_ref().is_some_and(|path| !path.exists()) {
            return;
        }
        let mut reader = BufReader::new(call.try_clone().unwrap());
        let (mut line, mut length) = (String::new(), 0);
        reader.read_line(&mut line).unwrap();
        loop {
            let mut header = String::new();
            reader.read_line(&mut header).unwrap();
            let Some((name, value)) = header.split_once(':') else { break };
            if name.eq_ignore_ascii_case("content-length") {
                length = value.trim().parse().unwrap();
            }
        }
        let mut body = vec![0; length];
        reader.read_exact(&mut body).unwrap();
        let (status, response) = self.state().respond(at, line.trim_end_matches(" HTTP/1.1\r\n"), &body);
        let length = response.len();
        // Write errors are ignored because the client may have disconnected.
        let _ = write!(
            call,
            "HTTP/1.1 {status}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{response}"
        );
    }
}

impl FakePatroniState {
    /// Returns the configured `max_connections`, which may be a number or a numeric string.
    fn configured_connections(&self) -> u64 {
        let value = &self.config["postgresql"]["parameters"][PARAMETER];
        value.as_u64().unwrap_or_else(|| value.as_str().unwrap().parse().unwrap())
    }

    fn respond(&mut self, at: usize, request: &str, body: &[u8]) -> (&'static str, String) {
        if !request.starts_with("GET") {
            self.requests.push(format!("{} {request}", HOSTS[at]));
        }
        if matches!(request, "GET /health" | "GET /patroni") {
            self.starting_polls[at] = self.starting_polls[at].saturating_sub(1);
            self.catch_up_polls = self.catch_up_polls.saturating_sub(1);
        }
        match request {
            "GET /" | "GET /health" | "GET /patroni" => ("200 OK", self.member_status(at)),
            "GET /cluster" => ("200 OK", self.cluster().to_string()),
            "GET /config" => ("200 OK", self.config.to_string()),
            "PATCH /config" => {
                merge(&mut self.config, &serde_json::from_slice(body).unwrap());
                ("200 OK", self.config.to_string())
            }
            "POST /restart" => self.restart(at),
            // `/apart` and `/dozes` exist only for tests. `/apart` stops the other member from
            // streaming, and `/dozes` makes both members report `starting` for five queries.
            "POST /apart" => {
                self.not_streaming[1 - at] = true;
                ("200 OK", String::new())
            }
            "POST /dozes" => {
                self.starting_polls = [5; 2];
                ("200 OK", String::new())
            }
            "POST /switchover" => {
                self.leader = 1 - self.leader;
                self.restart(1 - self.leader)
            }
            other => panic!("{other}"),
        }
    }

    fn restart(&mut self, at: usize) -> (&'static str, String) {
        let configured = self.configured_connections();
        self.max_connections[at] = (configured != TOO_MANY_CONNECTIONS).then_some(configured);
        if self.max_connections[at].is_some() {
            ("200 OK", "done".to_owned())
        } else {
            ("503 Failed", "failed".to_owned())
        }
    }

    fn role(&self, at: usize) -> &'static str {
        if at == self.leader { "primary" } else { "replica" }
    }

    fn state_name(&self, at: usize) -> &'static str {
        match (self.max_connections[at], self.starting_polls[at]) {
            (None, _) => "start failed",
            (_, 0) => "running",
            _ => "starting",
        }
    }

    /// Returns a member's status as Patroni 4 does, with the same key order, which the shell
    /// functions rely on.
    fn member_status(&self, at: usize) -> String {
        let streams = if self.not_streaming[at] { "in archive recovery" } else { "streaming" };
        let mut fields = vec![("state", json!(self.state_name(at))), ("role", json!(self.role(at)))];
        fields.extend([("timeline", json!(1)), ("server_version", json!(170_002))]);
        fields.extend(
            (at != self.leader && self.max_connections[at].is_some())
                .then(|| ("replication_state", json!(streams))),
        );
        if let Some(runs) = self.max_connections[at].filter(|runs| *runs != self.configured_connections()) {
            let reason = json!({ "old_value": runs.to_string(), "new_value": self.configured_connections().to_string() });
            fields.push(("pending_restart", json!(true)));
            fields.push(("pending_restart_reason", json!({ PARAMETER: reason })));
        }
        fields.push(("xlog", json!({ "replayed_location": 1000 - self.catch_up_polls })));
        fields.push(("patroni", json!({ "version": "4.0.7", "scope": "tiny", "name": HOSTS[at] })));
        let entries: Vec<String> = fields.iter().map(|(key, value)| format!("\"{key}\": {value}")).collect();
        format!("{{{}}}", entries.join(", "))
    }

    fn cluster(&self) -> Value {
        let row = |at: usize| {
            let role = if at == self.leader { "leader" } else { "replica" };
            let state = if at == self.leader || self.max_connections[at].is_none() {
                self.state_name(at)
            } else {
                "streaming"
            };
            json!({
                "name": HOSTS[at], "role": role, "state": state, "api_url": format!("{}/patroni", self.urls[at]),
                "host": "127.0.0.1", "port": 5432, "timeline": 1, "lag": self.lag,
            })
        };
        json!({ "members": [row(0), row(1)], "scope": "tiny" })
    }
}

/// Merges `from` into `into`. As in Patroni, a null removes the key.
fn merge(into: &mut Value, from: &Value) {
    let (Some(map), Some(from)) = (into.as_object_mut(), from.as_object()) else { panic!("{from}") };
    for (key, value) in from {
        match value {
            Value::Null => drop(map.remove(key)),
            Value::Object(_) if map.get(key).is_some_and(Value::is_object) => merge(&mut map[key], value),
            _ => drop(map.insert(key.clone(), value.clone())),
        }
    }
}
