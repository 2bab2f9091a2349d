//! Owns the key with which an operator reads the secrets. Must not know what it is named for.

use std::env;
use std::fs;

use crate::age::Age;
use crate::plain_file::without_bom;
use crate::transport::identity::{KeyFile, read};

/// The public key of this user, as a file of secrets names it.
pub(super) fn public() -> Option<String> {
    let own = fs::read_to_string(env::home_dir()?.join(".ssh/id_ed25519.pub")).ok()?;
    let own = without_bom(&own);
    own.starts_with("ssh-ed25519 ").then(|| own.trim().to_owned())
}

/// The same where nothing has to be installed for it, and nobody is asked for a passphrase.
pub(super) fn ready() -> Option<String> {
    let private = env::home_dir()?.join(".ssh/id_ed25519");
    let opens = matches!(read(&private), Ok(KeyFile::Open(_)));
    let program = Age::find(env::var_os("PATH").as_deref()).is_ok();
    public().filter(|_| opens && program)
}
