//! The `manifest` resource kind, which applies a Kubernetes manifest on the host of the K3s leader.

use serde::{Deserialize, Serialize};

use super::objects;
use crate::base::shell::quote;
use crate::facts::{Fact, Facts, Health, Needs, View};
use crate::playbook::lint::Lint;
use crate::playbook::resource::change::{ActualState, Change, Fields, fields};
use crate::playbook::resource::{
    DiffPart, Removable, RemovalPolicy, RemovalStage, ResolveError, Resolver, ResourceKind, Script, sha256,
};
use crate::secrets::secret::Secret;

const FUNCTIONS: &str = include_str!("manifest.sh");
/// The value of the `objects` field if no object was modified since it was applied.
const APPLIED: &str = "as applied";
/// The maximum length of a name that is valid for every kind of object.
const MAX_NAME_LENGTH: usize = 63;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Manifest {
    /// The manifest's name in the cluster, made of lower-case letters, digits and dashes.
    pub name: String,
    #[serde(default)]
    pub template: Option<String>,
    #[serde(default)]
    pub content: Option<String>,
    /// The path of a manifest on the host, such as a downloaded file.
    #[serde(default)]
    pub path: Option<String>,
    /// A change to the text of the manifest at `path`. The file itself stays unmodified.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replace: Option<Replacement>,
    /// The seconds that pods may take to become ready. Pulling images can be slow.
    #[serde(default = "ready_timeout", deserialize_with = "crate::base::duration::seconds")]
    pub ready_timeout: u32,
    /// Whether the manifest counts as applied only once its pods are ready. `status` reports the
    /// pods in either case.
    #[serde(default = "wait")]
    pub wait: bool,
    /// Whether a failure restores the last version that was applied successfully.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rollback: bool,
    /// The rendered manifest, or `None` if it is read from `path`.
    #[serde(skip)]
    pub text: Option<Secret>,
    #[serde(skip)]
    digest: Option<String>,
}

/// A literal text within one line of a manifest, and its replacement.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Replacement {
    pub from: String,
    pub to: String,
}

fn ready_timeout() -> u32 {
    300
}

fn wait() -> bool {
    true
}

/// The state of a manifest according to the Kubernetes API.
#[derive(Default)]
struct ManifestState<'s> {
    /// The digest of the applied manifest, or empty if it was never applied.
    digest: &'s str,
    /// The objects that were modified outside hacluster.
    changed: Vec<&'s str>,
    /// The workloads with unready pods, such as `Deployment shop app: 1 of 2`.
    unready: Vec<&'s str>,
}

impl<'s> ManifestState<'s> {
    /// Extracts one manifest's state from the probe's output. Returns `None` if the API did not
    /// respond or this host is not the leader.
    fn parse(output: &'s str, name: &str) -> Option<Self> {
        let all = output.trim().strip_prefix("known")?;
        let header = format!("\n= hacluster-{name} ");
        let Some((_, section)) = all.split_once(&header) else { return Some(Self::default()) };
        let section = section.split_once("\n= ").map_or(section, |(own, _)| own);
        let mut lines = section.lines();
        let digest = lines.next().unwrap_or_default();
        let (unready, changed): (Vec<_>, Vec<_>) = lines.partition(|line| line.starts_with("pods "));
        let unready = unready.iter().map(|line| line.trim_start_matches("pods ")).collect();
        Some(Self { digest, changed, unready })
    }
}

impl Manifest {
    /// Returns the health of the manifest's pods, with a phrase such as `runs` that completes a
    /// sentence about the manifest.
    pub fn health(&self, host: &Facts) -> (Health, String) {
        match self.observed_state(host) {
            None => (Health::Unknown, "could not be checked".to_owned()),
            Some(state) if state.digest.is_empty() => (Health::Unhealthy, "is not installed".to_owned()),
            Some(state) if state.unready.is_empty() => (Health::Healthy, "runs".to_owned()),
            Some(state) => {
                (Health::Unhealthy, format!("has pods that are not ready: {}", state.unready.join(", ")))
            }
        }
    }

    /// Returns an error message and a hint if the declaration is invalid.
    pub fn validation_error(&self) -> Option<(String, &'static str)> {
        let name = &self.name;
        let sources = [&self.template, &self.content, &self.path].into_iter().flatten().count();
        if sources != 1 {
            let message = format!("manifest {name:?} must have one source, but has {sources}");
            return Some((message, "set exactly one of: template, content, path"));
        }
        if self.replace.as_ref().is_some_and(|replace| self.path.is_none() || replace.from.is_empty()) {
            let message = format!("`replace` of manifest {name:?} needs `path` and a non-empty `from`");
            return Some((message, "correct `from`, or remove `replace` and edit the template or content"));
        }
        let is_alphanumeric = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
        let is_valid = name.starts_with(is_alphanumeric) && name.ends_with(is_alphanumeric);
        let is_valid =
            is_valid && name.len() <= MAX_NAME_LENGTH && name.chars().all(|c| is_alphanumeric(c) || c == '-');
        (!is_valid && !name.contains("{{")).then(|| {
            let message = format!("manifest name {name:?} is not valid in Kubernetes");
            (message, "use at most 63 lower-case letters, digits and dashes, with no dash at either end")
        })
    }

    /// Returns the probe script. All manifests share one probe, because the API is slow.
    fn probe_script() -> String {
        format!("{FUNCTIONS}\nhac_manifests_seen")
    }

    /// Returns the command that prints the manifest at `path` with the replacement, if there is one.
    fn replace_command(&self) -> Option<String> {
        let (path, Replacement { from, to }) = self.path.as_ref().zip(self.replace.as_ref())?;
        Some(format!("hac_replaced {} {} {}", quote(path), quote(from), quote(to)))
    }

    fn observed_state<'f>(&self, host: &'f Facts) -> Option<ManifestState<'f>> {
        ManifestState::parse(host.query_outputs.get(&Self::probe_script())?.present()?, &self.name)
    }
}

impl ResourceKind for Manifest {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn paths(&self) -> Vec<&str> {
        self.path.as_deref().into_iter().collect()
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.queries.insert(Self::probe_script());
        needs.hashes.extend(self.path.clone());
    }

    fn desired_state(&self) -> Option<Fields> {
        let digest = self.digest.as_deref().unwrap_or_default();
        Some(fields([("content", digest), ("objects", APPLIED)]))
    }

    fn actual_state(&self, host: &Facts, cluster: &View) -> ActualState {
        if !cluster.services.k3s.is_formed {
            return ActualState::Absent;
        }
        let Some(state) = self.observed_state(host) else {
            return ActualState::Unreadable("the Kubernetes API did not respond".to_owned());
        };
        if state.digest.is_empty() {
            return ActualState::Absent;
        }
        let objects = match state.changed.join(", ") {
            none if none.is_empty() => APPLIED.to_owned(),
            some => format!("{some} changed"),
        };
        ActualState::Fields(fields([("content", state.digest), ("objects", &objects)]))
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        if let Some(path) = self.path.as_ref().filter(|_| self.digest.is_none()) {
            return Change::Late(format!("{path} does not exist yet"));
        }
        crate::playbook::resource::change::compare(self.desired_state(), self.actual_state(host, cluster))
    }

    fn diff_query(&self) -> Option<(String, Secret)> {
        let file = self.path.as_ref().map(|path| format!(" <{}", quote(path)));
        let text = self.text.clone().or_else(|| file.as_ref().map(|_| Secret::new("")))?;
        let (name, file) = (quote(&self.name), file.unwrap_or_default());
        let command = match self.replace_command() {
            Some(print) => format!("{print} | hac_manifest_ahead {name}"),
            None => format!("hac_manifest_ahead {name}{file}"),
        };
        Some((format!("{FUNCTIONS}\n{command}"), text))
    }

    fn parse_diff_parts(&self, output: &str) -> Vec<DiffPart> {
        objects::diff_objects(output)
    }

    fn apply_script(&self, change: &Change) -> Script {
        let name = quote(&self.name);
        if matches!(change, Change::Remove) {
            return Script::new(format!("{FUNCTIONS}\nhac_manifest_gone {name}\n"));
        }
        let digest = self.digest.as_deref().unwrap_or_default();
        let timeout = if self.wait { self.ready_timeout } else { 0 };
        let copy = "\"$HAC_TMP/manifest\"".to_owned();
        let (prelude, file) = match (self.replace_command(), &self.path) {
            (Some(print), _) => (format!("(umask 077; {print} >{copy}) || exit 1\n"), copy),
            (None, Some(path)) => (String::new(), quote(path)),
            (None, None) => {
                let text = quote(self.text.as_ref().map_or("", Secret::expose));
                (format!("(umask 077; printf %s {text} >{copy})\n"), copy)
            }
        };
        let apply = if self.rollback { "hac_manifest_or_roll_back" } else { "hac_manifest" };
        Script::new(format!("{FUNCTIONS}\n{prelude}{apply} {name} {digest} {file} {timeout}\n"))
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        self.text = match (&self.path, &self.template, &self.content) {
            (Some(path), ..) => {
                let hash = resolver.facts().hashes.get(path.as_str()).and_then(Fact::present);
                self.digest = hash.map(|hash| match &self.replace {
                    Some(Replacement { from, to }) => sha256(&format!("{hash}\n{from}\n{to}")),
                    None => hash.clone(),
                });
                return Ok(());
            }
            (None, Some(name), _) => Some(Secret::new(resolver.template(name)?)),
            (None, None, content) => Some(Secret::new(content.clone().unwrap_or_default())),
        };
        self.digest = self.text.as_ref().map(|text| sha256(text.expose()));
        Ok(())
    }

    fn templates(&self) -> Vec<&str> {
        self.template.as_deref().into_iter().collect()
    }

    fn playbook_error(&self) -> Option<(&'static str, String, String)> {
        self.validation_error().map(|(message, help)| ("HAC-E100", message, help.to_owned()))
    }

    fn linted_content(&self) -> Option<(Lint, &Secret, Option<&str>)> {
        Some((super::lint::KUBERNETES, self.text.as_ref()?, self.template.as_deref()))
    }

    /// Returns the fields that the ledger needs for a removal. The list of the manifest's objects
    /// is not among them, because the Kubernetes cluster records it.
    fn removal_fields(&self) -> Option<serde_json::Value> {
        Some(serde_json::json!({ "name": self.name }))
    }
}

impl Removable for Manifest {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::InStage(RemovalStage::Objects)
    }

    fn shared_store(&self) -> Option<&'static str> {
        Some("Kubernetes")
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    const FIELDS: &str = r#"{"f:data":{"f:a":{}}}"#;

    /// Runs the probe for one object, and returns whether the object is reported as changed.
    fn is_changed(recorded: &str, live_fields: &str) -> bool {
        let script = format!(
            "{FUNCTIONS}\nhac_leads() {{ :; }}
             hac_records() {{ echo '= hacluster-shop 0\nv1|ConfigMap|shop|app|{recorded}'; }}
             hac_kube() {{ cat >/dev/null; echo 'v1|ConfigMap|shop|app|||{live_fields}\thacluster/Apply/'; }}
             hac_manifests_seen"
        );
        let output = Command::new("sh").args(["-c", &script]).output().unwrap();
        let stdout = String::from_utf8(output.stdout).unwrap();
        !ManifestState::parse(&stdout, "shop").unwrap().changed.is_empty()
    }

    #[test]
    fn another_field_list_of_the_same_length_is_a_change() {
        let recorded = format!("{}|{}", FIELDS.len(), sha256(FIELDS));
        assert!(!is_changed(&recorded, FIELDS));
        assert!(is_changed(&recorded, &FIELDS.replace("f:a", "f:b")));
    }

    #[test]
    fn a_record_without_a_digest_is_compared_by_length() {
        let recorded = FIELDS.len().to_string();
        assert!(!is_changed(&recorded, FIELDS));
        assert!(is_changed(&recorded, r#"{"f:data":{}}"#));
    }
}
