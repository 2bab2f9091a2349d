//! Recognizes setting and variable names that suggest a secret value.

/// Substrings that mark a name as secret.
const SECRET_SUBSTRINGS: &[&str] =
    &["password", "passwd", "passphrase", "passwort", "secret", "token", "apikey", "credential"];
/// Abbreviations that mark a name as secret if one of its words ends with them, ignoring trailing
/// digits.
const SECRET_WORD_ENDINGS: &[&str] = &["pass", "pw", "pwd", "psk"];
const ORDINARY_WORDS: &[&str] = &["compass", "encompass", "bypass", "surpass", "trespass", "multipass"];
/// The one-word names that particular services use for secrets.
const SERVICE_SECRET_NAMES: &[&str] = &["requirepass", "masterauth"];
/// The suffix of names that denote keys. Keys are secret unless [`PUBLIC_KEY_SUFFIXES`] lists them.
const KEY_SUFFIX: &str = "_key";
const PUBLIC_KEY_SUFFIXES: &[&str] = &[
    "public_key",
    "pub_key",
    "publishable_key",
    "site_key",
    "host_key",
    "primary_key",
    "foreign_key",
    "sort_key",
];
/// The suffixes of names that describe a secret but do not hold one.
const METADATA_SUFFIXES: &[&str] =
    &["_file", "_path", "_dir", "_command", "_encryption", "_ttl", "_lifetime", "_type", "_length", "_id"];
const NOT_SECRET: &[&str] = &["initial_cluster_token", "oidc_token_url"];
/// Returns whether a value with this name may be a secret.
pub fn is_secret_name(name: &str) -> bool {
    let name = to_snake_case(name);
    // A `secret_id` is a credential, unlike other names that end in `_id`.
    if name.ends_with("secret_id") {
        return true;
    }
    if METADATA_SUFFIXES.iter().any(|end| name.ends_with(end))
        || NOT_SECRET.iter().any(|exception| name.ends_with(exception))
    {
        return false;
    }
    let is_secret_word = |word: &str| {
        let word = word.trim_end_matches(|c: char| c.is_ascii_digit());
        SECRET_WORD_ENDINGS.iter().any(|end| word.ends_with(end)) && !ORDINARY_WORDS.contains(&word)
    };
    SECRET_SUBSTRINGS.iter().any(|part| name.contains(part))
        || name.split('_').any(is_secret_word)
        || SERVICE_SECRET_NAMES.contains(&&*name)
        || (name.ends_with(KEY_SUFFIX) && !PUBLIC_KEY_SUFFIXES.iter().any(|open| name.ends_with(open)))
}

/// Returns whether `value` may be a secret, given a name that suggests one.
pub fn can_be_secret(name: &str, value: &str) -> bool {
    let is_random = |word: &str| {
        word.len() >= 24
            || (word.len() >= 12
                && word.matches(char::is_numeric).count() > 1
                && word.contains(char::is_alphabetic))
    };
    let is_switch = ["yes", "no", "on", "off", "0", "1", "true", "false"].contains(&&*value.to_lowercase());
    let is_place = ["/", "./", "http://", "https://"].iter().any(|start| value.starts_with(start))
        && value.matches('/').count() > 1
        && !value.contains(['?', '@', '=', '+']);
    // In `PASSWORD_RESET_TIMEOUT`, the secret is only the subject.
    let name = to_snake_case(name);
    let is_suffix =
        |word: &&str| ["base", "hash", "id", "value"].contains(word) || word.parse::<u32>().is_ok();
    let head = name.rsplit('_').find(|word| !is_suffix(word)).unwrap_or_default();
    let is_named = head == "key" || head == "salt" || is_secret_name(head);
    value.split(|c: char| !c.is_alphanumeric()).any(is_random) || (is_named && !is_switch && !is_place)
}

/// Converts names such as `PrivateKey`, `private-key` and `private.key` to `private_key`.
fn to_snake_case(name: &str) -> String {
    let mut snake_case = String::with_capacity(name.len() + 4);
    let mut follows_lowercase = false;
    for c in name.chars() {
        if follows_lowercase && c.is_uppercase() {
            snake_case.push('_');
        }
        follows_lowercase = c.is_lowercase();
        if ['-', '.', ' '].contains(&c) { snake_case.push('_') } else { snake_case.extend(c.to_lowercase()) }
    }
    snake_case
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_names_are_recognized_in_any_naming_style() {
        for name in ["dbpass", "PrivateKey", "secret_id", "presharedKey", "db_pwd2", "mypw", "API-KEY"] {
            assert!(is_secret_name(name), "{name}");
        }
        for name in ["compass", "bypass", "PublicKey", "HostKey", "access_key_id", "passwordFile", "powder"] {
            assert!(!is_secret_name(name), "{name}");
        }
    }
}
