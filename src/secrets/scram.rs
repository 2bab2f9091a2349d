//! Creates and checks SCRAM-SHA-256 verifiers (RFC 5802, RFC 7677), which PostgreSQL stores instead
//! of passwords.

use std::num::NonZeroU32;

use data_encoding::{BASE64, HEXLOWER};
use hmac::{Hmac, KeyInit as _, Mac as _};
use ring::pbkdf2;
use sha2::{Digest as _, Sha256};

use crate::secrets::secret::Secret;

/// PostgreSQL's default iteration count. The client repeats this work at every login.
const ITERATIONS: u32 = 4096;
/// The largest iteration count that is checked. A verifier with a higher count is not practical,
/// and checking it would only waste time.
const MAX_ITERATIONS: u32 = 1_000_000;
/// The salt length in bytes, which is the length that PostgreSQL uses.
const SALT_BYTES: usize = 16;
const PREFIX: &str = "SCRAM-SHA-256$";

/// The reason why a password cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PasswordError {
    #[error("is empty")]
    Empty,
    /// The password has non-ASCII characters, which hacluster would have to normalize with `SASLprep` exactly
    /// as each client does.
    #[error("contains characters other than printable ASCII")]
    NotAscii,
}

pub(crate) fn hmac(key: &[u8], message: &[u8]) -> [u8; 32] {
    let Ok(mut mac) = Hmac::<Sha256>::new_from_slice(key) else { return [0; 32] };
    mac.update(message);
    mac.finalize().into_bytes().into()
}

/// Returns the HMAC-SHA-256 of `message` in hexadecimal.
pub fn hmac_hex(key: &Secret, message: &str) -> String {
    HEXLOWER.encode(&hmac(key.expose().as_bytes(), message.as_bytes()))
}

fn salted_password(password: &str, salt: &[u8], iterations: u32) -> [u8; 32] {
    let (iterations, mut key) = (NonZeroU32::new(iterations).unwrap_or(NonZeroU32::MIN), [0; 32]);
    pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, iterations, salt, password.as_bytes(), &mut key);
    key
}

fn compute_verifier(password: &str, salt: &[u8], iterations: u32) -> Secret {
    let salted = salted_password(password, salt, iterations);
    let stored = Sha256::digest(hmac(&salted, b"Client Key"));
    let server = hmac(&salted, b"Server Key");
    Secret::new(format!(
        "{PREFIX}{iterations}:{}${}:{}",
        BASE64.encode(salt),
        BASE64.encode(&stored),
        BASE64.encode(&server)
    ))
}

/// Rejects a password that is empty or that clients might interpret differently.
pub fn check_password(password: &str) -> Result<(), PasswordError> {
    if password.is_empty() {
        return Err(PasswordError::Empty);
    }
    let is_printable_ascii = password.chars().all(|c| c == ' ' || c.is_ascii_graphic());
    if is_printable_ascii { Ok(()) } else { Err(PasswordError::NotAscii) }
}

/// Returns the desired verifier for `password`: `existing` if it matches the password, and
/// otherwise a new verifier.
///
/// The salt of a new verifier is derived from `key`, which no host has. The result is therefore
/// deterministic, and the salt reveals nothing about the password.
pub fn desired_verifier(
    password: &Secret,
    user: &str,
    key: &Secret,
    existing: Option<&Secret>,
) -> Result<Secret, PasswordError> {
    check_password(password.expose())?;
    if let Some(matching) = existing.filter(|found| matches_password(found, password)) {
        return Ok(matching.clone());
    }
    let message = format!("hacluster scram salt\0{user}\0{}", password.expose());
    let salt = hmac(key.expose().as_bytes(), message.as_bytes());
    Ok(compute_verifier(password.expose(), &salt[..SALT_BYTES], ITERATIONS))
}

/// Returns a verifier that depends only on its arguments, for a role whose verifier is also stored
/// outside PostgreSQL.
///
/// A connection pooler can log in with a client's SCRAM proof only if it has the same salt as the
/// server. The salt is therefore not derived from the CA key, which changes in a rotation.
pub fn reproducible_verifier(password: &str, cluster: &str, user: &str) -> Secret {
    compute_verifier(password, &reproducible_salt(cluster, user), ITERATIONS)
}

/// Returns the key, in Base64, with which a client logs in against [`reproducible_verifier`].
pub fn reproducible_client_key(password: &str, cluster: &str, user: &str) -> Secret {
    let salt = reproducible_salt(cluster, user);
    let salted = salted_password(password, &salt, ITERATIONS);
    Secret::new(BASE64.encode(&hmac(&salted, b"Client Key")))
}

fn reproducible_salt(cluster: &str, user: &str) -> Vec<u8> {
    Sha256::digest(format!("hacluster scram salt\0{cluster}\0{user}"))[..SALT_BYTES].to_vec()
}

/// Returns whether `verifier` was derived from `password`, using the salt and iteration count that
/// it contains.
pub fn matches_password(verifier: &Secret, password: &Secret) -> bool {
    let parts = || -> Option<(u32, Vec<u8>)> {
        let (head, _) = verifier.expose().strip_prefix(PREFIX)?.split_once('$')?;
        let (iterations, salt) = head.split_once(':')?;
        let iterations = iterations.parse().ok().filter(|n| (1..=MAX_ITERATIONS).contains(n))?;
        Some((iterations, BASE64.decode(salt.as_bytes()).ok()?))
    };
    parts()
        .is_some_and(|(iterations, salt)| compute_verifier(password.expose(), &salt, iterations) == *verifier)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The example from RFC 7677, in the format in which PostgreSQL stores it.
    const PENCIL: &str = "SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==$WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=";

    fn secret(text: &str) -> Secret {
        Secret::new(text)
    }

    #[test]
    fn client_key_hashes_to_the_stored_key_of_the_verifier() {
        let key =
            BASE64.decode(reproducible_client_key("pencil", "shop", "app").expose().as_bytes()).unwrap();
        let stored = format!("${}:", BASE64.encode(&Sha256::digest(key)));
        assert!(reproducible_verifier("pencil", "shop", "app").expose().contains(&stored));
    }

    #[test]
    fn existing_verifier_is_kept_if_the_password_matches() {
        let (key, found) = (secret("key"), secret(PENCIL));
        let verifier_for =
            |password: &str| desired_verifier(&secret(password), "user", &key, Some(&found)).unwrap();
        assert_eq!(verifier_for("pencil"), found);
        assert_ne!(verifier_for("Pencil"), found);
    }

    #[test]
    fn new_verifier_is_deterministic_and_matches_the_password() {
        let verifier_for = |password: &str, user: &str, key: &str| {
            desired_verifier(&secret(password), user, &secret(key), None).unwrap()
        };
        let made = verifier_for("pencil", "app", "key");
        assert!(matches_password(&made, &secret("pencil")) && !matches_password(&made, &secret("pencils")));
        assert_eq!(made, verifier_for("pencil", "app", "key"));
        let salt = |secret: &Secret| secret.expose().split('$').nth(1).unwrap().to_owned();
        for other in [
            verifier_for("pencil", "other", "key"),
            verifier_for("pencil", "app", "yek"),
            verifier_for("Pencil", "app", "key"),
        ] {
            assert_ne!(salt(&made), salt(&other));
        }
        assert_eq!(desired_verifier(&secret("pencil"), "app", &secret("x"), Some(&made)).unwrap(), made);
    }

    #[test]
    fn invalid_existing_verifier_is_replaced() {
        let huge = PENCIL.replace("4096", "4000000000");
        for found in ["md5a3556571e93b0d20722ba62be61e8c2d", "", "SCRAM-SHA-256$", &huge, &PENCIL[..60]] {
            let made =
                desired_verifier(&secret("pencil"), "app", &secret("key"), Some(&secret(found))).unwrap();
            assert!(matches_password(&made, &secret("pencil")), "{found}");
        }
    }

    #[test]
    fn passwords_that_clients_read_differently_are_refused() {
        let made = |password: &str| desired_verifier(&secret(password), "app", &secret("key"), None);
        assert_eq!(made(""), Err(PasswordError::Empty));
        assert_eq!(made("pässword"), Err(PasswordError::NotAscii));
        assert_eq!(made("a\tb"), Err(PasswordError::NotAscii));
        assert!(made(r#"a b'"\$"#).is_ok());
    }
}
