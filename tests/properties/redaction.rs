//! Properties of redaction: neither a current nor a previous secret appears in output, in any
//! encoding.

use data_encoding::{BASE64, BASE64URL_NOPAD, HEXLOWER};
use hacluster::report::diff::{redact_old_secrets, unified};
use hacluster::secrets::Secrets;
use hacluster::secrets::redact::redact_text;
use hacluster::secrets::secret::Secret;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

/// A pattern for passwords with special characters, long enough not to occur in a line by chance.
const VALUE: &str = r#"[a-zA-Z0-9'"\\$&%/+=@:;<>#! ~é-]{10,30}[a-zA-Z0-9]"#;

fn encodings(value: &str) -> Vec<String> {
    let json = serde_json::Value::from(value).to_string();
    let percent = |byte: u8| {
        if byte.is_ascii_alphanumeric() { char::from(byte).to_string() } else { format!("%{byte:02X}") }
    };
    vec![
        value.to_owned(),
        json[1..json.len() - 1].to_owned(),
        value.replace('\'', "''"),
        value.replace('\'', r"'\''"),
        value.bytes().map(percent).collect(),
        BASE64.encode(value.as_bytes()).trim_end_matches('=').to_owned(),
        HEXLOWER.encode(value.as_bytes()),
    ]
}

/// The contexts in which a secret can appear in a file or a log line. `X` marks the secret.
const CONTEXTS: &[&str] = &[
    "password: X",
    "password: 'X'",
    "    password = \"X\"",
    "# password: X",
    "pw=X",
    "DB_PASS='X'",
    "{\"a\":1,\"api_key\":\"X\",\"b\":2}",
    "auth_pass X",
    "server_key: X",
    "- token: \"X\"",
    "secret:\n  X",
];

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, rng_seed: RngSeed::Fixed(12), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_known_secret_is_redacted_in_every_encoding(value in VALUE, around in "[a-z]{0,5}", user in "[a-z]{1,6}") {
        let secrets = Secrets::generate("cold", 1_790_000_000).unwrap().set("app", Secret::new(value.clone()));
        for form in encodings(&value) {
            let masked = secrets.mask().redact(&format!("{around} {form} {around}\n{form}\n"));
            prop_assert!(!masked.contains(&form), "{masked}");
        }
        let basic = BASE64.encode(format!("{user}:{value}").as_bytes());
        let masked = secrets.mask().redact(&format!("Authorization: {basic}"));
        // The Base64 text that remains after redaction must not encode three characters of the
        // secret.
        prop_assert!(masked.len() < basic.len() / 2 + 40, "{masked}");
        let url = BASE64URL_NOPAD.encode(value.as_bytes());
        prop_assert!(!secrets.mask().redact(&url).contains(&url));
    }

    #[test]
    fn an_unknown_secret_is_redacted_if_its_key_looks_secret(value in "[a-zA-Z0-9+/]{8,24}", context in prop::sample::select(CONTEXTS)) {
        let text = format!("port: 1\n{}\nhost: a\n", context.replace('X', &value));
        let redacted = redact_text(&text);
        prop_assert!(!redacted.contains(&value), "{redacted}");
        prop_assert!(redacted.starts_with("port: 1\n"));
    }

    #[test]
    fn a_previous_secret_never_appears_in_a_diff(old in VALUE, new in "[a-zA-Z0-9]{24}", context in prop::sample::select(CONTEXTS), at in 0_usize..3, form in 0_usize..7) {
        let secrets = Secrets::generate("cold", 1_790_000_000).unwrap().set("app", Secret::new(new.clone()));
        let new_text = format!("port: 1\npassword: \"{new}\"\nhost: a\n");
        let old_form = &encodings(&old)[form];
        let mut lines = vec!["port: 1".to_owned(), "host: b".to_owned()];
        lines.insert(at.min(2), context.replace('X', old_form));
        let masked = secrets.mask().redact(&new_text);
        let hidden = redact_old_secrets(&secrets.mask().redact(&lines.join("\n")), &new_text, &masked);
        let shown = unified(&redact_text(&hidden), &redact_text(&masked));
        prop_assert!(!shown.contains(old_form.as_str()) && !shown.contains(&new), "{shown}");
        // The diff still shows the other changes.
        prop_assert!(shown.contains("+host: a"), "{shown}");
    }
}
