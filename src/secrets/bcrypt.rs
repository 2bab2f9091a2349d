//! Reproducible bcrypt hashes, with which Traefik and `HAProxy` check HTTP basic authentication.

use sha2::{Digest as _, Sha256};

/// The start of each hash, by which redaction recognizes it.
pub(crate) const PREFIX: &str = "$2y$";
/// The default of `htpasswd`. A proxy repeats this work for every request.
const COST: u32 = 5;
const MAX_PASSWORD_BYTES: usize = 72;

/// Returns the hash of `password` with a salt that depends only on `account`, or the reason why the password
/// cannot be used.
pub(crate) fn reproducible_hash(password: &str, account: &str) -> Result<String, &'static str> {
    if password.is_empty() || password.contains(char::is_control) {
        return Err("is empty or contains a control character, so a browser cannot send it as a password");
    }
    if password.len() > MAX_PASSWORD_BYTES {
        return Err("is longer than the 72 bytes that bcrypt compares");
    }
    let digest = Sha256::digest(format!("hacluster bcrypt salt\0{account}"));
    let hash = bcrypt::hash_with_salt(password, COST, std::array::from_fn(|index| digest[index]));
    Ok(hash.map_err(|_| "cannot be hashed with bcrypt")?.format_for_version(bcrypt::Version::TwoY))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Another hash would reload the proxies. The expected values are from libxcrypt.
    #[test]
    fn hashes_never_change() {
        let hash = |password: &str| reproducible_hash(password, "admin").unwrap();
        assert_eq!(hash("päss"), "$2y$05$I2OdBOlsP.rPMSX.y/86zexkAmMEYsKpe2T4Y9DvSjBR3HE0jyjc.");
        assert_eq!(hash(&"x".repeat(72)), "$2y$05$I2OdBOlsP.rPMSX.y/86zev/Qf3a6gpB0dz9M8zGmL7gc8v0ujZrG");
    }
}
