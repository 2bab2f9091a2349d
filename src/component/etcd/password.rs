//! The `etcd_password` resource kind, which sets the password of an etcd user.
//!
//! etcd does not reveal passwords, so a keyed fingerprint on the host records which one was set
//! last.

use serde::{Deserialize, Serialize};

use crate::base::shell::quote;
use crate::component::etcd::api::json_quoted;
use crate::component::etcd::login::RootLogin;
use crate::facts::{Fact, Facts, HOST_STATE_DIR, Needs, View};
use crate::playbook::resource::change::{self, ActualState, Change, Fields, fields};
use crate::playbook::resource::file::sha256;
use crate::playbook::resource::{Removable, RemovalPolicy, ResolveError, Resolver, ResourceKind, Script};
use crate::secrets::pki::CertificateAuthority;
use crate::secrets::scram::hmac_hex;
use crate::secrets::secret::Secret;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EtcdPassword {
    pub user: String,
    /// The seconds to wait before the password change, so that clients can load the new password
    /// while their old login still works. Empty if the user has no other clients.
    #[serde(default, deserialize_with = "crate::base::duration::seconds_template")]
    pub delay: String,
    pub endpoints: String,
    pub ca: String,
    pub identity: String,
    #[serde(skip)]
    pub root: RootLogin,
    #[serde(skip)]
    pub password: Option<Secret>,
    /// The password fingerprint (a keyed hash) that the host should have recorded.
    #[serde(skip)]
    pub mark: Option<String>,
}

/// Returns the path of the file that holds a user's password fingerprint.
pub(crate) fn etcd_fingerprint_path(user: &str) -> String {
    format!("{HOST_STATE_DIR}/etcd-password-{user}")
}

/// Returns the fingerprint of a user's password. It can be verified only with the CA's private key.
pub(crate) fn password_fingerprint(
    authority: &CertificateAuthority,
    user: &str,
    password: &Secret,
) -> String {
    let message = format!("hacluster etcd password\0{user}\0{}", password.expose());
    hmac_hex(&authority.key_pem, &message)
}

/// Returns the hash that a probe reports for a file containing the fingerprint.
fn fingerprint_file_hash(fingerprint: &str) -> String {
    sha256(&format!("{fingerprint}\n"))
}

/// Returns the command that writes a user's fingerprint file.
pub(crate) fn write_fingerprint_command(user: &str, fingerprint: &str) -> String {
    format!(
        "printf '%s\\n' {} | hac_put {} 0600 root root\n",
        quote(fingerprint),
        quote(&etcd_fingerprint_path(user))
    )
}

impl EtcdPassword {
    fn path(&self) -> String {
        etcd_fingerprint_path(&self.user)
    }

    fn wanted_hash(&self) -> Option<String> {
        self.mark.as_deref().map(fingerprint_file_hash)
    }
}

impl ResourceKind for EtcdPassword {
    fn name(&self) -> String {
        self.user.clone()
    }

    fn is_rotation_step(&self) -> bool {
        true
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.ca]
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.hashes.insert(self.path());
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(self.wanted_hash().map_or_default(|hash| fields([("password", &hash)])))
    }

    fn actual_state(&self, host: &Facts, cluster: &View) -> ActualState {
        if cluster.services.etcd.is_auth_enabled != Some(true) {
            return ActualState::Deferred("etcd authentication is not enabled yet".to_owned());
        }
        let recorded = cluster.state_file_hashes.get(&self.path());
        let is_recorded = |hash: &&String| recorded.is_some_and(|known| known.contains(*hash));
        // If no reachable host has a password fingerprint, assume that the password is current while some
        // host is unreachable, because that host may have set it.
        let is_unknown = recorded.is_none() && !cluster.unreachable.is_empty();
        let wanted = self.wanted_hash();
        let local = host.hashes.get(&*self.path()).and_then(Fact::present).cloned();
        let found = wanted.filter(|hash| is_unknown || is_recorded(&hash)).or(local);
        ActualState::Fields(found.map_or_default(|hash| fields([("password", &hash)])))
    }

    /// Defers the password change while a host is unreachable, because the Patroni on that host
    /// would come back with the old password and be locked out.
    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        let change = change::compare(self.desired_state(), self.actual_state(host, cluster));
        let unreachable = cluster.unreachable.join(", ");
        if self.delay.is_empty() || unreachable.is_empty() || !matches!(change, Change::Update(_)) {
            return change;
        }
        Change::Unreadable(format!(
            "cannot change the password of etcd user {} until all nodes are reachable: {unreachable} would be locked out",
            self.user
        ))
    }

    fn apply_script(&self, _change: &Change) -> Script {
        let delay = if self.delay.is_empty() { "0" } else { &self.delay };
        Script::new(format!(
            "{login}etcd_password {user} {password} {delay}\n{put}",
            login = self.root.script(&self.ca, &self.identity, &self.endpoints, &self.endpoints),
            user = quote(&self.user),
            password = quote(&json_quoted(self.password.as_ref())),
            delay = quote(delay),
            put = write_fingerprint_command(&self.user, self.mark.as_deref().unwrap_or_default()),
        ))
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        let secrets = resolver.secrets().ok_or(ResolveError::NoSecrets)?;
        let password = secrets.get(&format!("etcd.{}", self.user)).ok_or(ResolveError::NoSecrets)?;
        self.mark = Some(password_fingerprint(&secrets.authority, &self.user, password));
        self.password = Some(password.clone());
        self.root = RootLogin::resolve(resolver)?;
        Ok(())
    }

    fn is_diff_deferred(&self) -> bool {
        true
    }
}

impl Removable for EtcdPassword {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::Never
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn password(delay: &str) -> EtcdPassword {
        EtcdPassword {
            user: "patroni".into(),
            delay: delay.into(),
            endpoints: String::new(),
            ca: String::new(),
            identity: String::new(),
            root: RootLogin::default(),
            password: None,
            mark: Some("new".into()),
        }
    }

    /// Returns a view in which one host has the given fingerprint and the given hosts are
    /// unreachable.
    fn view(mark: Option<&str>, unreachable_hosts: &[&str]) -> View {
        let mut view = View {
            unreachable: unreachable_hosts.iter().map(|h| (*h).to_owned()).collect(),
            ..View::default()
        };
        view.services.etcd.is_auth_enabled = Some(true);
        let marks = mark.map(|mark| (etcd_fingerprint_path("patroni"), [fingerprint_file_hash(mark)].into()));
        view.state_file_hashes.extend(marks);
        view
    }

    fn host(mark: Option<&str>) -> Facts {
        let hash = mark.map_or(Fact::Absent, |mark| Fact::Present(fingerprint_file_hash(mark)));
        Facts { hashes: [(etcd_fingerprint_path("patroni").into(), hash)].into(), ..Facts::default() }
    }

    #[test]
    fn a_fingerprint_on_any_host_shows_that_the_password_was_set() {
        let diff = |local, recorded, unreachable: &[&str]| {
            password("10").diff(&host(local), &view(recorded, unreachable))
        };
        assert_eq!(diff(Some("new"), Some("new"), &[]), Change::None);
        // No change is needed if another host has already set the new password.
        assert_eq!(diff(None, Some("new"), &[]), Change::None);
        assert_eq!(diff(Some("old"), Some("new"), &["nas"]), Change::None);
        // No change is planned while the host that may have set the password is unreachable.
        assert_eq!(diff(None, None, &["nas"]), Change::None);
        assert!(matches!(diff(None, None, &[]), Change::Update(_)));
        assert!(matches!(diff(Some("old"), Some("old"), &[]), Change::Update(_)));
    }

    #[test]
    fn the_change_waits_for_unreachable_hosts_that_it_would_lock_out() {
        let diff = |delay| password(delay).diff(&host(Some("old")), &view(Some("old"), &["nas"]));
        let Change::Unreadable(reason) = diff("10") else { panic!("{:?}", diff("10")) };
        assert!(reason.ends_with("until all nodes are reachable: nas would be locked out"), "{reason}");
        // An empty delay means that no other host logs in as this etcd user, so the password can change at
        // once.
        assert!(matches!(diff(""), Change::Update(_)));
    }
}
