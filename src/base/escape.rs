//! Template filters that write a value in the syntax of a file format.
//!
//! Each filter returns text that the format's reader turns back into the same value, or an error if
//! the format cannot represent the value. An error never contains the value, which may be a secret.

use crate::base::{shell, sql};

/// A filter that escapes a value, or returns the reason why the value cannot be written. The reason completes
/// a message that starts with "the value".
pub type Filter = fn(&str) -> Result<String, &'static str>;

/// The filters by the name that templates use. docs/reference/template-variables.md lists them.
pub const FILTERS: &[(&str, Filter)] = &[
    ("sh", |value| without_nul(value).map(shell::quote)),
    ("sql", |value| without_nul(value).map(sql::literal)),
    ("yaml", |value| Ok(yaml(value))),
    ("url", |value| Ok(url(value))),
    ("ini", ini),
    ("systemd", |value| single_line(value).map(|value| double_quoted(value).replace('%', "%%"))),
    ("envfile", envfile),
    ("curl", |value| single_line(value).map(double_quoted)),
    ("pgconf", pgconf),
    ("pgbouncer", pgbouncer),
    ("redis", redis),
    ("sentinel", sentinel),
    ("rclone", rclone),
];

fn without_nul(value: &str) -> Result<&str, &'static str> {
    if value.contains('\0') { Err("contains a NUL character") } else { Ok(value) }
}

fn single_line(value: &str) -> Result<&str, &'static str> {
    if value.contains(|c: char| c.is_ascii_control() && c != '\t') {
        return Err("contains a line break or another control character");
    }
    Ok(value)
}

fn double_quoted(value: &str) -> String {
    format!("\"{}\"", value.replace('\\', r"\\").replace('"', "\\\""))
}

/// Escapes the characters that JSON allows in a string but YAML rejects or reads as a line break.
pub fn json_for_yaml(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    for c in json.chars() {
        match c {
            '\u{7f}'..='\u{9f}' | '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}' => {
                escaped.push_str(&format!("\\u{:04x}", u32::from(c)));
            }
            _ => escaped.push(c),
        }
    }
    escaped
}

/// Writes a YAML string. It is quoted unless YAML 1.1 and 1.2 both read it as a string without quotes.
fn yaml(value: &str) -> String {
    const KEYWORDS: [&str; 9] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"];
    let is_plain = value.starts_with(|c: char| c.is_ascii_alphabetic())
        && value.chars().all(|c| c.is_ascii_alphanumeric() || "-_./".contains(c))
        && !KEYWORDS.iter().any(|keyword| keyword.eq_ignore_ascii_case(value));
    if is_plain { value.to_owned() } else { json_for_yaml(&serde_json::Value::from(value).to_string()) }
}

/// Percent-encodes one component of a URL. Unlike Jinja's `urlencode`, it also encodes `/`.
pub fn url(value: &str) -> String {
    percent_encode(value, "-._")
}

/// Percent-encodes every byte except ASCII letters, digits and the characters in `safe`.
pub fn percent_encode(value: &str, safe: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || safe.as_bytes().contains(&byte);
    let encode =
        |byte: u8| if is_plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") };
    value.bytes().map(encode).collect()
}

/// Encodes `value` for use in the name of an output or a secret. Each byte other than an ASCII letter,
/// a digit or one of `-_.$` becomes `_` and two hexadecimal digits.
pub fn slug(value: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.$".contains(&byte);
    let encode =
        |byte: u8| if is_plain(byte) { char::from(byte).to_string() } else { format!("_{byte:02x}") };
    value.bytes().map(encode).collect()
}

/// Checks a value for a format without quoting, whose reader takes the rest of the line and trims it.
fn ini(value: &str) -> Result<String, &'static str> {
    if single_line(value)?.trim_ascii() != value {
        return Err("starts or ends with whitespace, which the program that reads this file removes");
    }
    Ok(value.to_owned())
}

/// Writes a value of a systemd `EnvironmentFile`, which a shell reads in the same way.
fn envfile(value: &str) -> Result<String, &'static str> {
    Ok(double_quoted(single_line(value)?).replace('$', r"\$").replace('`', r"\`"))
}

/// Writes a value of postgresql.conf, where a backslash starts an escape sequence.
fn pgconf(value: &str) -> Result<String, &'static str> {
    Ok(format!("'{}'", single_line(value)?.replace('\\', r"\\").replace('\'', "''")))
}

/// Writes a field of the `auth_file` in pgbouncer.ini.
fn pgbouncer(value: &str) -> Result<String, &'static str> {
    if (value.starts_with("md5") && value.len() == 35) || value.starts_with("SCRAM-SHA-256$") {
        return Err("has the form of a password hash, so PgBouncer would not use it as a password");
    }
    Ok(format!("\"{}\"", single_line(value)?.replace('"', "\"\"")))
}

fn needs_redis_quotes(value: &str) -> bool {
    value.is_empty() || value.contains([' ', '\t', '"', '\''])
}

/// Writes an argument of redis.conf or of a `redis-cli` command line.
fn redis(value: &str) -> Result<String, &'static str> {
    Ok(if needs_redis_quotes(single_line(value)?) { double_quoted(value) } else { value.to_owned() })
}

/// Checks an argument of sentinel.conf. Sentinel rewrites that file without the quotes, and then
/// fails at its next start.
fn sentinel(value: &str) -> Result<String, &'static str> {
    if needs_redis_quotes(single_line(value)?) {
        return Err(
            "is empty or contains a space or a quote, which Sentinel cannot store in its configuration",
        );
    }
    Ok(value.to_owned())
}

/// Checks a value of rclone.conf, whose reader removes some quotes and expands `%(name)s`.
fn rclone(value: &str) -> Result<String, &'static str> {
    let has_variable = value.split_once("%(").is_some_and(|(_, rest)| rest.contains(")s"));
    if value.starts_with('`') || value.starts_with("\"\"\"") || has_variable {
        return Err("starts with ` or \"\"\", or contains %(name)s, which rclone interprets");
    }
    ini(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn apply(name: &str, value: &str) -> Option<String> {
        FILTERS.iter().find(|(known, _)| *known == name).unwrap().1(value).ok()
    }

    #[test]
    fn values_are_escaped_for_each_format() {
        let cases = [
            ("sql", r"it's \", r"E'it''s \\'"),
            ("yaml", "app.example.org", "app.example.org"),
            ("yaml", "No", "\"No\""),
            ("yaml", "1.5", "\"1.5\""),
            ("yaml", "a\u{85}b", r#""a\u0085b""#),
            ("url", "a/b c@é", "a%2Fb%20c%40%C3%A9"),
            ("ini", r#"a#b ;c "d" \e"#, r#"a#b ;c "d" \e"#),
            ("systemd", r#"A=5% "b" \"#, r#""A=5%% \"b\" \\""#),
            ("envfile", r#"$a `b` "c" \"#, r#""\$a \`b\` \"c\" \\""#),
            ("curl", r#"a"b\"#, r#""a\"b\\""#),
            ("pgconf", r"C:\temp\it's", r"'C:\\temp\\it''s'"),
            ("pgbouncer", r#"a"b\"#, r#""a""b\""#),
            ("redis", r"a\$()%#;", r"a\$()%#;"),
            ("redis", r#"a b"c\"#, r#""a b\"c\\""#),
        ];
        for (name, value, escaped) in cases {
            assert_eq!(apply(name, value).as_deref(), Some(escaped), "{name}");
        }
    }

    #[test]
    fn values_that_a_format_cannot_represent_are_refused() {
        let hash = format!("md5{}", "0".repeat(32));
        let cases = [
            ("sh", "a\0"),
            ("ini", "a "),
            ("sentinel", "a b"),
            ("rclone", "a%(type)s"),
            ("pgbouncer", &hash),
        ];
        for (name, value) in cases {
            assert_eq!(apply(name, value), None, "{name}");
        }
        for name in
            ["ini", "systemd", "envfile", "curl", "pgconf", "pgbouncer", "redis", "sentinel", "rclone"]
        {
            assert_eq!(apply(name, "a\nb"), None, "{name}");
        }
    }
}
