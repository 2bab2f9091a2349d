//! Validates the rendered Kubernetes objects against the strict schemas of the supported K3s
//! versions.

use std::io::Write as _;
use std::process::{Command, Stdio};

use hacluster::component::k3s::manifest::Manifest;
use hacluster::inventory;

use super::Cluster;
use super::mock_server::python_with_packages;

/// An application that uses every option, added to the one in `cold-storage.toml`.
const EXTRA_APP: &str = r#"
[[app]]
name         = "shop"
image        = "ghcr.io/example/shop:1.4"
names        = ["shop.example.org"]
replicas     = 2
max_replicas = 5
liveness     = "/livez"
database     = "app"
env          = { MODE = "on", SLOTS = 3 }
secrets      = { KEY = "secret://key" }
volumes      = { "/uploads" = "nas:/mnt/tank/uploads" }
command      = ["serve"]
cpu_limit    = "2"
cpu_target   = 70
memory_target = 75
scale_step   = 2
stop_timeout = 60
spread       = ["topology.kubernetes.io/zone"]
quota        = { pods = "20", "limits.cpu" = "16" }
cluster_env  = true
sticky       = true
network_policy   = true
security_headers = true

[[app]]
name   = "mailer"
image  = "ghcr.io/example/shop:1.4"
worker = true
"#;

/// Returns the objects of all rendered manifests as one YAML stream.
pub(super) fn rendered_objects(cluster: &Cluster) -> String {
    let text = |resource| {
        let kind = cluster.resolve(resource, &cluster.facts(&resource.hosts[0]));
        kind.downcast::<Manifest>()?.text.as_ref().map(|text| text.expose().to_owned())
    };
    cluster.resources.iter().filter_map(text).collect::<Vec<_>>().join("\n---\n")
}

pub(super) fn validate_objects(objects: &str) -> String {
    let mut check = Command::new(python_with_packages())
        .args([concat!(env!("CARGO_MANIFEST_DIR"), "/tests/playbooks/schemas.py"), "1.35", "1.36", "1.37"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    check.stdin.take().unwrap().write_all(objects.as_bytes()).unwrap();
    let output = check.wait_with_output().unwrap();
    assert!(output.status.success());
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn every_rendered_field_is_in_the_kubernetes_schema() {
    let text = include_str!("../../inventories/cold-storage.toml");
    let text = text.replace("[[app]]\n", "[[app]]\nnames = [\"app.example.org\"]\n").replace(
        "hostnames   = [\"app.example.org\"]",
        "hostnames   = [\"app.example.org\", \"shop.example.org\"]",
    );
    let text = text + "[job]\nname = 'cleanup'\napp = 'shop'\nschedule = '03:30'\ncommand = ['cleanup']\n";
    let inventory = inventory::parse("cluster.toml", format!("{text}{EXTRA_APP}").as_bytes());
    let objects =
        rendered_objects(&Cluster::from_inventory(inventory.unwrap_or_else(|problems| panic!("{problems}"))));
    insta::assert_snapshot!(validate_objects(&objects), @"41 objects; all known");
    for (right, wrong) in [("replicas", "replica"), ("addresses", "address"), ("dnsNames", "names")] {
        let report = validate_objects(&objects.replacen(&format!("{right}:"), &format!("{wrong}:"), 1));
        assert!(report.contains(&format!("'{wrong}' was unexpected")), "{report}");
    }
}

#[test]
fn an_http_challenge_needs_no_dns_token() {
    let text = include_str!("../../inventories/three-nodes.toml");
    let text = text.replace("[ingress]\n", "[ingress]\ncertificate = \"http01\"\n");
    let cluster = Cluster::from_inventory(inventory::parse("cluster.toml", text.as_bytes()).unwrap());
    let objects = rendered_objects(&cluster);
    assert!(objects.contains("- http01:") && !objects.contains("apiTokenSecretRef"), "{objects}");
    let report = validate_objects(&objects);
    assert!(report.trim_end().ends_with("all known"), "{report}");
}
