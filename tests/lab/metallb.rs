//! Installs the stand-in for MetalLB in `tests/lab/metallb`, because the lab cannot download
//! MetalLB's images.

use crate::artifacts::Artifact;
use crate::command::Result;
use crate::kubernetes;
use crate::lab::{NODES, repository_root};
use crate::operator_dir::read;
use crate::stage::Stage;

/// A script that installs the speaker, whose unit restarts until the K3s stand-in is installed.
const INSTALL_SPEAKER: &str = concat!(
    "cat >/opt/speaker.py <<'END'\n",
    include_str!("metallb/speaker.py"),
    "END\ncat >/etc/systemd/system/lab-speaker.service <<'END'\n",
    include_str!("metallb/speaker.service"),
    "END\nsystemctl enable --now lab-speaker.service"
);

/// Starts the speaker on every node, and writes an operator playbook that is the built-in MetalLB
/// playbook with the stand-in's manifest as its pinned download.
pub fn install_stand_in(stage: &Stage) -> Result {
    let text = read(&repository_root().join("playbooks/metallb.toml"))?;
    let (before, rest) = text.split_once("files   = [").ok_or("the MetalLB playbook pins no files")?;
    let (pins, after) = rest.split_once("]\n").ok_or("its list of files has no end")?;
    let version = pins.split('"').nth(1).ok_or("its first file has no version")?;
    let file = repository_root().join("tests/lab/metallb/manifest.yaml");
    let manifest = Artifact::from_file("manifest", version, &file)?;
    manifest.add_to_bundle(&stage.workdir)?;
    let playbook = format!("{before}files = [{}]\n{after}", manifest.download_entry());
    kubernetes::override_playbook(stage, "metallb", &playbook)?;
    stage.lab.on_all(&NODES, INSTALL_SPEAKER).map(drop)
}
