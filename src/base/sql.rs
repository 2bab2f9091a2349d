//! Quoting of values for SQL and psql. All SQL quoting goes through this module.

/// Quotes `name` as an SQL identifier.
///
/// NUL is dropped, as in [`crate::base::shell`], because identifiers and literals cannot contain it.
pub fn identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('\0', "").replace('"', "\"\""))
}

/// Quotes `name` if `pg_hba.conf` or a list separated by spaces would not read it as one name.
pub fn token(name: &str) -> String {
    let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.$".contains(c));
    // `samegroup` is an obsolete keyword of `pg_hba.conf`.
    if is_plain && name != "samegroup" { name.to_owned() } else { identifier(name) }
}

/// Splits `list` at each `separator` outside double quotes. The items are trimmed and keep their quotes.
pub fn split_list(list: &str, separator: fn(char) -> bool) -> impl Iterator<Item = &str> {
    let mut is_quoted = false;
    let items = list.split(move |c| {
        is_quoted ^= c == '"';
        !is_quoted && separator(c)
    });
    items.map(str::trim).filter(|item| !item.is_empty())
}

/// Reverses [`identifier`], or returns `None` if `text` is not in double quotes.
pub fn unquote(text: &str) -> Option<String> {
    Some(text.strip_prefix('"')?.strip_suffix('"')?.replace("\"\"", "\""))
}

/// Parses names that are separated by whitespace, each optionally in double quotes.
pub fn parse_tokens(list: &str) -> Vec<String> {
    split_list(list, char::is_whitespace)
        .map(|item| unquote(item).unwrap_or_else(|| item.to_owned()))
        .collect()
}

/// Quotes `text` as an SQL string literal. Text with a backslash uses the `E'...'` syntax, so that the
/// result does not depend on `standard_conforming_strings`.
pub fn literal(text: &str) -> String {
    let quoted = text.replace('\0', "").replace('\'', "''");
    if quoted.contains('\\') { format!("E'{}'", quoted.replace('\\', r"\\")) } else { format!("'{quoted}'") }
}

/// Returns comma-separated literals for `IN (...)`, or `NULL` if there are none.
pub fn literals<'a>(texts: impl IntoIterator<Item = &'a str>) -> String {
    let list: Vec<String> = texts.into_iter().map(literal).collect();
    if list.is_empty() { "NULL".to_owned() } else { list.join(", ") }
}

/// Returns a connection string for `database`, whose name may contain spaces or `=`.
pub fn conninfo(database: &str) -> String {
    format!("dbname='{}'", database.replace('\0', "").replace('\\', r"\\").replace('\'', r"\'"))
}

/// Quotes an argument of psql's `\connect`. It uses double quotes, because `\connect` strips them even
/// from a single-quoted argument.
pub fn argument(text: &str) -> String {
    format!("\"{}\"", text.replace('\0', "").replace('"', "\"\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_of_tokens_keeps_every_name() {
        let names = ["App", "two  words", " edge ", "\"", "a\" \"b", "магазин", "a,b#c"];
        assert_eq!(parse_tokens(&names.map(token).join(" ")), names);
    }

    #[test]
    fn identifiers_and_literals_are_quoted() {
        let cases = [
            ("app", r#""app""#, "'app'"),
            ("App", r#""App""#, "'App'"),
            (r#"a"b"#, r#""a""b""#, r#"'a"b'"#),
            ("it's", r#""it's""#, "'it''s'"),
            (r"a\b", r#""a\b""#, r"E'a\\b'"),
            (r"\'; DROP ROLE x; --", r#""\'; DROP ROLE x; --""#, r"E'\\''; DROP ROLE x; --'"),
            ("a\0b", r#""ab""#, "'ab'"),
            ("", r#""""#, "''"),
            (":v", r#"":v""#, "':v'"),
        ];
        for (value, name, text) in cases {
            assert_eq!(identifier(value), name);
            assert_eq!(literal(value), text);
        }
        assert_eq!(literals(["a", "b'"]), "'a', 'b'''");
        assert_eq!(literals([]), "NULL");
    }

    #[test]
    fn database_names_are_quoted_for_libpq_and_psql() {
        assert_eq!(conninfo("shop"), "dbname='shop'");
        assert_eq!(conninfo(r"it's a\b"), r"dbname='it\'s a\\b'");
        assert_eq!(argument(&conninfo("it's")), r#""dbname='it\'s'""#);
        assert_eq!(argument(&conninfo(r#"My "shop""#)), r#""dbname='My ""shop""'""#);
    }
}
