//! Helpers for calling JSON REST APIs with curl.

use serde_json::Value;

use crate::facts::reading::CURL_TIMED_OUT;

/// The timeout for one REST request, in seconds. A healthy service responds in milliseconds.
pub(crate) const REST_SECONDS: u32 = 3;
/// The timeout for connecting to another host, in seconds. It is short because all hosts share a
/// LAN.
pub(crate) const CONNECT_SECONDS: u32 = 1;

/// The option that ends a response with a line that holds curl's exit status, for [`timeouts`].
pub(crate) const WRITE_STATUS: &str = r"-w '\nexit %{exitcode}\n'";

/// Returns, for each request that used [`WRITE_STATUS`], whether it timed out.
pub(crate) fn timeouts(body: &str) -> impl Iterator<Item = bool> {
    body.lines().filter_map(|line| Some(line.strip_prefix("exit ")?.parse() == Ok(CURL_TIMED_OUT)))
}

/// Parses each line as a JSON document, and skips the lines that are not JSON.
pub(crate) fn json_responses(body: &str) -> impl Iterator<Item = Value> {
    body.lines().filter_map(|line| serde_json::from_str(line).ok())
}

/// Escapes a value for use between double quotes in a curl configuration file.
pub(crate) fn curl_quoted(value: &str) -> String {
    value.replace('\\', r"\\").replace('"', "\\\"")
}
