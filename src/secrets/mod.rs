//! A cluster's secrets: passwords, tokens and the CA.
//!
//! `Secrets` is the content of the secrets file. Its methods return changed copies, and each change
//! starts a new generation. Hosts record the generation that they received, which prevents an
//! outdated file from being applied.
//!
//! A rotation completes only after an `apply` has succeeded on every host. Until then the previous
//! values of built-in secrets are kept, because some hosts may still require them. A CA rotation
//! takes three such applies, one for each `CaRotationStage`.
//!
//! `SecretsStore` keeps the file next to the inventory, in plaintext or encrypted with age.
//! `Secrets::mask` removes secret values from output, and `Salvage` rebuilds a lost file from the
//! hosts. No error message includes a secret value.

mod external;
mod program;
mod vault;
mod generation;
mod gradual_rotation;
mod file_format;
mod recovery;
mod store;
mod ca_rotation;
pub mod secret;
pub mod scram;
pub(crate) mod bcrypt;
pub mod derived_secret;
pub mod redact;
pub mod age;
pub mod pki;

use std::collections::BTreeMap;

use rand::distr::{Alphanumeric, SampleString as _};

pub use ca_rotation::{CaRotation, CaRotationStage};
pub use external::{ExternalValues, SecretSource};
pub use generation::generation_number;
pub use gradual_rotation::NEXT_SUFFIX;
pub use recovery::Salvage;
pub use store::{DecryptionPaths, SecretsFileForm, SecretsStore};

use crate::base::format_version::{NewerFormat, UPGRADE_HINT};
use crate::base::printed_command::{HACLUSTER, static_message};
use crate::secrets::age::AgeError;
use crate::secrets::pki::{CertificateAuthority, PkiError};
use crate::secrets::redact::SecretMask;
use crate::secrets::secret::Secret;

/// The built-in secrets, which are generated when the file is created.
pub const BUILTIN_SECRETS: [&str; 6] = [
    "etcd.root",
    "etcd.patroni",
    "postgres.superuser",
    "postgres.replication",
    "postgres.rewind",
    "patroni.rest",
];
/// The name under which the CA appears among the secrets.
pub const CA_SECRET_NAME: &str = "authority";

/// Returns a description of a built-in secret, or `None` for any other name.
pub fn purpose(name: &str) -> Option<&'static str> {
    Some(match name {
        "etcd.root" => "etcd root user, used only by hacluster",
        "etcd.patroni" => "Patroni's etcd user",
        "postgres.superuser" => "superuser postgres, for network connections",
        "postgres.replication" => "role replicator, for streaming replication",
        "postgres.rewind" => "role rewind_user, for pg_rewind",
        "patroni.rest" => "write access to Patroni's REST API",
        _ => return None,
    })
}

/// The length of a generated value. 32 alphanumeric characters carry 190 bits.
const GENERATED_LENGTH: usize = 32;

/// The length below which a user-chosen value is reported as easy to guess.
const MIN_SAFE_LENGTH: usize = 12;

#[derive(Debug, thiserror::Error)]
pub enum SecretsError {
    #[error("{path}: {source}")]
    Io { path: String, source: std::io::Error },
    #[error("{path}: readable by others (mode {mode:04o}); run `chmod 600 {path}`")]
    Permissions { path: String, mode: u32 },
    #[error(
        "{path}:{line}: invalid secrets file: {cause}; correct the line, or restore the file from a backup"
    )]
    Format { path: String, line: usize, cause: String },
    #[error("both {plain} and {sealed} exist; remove the older one")]
    BothFormsExist { plain: String, sealed: String },
    #[error("{path} already exists; nothing was written")]
    AlreadyExists { path: String },
    #[error("cannot encrypt {path}: [secrets] in the inventory has no recipients")]
    NoRecipients { path: String },
    #[error("{path}: {source}")]
    Age { path: String, source: AgeError },
    #[error("{path}: another hacluster process is changing the secrets; nothing was written")]
    Busy { path: String },
    #[error(transparent)]
    Pki(#[from] PkiError),
    #[error(transparent)]
    NewerFormat(#[from] NewerFormat),
}

impl SecretsError {
    /// Returns whether the file is unreadable only because a key or its passphrase is missing.
    pub fn is_missing_key(&self) -> bool {
        matches!(self, Self::Age { source, .. } if source.is_missing_key())
    }

    /// Whether the file is corrupt, or no key on this machine can decrypt it.
    pub fn is_lost(&self) -> bool {
        use AgeError::{Corrupt, NoIdentity, NoMatchingKey};
        matches!(
            self,
            Self::Format { .. }
                | Self::Age { source: Corrupt | NoIdentity { .. } | NoMatchingKey { .. }, .. }
        )
    }

    /// Returns the user's next steps, the least disruptive first.
    pub fn hints(&self) -> Vec<&'static str> {
        let other_key = matches!(self, Self::Age { source: AgeError::NoMatchingKey { .. }, .. }).then_some(
            static_message!("pass the right key or the recovery key with --identity FILE, or have a colleague add your public \
             key to `recipients` in [secrets] and run `{HACLUSTER} secrets rekey`"),
        );
        let upgrade = matches!(self, Self::NewerFormat(_)).then_some(UPGRADE_HINT);
        other_key.into_iter().chain(upgrade).chain(self.is_lost().then_some(recover_hint())).collect()
    }
}

/// The hint that is offered last for every error about a missing, unreadable or outdated secrets file.
pub fn recover_hint() -> &'static str {
    static_message!(
        "if the file or its key is lost, `{HACLUSTER} secrets recover` rebuilds the secrets from the nodes"
    )
}

/// Generates a random value for each name.
fn generate_values(names: &[&str]) -> BTreeMap<String, Secret> {
    let mut rng = rand::rng();
    let value = |name: &&str| {
        ((*name).to_owned(), Secret::new(Alphanumeric.sample_string(&mut rng, GENERATED_LENGTH)))
    };
    names.iter().map(value).collect()
}

/// All secrets of one cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Secrets {
    pub authority: CertificateAuthority,
    values: BTreeMap<String, Secret>,
    /// The values from other sources, which are not part of the file.
    external: ExternalValues,
    /// The replaced values that some hosts may still use, newest first.
    previous: BTreeMap<String, Vec<Secret>>,
    /// The old values that stay in effect during the first stage of a gradual rotation.
    held: BTreeMap<String, Secret>,
    /// The state of a CA rotation, while one is in progress.
    ca_rotation: Option<CaRotation>,
    /// The names of all generations up to the current one, oldest first.
    generations: Vec<String>,
    /// True from the time `secrets recover` rebuilds the file until an `apply` has completed on every host.
    recovered: bool,
    /// True if the file was created without contact to the hosts, until a plan has checked that they are new.
    provisional: bool,
}

impl Secrets {
    pub fn generate(cluster: &str, now: u64) -> Result<Self, SecretsError> {
        Ok(Self {
            authority: CertificateAuthority::generate(cluster, now)?,
            values: generate_values(&BUILTIN_SECRETS),
            external: ExternalValues::new(),
            previous: BTreeMap::new(),
            held: BTreeMap::new(),
            ca_rotation: None,
            generations: Vec::new(),
            recovered: false,
            provisional: false,
        })
    }

    /// Generates secrets for hosts that may already have other ones. They start with a generation, so that a
    /// host's ledger shows whether it received them.
    pub fn generate_provisional(cluster: &str, now: u64) -> Result<Self, SecretsError> {
        Ok(Self { provisional: true, ..Self::generate(cluster, now)? }.with_generation(1))
    }

    pub fn is_provisional(&self) -> bool {
        self.provisional
    }

    /// Returns the same generation of the secrets, no longer provisional.
    #[must_use]
    pub fn confirmed(&self) -> Self {
        Self { provisional: false, ..self.clone() }
    }

    /// Returns the current and previous values of a secret, newest first. A host may have any of
    /// them.
    pub fn current_and_previous(&self, name: &str) -> Vec<Secret> {
        let previous = self.previous.get(name).into_iter().flatten();
        self.get(name).into_iter().chain(previous).cloned().collect()
    }

    /// Returns the values as TOML for `secrets edit`.
    pub fn to_editable_text(&self) -> std::io::Result<Secret> {
        file_format::serialize_values(self)
    }

    /// Returns the plaintext content of the secrets file.
    pub fn to_file_text(&self) -> std::io::Result<Secret> {
        file_format::serialize_secrets(self)
    }

    /// Returns a warning for each value that is short or that two secrets share.
    pub fn weakness_warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        let mut seen: BTreeMap<&str, &str> = BTreeMap::new();
        for (name, value) in self.iter() {
            if value.expose().chars().count() < MIN_SAFE_LENGTH {
                warnings
                    .push(format!("{name} has fewer than {MIN_SAFE_LENGTH} characters and is easy to guess"));
            }
            if let Some(first) = seen.insert(value.expose(), name) {
                warnings.push(format!("{first} and {name} have the same value, so leaking one exposes both"));
            }
        }
        warnings
    }

    pub fn get(&self, name: &str) -> Option<&Secret> {
        let stored = name.trim_end_matches(NEXT_SUFFIX);
        self.held.get(name).or_else(|| self.external.get(stored)).or_else(|| self.values.get(stored))
    }

    /// Returns the name and current value of each secret.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Secret)> {
        let stored = self.values.iter().filter(|(name, _)| !self.external.contains_key(*name));
        stored.chain(&self.external).map(|(name, value)| (name.as_str(), value))
    }

    /// Returns a mask for the current values, the previous values and the CA keys.
    pub fn mask(&self) -> SecretMask {
        let values = self.iter().map(|(name, value)| (name.to_owned(), value.expose()));
        // The hosts may still have a stored value that an external one overrides.
        let overridden = self
            .values
            .iter()
            .filter(|(name, value)| self.external.get(*name).is_some_and(|other| other != *value));
        let previous =
            self.previous.iter().flat_map(|(name, list)| list.iter().map(move |value| (name, value)));
        let previous = previous
            .chain(overridden)
            .map(|(name, value)| (format!("{name}, previous value"), value.expose()));
        // Output is handled line by line, so each line of a key is masked separately.
        let other = self.ca_rotation.iter().map(|succession| &succession.other);
        let key = other.chain([&self.authority]).flat_map(|authority| authority.key_pem.expose().lines());
        let key = key.filter(|line| !line.starts_with("-----"));
        SecretMask::new(values.chain(previous).chain(key.map(|line| ("CA key".to_owned(), line))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn masks_values_by_name() {
        let secrets = Secrets::generate("cold", 1_790_000_000).unwrap();
        let value = secrets.get("etcd.root").unwrap().expose().to_owned();
        assert_eq!(secrets.mask().redact(&format!("password: {value}\n")), "password: (etcd.root)\n");
        let key = secrets.authority.key_pem.expose().lines().nth(1).unwrap();
        assert_eq!(secrets.mask().redact(key), "(CA key)");
        let two = secrets.set("a", Secret::new("beginning")).set("b", Secret::new("beginning and end"));
        assert_eq!(two.mask().redact("beginning and end, beginning"), "(b), (a)");
    }

    #[test]
    fn rotation_changes_only_named_secrets_and_weak_values_are_reported() {
        let secrets = Secrets::generate("cold", 1_790_000_000).unwrap();
        assert_eq!(secrets.weakness_warnings(), Vec::<String>::new());
        let new = secrets.rotated(&["etcd.root", "postgres-app"]);
        let same = |name: &str| secrets.get(name) == new.get(name);
        assert!(same("patroni.rest") && !same("etcd.root") && new.get("postgres-app").is_some());
        let twin = secrets.get("etcd.root").unwrap().clone();
        let weak = secrets
            .set("postgres.rewind", twin)
            .set("postgres-app", Secret::new("hunter2"))
            .weakness_warnings();
        assert_eq!(
            weak,
            [
                "postgres-app has fewer than 12 characters and is easy to guess",
                "etcd.root and postgres.rewind have the same value, so leaking one exposes both",
            ]
        );
    }
}
