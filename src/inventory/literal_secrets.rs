//! Redacts secrets that are written directly in an inventory, and provides the hint for that mistake.

use std::collections::BTreeMap;
use std::ops::Range;

use toml::de::{DeTable, DeValue};

use super::catalog::Catalog;
use super::schema::Schema;
use super::suggest::intended_key;
use crate::base::printed_command::HACLUSTER;
use crate::base::problem::MAX_PROBLEMS;
use crate::secrets::redact::toml_text::{LiteralSecret, redact_toml};
use crate::secrets::redact::{can_be_secret, is_secret_name};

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
///
/// The scan knows only the names, because it must also work on invalid TOML. The parsed values then clear its suspects.
pub(super) fn redact(text: &str) -> (String, Vec<LiteralSecret>) {
    let (mut redacted, mut found) = redact_toml(text, is_built_in_key);
    if found.is_empty() {
        return (redacted, found);
    }
    let mut entries = BTreeMap::new();
    collect_entries(DeTable::parse_recoverable(text).0.get_ref(), &[], &mut entries);
    let is_cleared = |secret: &mut LiteralSecret| {
        let entry = entries.range(..=secret.span.start).next_back().map(|(_, entry)| entry);
        entry.is_some_and(|entry| secret.span.end <= entry.span.end && entry.clears(secret, text))
    };
    let cleared: Vec<_> = found.extract_if(.., is_cleared).collect();
    for span in cleared.into_iter().map(|secret| secret.span) {
        if found
            .iter()
            .take(MAX_PROBLEMS)
            .all(|other| other.span.end <= span.start || span.end <= other.span.start)
        {
            redacted.replace_range(span.clone(), &text[span]);
        }
    }
    (redacted, found)
}

/// A key, or a value that is neither a table nor a list.
struct Entry {
    span: Range<usize>,
    /// The keys that lead to a value. Empty for a key.
    path: Vec<String>,
}

fn collect_entries(table: &DeTable<'_>, path: &[String], entries: &mut BTreeMap<usize, Entry>) {
    for (key, value) in table {
        entries.insert(key.span().start, Entry { span: key.span(), path: Vec::new() });
        let (path, mut pending) = ([path, &[key.get_ref().to_string()]].concat(), vec![value]);
        while let Some(value) = pending.pop() {
            match value.get_ref() {
                DeValue::Table(table) => collect_entries(table, &path, entries),
                DeValue::Array(items) => pending.extend(items.iter()),
                _ => entries.extend([(value.span().start, Entry { span: value.span(), path: path.clone() })]),
            }
        }
    }
}

impl Entry {
    fn clears(&self, secret: &LiteralSecret, text: &str) -> bool {
        let (written, suspect) = (&text[self.span.clone()], &text[secret.span.clone()]);
        let Some(name) = self.path.last() else { return !secret.table.is_empty() };
        if written.trim_matches(['"', '\'']) != suspect {
            return is_secret_name(&secret.key) && !can_be_secret(&secret.key, suspect);
        }
        let schema = Catalog::built_in().schema();
        let typed = |depth: usize| Some((depth, schema.key_at(&self.path[..depth].join("."))?.1));
        let declared = (1..=self.path.len()).rev().find_map(typed);
        let declared = declared.filter(|(depth, _)| !schema.is_table(&self.path[..*depth].join(".")));
        if let Some((depth, key)) = declared {
            let nest =
                |value: String, name: &String| format!("{{ {} = {value} }}", toml::Value::from(&**name));
            let accepts =
                |value: &str| (key.accepts)(&self.path[depth..].iter().rev().fold(value.to_owned(), nest));
            if !accepts("\"any text\"") {
                return accepts(written) || (accepts("true") && !can_be_secret(name, suspect));
            }
        }
        !can_be_secret(if is_secret_name(name) { name } else { &secret.key }, suspect)
    }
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
    fn the_documented_variables_of_real_applications_are_judged_by_their_values() {
        let rows = include_str!("../../tests/cases/application_variables.tsv")
            .lines()
            .filter(|row| !row.starts_with('#'));
        for row in rows {
            let [_, verdict, name, value] = row.split('\t').collect::<Vec<_>>()[..] else { panic!("{row}") };
            for text in
                [format!("[[app]]\nenv = {{ {name} = {value} }}"), format!("[app.env]\n\"{name}\" = {value}")]
            {
                let (redacted, found) = redact(&text);
                assert_eq!(
                    (found.is_empty(), redacted == text),
                    (verdict == "plain", verdict == "plain"),
                    "{row}"
                );
            }
        }
    }

    #[test]
    fn a_value_that_its_type_cannot_use_as_a_secret_is_accepted() {
        for text in [
            "[postgres.database.mask]\n\"users.password\" = \"hash\"\n\"users.api_key\" = \"clear\"",
            "[[postgres.database]]\nmask = { \"auth_user.password\" = \"keep\", \"a.encrypted_password\" = \"hash\" }",
            "[[app]]\nsecrets = { \"SECRET_KEY_BASE\" = \"secret://rails\" }",
        ] {
            assert_eq!(redact(text), (text.to_owned(), Vec::new()));
        }
        assert_eq!(
            redacted("[[app]]\nsecrets = { \"A\" = \"/a/b\" }"),
            "[[app]]\nsecrets = { \"A\" = \"****\" }"
        );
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
