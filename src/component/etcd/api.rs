//! The shell functions that call etcd's API, and the encoding of the passwords passed to them.

use crate::secrets::secret::Secret;

pub(crate) const ETCD_API: &str = include_str!("api.sh");

/// Escapes a secret for use inside a JSON string, without the surrounding quotes.
pub(crate) fn json_quoted(secret: Option<&Secret>) -> String {
    let text = serde_json::Value::from(secret.map_or("", Secret::expose)).to_string();
    text[1..text.len() - 1].to_owned()
}

/// Formats candidate passwords for `etcd_login`, one per line.
pub(crate) fn json_lines(secrets: &[Secret]) -> String {
    secrets.iter().map(|secret| json_quoted(Some(secret))).collect::<Vec<_>>().join("\n")
}
