//! The `k3s_token` resource kind, which rotates the token that K3s servers authenticate with.
//!
//! A server that starts with a different token is rejected, so the cluster must accept the new
//! token before any server restarts.

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::component::rest::curl_quoted;
use crate::facts::{Fact, Facts, Needs, View};
use crate::resource::change::{self, Change, Fields, Have, fields};
use crate::resource::file::sha256;
use crate::resource::{Manage, Removal, ResolveError, Resolver, Retire, Script};
use crate::secret::Secret;
use crate::shell::quote;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct K3sToken {
    #[serde(default)]
    pub name: String,
    /// The inventory's reference to the token, such as `secret://k3s-token`.
    pub token: String,
    /// The data directory, such as `/var/lib/rancher/k3s`.
    pub data: String,
    /// The port of the Kubernetes API.
    pub port: String,
    #[serde(skip)]
    pub secret: Option<Secret>,
}

impl K3sToken {
    /// Returns the command that prints the current token. In the file it follows the hash of the
    /// cluster's CA: `K10...::server:TOKEN`.
    fn present(&self) -> String {
        format!("sed 's/.*:://; s/^[a-z]*://' {}", quote(&format!("{}/server/token", self.data)))
    }

    fn ask(&self) -> String {
        format!("{} | sha256sum", self.present())
    }
}

impl Manage for K3sToken {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn belongs_to(&mut self, step: &str) {
        step.clone_into(&mut self.name);
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.data]
    }

    fn needs(&self, needs: &mut Needs) {
        needs.asks.insert(self.ask());
    }

    fn want(&self) -> Option<Fields> {
        let token = self.secret.as_ref().map(|secret| sha256(&format!("{}\n", secret.expose())));
        Some(token.map(|token| fields([("token", &token)])).unwrap_or_default())
    }

    /// Reports no difference before the cluster has formed, because the first server sets the
    /// token.
    fn have(&self, host: &Facts, cluster: &View) -> Have {
        if !cluster.services.k3s.formed {
            return Have::Fields(self.want().unwrap_or_default());
        }
        match host.asks.get(&self.ask()) {
            Some(Fact::Present(sum)) => {
                Have::Fields(fields([("token", sum.split_whitespace().next().unwrap_or_default())]))
            }
            Some(Fact::Unreadable(why)) => Have::Unreadable(why.clone()),
            _ => Have::Unreadable("the current K3s token was not probed".to_owned()),
        }
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        let change = change::compare(self.want(), self.have(host, cluster));
        if matches!(change, Change::Update(_)) && cluster.services.k3s.leader.is_none() {
            return Change::Refused("cannot rotate the K3s token: the cluster has no quorum".to_owned());
        }
        change
    }

    /// Does the same as `k3s token rotate`, but keeps both tokens out of the process list.
    fn apply(&self, _change: &Change) -> Script {
        let body = json!({ "newToken": self.secret.as_ref().map(Secret::expose) }).to_string();
        Script::new(format!(
            "old=$({present} | sed 's/[\\\\\"]/\\\\&/g')\n\
             printf 'user = \"server:%s\"\\ndata = \"%s\"\\n' \"$old\" {body} |\n\
             curl -qsS --fail-with-body -m 60 -K - -X PUT --cacert {ca} {url}\n",
            present = self.present(),
            body = quote(&curl_quoted(&body)),
            ca = quote(&format!("{}/server/tls/server-ca.crt", self.data)),
            url = quote(&format!("https://127.0.0.1:{}/v1-k3s/token", self.port)),
        ))
    }

    fn resolve(&mut self, with: &dyn Resolver) -> Result<(), ResolveError> {
        let secrets = with.secrets().ok_or(ResolveError::NoSecrets)?;
        let name = self.token.trim_start_matches("secret://");
        self.secret = Some(secrets.get(name).ok_or(ResolveError::NoSecrets)?.clone());
        Ok(())
    }
}

impl Retire for K3sToken {
    fn removal(&self) -> Removal {
        Removal::Never
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(formed: bool, leader: Option<&str>, sum: &str) -> Change {
        let token = K3sToken {
            name: String::new(),
            token: "secret://k3s-token".into(),
            data: "/var/lib/rancher/k3s".into(),
            port: "6443".into(),
            secret: Some(Secret::new("new".to_owned())),
        };
        let mut view = View::default();
        view.services.k3s.formed = formed;
        view.services.k3s.leader = leader.map(str::to_owned);
        let asks = [(token.ask(), Fact::Present(format!("{sum}  -\n")))].into();
        token.diff(&Facts { asks, ..Facts::default() }, &view)
    }

    #[test]
    fn a_cluster_learns_a_new_token_while_it_can() {
        assert_eq!(told(true, Some("node1"), &sha256("new\n")), Change::None);
        assert!(matches!(told(true, Some("node1"), &sha256("old\n")), Change::Update(_)));
        assert!(matches!(told(true, None, &sha256("old\n")), Change::Refused(_)));
        assert_eq!(told(false, None, ""), Change::None, "its first server brings it");
    }
}
