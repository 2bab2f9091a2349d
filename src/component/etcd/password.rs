//! The `etcd_password` resource kind, which sets the password of an etcd user.
//!
//! etcd does not reveal passwords, so a keyed fingerprint on the host records which one was set
//! last.

use serde::{Deserialize, Serialize};

use crate::component::etcd::api::json_quoted;
use crate::component::etcd::login::RootLogin;
use crate::facts::{Fact, Facts, Needs, STATE, View};
use crate::pki::Authority;
use crate::resource::change::{self, Change, Fields, Have, fields};
use crate::resource::file::sha256;
use crate::resource::{Manage, Removal, ResolveError, Resolver, Retire, Script};
use crate::scram::keyed;
use crate::secret::Secret;
use crate::shell::quote;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EtcdPassword {
    pub user: String,
    /// The seconds to wait before the change, so that clients can load the new password while their
    /// old login still works. Empty if the user has no other clients.
    #[serde(default)]
    pub settle: String,
    pub endpoints: String,
    pub ca: String,
    pub identity: String,
    #[serde(skip)]
    pub root: RootLogin,
    #[serde(skip)]
    pub password: Option<Secret>,
    /// The fingerprint that the host should have.
    #[serde(skip)]
    pub mark: Option<String>,
}

/// Returns the path of the file that holds a user's password fingerprint.
pub(crate) fn etcd_mark_path(user: &str) -> String {
    format!("{STATE}/etcd-password-{user}")
}

/// Returns the fingerprint of a user's password. It can be verified only with the CA's private key.
pub(crate) fn mark(authority: &Authority, user: &str, password: &Secret) -> String {
    let message = format!("hacluster etcd password\0{user}\0{}", password.expose());
    keyed(&authority.key_pem, &message)
}

/// Returns the hash that a probe reports for a file containing the fingerprint.
fn hash(mark: &str) -> String {
    sha256(&format!("{mark}\n"))
}

/// Returns the command that writes a user's fingerprint file.
pub(crate) fn put_mark(user: &str, mark: &str) -> String {
    format!("printf '%s\\n' {} | hac_put {} 0600 root root\n", quote(mark), quote(&etcd_mark_path(user)))
}

impl EtcdPassword {
    fn path(&self) -> String {
        etcd_mark_path(&self.user)
    }

    fn hash(&self) -> Option<String> {
        self.mark.as_deref().map(hash)
    }
}

impl Manage for EtcdPassword {
    fn name(&self) -> String {
        self.user.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.ca]
    }

    fn needs(&self, needs: &mut Needs) {
        needs.hashes.insert(self.path());
    }

    fn want(&self) -> Option<Fields> {
        Some(self.hash().map(|hash| fields([("password", &hash)])).unwrap_or_default())
    }

    fn have(&self, host: &Facts, cluster: &View) -> Have {
        if cluster.services.etcd.auth != Some(true) {
            return Have::Late("etcd authentication is not enabled yet".to_owned());
        }
        let known = cluster.marks.get(&self.path());
        let set = |hash: &&String| known.is_some_and(|known| known.contains(*hash));
        // The host that set the password last may be the unreachable one.
        let nobody_knows = known.is_none() && !cluster.unreachable.is_empty();
        let wanted = self.hash();
        let here = host.hashes.get(&*self.path()).and_then(Fact::present).cloned();
        let found = wanted.filter(|hash| nobody_knows || set(&hash)).or(here);
        Have::Fields(found.map(|hash| fields([("password", &hash)])).unwrap_or_default())
    }

    /// Defers the change while a host is unreachable, because its Patroni would return with the old
    /// password and be locked out.
    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        let change = change::compare(self.want(), self.have(host, cluster));
        let away = cluster.unreachable.join(", ");
        if self.settle.is_empty() || away.is_empty() || !matches!(change, Change::Update(_)) {
            return change;
        }
        Change::Unreadable(format!(
            "cannot change the password of etcd user {} until all nodes are reachable: {away} would be locked out",
            self.user
        ))
    }

    fn apply(&self, _change: &Change) -> Script {
        let settle = if self.settle.is_empty() { "0" } else { &self.settle };
        Script::new(format!(
            "{login}etcd_password {user} {password} {settle}\n{put}",
            login = self.root.script(&self.ca, &self.identity, &self.endpoints, &self.endpoints),
            user = quote(&self.user),
            password = quote(&json_quoted(self.password.as_ref())),
            settle = quote(settle),
            put = put_mark(&self.user, self.mark.as_deref().unwrap_or_default()),
        ))
    }

    fn resolve(&mut self, with: &dyn Resolver) -> Result<(), ResolveError> {
        let secrets = with.secrets().ok_or(ResolveError::NoSecrets)?;
        let password = secrets.get(&format!("etcd.{}", self.user)).ok_or(ResolveError::NoSecrets)?;
        self.mark = Some(mark(&secrets.authority, &self.user, password));
        self.password = Some(password.clone());
        self.root = RootLogin::resolve(with)?;
        Ok(())
    }

    fn is_late(&self) -> bool {
        true
    }
}

impl Retire for EtcdPassword {
    fn removal(&self) -> Removal {
        Removal::Never
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn password(settle: &str) -> EtcdPassword {
        EtcdPassword {
            user: "patroni".into(),
            settle: settle.into(),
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
    fn view(mark: Option<&str>, away: &[&str]) -> View {
        let mut view =
            View { unreachable: away.iter().map(|h| (*h).to_owned()).collect(), ..View::default() };
        view.services.etcd.auth = Some(true);
        let marks = mark.map(|mark| (etcd_mark_path("patroni"), [hash(mark)].into()));
        view.marks.extend(marks);
        view
    }

    fn host(mark: Option<&str>) -> Facts {
        let hash = mark.map_or(Fact::Absent, |mark| Fact::Present(hash(mark)));
        Facts { hashes: [(etcd_mark_path("patroni").into(), hash)].into(), ..Facts::default() }
    }

    #[test]
    fn any_host_may_know_that_it_was_set() {
        let diff = |here, known, away: &[&str]| password("10").diff(&host(here), &view(known, away));
        assert_eq!(diff(Some("new"), Some("new"), &[]), Change::None);
        // Another host set the password.
        assert_eq!(diff(None, Some("new"), &[]), Change::None);
        assert_eq!(diff(Some("old"), Some("new"), &["nas"]), Change::None);
        // The host that set the password is unreachable.
        assert_eq!(diff(None, None, &["nas"]), Change::None);
        assert!(matches!(diff(None, None, &[]), Change::Update(_)));
        assert!(matches!(diff(Some("old"), Some("old"), &[]), Change::Update(_)));
    }

    #[test]
    fn nobody_is_locked_out_who_is_away() {
        let diff = |settle| password(settle).diff(&host(Some("old")), &view(Some("old"), &["nas"]));
        let Change::Unreadable(why) = diff("10") else { panic!("{:?}", diff("10")) };
        assert!(why.ends_with("until all nodes are reachable: nas would be locked out"), "{why}");
        // The user has no other clients.
        assert!(matches!(diff(""), Change::Update(_)));
    }
}
