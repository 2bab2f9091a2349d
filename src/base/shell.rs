//! Quoting of values for POSIX shell scripts. All shell quoting goes through this module.

/// Quotes a value so that a POSIX shell reads back exactly these bytes.
///
/// NUL is dropped, because a shell cannot represent it. Inventory validation rejects control characters
/// before a value gets here.
pub fn quote(value: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_./:=@%+,".contains(c);
    if !value.is_empty() && value.chars().all(plain) {
        return value.to_owned();
    }
    format!("'{}'", value.replace('\0', "").replace('\'', r"'\''"))
}

/// Quotes each value and joins them with spaces.
pub fn words<'a>(values: impl IntoIterator<Item = &'a str>) -> String {
    values.into_iter().map(quote).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_only_what_needs_it() {
        assert_eq!(quote("/etc/etcd.env"), "/etc/etcd.env");
        assert_eq!(quote(""), "''");
        assert_eq!(quote("it's"), r"'it'\''s'");
        assert_eq!(words(["a b", "c"]), "'a b' c");
    }
}
