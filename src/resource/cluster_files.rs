//! The `cluster_files` resource: an age-encrypted archive of the operator's cluster directory and
//! secrets, stored on a host.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::change::{self, Change, Fields, Have};
use super::{File, Manage, Prerequisite, Removal, ResolveError, Resolver, Retire, Script};
use crate::facts::{Facts, Needs, View};
use crate::scram::keyed;
use crate::secret::Secret;
use crate::secrets::Secrets;
use crate::shell::quote;

/// The name of the secrets in the archive, regardless of how the operator stores them.
const SECRETS: &str = "secrets.toml";

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterFiles {
    /// The directory for the archives, which have names such as `cluster.2026-12-21T173000.age`.
    pub path: String,
    /// The public keys that can decrypt the archives, one per line, in the form that `age -r`
    /// accepts.
    pub recipients: String,
    /// The content of each file, keyed by its path relative to the inventory's directory.
    #[serde(skip)]
    pub files: BTreeMap<String, String>,
    /// The base64-encoded tar archive of the files and secrets.
    #[serde(skip)]
    packed: Option<Secret>,
    /// A keyed hash that reveals only whether anything changed since the last archive.
    #[serde(skip)]
    digest: Option<Secret>,
}

impl ClusterFiles {
    /// Returns the marker file that holds the digest of the newest archive.
    fn mark(&self) -> File {
        let path = format!("{}/.cluster", self.path);
        File { text: self.digest.clone(), mode: "0600".to_owned(), ..File::literal(&path, "") }
    }

    /// Builds the base64-encoded tar archive. Its files get the Unix time `now` as their mtime.
    fn pack(&self, secrets: &Secret, now: u64) -> std::io::Result<Secret> {
        let mut archive = tar::Builder::new(Vec::new());
        let files = self.files.iter().map(|(name, text)| (name.as_str(), text.as_str()));
        for (name, text) in files.chain([(SECRETS, secrets.expose())]) {
            let mut header = tar::Header::new_gnu();
            header.set_size(text.len() as u64);
            header.set_mode(0o600);
            header.set_mtime(now);
            archive.append_data(&mut header, name, text.as_bytes())?;
        }
        Ok(Secret::new(data_encoding::BASE64.encode(&archive.into_inner()?)))
    }

    /// Computes the digest of the files, secrets and recipients. Previous secrets are left out
    /// because `apply` discards them when it finishes, which must not count as a change.
    fn digest(&self, secrets: &Secrets) -> std::io::Result<Secret> {
        let settled = secrets.settled();
        let text = settled.as_ref().unwrap_or(secrets).file()?;
        let files = self.files.iter().map(|(name, text)| format!("{name}\n{text}\n"));
        let all = files.chain([text.expose().to_owned(), self.recipients.clone()]).collect::<String>();
        Ok(Secret::new(format!("{}\n", keyed(&secrets.authority.key_pem, &all))))
    }
}

impl Manage for ClusterFiles {
    fn name(&self) -> String {
        self.path.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.path]
    }

    fn needs(&self, needs: &mut Needs) {
        self.mark().needs(needs);
    }

    fn want(&self) -> Option<Fields> {
        self.mark().want()
    }

    fn have(&self, host: &Facts, cluster: &View) -> Have {
        self.mark().have(host, cluster)
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        change::compare(self.want(), self.have(host, cluster))
    }

    fn apply(&self, change: &Change) -> Script {
        let to: String = self.recipients.lines().map(|key| format!(" -r {}", quote(key))).collect();
        let packed = self.packed.as_ref().map_or("", Secret::expose);
        Script::new(format!(
            "umask 077\ncd {}\nprintf %s {} | base64 -d | age{to} -o cluster.part\nsync cluster.part\n\
             mv cluster.part \"cluster.$(date -u +%Y-%m-%dT%H%M%S).age\"\n{}",
            quote(&self.path),
            quote(packed),
            self.mark().apply(change).expose()
        ))
    }

    fn resolve(&mut self, with: &dyn Resolver) -> Result<(), ResolveError> {
        let secrets = with.secrets().ok_or(ResolveError::NoSecrets)?;
        self.digest = Some(self.digest(secrets)?);
        self.packed = Some(self.pack(&secrets.file()?, with.now())?);
        Ok(())
    }

    fn after(&self) -> Vec<Prerequisite> {
        self.mark().after()
    }
}

impl Retire for ClusterFiles {
    /// The archives are never removed because they are data, like the other files in their
    /// directory.
    fn removal(&self) -> Removal {
        Removal::Never
    }
}
