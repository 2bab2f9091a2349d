//! Reproducible bcrypt hashes, with which Traefik and `HAProxy` check HTTP basic authentication.

use blowfish::Blowfish;
use data_encoding::BASE64_NOPAD;
use sha2::{Digest as _, Sha256};

/// The start of each hash, by which redaction recognizes it.
pub(crate) const PREFIX: &str = "$2y$";
/// The default of `htpasswd`. A proxy repeats this work for every request.
const COST: u32 = 5;
const MAX_PASSWORD_BYTES: usize = 72;
const SALT_BYTES: usize = 16;
const PLAINTEXT: [&[u8; 8]; 3] = [b"OrpheanB", b"eholderS", b"cryDoubt"];
/// The format omits the last byte of the ciphertext.
const HASH_BYTES: usize = 23;

/// Returns the hash of `password` with a salt that depends only on `account`, or the reason why the password
/// cannot be used.
pub(crate) fn reproducible_hash(password: &str, account: &str) -> Result<String, &'static str> {
    if password.is_empty() || password.contains(char::is_control) {
        return Err("is empty or contains a control character, so a browser cannot send it as a password");
    }
    if password.len() > MAX_PASSWORD_BYTES {
        return Err("is longer than the 72 bytes that bcrypt compares");
    }
    let salt = &Sha256::digest(format!("hacluster bcrypt salt\0{account}"))[..SALT_BYTES];
    let key = [password.as_bytes(), &[0]].concat();
    let mut cipher = Blowfish::bc_init_state();
    cipher.salted_expand_key(salt, &key);
    for _ in 0..1_u32 << COST {
        cipher.bc_expand_key(&key);
        cipher.bc_expand_key(salt);
    }
    let encrypt = |&[a0, a1, a2, a3, b0, b1, b2, b3]: &[u8; 8]| {
        let block = [u32::from_be_bytes([a0, a1, a2, a3]), u32::from_be_bytes([b0, b1, b2, b3])];
        (0..64).fold(block, |block, _| cipher.bc_encrypt(block)).map(u32::to_be_bytes).concat()
    };
    let hash = PLAINTEXT.map(encrypt).concat();
    Ok(format!("{PREFIX}{COST:02}${}{}", encode(salt), encode(&hash[..HASH_BYTES])))
}

/// Encodes in bcrypt's variant of Base64, which has another alphabet.
fn encode(bytes: &[u8]) -> String {
    let letters = || ('A'..='Z').chain('a'..='z').chain('0'..='9');
    let pairs = || letters().chain(['+', '/']).zip(['.', '/'].into_iter().chain(letters()));
    let translate = |c: char| pairs().find(|(standard, _)| *standard == c).map(|(_, own)| own);
    BASE64_NOPAD.encode(bytes).chars().filter_map(translate).collect()
}
