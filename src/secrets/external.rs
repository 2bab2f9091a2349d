//! Secrets that are read from the environment, a program or Vault on every run.

use std::collections::BTreeMap;
use std::env::VarError;
use std::fmt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use super::{Secrets, program, vault};
use crate::secrets::secret::Secret;

/// The time limit of a program, which includes the time that the user needs to unlock a password manager.
const PROGRAM_TIMEOUT: Duration = Duration::from_mins(2);

/// The values of external secrets, by name.
pub type ExternalValues = BTreeMap<String, Secret>;

/// The source of an external secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SecretSource<'a> {
    Variable(&'a str),
    Program { name: &'a str, arguments: Vec<&'a str> },
    Vault { path: &'a str, field: &'a str },
}

impl fmt::Display for SecretSource<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Variable(name) => write!(f, "the variable {name}"),
            Self::Program { name, .. } => write!(f, "the command `{name}`"),
            Self::Vault { path, .. } => write!(f, "{path} in Vault"),
        }
    }
}

impl SecretSource<'_> {
    /// Returns the value, or the cause of the failure. A program runs in `dir`.
    pub fn read(&self, dir: &Path) -> Result<Secret, String> {
        let value = match self {
            Self::Variable(name) => std::env::var(name).map(Secret::new).map_err(|error| match error {
                VarError::NotPresent => format!("{self} is not set"),
                VarError::NotUnicode(_) => format!("{self} is not UTF-8"),
            })?,
            Self::Program { name, arguments } => run_program(name, arguments, dir)?,
            Self::Vault { path, field } => vault::read_field(path, field)?,
        };
        // CI systems set a variable to the empty string if its secret does not exist.
        if value.expose().is_empty() { Err(format!("the value of {self} is empty")) } else { Ok(value) }
    }
}

/// Returns the output of a program without its final line break.
fn run_program(name: &str, arguments: &[&str], dir: &Path) -> Result<Secret, String> {
    let path = if name.contains('/') { dir.join(name) } else { name.into() };
    let output =
        program::output_of(Command::new(path).args(arguments).current_dir(dir), "", PROGRAM_TIMEOUT)?;
    let text = output.expose();
    Ok(Secret::new(text.strip_suffix("\r\n").or_else(|| text.strip_suffix('\n')).unwrap_or(text)))
}

impl Secrets {
    /// Returns these secrets with `external` in place of any earlier external values. They take precedence
    /// over stored values of the same name, and are never written to the file.
    #[must_use]
    pub fn with_external(self, external: ExternalValues) -> Self {
        Self { external, ..self }
    }
}
