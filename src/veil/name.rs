//! Recognizes setting and variable names that suggest a secret value.

/// Substrings that mark a name as secret.
const PARTS: &[&str] =
    &["password", "passwd", "passphrase", "passwort", "secret", "token", "apikey", "credential"];
/// Abbreviations that mark a name as secret if one of its words ends with them, ignoring trailing
/// digits.
const WORDS: &[&str] = &["pass", "pw", "pwd", "psk"];
const OTHER_WORDS: &[&str] = &["compass", "encompass", "bypass", "surpass", "trespass", "multipass"];
/// The one-word names that particular services use for secrets.
const OWN: &[&str] = &["requirepass", "masterauth"];
/// The suffix of names that denote keys. Keys are secret unless [`PUBLIC_KEY_SUFFIXES`] lists them.
const KEY: &str = "_key";
const OPEN_KEYS: &[&str] = &["public_key", "pub_key", "host_key", "primary_key", "foreign_key", "sort_key"];
/// The suffixes of names that describe a secret but do not hold one.
const ABOUT: &[&str] =
    &["_file", "_path", "_dir", "_command", "_encryption", "_ttl", "_lifetime", "_type", "_length", "_id"];
const HARMLESS: &[&str] = &["initial_cluster_token"];
/// Returns whether a value with this name may be a secret.
pub fn sounds_secret(name: &str) -> bool {
    let name = words(name);
    // A `secret_id` is one half of a login, unlike other names that end in `_id`.
    if name.ends_with("secret_id") {
        return true;
    }
    if ABOUT.iter().any(|end| name.ends_with(end)) || HARMLESS.iter().any(|harmless| name.ends_with(harmless))
    {
        return false;
    }
    let word = |word: &str| {
        let word = word.trim_end_matches(|c: char| c.is_ascii_digit());
        WORDS.iter().any(|end| word.ends_with(end)) && !OTHER_WORDS.contains(&word)
    };
    PARTS.iter().any(|part| name.contains(part))
        || name.split('_').any(word)
        || OWN.contains(&&*name)
        || (name.ends_with(KEY) && !OPEN_KEYS.iter().any(|open| name.ends_with(open)))
}

/// Converts names such as `PrivateKey`, `private-key` and `private.key` to `private_key`.
fn words(name: &str) -> String {
    let mut words = String::with_capacity(name.len() + 4);
    let mut small = false;
    for c in name.chars() {
        if small && c.is_uppercase() {
            words.push('_');
        }
        small = c.is_lowercase();
        if ['-', '.', ' '].contains(&c) { words.push('_') } else { words.extend(c.to_lowercase()) }
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_secrets_are_known_however_they_are_written() {
        for name in ["dbpass", "PrivateKey", "secret_id", "presharedKey", "db_pwd2", "mypw", "API-KEY"] {
            assert!(sounds_secret(name), "{name}");
        }
        for name in ["compass", "bypass", "PublicKey", "HostKey", "access_key_id", "passwordFile", "powder"] {
            assert!(!sounds_secret(name), "{name}");
        }
    }
}
