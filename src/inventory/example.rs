//! Example values for keys, used in hints about missing or invalid values.

use toml::de::DeValue;

use super::key::Key;
use super::schema::Schema;

/// Returns the first quoted value in a type description, such as `"10s"`.
pub(super) fn first_quoted_value(expects: &str) -> Option<String> {
    expects.split('"').nth(1).map(|text| format!("\"{text}\""))
}

/// Returns the TOML value with which a sentence starts.
pub(super) fn leading_value(text: &str) -> Option<&str> {
    let ends = text.match_indices([' ', ',', ';', ':', '?']).map(|(at, _)| at).chain([text.len()]);
    ends.map(|end| &text[..end]).find(|value| DeValue::parse(value).is_ok())
}

/// Returns the example in the description of `key`, which follows the words "such as".
fn documented(key: &Key) -> Option<&'static str> {
    leading_value(key.doc.split_once("such as ")?.1.trim_start_matches('`').split('`').next()?)
}

/// Returns the example in the description of `key`, or else its default, in TOML syntax.
fn of_key(schema: &Schema, table: &str, key: &Key) -> Option<String> {
    // `enabled` is written to turn a table off, and a table that is on may need further keys.
    if key.name == "enabled" {
        return Some(false.to_string());
    }
    let default = schema.default_of(&format!("{table}.{}", key.name));
    documented(key).map(str::to_owned).into_iter().chain(default).find(|value| (key.accepts)(value))
}

/// Returns an example that suits the key or list item at `path` better than any value of its type.
pub(super) fn at_path(schema: &Schema, path: &str) -> Option<String> {
    let (table, key) = schema.key_at(path)?;
    if path.ends_with(']') {
        return documented(key).filter(|item| (key.accepts)(&format!("[{item}]"))).map(str::to_owned);
    }
    of_key(schema, table, key)
}

/// Returns a valid value for `key` in TOML syntax.
pub(super) fn value(schema: &Schema, table: &str, key: &Key) -> Option<String> {
    let typical = match key.name {
        "subnet" => "\"192.168.15.0/24\"",
        "gateway" => "\"192.168.15.1\"",
        "address" | "runs_on" | "dns_server" if table != "postgres.hba" => "\"192.168.15.101\"",
        "database" | "edge" | "ingress" | "kubernetes" if table == "vip" => "\"192.168.15.200\"",
        "virtual_router_id" => "51",
        "failover_priority" => "100",
        "connection_limit" => "10",
        "port" if table.starts_with("firewall.") => "443",
        "port" => "22",
        "data" | "dataset" => "\"/srv/data\"",
        "geoip_database" => "\"/var/lib/GeoIP/GeoLite2-Country.mmdb\"",
        "hostname" => "\"app.example.org\"",
        "privileges" => "[\"CONNECT\"]",
        "user" | "name" if table.starts_with("postgres") => "\"app\"",
        "database" if table.starts_with("postgres") => "\"shop\"",
        _ if table == "node" => "\"node1\"",
        _ => "\"home\"",
    };
    // No short certificate or key is valid, so these examples only show the form.
    if key.name == "public_key" {
        return Some("\"ssh-ed25519 ...\"".to_owned());
    }
    if ["ca_certificate", "acme_ca"].contains(&key.name) {
        return Some(r#""""-----BEGIN CERTIFICATE----- ...""""#.to_owned());
    }
    let is_accepted = |value: &String| (key.accepts)(value);
    of_key(schema, table, key)
        .or_else(|| first_quoted_value(key.expects).filter(is_accepted))
        .or_else(|| [typical, "true", "10"].map(str::to_owned).into_iter().find(is_accepted))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inventory::Catalog;

    fn schema() -> &'static Schema {
        Catalog::built_in().schema()
    }

    /// Tables and lists are skipped because they have no single-line example.
    #[test]
    fn every_key_has_an_example() {
        let single = |key: &&Key| !["a table", "a list"].contains(&key.expects);
        let keys = schema()
            .tables()
            .flat_map(|(table, keys)| keys.iter().filter(single).map(move |key| (table, key)));
        let missing: Vec<String> = keys
            .filter(|(table, key)| value(schema(), table, key).is_none())
            .map(|(table, key)| format!("{table}.{}", key.name))
            .collect();
        assert_eq!(missing, Vec::<String>::new());
    }
}
