//! Redacts secrets that are written directly in an inventory, and provides the hint for that mistake.

use super::catalog::Catalog;
use super::schema::Schema;
use super::suggest::intended_key;
use crate::base::printed_command::HACLUSTER;
use crate::secrets::redact::toml_text::{LiteralSecret, redact_toml};

impl LiteralSecret {
    pub(super) fn help(&self, schema: &Schema) -> String {
        if self.table.is_empty() {
            return "remove the secret from this string; hacluster stores secrets in a separate file"
                .to_owned();
        }
        // Only the variables of an application have names in capitals.
        if self.table.split('.').next() == Some("app") && !self.key.contains(char::is_lowercase) {
            let name = self.key.to_lowercase().replace('_', "-");
            return format!(
                "write {} = \"secret://{name}\", and store the value with `{HACLUSTER} secrets set {name}`",
                self.key
            );
        }
        if self.key == "secrets" && matches!(self.table.as_str(), "app" | "compose") {
            return format!(
                "write secrets = {{ VARIABLE = \"secret://name\" }}, and store the value with \
                    `{HACLUSTER} secrets set name`"
            );
        }
        if schema.keys(&self.table).iter().any(|key| key.name == self.key && key.expects.contains("://")) {
            return format!(
                "write {} = \"secret://name\"; store the value with `{HACLUSTER} secrets set name`",
                self.key
            );
        }
        let keys = schema.keys(&self.table);
        let intended = intended_key(&self.table, &self.key, keys);
        if let Some(key) =
            keys.iter().find(|key| Some(key.name) == intended && key.expects.contains("secret://"))
        {
            return format!(
                "replace the line with {} = \"secret://name\"; store the value with `{HACLUSTER} secrets set name`",
                key.name
            );
        }
        format!("remove the secret; hacluster generates its own, which you manage with `{HACLUSTER} secrets`")
    }
}

/// Replaces every literal secret with asterisks. Also works on other file formats and on text that is
/// already redacted.
pub fn redacted(text: &str) -> String {
    redact(text).0
}

/// Returns the redacted text and the secrets that were found.
pub(super) fn redact(text: &str) -> (String, Vec<LiteralSecret>) {
    let (mut redacted, mut found) = redact_toml(text, is_built_in_key);
    for switch in found.extract_if(.., |secret| is_misspelled_switch(secret, text)) {
        redacted.replace_range(switch.span.clone(), &text[switch.span]);
    }
    (redacted, found)
}

/// Returns true for a line such as `set_password = "no"`, whose key only resembles that of a secret.
fn is_misspelled_switch(secret: &LiteralSecret, text: &str) -> bool {
    let word = text.get(secret.span.clone()).unwrap_or_default().trim_matches(['"', '\'']).to_lowercase();
    ["yes", "no", "on", "off", "0", "1", "true", "false"].contains(&word.as_str())
        && Catalog::built_in()
            .schema()
            .keys(&secret.table)
            .iter()
            .any(|key| key.name == secret.key && (key.accepts)("true"))
}

fn is_built_in_key(table: &str, key: &str) -> bool {
    Catalog::built_in().schema().keys(table).iter().any(|known| known.name == key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redacts_only_secrets() {
        let cases = [
            ("password = \"hunter2\"", "password = \"*******\""),
            ("password = \"hun\\\"ter2\" # x", "password = \"*********\" # x"),
            ("password = \"hunter2", "password = \"*******"),
            ("x = { api_key = 'hunter2', y = 1 }", "x = { api_key = '*******', y = 1 }"),
            ("token = hunter2", "token = *******"),
            ("password = \"secret://redis\"", "password = \"secret://redis\""),
            ("password_encryption = \"scram-sha-256\"", "password_encryption = \"scram-sha-256\""),
            ("conninfo = \"user=x password=hunter2\"", "conninfo = \"user=x password=*******\""),
            ("url = \"postgres://u:hunter2@h/db\"", "url = \"postgres://u:*******@h/db\""),
            ("recipients = [\"AGE-SECRET-KEY-1HUNTER2\"]", "recipients = [\"***********************\"]"),
            ("# password = \"example\"", "# password = *********"),
            ("port = 1 # pw: hunter2", "port = 1 # pw: *******"),
            ("api_key: hunter2", "api_key: *******"),
            ("pw = 'hunter2'", "pw = '*******'"),
            ("backup_key = \"hunter2\"", "backup_key = \"*******\""),
            ("address = \"fd00::1\" # the first", "address = \"fd00::1\" # the first"),
            ("password = \"\"\"hunter2\nmore\"\"\"", "password = \"\"\"*******\n****\"\"\""),
            ("passwords = [\"x1\", 'x2']", "passwords = [\"**\", '**']"),
            ("tokens = [\n  \"x1\",\n]\na = \"b\"", "tokens = [\n  \"**\",\n]\na = \"b\""),
            (
                "secrets = { a = \"x1\", recipients = [\"b\"] }",
                "secrets = { a = \"**\", recipients = [\"b\"] }",
            ),
            ("secret_id = \"x1\"\nPrivateKey = \"x1=\"", "secret_id = \"**\"\nPrivateKey = \"***\""),
            ("password:\n  x1=\nport: 1", "password:\n  ***\nport: 1"),
            ("password: \"{{ secret('redis') }}\"", "password: \"{{ secret('redis') }}\""),
            ("ключ_password = \"é\"", "ключ_password = \"**\""),
        ];
        for (text, expected) in cases {
            assert_eq!(redact(text).0, expected);
            assert_eq!(redacted(expected), expected, "redaction is idempotent");
        }
    }

    #[test]
    fn base64_padding_in_certificates_and_public_keys_is_not_an_assignment() {
        let key = "q3Rk7Lw0mZ8yVb2Nc5Tj1Hd9Xf4Ga6Ue+Ys/Bo0CiPw=";
        let mut texts = vec![
            format!("peer = {{ public_key = \"{key}\", name = \"laptop\" }}"),
            format!("keys = [\"ecdsa-sha2-nistp256 {key} deploy@laptop\"]"),
        ];
        for last_line in ["Pw==", "YQ+hQPFPWdQgoBYiFbLE=", "h3fraKVEpWs+Im3osdVebK3RYGAxdaICPw=="] {
            for newline in ["\n", "\r\n", "\n  ", "\\n", "\\r\\n"] {
                let lines = ["-----BEGIN CERTIFICATE-----", "MIIB", last_line, "-----END CERTIFICATE-----"];
                texts.push(format!("ca = \"\"\"{}\"\"\"", lines.join(newline)));
            }
        }
        for text in texts {
            assert_eq!(redact(&text), (text.clone(), Vec::new()));
            let (redacted, found) = redact(&format!("{text}\npw=\"hunter2\""));
            assert_eq!((redacted, found.len()), (format!("{text}\npw=\"*******\""), 1));
        }
    }
}
