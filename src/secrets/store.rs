//! Stores the secrets next to the inventory, in a file with mode 0600 or one encrypted with age.
//! Every write is atomic.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use super::{Secrets, SecretsError, file_format};
use crate::base::format_version::NewerFormat;
use crate::base::gitignore;
use crate::base::plain_file::{self, MAX_FILE_BYTES};
use crate::base::replace::{create_untracked_directory, parent_dir, replace_file};
use crate::secrets::age::{self, AgeError, Identity, PassphrasePrompt};
use crate::secrets::secret::Secret;

/// The locations of the keys that decrypt the secrets file.
#[derive(Debug, Clone, Default)]
pub struct DecryptionPaths {
    /// The key file given with `--identity`.
    pub identity_file: Option<PathBuf>,
    /// The user's XDG configuration directory.
    pub config: PathBuf,
    pub home: PathBuf,
    /// The prompt for the passphrase of an SSH key.
    pub prompt: Option<PassphrasePrompt>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SecretsFileForm {
    /// The secrets are stored unencrypted, in `secrets.toml`.
    Plain,
    /// The secrets are encrypted with age, in `secrets.age`.
    Encrypted,
}

/// The location and encryption settings of one cluster's secrets file.
#[derive(Debug, Clone)]
pub struct SecretsStore {
    plain: PathBuf,
    encrypted: PathBuf,
    recipients: Vec<String>,
    keys: DecryptionPaths,
}

fn io_error(path: &Path, source: io::Error) -> SecretsError {
    SecretsError::Io { path: path.display().to_string(), source }
}

impl SecretsStore {
    /// Returns the store of an inventory: `secrets.toml` or `secrets.age` for `cluster.toml`, and
    /// `NAME.secrets.*` for `NAME.toml`.
    pub fn for_inventory(inventory: &Path, recipients: Vec<String>, keys: DecryptionPaths) -> Self {
        let stem = inventory.file_stem().and_then(|s| s.to_str()).unwrap_or("cluster");
        let prefix = if stem == "cluster" { String::new() } else { format!("{stem}.") };
        let file = |extension: &str| inventory.with_file_name(format!("{prefix}secrets.{extension}"));
        Self { plain: file("toml"), encrypted: file("age"), recipients, keys }
    }

    /// Returns whether the existing secrets file is plain or encrypted, or `None` if there is no file. Fails
    /// if both files exist.
    pub fn form(&self) -> Result<Option<SecretsFileForm>, SecretsError> {
        let is_present = |path: &Path| fs::exists(path).map_err(|error| io_error(path, error));
        match (is_present(&self.plain)?, is_present(&self.encrypted)?) {
            (true, true) => Err(SecretsError::BothFormsExist {
                plain: self.plain.display().to_string(),
                sealed: self.encrypted.display().to_string(),
            }),
            (true, false) => Ok(Some(SecretsFileForm::Plain)),
            (false, true) => Ok(Some(SecretsFileForm::Encrypted)),
            (false, false) => Ok(None),
        }
    }

    /// Returns the form for a new file, which is encrypted if the inventory lists any recipient.
    fn preferred_form(&self) -> SecretsFileForm {
        if self.recipients.is_empty() { SecretsFileForm::Plain } else { SecretsFileForm::Encrypted }
    }

    pub fn file(&self, form: SecretsFileForm) -> &Path {
        match form {
            SecretsFileForm::Plain => &self.plain,
            SecretsFileForm::Encrypted => &self.encrypted,
        }
    }

    /// Returns the path of the existing file, or else of the file that would be created.
    pub fn path(&self) -> &Path {
        self.file(self.form().ok().flatten().unwrap_or_else(|| self.preferred_form()))
    }

    /// Reads the secrets. Returns `Ok(None)` if there is no file.
    pub fn load(&self) -> Result<Option<Secrets>, SecretsError> {
        let Some(form) = self.form()? else { return Ok(None) };
        self.read(form).map(Some)
    }

    fn read(&self, form: SecretsFileForm) -> Result<Secrets, SecretsError> {
        let path = self.file(form);
        let failed = |error| io_error(path, error);
        let text = match form {
            SecretsFileForm::Encrypted => {
                self.decrypt(&plain_file::read_limited(path, MAX_FILE_BYTES).map_err(failed)?)?
            }
            SecretsFileForm::Plain => {
                let mode = fs::metadata(path).map_err(failed)?.permissions().mode() & 0o7777;
                if mode & 0o077 != 0 {
                    return Err(SecretsError::Permissions { path: path.display().to_string(), mode });
                }
                Secret::new(plain_file::read_text(path, MAX_FILE_BYTES).map_err(failed)?)
            }
        };
        NewerFormat::check(path.display(), file_format::version(text.expose()), file_format::VERSION)?;
        file_format::parse(text.expose()).map_err(|(line, cause)| SecretsError::Format {
            path: path.display().to_string(),
            line,
            cause,
        })
    }

    fn decrypt(&self, file: &[u8]) -> Result<Secret, SecretsError> {
        let age = |source| SecretsError::Age { path: self.encrypted.display().to_string(), source };
        let identities = self.identities().map_err(age)?;
        age::decrypt(&identities, file, self.keys.prompt).map_err(age)
    }

    fn identities(&self) -> Result<Vec<Identity>, AgeError> {
        let DecryptionPaths { identity_file: named, config, home, .. } = &self.keys;
        let paths = age::identity_paths(named.as_deref(), config, home);
        let mut found = Vec::new();
        for path in &paths {
            found.extend(Identity::read(path)?);
        }
        if found.is_empty() {
            let searched: Vec<String> = paths.iter().map(|path| path.display().to_string()).collect();
            return Err(AgeError::NoIdentity { looked: searched.join(", ") });
        }
        Ok(found)
    }

    /// Creates the file, and fails if one already exists in either form.
    pub fn create(&self, secrets: &Secrets) -> Result<(), SecretsError> {
        match self.form()? {
            Some(form) => Err(SecretsError::AlreadyExists { path: self.file(form).display().to_string() }),
            None => self.write(self.preferred_form(), secrets),
        }
    }

    /// Overwrites the secrets file. A plain file stays plain, and an encrypted file stays encrypted.
    pub fn replace(&self, secrets: &Secrets) -> Result<(), SecretsError> {
        let form = self.form()?.unwrap_or_else(|| self.preferred_form());
        self.write(form, secrets)
    }

    /// Checks that this machine could decrypt a file encrypted to the current recipients.
    pub fn check_recipients(&self) -> Result<(), SecretsError> {
        if self.preferred_form() == SecretsFileForm::Encrypted {
            self.encrypt_and_verify(&Secret::new("test")).map(drop)
        } else {
            Ok(())
        }
    }

    /// Writes the file in the form that the inventory requires, after saving a copy of any existing
    /// file in a directory that git ignores. Returns the path of the copy.
    pub fn replace_keeping_copy(&self, secrets: &Secrets, now: u64) -> Result<Option<PathBuf>, SecretsError> {
        let Some(form) = self.form()? else { return self.create(secrets).map(|()| None) };
        let (old, directory) = (self.file(form), self.plain.with_file_name("secrets.replaced"));
        let name = old.file_name().unwrap_or_default().to_string_lossy();
        let copy = directory.join(format!("{now}-{:04x}-{name}", rand::random::<u16>()));
        let saved = create_untracked_directory(&directory).and_then(|()| fs::copy(old, &copy));
        saved.and_then(|_| File::open(&copy)?.sync_all()).map_err(|error| io_error(&copy, error))?;
        self.write(self.preferred_form(), secrets)?;
        if form != self.preferred_form() {
            fs::remove_file(old).map_err(|error| io_error(old, error))?;
        }
        Ok(Some(copy))
    }

    /// Replaces the plaintext file with an encrypted one. The plaintext is deleted only after a
    /// test decryption has succeeded.
    pub fn encrypt(&self, secrets: &Secrets) -> Result<(), SecretsError> {
        self.write(SecretsFileForm::Encrypted, secrets)?;
        fs::remove_file(&self.plain).map_err(|error| io_error(&self.plain, error))
    }

    fn write(&self, form: SecretsFileForm, secrets: &Secrets) -> Result<(), SecretsError> {
        let path = self.file(form);
        let text = file_format::serialize_secrets(secrets).map_err(|error| io_error(path, error))?;
        let ciphertext = match form {
            SecretsFileForm::Plain if path.exists() => None,
            SecretsFileForm::Plain => {
                let ignore = gitignore::beside(path);
                let pattern = if path.ends_with("secrets.toml") { "secrets.toml" } else { "*.secrets.toml" };
                gitignore::add(&ignore, &[pattern]).map_err(|error| io_error(&ignore, error))?;
                None
            }
            SecretsFileForm::Encrypted => Some(self.encrypt_and_verify(&text)?),
        };
        replace_file(path, ciphertext.as_deref().unwrap_or(text.expose()))
            .map_err(|error| io_error(path, error))
    }

    /// Encrypts `text` and verifies that this machine can decrypt it, so that users cannot lock
    /// themselves out.
    fn encrypt_and_verify(&self, text: &Secret) -> Result<String, SecretsError> {
        let path = self.encrypted.display().to_string();
        let age = |source| SecretsError::Age { path: path.clone(), source };
        if self.recipients.is_empty() {
            return Err(SecretsError::NoRecipients { path });
        }
        let recipients: Vec<&str> = self.recipients.iter().map(String::as_str).collect();
        let ciphertext = age::encrypt(&recipients, text).map_err(age)?;
        let same = self.decrypt(ciphertext.as_bytes())?.expose() == text.expose();
        if same { Ok(ciphertext) } else { Err(age(AgeError::Corrupt)) }
    }

    /// Locks the file's directory against other hacluster processes. The lock is released when the
    /// result is dropped or the process dies.
    pub fn lock(&self) -> Result<File, SecretsError> {
        let dir = parent_dir(&self.plain);
        let file = File::open(&dir).map_err(|error| io_error(&dir, error))?;
        match file.try_lock() {
            Ok(()) => Ok(file),
            Err(fs::TryLockError::WouldBlock) => {
                Err(SecretsError::Busy { path: self.path().display().to_string() })
            }
            Err(fs::TryLockError::Error(error)) if error.kind() == ErrorKind::Unsupported => Ok(file),
            Err(fs::TryLockError::Error(error)) => Err(io_error(&dir, error)),
        }
    }
}

#[cfg(test)]
#[path = "tests.rs"]
mod tests;
