//! Reads secrets from Vault or OpenBao through the HTTP API.
//!
//! The server and the token come from the variables that the `vault` and `bao` clients read, and never from
//! the inventory, so that a shared inventory cannot direct an operator's token to another server.

use std::process::Command;
use std::time::Duration;

use serde_json::Value;

use super::program;
use crate::base::plain_file::{self, MAX_FILE_BYTES};
use crate::secrets::secret::Secret;

/// The time limit of one request in seconds.
const REQUEST_SECONDS: u64 = 30;
/// The statuses of a server that is electing a leader or lags behind it, and of a proxy in front of that server.
const TRANSIENT_STATUSES: [&str; 5] = ["412", "500", "502", "503", "504"];
const RETRIES: usize = 2;
/// The TLS variables of the vendor's client, each with curl's option.
const TLS_OPTIONS: [(&str, &str); 4] =
    [("CACERT", "--cacert"), ("CAPATH", "--capath"), ("CLIENT_CERT", "--cert"), ("CLIENT_KEY", "--key")];

/// Returns `field` of the secret at the API path `path`.
pub(super) fn read_field(path: &str, field: &str) -> Result<Secret, String> {
    let address = variable("ADDR").ok_or("neither VAULT_ADDR nor BAO_ADDR is set")?;
    let url = format!("{}/v1/{path}", address.trim_end_matches('/'));
    let response = request_with_retries(&url)?;
    let (body, status) = response.expose().rsplit_once('\n').unwrap_or_default();
    let body: Value = serde_json::from_str(body).unwrap_or_default();
    if status != "200" {
        return Err(format!("{url} returned HTTP {status}{}", describe_failure(status, &body)));
    }
    // Version 2 of the key/value engine nests the fields in a second `data`, next to `metadata`.
    let data = &body["data"];
    let fields = if data["metadata"].is_object() { &data["data"] } else { data };
    let fields = fields.as_object().ok_or_else(|| format!("the response of {url} is not a secret"))?;
    match fields.get(field) {
        Some(Value::String(value)) => Ok(Secret::new(value)),
        Some(_) => Err(format!("the field `{field}` of {path} is not a string")),
        None => {
            let names: Vec<&str> = fields.keys().map(String::as_str).collect();
            Err(format!("{path} has no field `{field}`; its fields are: {}", names.join(", ")))
        }
    }
}

/// Returns `BAO_NAME` or else `VAULT_NAME`, which is the precedence in OpenBao's client.
fn variable(name: &str) -> Option<String> {
    let of_client = |prefix| std::env::var(format!("{prefix}_{name}")).ok().filter(|value| !value.is_empty());
    ["BAO", "VAULT"].into_iter().find_map(of_client)
}

fn token() -> Result<Secret, String> {
    let stored = || plain_file::read_text(&std::env::home_dir()?.join(".vault-token"), MAX_FILE_BYTES).ok();
    let token = variable("TOKEN").or_else(stored).map(Secret::new);
    let token = token.ok_or("there is no token in VAULT_TOKEN, BAO_TOKEN or ~/.vault-token")?;
    Ok(Secret::new(token.expose().trim()))
}

/// Repeats a request after a transient error, and returns the last response that arrived.
fn request_with_retries(url: &str) -> Result<Secret, String> {
    let mut response = request(url)?;
    for _ in 0..RETRIES {
        if TRANSIENT_STATUSES.iter().any(|status| response.expose().ends_with(status)) {
            std::thread::sleep(Duration::from_secs(1));
            response = request(url).unwrap_or(response);
        }
    }
    Ok(response)
}

/// Returns the body of the response, followed by a line with the HTTP status. Redirects are not followed,
/// because they would carry the token.
fn request(url: &str) -> Result<Secret, String> {
    let token = token()?;
    let namespace = variable("NAMESPACE").map(|name| format!("X-Vault-Namespace: {name}\n"));
    if token.expose().contains(char::is_control) {
        return Err("the token contains a line break or another control character".to_owned());
    }
    // The headers go to standard input, which keeps the token out of the process list.
    let headers =
        Secret::new(format!("X-Vault-Token: {}\n{}", token.expose(), namespace.unwrap_or_default()));
    let mut command = Command::new("curl");
    command.args(["-q", "--silent", "--show-error", "--globoff", "--proto", "=http,https", "--header", "@-"]);
    command.args([
        "--max-time",
        &REQUEST_SECONDS.to_string(),
        "--write-out",
        "\\n%{http_code}",
        "--url",
        url,
    ]);
    for (name, option) in TLS_OPTIONS {
        if let Some(path) = variable(name) {
            command.args([option, &path]);
        }
    }
    let response =
        program::output_of(&mut command, headers.expose(), Duration::from_secs(REQUEST_SECONDS + 5));
    response.map_err(|why| format!("cannot query {url}: {why}"))
}

/// Returns the server's error messages and the likely cause.
fn describe_failure(status: &str, body: &Value) -> String {
    let errors = body["errors"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let errors: String =
        errors.map(|error| format!(": {}", error.split_whitespace().collect::<Vec<_>>().join(" "))).collect();
    let cause = match status {
        "307" => " (a standby that does not forward requests; set VAULT_ADDR to the active server)",
        "403" => " (the token is invalid or expired, or its policy does not cover this path)",
        "404" => " (no such secret; with version 2 of the key/value engine, the path is MOUNT/data/NAME)",
        _ => "",
    };
    format!("{errors}{cause}")
}
