//! Owns a stand-in for Patroni: the REST API of two members, with what they do when their
//! configuration changes. Real curl asks it. Must not know who does.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;

use serde_json::{Value, json};

/// With this many connections no member starts.
pub(super) const TOO_MANY: u64 = 9999;
const HOSTS: [&str; 2] = ["n1", "n2"];
/// Parameter that members restart for.
const PARAMETER: &str = "max_connections";

#[derive(Debug)]
pub(super) struct State {
    pub leader: usize,
    /// What etcd holds for all of them.
    pub config: Value,
    /// What each PostgreSQL runs with; nothing where it does not start.
    pub runs: [Option<u64>; 2],
    /// How often it will say yet that it starts.
    pub starts: [u32; 2],
    /// For how many questions yet its log grows while it starts.
    pub grows: u64,
    /// It runs, but gets no rows.
    pub apart: [bool; 2],
    /// Every request that changes something: `n1 POST /restart`.
    pub asked: Vec<String>,
    urls: [String; 2],
}

/// The same cluster for everybody who has a clone.
#[derive(Clone)]
pub(super) struct Members(Arc<Mutex<State>>);

impl Members {
    /// n1 leads, and both run with 100 connections.
    pub(super) fn start() -> Self {
        let listeners = HOSTS.map(|_| TcpListener::bind("127.0.0.1:0").unwrap());
        let urls = [0, 1].map(|at| format!("http://{}", listeners[at].local_addr().unwrap()));
        let config = json!({ "ttl": 30, "loop_wait": 1, "postgresql": { "parameters": { PARAMETER: 100 } } });
        let (runs, starts, apart) = ([Some(100); 2], [0; 2], [false; 2]);
        let state = State { leader: 0, config, runs, starts, grows: 0, apart, asked: Vec::new(), urls };
        let members = Self(Arc::new(Mutex::new(state)));
        for (at, listener) in listeners.into_iter().enumerate() {
            let members = members.clone();
            thread::spawn(move || listener.incoming().flatten().for_each(|call| members.serve(at, call)));
        }
        members
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    /// Where the member on a host answers.
    pub(super) fn url(&self, host: &str) -> String {
        self.state().urls[usize::from(host == "n2")].clone()
    }

    fn serve(&self, at: usize, mut call: TcpStream) {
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
        let (status, said) = self.state().answer(at, line.trim_end_matches(" HTTP/1.1\r\n"), &body);
        let length = said.len();
        // Whoever asked may be gone.
        let _ =
            write!(call, "HTTP/1.1 {status}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{said}");
    }
}

impl State {
    /// A number, or a text with one.
    fn wants(&self) -> u64 {
        let value = &self.config["postgresql"]["parameters"][PARAMETER];
        value.as_u64().unwrap_or_else(|| value.as_str().unwrap().parse().unwrap())
    }

    fn answer(&mut self, at: usize, asked: &str, body: &[u8]) -> (&'static str, String) {
        if !asked.starts_with("GET") {
            self.asked.push(format!("{} {asked}", HOSTS[at]));
        }
        if matches!(asked, "GET /health" | "GET /patroni") {
            self.starts[at] = self.starts[at].saturating_sub(1);
            self.grows = self.grows.saturating_sub(1);
        }
        match asked {
            "GET /" | "GET /health" | "GET /patroni" => ("200 OK", self.member(at)),
            "GET /cluster" => ("200 OK", self.cluster().to_string()),
            "GET /config" => ("200 OK", self.config.to_string()),
            "PATCH /config" => {
                merge(&mut self.config, &serde_json::from_slice(body).unwrap());
                ("200 OK", self.config.to_string())
            }
            "POST /restart" => self.restart(at),
            // Nobody asks a Patroni for it: a test does, of the other one.
            "POST /apart" => {
                self.apart[1 - at] = true;
                ("200 OK", String::new())
            }
            "POST /dozes" => {
                self.starts = [5; 2];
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
        let wants = self.wants();
        self.runs[at] = (wants != TOO_MANY).then_some(wants);
        if self.runs[at].is_some() {
            ("200 OK", "done".to_owned())
        } else {
            ("503 Failed", "failed".to_owned())
        }
    }

    fn role(&self, at: usize) -> &'static str {
        if at == self.leader { "primary" } else { "replica" }
    }

    fn word(&self, at: usize) -> &'static str {
        match (self.runs[at], self.starts[at]) {
            (None, _) => "start failed",
            (_, 0) => "running",
            _ => "starting",
        }
    }

    /// As Patroni 4 says it of itself, in its order: shell functions of ours read it so.
    fn member(&self, at: usize) -> String {
        let streams = if self.apart[at] { "in archive recovery" } else { "streaming" };
        let mut said = vec![("state", json!(self.word(at))), ("role", json!(self.role(at)))];
        said.extend([("timeline", json!(1)), ("server_version", json!(170_002))]);
        said.extend(
            (at != self.leader && self.runs[at].is_some()).then(|| ("replication_state", json!(streams))),
        );
        if let Some(runs) = self.runs[at].filter(|runs| *runs != self.wants()) {
            let reason = json!({ "old_value": runs.to_string(), "new_value": self.wants().to_string() });
            said.push(("pending_restart", json!(true)));
            said.push(("pending_restart_reason", json!({ PARAMETER: reason })));
        }
        said.push(("xlog", json!({ "replayed_location": 1000 - self.grows })));
        said.push(("patroni", json!({ "version": "4.0.7", "scope": "tiny", "name": HOSTS[at] })));
        let said: Vec<String> = said.iter().map(|(key, value)| format!("\"{key}\": {value}")).collect();
        format!("{{{}}}", said.join(", "))
    }

    fn cluster(&self) -> Value {
        let row = |at: usize| {
            let role = if at == self.leader { "leader" } else { "replica" };
            let state =
                if at == self.leader || self.runs[at].is_none() { self.word(at) } else { "streaming" };
            json!({
                "name": HOSTS[at], "role": role, "state": state, "api_url": format!("{}/patroni", self.urls[at]),
                "host": "127.0.0.1", "port": 5432, "timeline": 1, "lag": 0,
            })
        };
        json!({ "members": [row(0), row(1)], "scope": "tiny" })
    }
}

/// A null takes away, as Patroni's own merge does it.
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
