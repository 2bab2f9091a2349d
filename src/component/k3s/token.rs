//! The `k3s_token` resource kind, which rotates the token that K3s servers authenticate with.
//!
//! A server that starts with a different token is rejected, so the cluster must accept the new
//! token before any server restarts.

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::base::shell::quote;
use crate::facts::services::rest::curl_quoted;
use crate::facts::{Fact, Facts, Needs, View};
use crate::playbook::resource::change::{self, ActualState, Change, Fields, fields};
use crate::playbook::resource::file::sha256;
use crate::playbook::resource::{Removable, RemovalPolicy, ResolveError, Resolver, ResourceKind, Script};
use crate::secrets::secret::Secret;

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
    /// Returns the command that prints the current token. In the token file, the token follows the
    /// hash of the cluster's CA: `K10...::server:TOKEN`.
    fn read_token_command(&self) -> String {
        format!("sed 's/.*:://; s/^[a-z]*://' {}", quote(&format!("{}/server/token", self.data)))
    }

    fn probe_script(&self) -> String {
        format!("{} | sha256sum", self.read_token_command())
    }
}

impl ResourceKind for K3sToken {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn set_step_name(&mut self, step: &str) {
        step.clone_into(&mut self.name);
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.data]
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.queries.insert(self.probe_script());
    }

    fn desired_state(&self) -> Option<Fields> {
        let token = self.secret.as_ref().map(|secret| sha256(&format!("{}\n", secret.expose())));
        Some(token.map_or_default(|token| fields([("token", &token)])))
    }

    /// Reports no difference before the cluster has formed, because the first server sets the
    /// token.
    fn actual_state(&self, host: &Facts, cluster: &View) -> ActualState {
        if !cluster.services.k3s.is_formed {
            return ActualState::Fields(self.desired_state().unwrap_or_default());
        }
        match host.query_outputs.get(&self.probe_script()) {
            Some(Fact::Present(sum)) => {
                ActualState::Fields(fields([("token", sum.split_whitespace().next().unwrap_or_default())]))
            }
            Some(Fact::Unreadable(reason)) => ActualState::Unreadable(reason.clone()),
            _ => ActualState::Unreadable("the current K3s token was not probed".to_owned()),
        }
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        let change = change::compare(self.desired_state(), self.actual_state(host, cluster));
        if matches!(change, Change::Update(_)) && cluster.services.k3s.leader.is_none() {
            return Change::Refused("cannot rotate the K3s token: the cluster has no quorum".to_owned());
        }
        change
    }

    /// Returns a script that works like `k3s token rotate`, but keeps both tokens out of the
    /// process list.
    fn apply_script(&self, _change: &Change) -> Script {
        let body = json!({ "newToken": self.secret.as_ref().map(Secret::expose) }).to_string();
        Script::new(format!(
            "old=$({present} | sed 's/[\\\\\"]/\\\\&/g')\n\
             printf 'user = \"server:%s\"\\ndata = \"%s\"\\n' \"$old\" {body} |\n\
             curl -qsS --fail-with-body -m 60 -K - -X PUT --cacert {ca} {url}\n",
            present = self.read_token_command(),
            body = quote(&curl_quoted(&body)),
            ca = quote(&format!("{}/server/tls/server-ca.crt", self.data)),
            url = quote(&format!("https://127.0.0.1:{}/v1-k3s/token", self.port)),
        ))
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        let secrets = resolver.secrets().ok_or(ResolveError::NoSecrets)?;
        let name = self.token.trim_start_matches("secret://");
        self.secret = Some(secrets.get(name).ok_or(ResolveError::NoSecrets)?.clone());
        Ok(())
    }
}

impl Removable for K3sToken {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::Never
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token_change(formed: bool, leader: Option<&str>, sum: &str) -> Change {
        let token = K3sToken {
            name: String::new(),
            token: "secret://k3s-token".into(),
            data: "/var/lib/rancher/k3s".into(),
            port: "6443".into(),
            secret: Some(Secret::new("new".to_owned())),
        };
        let mut view = View::default();
        view.services.k3s.is_formed = formed;
        view.services.k3s.leader = leader.map(str::to_owned);
        let asks = [(token.probe_script(), Fact::Present(format!("{sum}  -\n")))].into();
        token.diff(&Facts { query_outputs: asks, ..Facts::default() }, &view)
    }

    #[test]
    fn the_token_is_rotated_only_while_the_cluster_has_a_leader() {
        assert_eq!(token_change(true, Some("node1"), &sha256("new\n")), Change::None);
        assert!(matches!(token_change(true, Some("node1"), &sha256("old\n")), Change::Update(_)));
        assert!(matches!(token_change(true, None, &sha256("old\n")), Change::Refused(_)));
        assert_eq!(token_change(false, None, ""), Change::None, "its first server brings it");
    }
}
