//! Installs K3s on hosts that cannot download it. An operator playbook overrides the built-in one,
//! and pins either the binaries and images from the artifacts directory or the stand-in in
//! `tests/lab/k3s`, which runs upstream Kubernetes.

use std::path::PathBuf;

use crate::artifacts::{self, Artifact};
use crate::command::{Result, TimedCommand};
use crate::lab::{NODES, repository_root, seconds};
use crate::operator_dir::read;
use crate::stage::Stage;

/// The name prefix of the images that K3s itself runs.
const K3S_IMAGE_PREFIX: &str = "docker.io/rancher/";

/// Extra playbook steps that prepare lab hosts before the real K3s starts.
const REAL_K3S_STEPS: &str = r#"
[[step]]
name      = "ready for K3s"
directory = { path = "/var/lib/rancher/k3s/agent/images" }

[[step]]
name     = "more for K3s"
each     = "IMAGES"
download = { path = "/var/lib/rancher/k3s/agent/images/{{ it|replace('/', '-') }}.tar", version = "{{ it }}", files = [PINS] }
"#;

/// Extra playbook steps that install the stand-in's dependencies. Debian's own services stay masked.
/// Database members already have etcd.
const MOCK_K3S_STEPS: &str = r#"
[[step]]
name  = "ready for K3s"
phase = "prepare"
when  = "not etcd.enabled"
each  = "['etcd.service', 'containerd.service']"
unit  = { name = "{{ it }}", masked = true }

[[step]]
name    = "more for K3s"
when    = "not etcd.enabled"
after   = ["ready for K3s"]
package = ["etcd-server", "etcd-client", "python3-yaml", "openssl", "containerd", "runc", "containernetworking-plugins", "iptables"]
"#;

const MOCK_FILE_NAME: &str = "k3s-stand-in";

pub fn is_mock(servers: &[Artifact]) -> bool {
    servers.iter().all(|server| server.file.ends_with(MOCK_FILE_NAME))
}

/// Returns the K3s server binaries, oldest first: the real ones if there is an artifacts directory,
/// and mocks otherwise.
pub fn servers(stage: &Stage) -> Result<Vec<Artifact>> {
    if artifacts::directory().is_some() { Artifact::all_named("k3s") } else { mock_servers(stage) }
}

/// Installs the upstream Kubernetes programs on the nodes, and returns the directory in which the
/// lab caches them. The long timeout allows for the first download and build.
fn install_programs(stage: &Stage) -> Result<PathBuf> {
    let installed = stage.lab.run(seconds(3600), &[&["kubernetes"][..], &NODES].concat())?;
    Ok(PathBuf::from(installed.stdout.trim()))
}

/// Installs the container runtime of the K3s stand-in. Its playbook does that only in a cluster without Patroni.
pub fn install_runtime(stage: &Stage, node: &str) -> Result {
    let script = "systemctl mask containerd.service && apt-get -qq update && \
        apt-get -qq install -y --no-install-recommends containerd runc containernetworking-plugins iptables";
    stage.lab.try_sh(node, seconds(180), script)?.ok().map(drop)
}

/// Builds the K3s stand-in under two version numbers, and installs the programs that it runs.
pub fn mock_servers(stage: &Stage) -> Result<Vec<Artifact>> {
    install_programs(stage)?;
    let (sources, archive) = (repository_root().join("tests/lab/k3s"), stage.workdir.path(MOCK_FILE_NAME));
    let (from, file) = (sources.to_string_lossy(), archive.to_string_lossy());
    let pack = ["python3", "-m", "zipapp", &from, "--output", &file, "--python", "/usr/bin/python3"];
    TimedCommand::new(seconds(20), pack).run()?.ok()?;
    ["v1.35.10+k3s1", "v1.36.6+k3s1"]
        .iter()
        .map(|version| Artifact::from_file("k3s", version, &archive))
        .collect()
}

/// Adds images that the lab has built to the operator's offline bundle. Each entry is an image
/// reference and the name of its archive in the lab's cache.
pub fn bundle_lab_images(stage: &Stage, images: &[(&str, &str)]) -> Result {
    let (cache, bundle) = (install_programs(stage)?, stage.workdir.path("bundle"));
    std::fs::create_dir_all(&bundle).map_err(|e| e.to_string())?;
    images.iter().try_for_each(|(image, archive)| {
        let name = format!("{}.x86_64.tar", image.replace('/', "+").replace(':', "="));
        std::fs::copy(cache.join(archive), bundle.join(name)).map(drop).map_err(|e| format!("{archive}: {e}"))
    })
}

/// Adds MetalLB's images, and the manifest that the built-in playbook pins, to the operator's offline bundle.
pub fn bundle_metallb(stage: &Stage) -> Result {
    let images = [
        ("quay.io/metallb/controller:v0.16.1", "metallb-controller.tar"),
        ("quay.io/metallb/speaker:v0.16.1", "metallb-speaker.tar"),
    ];
    bundle_lab_images(stage, &images)?;
    let manifest = install_programs(stage)?.join("metallb-native.yaml");
    Artifact::from_file("manifest", "v0.16.1", &manifest)?.add_to_bundle(&stage.workdir)
}

/// Writes an operator playbook that is the built-in K3s playbook with `servers` as its pinned
/// downloads and with steps that preload `images`.
pub fn write_playbook(stage: &Stage, servers: &[Artifact], images: &[&str]) -> Result {
    let text = read(&repository_root().join("playbooks/k3s.toml"))?;
    let (before, rest) = text.split_once("files   = [").ok_or("the playbook pins no files")?;
    let (_, after) = rest.split_once("\n]\n").ok_or("its list of files has no end")?;
    servers.iter().try_for_each(|program| program.add_to_bundle(&stage.workdir))?;
    let extra_steps =
        if is_mock(servers) { MOCK_K3S_STEPS.to_owned() } else { image_preload_steps(stage, images)? };
    let steps = after.replace("after      = [", "after      = [\"ready for K3s\", \"more for K3s\", ");
    let text = format!("{before}files = [{}]\n{extra_steps}{steps}", download_entries(servers));
    stage.workdir.write_copy("playbooks/k3s.toml", &text).map(drop)
}

/// Writes a copy of cert-manager's playbook, in which a scenario can pin the lab's manifest.
pub fn copy_cert_manager_playbook(stage: &Stage) -> Result {
    let name = "playbooks/cert-manager.toml";
    stage.workdir.write_copy(name, &read(&repository_root().join(name))?).map(drop)
}

fn download_entries(programs: &[Artifact]) -> String {
    programs.iter().map(Artifact::download_entry).collect::<Vec<_>>().join(", ")
}

fn image_preload_steps(stage: &Stage, images: &[&str]) -> Result<String> {
    images.iter().try_for_each(|name| Artifact::image(name).map(drop))?;
    let mut needed = Artifact::all_named("image")?;
    needed.retain(|image| image.version.starts_with(K3S_IMAGE_PREFIX) || images.contains(&&*image.version));
    let names: Vec<&str> = needed.iter().map(|image| &*image.version).collect();
    needed.iter().try_for_each(|program| program.add_to_bundle(&stage.workdir))?;
    Ok(REAL_K3S_STEPS
        .replace("IMAGES", &format!("{names:?}").replace('"', "'"))
        .replace("PINS", &download_entries(&needed)))
}

/// Returns a label for the servers in the results table: the oldest version, or a note that they
/// are mocks.
pub fn version_label(servers: &[Artifact]) -> &str {
    if is_mock(servers) { "stand-in with upstream Kubernetes" } else { &servers[0].version }
}
