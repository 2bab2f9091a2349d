//! Builds search patterns for secrets in each encoding in which they could leak: plain, quoted for
//! JSON, the shell or SQL, URL-encoded, and base64.

use std::collections::{BTreeMap, BTreeSet};

use data_encoding::BASE64;

/// The maximum length of a pattern. It is long enough to identify a value, and `contains` is fast
/// up to this length.
const MAX_PATTERN_LEN: usize = 32;

/// A map from each search pattern to the name of its secret.
#[derive(Debug, Clone, Default)]
pub struct SecretPatterns(BTreeMap<String, String>);

impl SecretPatterns {
    pub fn add(&mut self, name: &str, value: &str) {
        if !self.0.contains_key(tail(value)) {
            self.0.extend(encodings(value).into_iter().map(|form| (tail(&form).to_owned(), name.to_owned())));
        }
    }

    /// Returns the names of the secrets that occur in `text`.
    pub fn find_in(&self, text: &str) -> BTreeSet<&str> {
        let found = self.0.iter().filter(|(form, _)| text.contains(form.as_str()));
        found.map(|(_, name)| name.as_str()).collect()
    }

    /// Returns all patterns, one per line.
    pub fn lines(&self) -> String {
        self.0.keys().map(String::as_str).collect::<Vec<_>>().join("\n")
    }

    pub fn count(&self) -> usize {
        self.0.len()
    }
}

/// Returns the last `MAX_PATTERN_LEN` bytes of a value. The end is used because all keys of one
/// type start with the same bytes.
fn tail(form: &str) -> &str {
    let from = form.len().saturating_sub(MAX_PATTERN_LEN);
    form.get(from..).unwrap_or(form)
}

fn encodings(value: &str) -> Vec<String> {
    let json = serde_json::Value::from(value).to_string();
    let is_unreserved = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    let url = value.bytes().map(|byte| match byte {
        byte if is_unreserved(byte) => char::from(byte).to_string(),
        byte => format!("%{byte:02X}"),
    });
    let mut forms = vec![
        value.to_owned(),
        json[1..json.len() - 1].to_owned(),
        value.replace('\'', r"'\''"),
        value.replace('\'', "''"),
        url.collect(),
    ];
    // Inside a longer base64 text, such as a password after `user:`, the value can have any of
    // three alignments. Keep only the characters that do not depend on the surrounding bytes.
    for (padding, from) in [(0, 0), (1, 2), (2, 3)] {
        let bytes = [&[0_u8; 2][..padding], value.as_bytes()].concat();
        let text = BASE64.encode(&bytes);
        forms.extend(text.get(from..bytes.len() * 4 / 3).map(str::to_owned));
    }
    forms
}
