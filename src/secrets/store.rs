//! Stores the secrets next to the inventory, in a file with mode 0600 or one encrypted with age.
//! Every write is atomic.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use super::{Secrets, SecretsError, disk};
use crate::age::{self, Age, AgeError, Identity};
use crate::format_version::NewerFormat;
use crate::plain_file::{self, LIMIT};
use crate::replace::{create_untracked_directory, folder_of, replace};
use crate::secret::Secret;

/// The locations of the keys and the program that decrypt the secrets file.
#[derive(Debug, Clone, Default)]
pub struct Keys {
    /// The key file given with `--identity`.
    pub named: Option<PathBuf>,
    /// The user's XDG configuration directory.
    pub config: PathBuf,
    pub home: PathBuf,
    /// The value of `PATH`, which is searched for `age`.
    pub path: Option<OsString>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// `secrets.toml`
    Plain,
    /// `secrets.age`
    Sealed,
}

/// The location and encryption settings of one cluster's secrets file.
#[derive(Debug, Clone)]
pub struct Store {
    plain: PathBuf,
    sealed: PathBuf,
    recipients: Vec<String>,
    keys: Keys,
}

fn io(path: &Path, source: io::Error) -> SecretsError {
    SecretsError::Io { path: path.display().to_string(), source }
}

impl Store {
    /// Returns the store of an inventory: `secrets.toml` or `secrets.age` for `cluster.toml`, and
    /// `NAME.secrets.*` for `NAME.toml`.
    pub fn beside(inventory: &Path, recipients: Vec<String>, keys: Keys) -> Self {
        let stem = inventory.file_stem().and_then(|s| s.to_str()).unwrap_or("cluster");
        let prefix = if stem == "cluster" { String::new() } else { format!("{stem}.") };
        let file = |ending: &str| inventory.with_file_name(format!("{prefix}secrets.{ending}"));
        Self { plain: file("toml"), sealed: file("age"), recipients, keys }
    }

    /// Returns the form of the existing file, or `None` if there is no file. Fails if both forms
    /// exist.
    pub fn form(&self) -> Result<Option<Form>, SecretsError> {
        let there = |path: &Path| fs::exists(path).map_err(|error| io(path, error));
        match (there(&self.plain)?, there(&self.sealed)?) {
            (true, true) => Err(SecretsError::Both {
                plain: self.plain.display().to_string(),
                sealed: self.sealed.display().to_string(),
            }),
            (true, false) => Ok(Some(Form::Plain)),
            (false, true) => Ok(Some(Form::Sealed)),
            (false, false) => Ok(None),
        }
    }

    /// Returns the form for a new file, which is encrypted if the inventory lists any recipient.
    fn wanted(&self) -> Form {
        if self.recipients.is_empty() { Form::Plain } else { Form::Sealed }
    }

    pub fn file(&self, form: Form) -> &Path {
        match form {
            Form::Plain => &self.plain,
            Form::Sealed => &self.sealed,
        }
    }

    /// Returns the path of the existing file, or else of the file that would be created.
    pub fn path(&self) -> &Path {
        self.file(self.form().ok().flatten().unwrap_or_else(|| self.wanted()))
    }

    /// Reads the secrets. Returns `Ok(None)` if there is no file.
    pub fn load(&self) -> Result<Option<Secrets>, SecretsError> {
        let Some(form) = self.form()? else { return Ok(None) };
        self.read(form).map(Some)
    }

    fn read(&self, form: Form) -> Result<Secrets, SecretsError> {
        let path = self.file(form);
        let text = match form {
            Form::Sealed => self.unseal(path)?,
            Form::Plain => {
                let mode = fs::metadata(path).map_err(|error| io(path, error))?.permissions().mode() & 0o7777;
                if mode & 0o077 != 0 {
                    return Err(SecretsError::Permissions { path: path.display().to_string(), mode });
                }
                Secret::new(plain_file::text(path, LIMIT).map_err(|error| io(path, error))?)
            }
        };
        NewerFormat::check(path.display(), disk::version(text.expose()), disk::VERSION)?;
        disk::parse(text.expose())
            .map_err(|line| SecretsError::Format { path: path.display().to_string(), line })
    }

    fn unseal(&self, file: &Path) -> Result<Secret, SecretsError> {
        let age = |source| SecretsError::Age { path: self.sealed.display().to_string(), source };
        let program = Age::find(self.keys.path.as_deref()).map_err(age)?;
        let identities = self.identities().map_err(age)?;
        age::open(&program, &identities, file).map_err(age)
    }

    fn identities(&self) -> Result<Vec<Identity>, AgeError> {
        let Keys { named, config, home, .. } = &self.keys;
        let paths = age::candidates(named.as_deref(), config, home);
        let mut found = Vec::new();
        for path in &paths {
            found.extend(Identity::read(path)?);
        }
        if found.is_empty() {
            let looked: Vec<String> = paths.iter().map(|path| path.display().to_string()).collect();
            return Err(AgeError::NoIdentity { looked: looked.join(", ") });
        }
        Ok(found)
    }

    /// Creates the file, and fails if one already exists in either form.
    pub fn create(&self, secrets: &Secrets) -> Result<(), SecretsError> {
        match self.form()? {
            Some(form) => Err(SecretsError::There { path: self.file(form).display().to_string() }),
            None => self.write(self.wanted(), secrets),
        }
    }

    /// Overwrites the file, keeping its current form.
    pub fn replace(&self, secrets: &Secrets) -> Result<(), SecretsError> {
        let form = self.form()?.unwrap_or_else(|| self.wanted());
        self.write(form, secrets)
    }

    /// Checks that this machine could decrypt a file encrypted to the current recipients.
    pub fn check_recipients(&self) -> Result<(), SecretsError> {
        if self.wanted() == Form::Sealed { self.seal(&Secret::new("test")).map(drop) } else { Ok(()) }
    }

    /// Writes the file in the form that the inventory requires, after saving a copy of any existing
    /// file in a directory that git ignores. Returns the path of the copy.
    pub fn replace_keeping_copy(&self, secrets: &Secrets, now: u64) -> Result<Option<PathBuf>, SecretsError> {
        let Some(form) = self.form()? else { return self.create(secrets).map(|()| None) };
        let (old, directory) = (self.file(form), self.plain.with_file_name("secrets.replaced"));
        let name = old.file_name().unwrap_or_default().to_string_lossy();
        let copy = directory.join(format!("{now}-{:04x}-{name}", rand::random::<u16>()));
        let saved = create_untracked_directory(&directory).and_then(|()| fs::copy(old, &copy));
        saved.and_then(|_| File::open(&copy)?.sync_all()).map_err(|error| io(&copy, error))?;
        self.write(self.wanted(), secrets)?;
        if form != self.wanted() {
            fs::remove_file(old).map_err(|error| io(old, error))?;
        }
        Ok(Some(copy))
    }

    /// Replaces the plaintext file with an encrypted one. The plaintext is deleted only after a
    /// test decryption has succeeded.
    pub fn encrypt(&self, secrets: &Secrets) -> Result<(), SecretsError> {
        self.write(Form::Sealed, secrets)?;
        fs::remove_file(&self.plain).map_err(|error| io(&self.plain, error))
    }

    fn write(&self, form: Form, secrets: &Secrets) -> Result<(), SecretsError> {
        let path = self.file(form);
        let text = disk::text(secrets).map_err(|error| io(path, error))?;
        let sealed = match form {
            Form::Plain => None,
            Form::Sealed => Some(self.seal(&text)?),
        };
        replace(path, sealed.as_deref().unwrap_or(text.expose())).map_err(|error| io(path, error))
    }

    /// Encrypts `text` and verifies that this machine can decrypt it, so that users cannot lock
    /// themselves out.
    fn seal(&self, text: &Secret) -> Result<String, SecretsError> {
        let path = self.sealed.display().to_string();
        let age = |source| SecretsError::Age { path: path.clone(), source };
        if self.recipients.is_empty() {
            return Err(SecretsError::NoRecipients { path });
        }
        let recipients: Vec<&str> = self.recipients.iter().map(String::as_str).collect();
        let program = Age::find(self.keys.path.as_deref()).map_err(age)?;
        let sealed = age::seal(&program, &recipients, text).map_err(age)?;
        let trial = folder_of(&self.sealed).join(format!(".hacluster.{:08x}", rand::random::<u32>()));
        let read = replace(&trial, &sealed).map_err(|error| io(&trial, error));
        let read = read.and_then(|()| self.unseal(&trial));
        let removed = fs::remove_file(&trial);
        let same = read?.expose() == text.expose();
        removed.map_err(|error| io(&trial, error))?;
        if same { Ok(sealed) } else { Err(age(AgeError::Damaged)) }
    }

    /// Locks the file's directory against other hacluster processes. The lock is released when the
    /// result is dropped or the process dies.
    pub fn lock(&self) -> Result<File, SecretsError> {
        let folder = folder_of(&self.plain);
        let file = File::open(&folder).map_err(|error| io(&folder, error))?;
        match file.try_lock() {
            Ok(()) => Ok(file),
            Err(fs::TryLockError::WouldBlock) => {
                Err(SecretsError::Busy { path: self.path().display().to_string() })
            }
            Err(fs::TryLockError::Error(error)) if error.kind() == ErrorKind::Unsupported => Ok(file),
            Err(fs::TryLockError::Error(error)) => Err(io(&folder, error)),
        }
    }
}

#[cfg(test)]
#[path = "tests.rs"]
mod tests;
