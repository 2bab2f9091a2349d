//! The file format of a saved plan, which binds the reviewed changes to the inputs that produced
//! them.
//!
//! Every digest is keyed with the cluster's secrets, so the digests reveal nothing about the values
//! that they cover.

use std::collections::BTreeMap;

use hmac::{Hmac, KeyInit as _, Mac as _};
use serde::{Deserialize, Serialize};
use sha2::Sha256;

use super::{Assessment, Plan};
use crate::playbook::resource::{Change, FieldChange, Fields, Unit};
use crate::secrets::Secrets;

/// The version of the file format. Files with any other version are rejected.
const VERSION: u32 = 3;

/// The content of each configuration input of a plan (inventory values, playbooks and templates),
/// by name.
pub type ConfigParts = BTreeMap<String, String>;

/// The actions that a plan may perform only with the user's explicit permission.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlanPermissions {
    /// Whether orphaned resources that hold data may be removed.
    pub destroy: bool,
    /// The paths of unmanaged files that hacluster may take over, or `all` for every path.
    pub adopt: Vec<String>,
}

/// A plan that has been reviewed and can be applied later.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SavedPlan {
    /// The format version, which also identifies the file as a hacluster plan.
    pub hacluster_plan: u32,
    pub program: String,
    pub cluster: String,
    /// The creation time in UTC, in RFC 3339 format.
    pub made: String,
    pub allowed: PlanPermissions,
    salt: String,
    secrets: String,
    config: BTreeMap<String, String>,
    pub changes: Vec<SavedChange>,
    /// The digest of all other fields.
    seal: String,
}

/// One change in a saved plan: its action, and a digest of the change and the observed state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SavedChange {
    pub id: String,
    pub action: String,
    digest: String,
}

/// The reason why a saved plan cannot be applied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SavedPlanError {
    #[error("the plan was created for cluster {0}")]
    Cluster(String),
    #[error("the plan was created by hacluster {0}, but this is version {this}", this = env!("CARGO_PKG_VERSION"))]
    Program(String),
    #[error("the plan was created with different secrets")]
    Secrets,
    #[error("the file was modified or corrupted after it was saved")]
    Tampered,
    /// The configuration inputs with these names have changed.
    #[error("the configuration has changed since the plan was created: {}", .0.join(", "))]
    Configuration(Vec<String>),
}

/// The inputs to which a saved plan is bound, apart from the state of the hosts.
#[derive(Debug, Clone, Copy)]
pub struct PlanInputs<'a> {
    pub cluster: &'a str,
    pub secrets: &'a Secrets,
    pub parts: &'a ConfigParts,
}

impl SavedPlan {
    /// Creates a saved plan with a digest that protects it against modification. `salt` must be random, and
    /// `created_at` is the current time.
    pub fn new<'a>(
        changes: impl Iterator<Item = &'a Assessment>,
        allowed: PlanPermissions,
        inputs: PlanInputs<'_>,
        salt: String,
        created_at: String,
    ) -> Self {
        let key = DigestKey::new(&salt, inputs.secrets);
        let parts = inputs.parts.iter().map(|(name, text)| (name.clone(), key.digest(name, text)));
        let change = |a: &Assessment| SavedChange {
            id: a.id.to_string(),
            action: action_name(&a.change).to_owned(),
            digest: key.digest(&a.id, &digest_input(a)),
        };
        let mut saved = Self {
            hacluster_plan: VERSION,
            program: env!("CARGO_PKG_VERSION").to_owned(),
            cluster: inputs.cluster.to_owned(),
            made: created_at,
            allowed,
            secrets: key.digest("secrets", &serialize_secrets(inputs.secrets)),
            config: parts.collect(),
            changes: changes.map(change).collect(),
            salt,
            seal: String::new(),
        };
        saved.seal = saved.compute_seal(&key);
        saved
    }

    /// Computes the integrity digest of the saved plan, which is stored in `seal`.
    fn compute_seal(&self, key: &DigestKey) -> String {
        key.digest("seal", &Self { seal: String::new(), ..self.clone() }.to_json())
    }

    pub fn parse(text: &str) -> Result<Self, String> {
        let value: serde_json::Value =
            serde_json::from_str(text).map_err(|_| "not a saved plan".to_owned())?;
        match value["hacluster_plan"].as_u64() {
            None => Err("not a saved plan".to_owned()),
            Some(version) if version != u64::from(VERSION) => {
                Err(format!("unsupported saved plan format version {version} (expected {VERSION})"))
            }
            Some(_) => serde_json::from_value(value).map_err(|error| format!("corrupt saved plan: {error}")),
        }
    }

    pub fn to_json(&self) -> String {
        // Serializing these types cannot fail.
        serde_json::to_string_pretty(self).unwrap_or_default() + "\n"
    }

    pub fn ids(&self) -> impl Iterator<Item = String> {
        self.changes.iter().map(|change| change.id.clone())
    }

    /// Checks that the file is intact and was made for the same cluster, hacluster version, secrets
    /// and configuration.
    pub fn check(&self, inputs: PlanInputs<'_>) -> Result<(), SavedPlanError> {
        if self.cluster != inputs.cluster {
            return Err(SavedPlanError::Cluster(self.cluster.clone()));
        }
        if self.program != env!("CARGO_PKG_VERSION") {
            return Err(SavedPlanError::Program(self.program.clone()));
        }
        let key = DigestKey::new(&self.salt, inputs.secrets);
        if self.secrets != key.digest("secrets", &serialize_secrets(inputs.secrets)) {
            return Err(SavedPlanError::Secrets);
        }
        if self.seal != self.compute_seal(&key) {
            return Err(SavedPlanError::Tampered);
        }
        let current_digest = |name: &String| inputs.parts.get(name).map(|text| key.digest(name, text));
        let mut names: Vec<String> = self.config.keys().chain(inputs.parts.keys()).cloned().collect();
        names.sort();
        names.dedup();
        names.retain(|name| self.config.get(name) != current_digest(name).as_ref());
        if names.is_empty() { Ok(()) } else { Err(SavedPlanError::Configuration(names)) }
    }

    /// Returns the ids of the saved changes that no longer match `plan`.
    ///
    /// A resource that needs no change any more has already been applied, and a resource on an
    /// unreachable host is deferred. Neither counts as stale.
    pub fn stale_changes(&self, plan: &Plan, secrets: &Secrets) -> Vec<String> {
        let key = DigestKey::new(&self.salt, secrets);
        let now: BTreeMap<&str, &Assessment> = plan.assessments.iter().map(|a| (&*a.id, a)).collect();
        let is_stale = |change: &&SavedChange| match now.get(&*change.id) {
            None => !plan.deferred.contains_key(&change.id),
            Some(a) if a.change.is_none() => false,
            // The change could not be determined when the plan was reviewed, so there is nothing to compare
            // it with.
            Some(_) if change.action == "later" => false,
            Some(a) => change.digest != key.digest(&a.id, &digest_input(a)),
        };
        self.changes.iter().filter(is_stale).map(|change| change.id.clone()).collect()
    }
}

/// Serializes the change and the observed state for hashing. Pending restarts and reloads are
/// omitted because steps of the same plan create them.
fn digest_input(assessment: &Assessment) -> String {
    let fields: Vec<&FieldChange> =
        assessment.change.fields().iter().filter(|f| f.name != Unit::CONFIGURATION).collect();
    let have: Option<Fields> = assessment.have.clone().map(|mut have| {
        have.remove(Unit::CONFIGURATION);
        have
    });
    serde_json::to_string(&(action_name(&assessment.change), fields, have)).unwrap_or_default()
}

fn action_name(change: &Change) -> &'static str {
    match change {
        Change::None => "none",
        Change::Create(_) => "create",
        Change::Update(_) => "update",
        Change::Remove => "remove",
        Change::Forget(_) => "forget",
        Change::Late(_) => "later",
        Change::Unreadable(_) => "unreadable",
        Change::Refused(_) => "refused",
    }
}

fn serialize_secrets(secrets: &Secrets) -> String {
    let values = secrets.iter().map(|(name, value)| format!("{name}={}\n", value.expose()));
    values.chain([secrets.authority.cert_pem.clone(), secrets.trust_bundle()]).collect()
}

struct DigestKey(Vec<u8>);

impl DigestKey {
    fn new(salt: &str, secrets: &Secrets) -> Self {
        Self([salt.as_bytes(), secrets.authority.key_pem.expose().as_bytes()].concat())
    }

    /// Returns the keyed digest of `text`. The name is included so that equal values get different
    /// digests.
    fn digest(&self, name: &str, text: &str) -> String {
        let Ok(mut mac) = Hmac::<Sha256>::new_from_slice(&self.0) else { return String::new() };
        mac.update(format!("{name}\n{text}").as_bytes());
        data_encoding::HEXLOWER.encode(&mac.finalize().into_bytes()[..16])
    }
}
