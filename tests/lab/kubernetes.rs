//! Installs K3s on hosts that cannot download it. An operator playbook overrides the built-in one,
//! and pins either the binaries and images from the artifacts directory or the mock in
//! `tests/lab/k3s`.

use crate::artifacts::{self, Program};
use crate::command::{Call, Result};
use crate::lab::{root, seconds};
use crate::product::read;
use crate::stage::Stage;

/// The name prefix of the images that K3s itself runs.
const OWN: &str = "docker.io/rancher/";

/// Extra playbook steps that prepare lab hosts before the real K3s starts.
const MORE: &str = r#"
[[step]]
name      = "folders"
each      = "['/etc/rancher/k3s/config.yaml.d', '/var/lib/rancher/k3s/agent/images']"
directory = { path = "{{ it }}" }

[[step]]
name = "ready for K3s"
file = { path = "/etc/rancher/k3s/config.yaml.d/lab.yaml", content = "kubelet-arg+: [fail-cgroupv1=false]\n" }

[[step]]
name     = "more for K3s"
each     = "IMAGES"
download = { path = "/var/lib/rancher/k3s/agent/images/{{ it|replace('/', '-') }}.tar", version = "{{ it }}", files = [PINS] }
"#;

/// Extra playbook steps that install the mock's dependencies on hosts that are not database
/// members. Debian's own etcd service stays masked.
const FOR_STAND_IN: &str = r#"
[[step]]
name  = "ready for K3s"
phase = "prepare"
when  = "not etcd.enabled"
unit  = { name = "etcd.service", masked = true }

[[step]]
name    = "more for K3s"
when    = "not etcd.enabled"
after   = ["ready for K3s"]
package = ["etcd-server", "etcd-client", "python3-yaml", "openssl"]
"#;

const STAND_IN: &str = "k3s-stand-in";

fn is_stand_in(servers: &[Program]) -> bool {
    servers.iter().all(|server| server.file.ends_with(STAND_IN))
}

/// Returns the K3s server binaries, oldest first: the real ones if there is an artifacts directory,
/// and mocks otherwise.
pub fn servers(stage: &Stage) -> Result<Vec<Program>> {
    if artifacts::folder().is_some() { Program::all("k3s") } else { stand_ins(stage) }
}

/// Builds mock K3s binaries for hosts that cannot run containers.
pub fn stand_ins(stage: &Stage) -> Result<Vec<Program>> {
    let (from, file) = (root().join("tests/lab/k3s"), stage.folder.path(STAND_IN));
    let (from, file) = (from.to_string_lossy(), file.to_string_lossy().into_owned());
    let pack = ["python3", "-m", "zipapp", &from, "--output", &file, "--python", "/usr/bin/python3"];
    Call::new(seconds(20), pack).run()?.ok()?;
    let sum = Call::new(seconds(20), ["sha256sum", &file]).run()?.ok()?.stdout;
    let sha256 = sum.split_whitespace().next().unwrap_or_default().to_owned();
    let program = |version: &str| Program {
        name: "k3s".to_owned(),
        version: version.to_owned(),
        file: file.clone(),
        sha256: sha256.clone(),
    };
    Ok(vec![program("v1.35.10+k3s1"), program("v1.36.6+k3s1")])
}

/// Writes an operator playbook that is the built-in K3s playbook with `servers` as its pinned
/// downloads and with steps that preload `images`.
pub fn playbook(stage: &Stage, servers: &[Program], images: &[&str]) -> Result {
    let text = read(&root().join("playbooks/k3s.toml"))?;
    let (before, rest) = text.split_once("files   = [").ok_or("the playbook pins no files")?;
    let (_, after) = rest.split_once("\n]\n").ok_or("its list of files has no end")?;
    servers.iter().try_for_each(|program| program.bundle(&stage.folder))?;
    let more = if is_stand_in(servers) { FOR_STAND_IN.to_owned() } else { with_images(stage, images)? };
    let steps = after.replace("after      = [", "after      = [\"ready for K3s\", \"more for K3s\", ");
    let text = format!("{before}files = [{}]\n{more}{steps}", pins(servers));
    std::fs::create_dir_all(stage.folder.path("playbooks")).map_err(|e| e.to_string())?;
    stage.folder.write("playbooks/k3s.toml", &text).map(drop)
}

fn pins(programs: &[Program]) -> String {
    programs.iter().map(Program::pin).collect::<Vec<_>>().join(", ")
}

fn with_images(stage: &Stage, images: &[&str]) -> Result<String> {
    images.iter().try_for_each(|name| Program::image(name).map(drop))?;
    let mut all = Program::all("image")?;
    all.retain(|image| image.version.starts_with(OWN) || images.contains(&&*image.version));
    let names: Vec<&str> = all.iter().map(|image| &*image.version).collect();
    all.iter().try_for_each(|program| program.bundle(&stage.folder))?;
    Ok(MORE.replace("IMAGES", &format!("{names:?}").replace('"', "'")).replace("PINS", &pins(&all)))
}

/// Returns a label for the servers in the results table: the oldest version, or a note that they
/// are mocks.
pub fn word(servers: &[Program]) -> &str {
    if is_stand_in(servers) { "a stand-in" } else { &servers[0].version }
}
