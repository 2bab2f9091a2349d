//! Finds and validates identities, which are the private keys that age decrypts with.

use std::fs::File;
use std::io::{self, Read as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use ::age::{ssh, x25519};
use data_encoding::{BASE64, BASE64_NOPAD};
use sha2::{Digest as _, Sha256};

use super::AgeError;
use crate::base::plain_file;
use crate::secrets::secret::Secret;

/// The maximum number of bytes read from a key file, in case a device or a log is named by mistake.
const MAX_KEY_BYTES: u64 = 64 * 1024;

/// Returns the passphrase of a key file, or `None` if there is no terminal.
pub type PassphrasePrompt = fn(&Path) -> Option<Secret>;

/// A private key file whose permissions and content have been validated.
#[derive(Debug)]
pub struct Identity {
    path: PathBuf,
    text: Secret,
}

/// Returns the key files to try: the named file if there is one, otherwise the user's default keys.
pub fn identity_paths(named: Option<&Path>, config: &Path, home: &Path) -> Vec<PathBuf> {
    match named {
        Some(path) => vec![path.to_owned()],
        None => vec![config.join("hacluster/age.txt"), home.join(".ssh/id_ed25519")],
    }
}

impl Identity {
    /// Reads and validates a key file. Returns `Ok(None)` if it does not exist.
    pub fn read(path: &Path) -> Result<Option<Self>, AgeError> {
        let path_text = || path.display().to_string();
        let failed = |source| AgeError::Io { path: path_text(), source };
        let file = match File::open(path) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(failed(error)),
        };
        let mode = file.metadata().map_err(failed)?.permissions().mode() & 0o7777;
        if mode & 0o077 != 0 {
            return Err(AgeError::InsecureIdentity { path: path_text(), mode });
        }
        let mut text = String::new();
        file.take(MAX_KEY_BYTES).read_to_string(&mut text).map_err(failed)?;
        let text = Secret::new(plain_file::normalized(Secret::new(text).expose()));
        let bad = |why| AgeError::BadIdentity { path: path_text(), why };
        if !is_ssh(text.expose()) {
            validate_native_keys(text.expose()).map_err(bad)?;
        }
        Ok(Some(Self { path: path.to_owned(), text }))
    }

    /// Returns the keys to try on an age file. An encrypted SSH key is unlocked only if it is a recipient.
    pub(super) fn keys_for(
        &self,
        file: &[u8],
        prompt: Option<PassphrasePrompt>,
    ) -> Result<Vec<Box<dyn ::age::Identity>>, AgeError> {
        let text = self.text.expose();
        let malformed = || AgeError::BadIdentity {
            path: self.display_path(),
            why: "the key is malformed or not supported",
        };
        if !is_ssh(text) {
            let keys = key_lines(text).map(|line| line.parse::<x25519::Identity>().map_err(|_| malformed()));
            return keys.map(|key| Ok(Box::new(key?) as _)).collect();
        }
        let key = ssh::Identity::from_buffer(text.as_bytes(), None).map_err(|_| malformed())?;
        let stanza = stanza_start(&key).ok_or_else(malformed)?;
        if !file.windows(stanza.len()).any(|window| window == stanza.as_bytes()) {
            return Ok(Vec::new());
        }
        let ssh::Identity::Encrypted(locked) = key else { return Ok(vec![Box::new(key)]) };
        let passphrase = prompt.and_then(|prompt| prompt(&self.path));
        let key = passphrase.and_then(|passphrase| locked.decrypt(passphrase.expose().into()).ok());
        let key = key.ok_or_else(|| AgeError::Locked { key: self.display_path() })?;
        Ok(vec![Box::new(ssh::Identity::from(key))])
    }

    pub(super) fn display_path(&self) -> String {
        self.path.display().to_string()
    }
}

/// Returns the start of the header line that names an SSH key as a recipient.
fn stanza_start(key: &ssh::Identity) -> Option<String> {
    let public = ssh::Recipient::try_from(key.clone()).ok()?.to_string();
    let (kind, data) = public.split_once(' ')?;
    let digest = Sha256::digest(BASE64.decode(data.as_bytes()).ok()?);
    Some(format!("-> {kind} {}", BASE64_NOPAD.encode(&digest[..4])))
}

fn key_lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'))
}

fn is_ssh(text: &str) -> bool {
    text.starts_with("-----BEGIN OPENSSH PRIVATE KEY-----")
}

/// Accepts only native age keys, and explains any other content.
fn validate_native_keys(text: &str) -> Result<(), &'static str> {
    let mut lines = key_lines(text).peekable();
    if lines.peek().is_none() {
        return Err("contains no key; create one with `age-keygen -o FILE`");
    }
    for line in lines {
        if line.starts_with("AGE-PLUGIN-") {
            return Err("requires an age plugin, and hacluster does not run plugins");
        }
        if line.starts_with("-----BEGIN AGE ENCRYPTED FILE") || line.starts_with("age-encryption.org") {
            return Err(
                "is itself encrypted; use a plain age key file, or an SSH ed25519 key with a passphrase",
            );
        }
        if !line.starts_with("AGE-SECRET-KEY-1") {
            return Err("is neither an age key file (age-keygen -o FILE) nor an OpenSSH private key");
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn only_private_files_with_plain_keys_are_accepted() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("key");
        assert!(Identity::read(&path).unwrap().is_none());
        let cases = [
            (0o644, "AGE-SECRET-KEY-1X", "mode 0644"),
            (0o640, "-----BEGIN OPENSSH PRIVATE KEY-----\n", "chmod 600"),
            (0o600, "# only a comment\n", "contains no key"),
            (0o600, "AGE-SECRET-KEY-1X\nAGE-PLUGIN-EVIL-1X\n", "requires an age plugin"),
            (0o600, "age-encryption.org/v1\n-> scrypt\n", "itself encrypted"),
            (0o600, "hunter2\n", "neither an age key file"),
        ];
        for (mode, text, why) in cases {
            fs::write(&path, text).unwrap();
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
            let message = Identity::read(&path).unwrap_err().to_string();
            assert!(message.contains(why) && !message.contains("hunter2"), "{message}");
            fs::remove_file(&path).unwrap();
        }
        fs::write(&path, "# public key: age1...\nAGE-SECRET-KEY-1X\n").unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
        assert!(Identity::read(&path).unwrap().is_some());
    }

    #[test]
    fn a_named_key_file_replaces_the_defaults() {
        let (config, home) = (Path::new("/c"), Path::new("/h"));
        assert_eq!(identity_paths(Some(Path::new("k")), config, home), [Path::new("k")]);
        let default = [Path::new("/c/hacluster/age.txt"), Path::new("/h/.ssh/id_ed25519")];
        assert_eq!(identity_paths(None, config, home), default);
    }
}
