//! The ledger: a record, stored on each host, of what hacluster last applied and owns there.
//!
//! File contents and passwords are recorded only as HMACs, with a key that is specific to the host.

use std::collections::{BTreeMap, BTreeSet};

use hmac::{Hmac, KeyInit as _, Mac as _};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use sha2::Sha256;

use crate::facts::Facts;
use crate::playbook::expand::Resource;
use crate::playbook::group::GroupId;
use crate::playbook::resource::{Change, Fields, Kind, OnChange, is_runtime_field, is_sensitive_field};

/// The format version of the ledger. Newer formats are rejected and older ones are read: version 1
/// lacks `owned`, and version 2 contains its own HMAC key.
pub const VERSION: u32 = 3;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ledger {
    pub version: u32,
    pub cluster: String,
    /// The host's HMAC key, which is stored in a separate file on the host.
    #[serde(default, skip_serializing)]
    pub salt: String,
    /// The last applied fields of each resource, by id.
    pub resources: BTreeMap<String, Fields>,
    /// The resources that hacluster owns on the host, by id. Each is recorded before it is created.
    #[serde(default)]
    pub owned: BTreeMap<String, OwnedResource>,
    /// The flattened inventory at the last apply, used to explain which setting caused a change.
    pub inventory: BTreeMap<String, String>,
    /// The newest version (generation) of the secrets from which the host has received any value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secrets: Option<String>,
    /// The git commit from which the last run that changed the cluster was started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applied: Option<AppliedCommit>,
    /// The paths of the data stores on the host, from which a plan detects abandoned data.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub stores: BTreeSet<StoreRecord>,
}

/// One path of a data store.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StoreRecord {
    pub name: String,
    pub path: String,
    /// Whether the other nodes of the store have the same data.
    pub is_replicated: bool,
}

/// A git commit of the inventory, and the user who applied it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AppliedCommit {
    pub commit: String,
    pub user: Option<String>,
}

/// The ledger fields that every command needs. Parsing only these fields takes a tenth of the time of parsing
/// the whole ledger.
#[derive(Debug, Deserialize)]
pub struct LedgerHeader {
    pub version: u32,
    /// The cluster's name. It may be absent, so that the version of any later ledger format can still be
    /// read.
    #[serde(default)]
    pub cluster: String,
    #[serde(default)]
    pub secrets: Option<String>,
    #[serde(default)]
    pub applied: Option<AppliedCommit>,
    #[serde(default)]
    pub stores: BTreeSet<StoreRecord>,
}

impl LedgerHeader {
    /// Returns `None` if the host has no ledger, or a corrupt one.
    pub fn from_facts(host: &Facts) -> Option<Self> {
        let text = host.ledger.as_deref()?;
        serde_json::Deserializer::from_str(text).into_iter().next()?.ok()
    }
}

/// The record of an owned resource: its state before hacluster managed it, and the data needed to
/// remove it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnedResource {
    /// The resource kind, reduced to the fields that its removal needs.
    #[serde(deserialize_with = "super::ledger_migration::deserialize_kind")]
    pub kind: Json,
    #[serde(deserialize_with = "super::ledger_migration::deserialize_playbook")]
    pub playbook: String,
    /// Whether the resource existed before hacluster managed it. If so, it is never removed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub before: bool,
    /// The runtime value of a sysctl before hacluster set it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub was: Option<String>,
    /// The group that the resource is a member of, or runs a member of.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub item: Option<String>,
    /// The units to restart or reload when the resource changes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notifies: Vec<(String, OnChange)>,
}

impl OwnedResource {
    /// Builds the record for a resource that is assessed for the first time. Returns `None` if the
    /// resource cannot be removed.
    pub fn new(resource: &Resource, change: &Change, have: Option<&Fields>) -> Option<Self> {
        let is_sysctl = matches!(resource.kind, Kind::Sysctl(_));
        // A member without data is removed like any other unit.
        let is_stateless = resource.group_member().is_some_and(|member| member.commands.has_data.is_none());
        Some(Self {
            kind: resource.kind.removal_record()?,
            playbook: resource.playbook.to_string(),
            before: is_preexisting(&resource.kind, change),
            was: have.filter(|_| is_sysctl).and_then(|have| have.get("value").cloned()),
            group: resource.group.filter(|_| resource.rolling && !resource.guest && !is_stateless),
            item: resource.item.clone(),
            notifies: resource.notifies.clone(),
        })
    }

    /// Updates the record from the step's current definition, keeping the original `before` and
    /// `was`.
    #[must_use]
    pub fn updated_from(&self, newer: Self) -> Self {
        Self { before: self.before, was: self.was.clone(), ..newer }
    }
}

/// Returns whether the resource counts as having existed before hacluster managed it.
///
/// A resource existed if it needs no change or only an update, with two exceptions. A sysctl that needs an
/// update never counts. A unit that needs an update counts only if it merely has to reload its configuration,
/// like an sshd that was already running.
fn is_preexisting(kind: &Kind, change: &Change) -> bool {
    match (change, kind) {
        (Change::None | Change::Unreadable(_), _) => true,
        (Change::Update(fields), Kind::Unit(_)) => fields.iter().all(is_runtime_field),
        (Change::Update(_), kind) => !matches!(kind, Kind::Sysctl(_)),
        _ => false,
    }
}

impl Ledger {
    pub fn has_resource(&self, id: &str) -> bool {
        self.owned.contains_key(id) || self.resources.contains_key(id)
    }

    /// Returns whether the ledger has a resource with this `kind:name` label, under any host name.
    pub fn has_label(&self, label: &str) -> bool {
        let matches_label = |id: &String| id.split_once('/').is_some_and(|(_, rest)| rest == label);
        self.owned.keys().chain(self.resources.keys()).any(matches_label)
    }

    /// Parses the ledger in a host's facts.
    pub fn from_facts(host: &Facts) -> Option<Self> {
        Self::parse(host.ledger.as_deref())
    }

    /// Parses a ledger followed by its HMAC key. Returns `None` if the text is missing or
    /// unreadable, which is not an error: the last apply is then unknown.
    pub fn parse(text: Option<&str>) -> Option<Self> {
        let mut texts = serde_json::Deserializer::from_str(text?).into_iter::<Self>();
        let mut ledger = texts.next()?.ok().filter(|ledger| ledger.version <= VERSION)?;
        let key = text?.get(texts.byte_offset()..)?.trim();
        if !key.is_empty() {
            key.clone_into(&mut ledger.salt);
        }
        if ledger.salt.is_empty() {
            // Without the key, the stored HMACs cannot be compared with anything.
            ledger
                .resources
                .values_mut()
                .for_each(|fields| fields.retain(|name, _| !is_sensitive_field(name)));
        }
        Some(ledger)
    }

    pub fn new(cluster: &str, salt: String) -> Self {
        Self { version: VERSION, cluster: cluster.to_owned(), salt, ..Self::default() }
    }

    /// Returns the fields in a form that is safe to store, with content and password hashes
    /// replaced by HMACs.
    pub fn protect_hashes(&self, fields: &Fields) -> Fields {
        let protect = |(name, value): (&String, &String)| {
            let value = if is_sensitive_field(name) { self.hmac_hex(value) } else { value.clone() };
            (name.clone(), value)
        };
        fields.iter().map(protect).collect()
    }

    fn hmac_hex(&self, value: &str) -> String {
        let Ok(mut mac) = Hmac::<Sha256>::new_from_slice(self.salt.as_bytes()) else { return String::new() };
        mac.update(value.as_bytes());
        data_encoding::HEXLOWER.encode(&mac.finalize().into_bytes())
    }
}

/// Returns every leaf value of the inventory, keyed by its dotted name.
pub fn flatten(context: &Json) -> BTreeMap<String, String> {
    let mut flat = BTreeMap::new();
    flatten_into("", context, &mut flat);
    flat
}

fn flatten_into(prefix: &str, value: &Json, flat: &mut BTreeMap<String, String>) {
    let Some(map) = value.as_object() else {
        flat.insert(prefix.to_owned(), value.to_string());
        return;
    };
    for (key, value) in map {
        let name = if prefix.is_empty() { key.clone() } else { format!("{prefix}.{key}") };
        flatten_into(&name, value, flat);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::playbook::resource::FieldChange;

    #[test]
    fn only_content_hashes_are_replaced_by_hmacs() {
        let ledger = Ledger::new("cold", "salt".into());
        let fields: Fields = [("content".into(), "abc".into()), ("mode".into(), "0640".into())].into();
        let stored = ledger.protect_hashes(&fields);
        assert_eq!(stored["mode"], "0640");
        assert_eq!(stored["content"].len(), 64);
        assert_ne!(stored["content"], Ledger::new("cold", "other".into()).protect_hashes(&fields)["content"]);
        assert_eq!(Ledger::parse(Some("{")), None);
    }

    #[test]
    fn the_key_is_never_written_into_the_ledger() {
        let mut ledger = Ledger::new("cold", "5a17".into());
        let fields = [("content".into(), "abc".into()), ("mode".into(), "0640".into())].into();
        ledger.resources.insert("n/file:/x".into(), ledger.protect_hashes(&fields));
        let text = serde_json::to_string(&ledger).unwrap();
        assert!(!text.contains("5a17") && !text.contains("salt"), "{text}");
        assert_eq!(Ledger::parse(Some(&format!("{text}\n5a17\n"))), Some(ledger.clone()));
        // Up to ledger version 2, the HMAC key was a field of the ledger itself.
        let old = text.replacen('{', "{\"salt\":\"5a17\",", 1);
        assert_eq!(Ledger::parse(Some(&old)), Some(ledger));
        let lost = Ledger::parse(Some(&text)).unwrap();
        assert_eq!(lost.resources["n/file:/x"].keys().collect::<Vec<_>>(), ["mode"]);
    }

    #[test]
    fn former_step_keys_and_playbooks_are_translated() {
        let live = serde_json::json!([{ "ask": "true", "form": "json", "holds": { "command": "a" } }]);
        let unit = serde_json::json!({ "name": "a", "patience": 5, "reads": ["/a"], "live": live });
        let stored = serde_json::json!({ "kind": { "unit": unit }, "playbook": "keeper" });
        let owned: OwnedResource = serde_json::from_value(stored).unwrap();
        let kind: Kind = serde_json::from_value(owned.kind.clone()).unwrap();
        assert!(matches!(kind, Kind::Unit(unit) if unit.health_timeout == 5));
        assert_eq!(owned.playbook, "etcd-auto-evict");
    }

    #[test]
    fn a_unit_that_only_needs_a_reload_is_preexisting() {
        let kind = serde_json::json!({ "unit": { "name": "ssh.service", "state": "started" } });
        let unit: Kind = serde_json::from_value(kind).unwrap();
        let update = |names: &[&str]| {
            let field = |name: &&str| FieldChange { name: (*name).into(), from: "a".into(), to: "b".into() };
            Change::Update(names.iter().map(field).collect())
        };
        assert!(is_preexisting(&unit, &update(&["configuration"])));
        assert!(!is_preexisting(&unit, &update(&["configuration", "state"])));
        assert!(!is_preexisting(&unit, &update(&["enabled"])));
        assert!(!is_preexisting(&unit, &Change::Create(Vec::new())));
    }
}
