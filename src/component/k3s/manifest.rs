//! The `manifest` resource kind, which applies a Kubernetes manifest on the host of the K3s leader.

use serde::{Deserialize, Serialize};

use super::objects;
use crate::facts::{Fact, Facts, Health, Needs, View};
use crate::resource::change::{Change, Fields, Have, fields};
use crate::resource::{Manage, Part, Removal, ResolveError, Resolver, Retire, Script, Turn, sha256};
use crate::secret::Secret;
use crate::shell::quote;

const FUNCTIONS: &str = include_str!("manifest.sh");
/// The value of the `objects` field if no object was modified since it was applied.
const APPLIED: &str = "as applied";
/// The maximum length of a name that is valid for every kind of object.
const LONGEST: usize = 63;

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
    /// The seconds that pods may take to become ready. Pulling images can be slow.
    #[serde(default = "patience")]
    pub patience: u32,
    /// Whether the manifest counts as applied only once its pods are ready. `status` reports the
    /// pods in either case.
    #[serde(default = "waits")]
    pub waits: bool,
    /// The rendered manifest, or `None` if it is read from `path`.
    #[serde(skip)]
    pub text: Option<Secret>,
    #[serde(skip)]
    digest: Option<String>,
}

fn patience() -> u32 {
    300
}

fn waits() -> bool {
    true
}

/// The state of a manifest according to the Kubernetes API.
#[derive(Default)]
struct Seen<'s> {
    /// The digest of the applied manifest, or empty if it was never applied.
    digest: &'s str,
    /// The objects that were modified outside hacluster.
    changed: Vec<&'s str>,
    /// The workloads with unready pods, such as `Deployment shop app: 1 of 2`.
    unready: Vec<&'s str>,
}

impl<'s> Seen<'s> {
    /// Extracts one manifest's state from the probe's output. Returns `None` if the API did not
    /// respond or this host is not the leader.
    fn read(said: &'s str, name: &str) -> Option<Self> {
        let all = said.trim().strip_prefix("known")?;
        let head = format!("\n= hacluster-{name} ");
        let Some((_, own)) = all.split_once(&head) else { return Some(Self::default()) };
        let own = own.split_once("\n= ").map_or(own, |(own, _)| own);
        let mut lines = own.lines();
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
        match self.seen(host) {
            None => (Health::Unknown, "could not be looked at".to_owned()),
            Some(seen) if seen.digest.is_empty() => (Health::Broken, "is not there".to_owned()),
            Some(seen) if seen.unready.is_empty() => (Health::Well, "runs".to_owned()),
            Some(seen) => {
                (Health::Broken, format!("has pods that are not ready: {}", seen.unready.join(", ")))
            }
        }
    }

    /// Returns an error message and a hint if the declaration is invalid.
    pub fn fault(&self) -> Option<(String, &'static str)> {
        let name = &self.name;
        let sources = [&self.template, &self.content, &self.path].into_iter().flatten().count();
        if sources != 1 {
            let fault = format!("manifest {name:?} must have one source, but has {sources}");
            return Some((fault, "set exactly one of: template, content, path"));
        }
        let letter = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
        let fits = name.starts_with(letter) && name.ends_with(letter);
        let fits = fits && name.len() <= LONGEST && name.chars().all(|c| letter(c) || c == '-');
        (!fits && !name.contains("{{")).then(|| {
            let fault = format!("manifest name {name:?} is not valid in Kubernetes");
            (fault, "use at most 63 lower-case letters, digits and dashes, with no dash at either end")
        })
    }

    /// Returns the probe script. All manifests share one probe, because the API is slow.
    fn question() -> String {
        format!("{FUNCTIONS}\nhac_manifests_seen")
    }

    fn seen<'f>(&self, host: &'f Facts) -> Option<Seen<'f>> {
        Seen::read(host.asks.get(&Self::question())?.present()?, &self.name)
    }
}

impl Manage for Manifest {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn paths(&self) -> Vec<&str> {
        self.path.as_deref().into_iter().collect()
    }

    fn needs(&self, needs: &mut Needs) {
        needs.asks.insert(Self::question());
        needs.hashes.extend(self.path.clone());
    }

    fn want(&self) -> Option<Fields> {
        let digest = self.digest.as_deref().unwrap_or_default();
        Some(fields([("content", digest), ("objects", APPLIED)]))
    }

    fn have(&self, host: &Facts, cluster: &View) -> Have {
        if !cluster.services.k3s.formed {
            return Have::Absent;
        }
        let Some(seen) = self.seen(host) else {
            return Have::Unreadable("the Kubernetes API did not respond".to_owned());
        };
        if seen.digest.is_empty() {
            return Have::Absent;
        }
        let objects = match seen.changed.join(", ") {
            none if none.is_empty() => APPLIED.to_owned(),
            some => format!("{some} changed"),
        };
        Have::Fields(fields([("content", seen.digest), ("objects", &objects)]))
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        if let Some(path) = self.path.as_ref().filter(|_| self.digest.is_none()) {
            return Change::Late(format!("{path} does not exist yet"));
        }
        crate::resource::change::compare(self.want(), self.have(host, cluster))
    }

    fn dry_run(&self) -> Option<(String, Secret)> {
        let file = self.path.as_ref().map(|path| format!(" <{}", quote(path)));
        let text = self.text.clone().or_else(|| file.as_ref().map(|_| Secret::new("")))?;
        let (name, file) = (quote(&self.name), file.unwrap_or_default());
        Some((format!("{FUNCTIONS}\nhac_manifest_ahead {name}{file}"), text))
    }

    fn parts(&self, said: &str) -> Vec<Part> {
        objects::parts(said)
    }

    fn apply(&self, change: &Change) -> Script {
        let name = quote(&self.name);
        if matches!(change, Change::Remove) {
            return Script::new(format!("{FUNCTIONS}\nhac_manifest_gone {name}\n"));
        }
        let digest = self.digest.as_deref().unwrap_or_default();
        let patience = if self.waits { self.patience } else { 0 };
        let (before, file) = match (&self.path, &self.text) {
            (Some(path), _) => (String::new(), quote(path)),
            (None, text) => {
                let text = quote(text.as_ref().map_or("", Secret::expose));
                (
                    format!("(umask 077; printf %s {text} >\"$HAC_TMP/manifest\")\n"),
                    "\"$HAC_TMP/manifest\"".to_owned(),
                )
            }
        };
        Script::new(format!("{FUNCTIONS}\n{before}hac_manifest {name} {digest} {file} {patience}\n"))
    }

    fn resolve(&mut self, with: &dyn Resolver) -> Result<(), ResolveError> {
        self.text = match (&self.path, &self.template, &self.content) {
            (Some(path), ..) => {
                let hash = with.facts().hashes.get(path.as_str()).and_then(Fact::present);
                self.digest = hash.cloned();
                return Ok(());
            }
            (None, Some(name), _) => Some(Secret::new(with.template(name)?)),
            (None, None, content) => Some(Secret::new(content.clone().unwrap_or_default())),
        };
        self.digest = self.text.as_ref().map(|text| sha256(text.expose()));
        Ok(())
    }

    fn templates(&self) -> Vec<&str> {
        self.template.as_deref().into_iter().collect()
    }
}

impl Retire for Manifest {
    fn removal(&self) -> Removal {
        Removal::In(Turn::Things)
    }

    fn shared_in(&self) -> Option<&'static str> {
        Some("Kubernetes")
    }
}
