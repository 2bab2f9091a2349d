//! Runs a container registry that requires a password on the lab's NAS.

use crate::command::Result;
use crate::lab::{NODES, address, seconds};
use crate::operator_dir::read;
use crate::stage::Stage;
use crate::test_certificate::TestCertificate;

pub const HOST: &str = "192.168.15.50:5000";
/// A password with characters that YAML requires to be quoted.
pub const PASSWORD: &str = r#"pull: "only" #4711\"#;

/// Starts the registry and makes the nodes trust its CA. containerd reads the trust store only
/// once, so this must precede the start of K3s.
pub fn start(stage: &Stage) -> Result {
    let tls = TestCertificate::new(&stage.workdir.path(""), "registry", &format!("IP:{}", address("nas")))?;
    let (pem, ca) = (read(&tls.certificate)? + &read(&tls.key)?, read(&tls.ca_file)?);
    stage.workdir.write("registry.pem", &pem)?;
    install(stage)?;
    let trust = format!(
        "cat >/usr/local/share/ca-certificates/registry.crt <<'END'\n{ca}END\nupdate-ca-certificates"
    );
    stage.lab.on_all(&NODES, &trust).map(drop)
}

/// Installs the registry on the NAS, with the certificate that `start` has created.
pub fn install(stage: &Stage) -> Result {
    stage.lab.run(seconds(600), &["packages", "docker-registry", "apache2-utils"])?;
    for name in ["registry.pem", "registry-ca.crt"] {
        let text = read(&stage.workdir.path(name))?;
        stage.lab.sh("nas", &format!("cat >/etc/lab-{name} <<'END'\n{text}END"))?;
    }
    let script = format!("PASSWORD='{PASSWORD}'\n{}", include_str!("private_registry.sh"));
    stage.lab.try_sh("nas", seconds(300), &script)?.ok().map(drop)
}

/// Uploads node1's image `source` to the registry as `target`. No node has an image of that name
/// afterwards.
pub fn push(stage: &Stage, source: &str, target: &str) -> Result {
    let ctr = "ctr --address /run/k3s/containerd/containerd.sock --namespace k8s.io";
    stage.lab.sh("node1", &format!("{ctr} images push --user 'lab:{PASSWORD}' {target} {source}")).map(drop)
}

/// Adds the registry to `cluster.toml` and its password to the secrets.
pub fn add_to_inventory(stage: &mut Stage) -> Result {
    stage.hacluster_with_stdin(&["secrets", "set", "registry"], PASSWORD)?.ok()?;
    let inventory = read(&stage.workdir.path("cluster.toml"))?;
    let table =
        format!("[[k3s.registry]]\nhost = \"{HOST}\"\nusername = \"lab\"\npassword = \"secret://registry\"");
    stage.workdir.write("cluster.toml", &format!("{inventory}\n{table}\n")).map(drop)
}
