//! Tests of Grafana's single sign-on. Grafana does not run, so `grafana_oidc.py` evaluates its settings.

use std::process::Command;

use hacluster::inventory;
use hacluster::secrets::Secrets;
use hacluster::secrets::secret::Secret;

use super::mock_server::python_with_packages;
use super::{Cluster, NOW};
use crate::cli::VALID_INVENTORY;

const SETTINGS: &str = "node1/file:/etc/grafana/grafana.ini";
const OIDC: &str = r#"
oidc_client_id = "grafana"
oidc_client_secret = "secret://oidc"
oidc_auth_url = "https://id.example.org/authorize"
oidc_token_url = "https://id.example.org/token"
oidc_api_url = "https://id.example.org/userinfo"
oidc_scopes = ["email", "groups"]
oidc_admins = ["ops"]
oidc_editors = ["developers"]
oidc_viewers = ["ann@example.org", "a'b\"\"\"c` #;${HOME}%(name)s é\\"]
"#;

fn cluster_with(keys: &str) -> Cluster {
    let text = format!("{VALID_INVENTORY}\n[monitoring]\n[grafana]\n{keys}");
    let inventory = inventory::parse("cluster.toml", text.as_bytes());
    let secrets = Secrets::generate("cold", NOW).unwrap().set("oidc", Secret::new("issued by the provider"));
    Cluster::with_secrets(inventory.unwrap_or_else(|problems| panic!("{problems}")), &secrets)
}

#[test]
fn only_the_listed_users_get_a_role() {
    let output = Command::new(python_with_packages())
        .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/playbooks/grafana_oidc.py"))
        .arg(cluster_with(OIDC).file_text(SETTINGS))
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn the_client_secret_has_its_own_file() {
    let cluster = cluster_with(OIDC);
    assert_eq!(cluster.file_text("node1/file:/etc/grafana/oidc.password"), "(oidc)\n");
    assert!(cluster.file_text(SETTINGS).contains("\nclient_secret = $__file{/etc/grafana/oidc.password}\n"));
    assert!(!cluster_with("").file_text(SETTINGS).contains("[auth"));
}
