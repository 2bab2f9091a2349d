//! Matches hosts against the first field of a known-hosts line, following the rules in sshd(8).

use data_encoding::BASE64;
use hmac::{Hmac, KeyInit, Mac};
use sha1::Sha1;

use crate::base::wildcard;

/// Returns whether `field` matches any of a host's `names`.
///
/// The field is either one hashed name or a comma-separated list of names and patterns. If a
/// negated pattern matches any of the names, the field does not match.
pub(super) fn field_matches(field: &str, names: &[&str]) -> bool {
    if let Some(hashed) = field.strip_prefix("|1|") {
        return names.iter().any(|name| hashed_name_matches(hashed, name).unwrap_or(false));
    }
    let mut found = false;
    for pattern in field.split(',') {
        let (negated, pattern) = pattern.strip_prefix('!').map_or((false, pattern), |rest| (true, rest));
        if names.iter().any(|name| matches(pattern, name)) {
            if negated {
                return false;
            }
            found = true;
        }
    }
    found
}

/// Returns whether a hashed name matches `host`, or `None` if it is malformed. The format is
/// `SALT|HASH`, both in base64, where the hash is `HMAC-SHA1(SALT, host)`.
fn hashed_name_matches(hashed: &str, host: &str) -> Option<bool> {
    let (salt, hash) = hashed.split_once('|')?;
    let salt = BASE64.decode(salt.as_bytes()).ok()?;
    let hash = BASE64.decode(hash.as_bytes()).ok()?;
    let mac = Hmac::<Sha1>::new_from_slice(&salt).ok()?.chain_update(host.as_bytes());
    Some(mac.verify_slice(&hash).is_ok())
}

/// Returns whether a single pattern without negation matches `name`, ignoring case.
pub(super) fn matches(pattern: &str, name: &str) -> bool {
    wildcard::matches(&pattern.to_ascii_lowercase(), &name.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_match_names_patterns_and_ports() {
        // Each case is a field, a host, and whether they match.
        let cases = [
            ("192.168.15.101", "192.168.15.101", true),
            ("node1,192.168.15.101", "192.168.15.101", true),
            ("node1, 192.168.15.101", "192.168.15.101", false),
            ("192.168.15.101", "[192.168.15.101]:2222", false),
            ("[192.168.15.101]:2222", "[192.168.15.101]:2222", true),
            ("[192.168.15.101]:2222", "192.168.15.101", false),
            ("192.168.15.*", "192.168.15.101", true),
            ("192.168.15.*,!192.168.15.101", "192.168.15.101", false),
            ("!192.168.15.101,192.168.15.*", "192.168.15.101", false),
            ("!192.168.15.102", "192.168.15.101", false),
            ("192.168.15.10?", "192.168.15.101", true),
            ("192.168.15.10?", "192.168.15.10", false),
            ("*", "fd00::1", true),
            ("FD00::1", "fd00::1", true),
            ("[*]:2222", "[10.0.0.1]:2222", true),
            ("1*1*1", "192.168.15.101", true),
            ("1*2*x", "192.168.15.101", false),
            ("", "192.168.15.101", false),
            ("|1|not base64|x", "192.168.15.101", false),
        ];
        for (field, host, expected) in cases {
            assert_eq!(field_matches(field, &[host]), expected, "{field} / {host}");
        }
    }

    #[test]
    fn negating_one_name_excludes_the_host() {
        let names = ["[10.0.0.1]:2222", "10.0.0.1"];
        for (field, expected) in
            [("*", true), ("10.0.0.1", true), ("*,!10.0.0.1", false), ("*,![10.0.0.1]:2222", false)]
        {
            assert_eq!(field_matches(field, &names), expected, "{field}");
        }
    }
}
