//! Helpers for calling JSON REST APIs with curl.

use serde_json::Value;

/// The timeout for one REST request, in seconds. A healthy service responds in milliseconds.
pub(super) const REST_SECONDS: u32 = 3;
/// The timeout for connecting to another host, in seconds. It is short because all hosts share a
/// LAN.
pub(super) const CONNECT_SECONDS: u32 = 1;

/// Parses each line as a JSON document, and skips the lines that are not JSON.
pub(super) fn json_responses(body: &str) -> impl Iterator<Item = Value> {
    body.lines().filter_map(|line| serde_json::from_str(line).ok())
}

/// Escapes a value for use between double quotes in a curl configuration file.
pub(crate) fn curl_quoted(value: &str) -> String {
    value.replace('\\', r"\\").replace('"', "\\\"")
}
