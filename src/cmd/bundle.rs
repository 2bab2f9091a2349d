//! The `bundle` command, which downloads the files and container images that the inventory needs,
//! for hosts without Internet access. It does not connect to any host.

use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::Command;

use clap::Args;
use data_encoding::HEXLOWER;
use serde_json::json;
use sha2::{Digest as _, Sha256};

use crate::base::printed_command::HACLUSTER;
use crate::component::k3s::images::{ARCHITECTURES, Images, image_archive_name};
use crate::inventory::product::k3s::pinned_images::{digest_reference, is_digest_reference};
use crate::playbook::expand::Resource;
use crate::playbook::resource::{Kind, PinnedFile};
use crate::project::bundle_dir::BUNDLE_DIR;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;

/// Download files and container images for air-gapped nodes.
///
/// Downloads the pinned versions. Does not connect to any node.
#[derive(Debug, Args)]
pub(crate) struct BundleArgs {
    /// The output directory; `apply` reads `bundle` next to the inventory.
    #[arg(value_name = "DIR")]
    pub(crate) dir: Option<PathBuf>,
    /// Download only for this architecture, as printed by `uname -m`.
    #[arg(long, value_name = "ARCH", value_parser = ["x86_64", "aarch64"])]
    pub(crate) arch: Option<String>,
}

/// A download or container image that belongs in the offline bundle.
#[derive(PartialEq, Eq)]
enum BundleArtifact {
    Pinned(PinnedFile),
    /// A container image, given by its reference and by its architecture as `uname -m` prints it.
    Image(String, &'static str),
}

impl BundleArtifact {
    fn file_name(&self) -> String {
        match self {
            Self::Pinned(pinned) => pinned.sha256.clone(),
            Self::Image(image, arch) => image_archive_name(image, arch),
        }
    }

    /// Returns the architecture, or an empty string if the artifact is for all architectures.
    fn arch(&self) -> &str {
        match self {
            Self::Pinned(pinned) => &pinned.arch,
            Self::Image(_, arch) => arch,
        }
    }

    fn source(&self) -> &str {
        match self {
            Self::Pinned(pinned) => &pinned.url,
            Self::Image(image, _) => image,
        }
    }

    /// Returns whether `path` holds the complete artifact. An image only has to exist, because it
    /// is renamed into place when it is complete.
    fn is_complete_at(&self, path: &Path) -> bool {
        match self {
            Self::Pinned(pinned) => matches_checksum(path, pinned),
            Self::Image(..) => path.is_file(),
        }
    }

    fn fetch(&self, path: &Path) -> Result<(), Failure> {
        match self {
            Self::Pinned(pinned) => download_file(pinned, path),
            Self::Image(image, arch) => pull_image(image, arch, path),
        }
    }
}

pub(super) fn run(ui: &Ui, globals: &Globals, args: &BundleArgs) -> Result<Exit, Failure> {
    let workspace = Workspace::load(globals, SecretsAccess::Skip)?;
    crate::workspace::checks::version_pins::check_locked(&workspace, &workspace.resources)?;
    let dir = args.dir.clone().unwrap_or_else(|| globals.file.with_file_name(BUNDLE_DIR));
    let failed =
        |error: std::io::Error| Failure::new(Reason::Internal, format!("{}: {error}", dir.display()));
    fs::create_dir_all(&dir).map_err(failed)?;
    let mut artifacts = required_artifacts(&workspace.resources);
    artifacts
        .retain(|artifact| args.arch.as_deref().is_none_or(|only| ["", only].contains(&artifact.arch())));
    for artifact in &artifacts {
        let path = dir.join(artifact.file_name());
        let fetched = !artifact.is_complete_at(&path);
        if fetched {
            artifact.fetch(&path)?;
        }
        let (state, from, arch) =
            (if fetched { "fetched" } else { "present" }, artifact.source(), artifact.arch());
        ui.json(
            &json!({ "type": "bundled", "from": from, "file": artifact.file_name(), "fetched": fetched }),
        )?;
        let for_arch = if arch.is_empty() { String::new() } else { format!(" for {arch}") };
        ui.print(&format!("{state}  {from}{for_arch}\n"))?;
    }
    let (dir_name, count) = (dir.display(), crate::report::text::pluralize(artifacts.len(), "file"));
    ui.print(&format!("{dir_name}: {count}. `{HACLUSTER} apply` uploads the bundle to the nodes.\n"))?;
    Ok(Exit::Clean)
}

/// Returns the artifacts that the resources need, without duplicates.
fn required_artifacts(resources: &[Resource]) -> Vec<BundleArtifact> {
    let mut artifacts = Vec::new();
    for resource in resources {
        let needed: Vec<BundleArtifact> = match &resource.kind {
            Kind::Download(download) => {
                download.files_for_version().cloned().map(BundleArtifact::Pinned).collect()
            }
            other if let Some(images) = other.downcast::<Images>() => {
                let per_architecture = |image: &String| {
                    ARCHITECTURES.map(|(arch, _)| BundleArtifact::Image(image.clone(), arch))
                };
                // Skip references by digest, because an image archive cannot be named by digest. The same
                // image is bundled under its tag.
                let tagged = images.list.iter().filter(|image| !is_digest_reference(image));
                tagged.flat_map(per_architecture).collect()
            }
            _ => continue,
        };
        artifacts
            .extend(needed.into_iter().filter(|artifact| !artifacts.contains(artifact)).collect::<Vec<_>>());
    }
    artifacts
}

/// Pulls an image with skopeo, which uses the user's registry logins for private images.
fn pull_image(image: &str, arch: &str, destination: &Path) -> Result<(), Failure> {
    let oci_arch = ARCHITECTURES
        .into_iter()
        .find(|(uname_arch, _)| *uname_arch == arch)
        .map_or(arch, |(_, named)| named);
    let part = destination.with_extension("part");
    let _ = fs::remove_file(&part);
    let mut skopeo = Command::new("skopeo");
    skopeo.args(["copy", "--quiet", "--override-os", "linux", "--override-arch", oci_arch]);
    let source = digest_reference(image).unwrap_or_else(|| image.to_owned());
    skopeo.arg(format!("docker://{source}")).arg(format!("docker-archive:{}:{image}", part.display()));
    let failure =
        |why: String| Failure::new(Reason::Internal, format!("cannot pull {image} for {arch}: {why}"));
    let output = skopeo.output().map_err(|error| {
        failure(format!("cannot run skopeo: {error}")).hint("install it with `apt-get install skopeo`")
    })?;
    if !output.status.success() {
        let _ = fs::remove_file(&part);
        let why = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        return Err(failure(why)
            .hint("to bundle only one architecture, name that architecture, as in `--arch x86_64`"));
    }
    fs::rename(&part, destination).map_err(|error| failure(error.to_string()))
}

fn matches_checksum(path: &Path, file: &PinnedFile) -> bool {
    File::open(path).and_then(|mut file| stream_sha256(&mut file)).is_ok_and(|found| found == file.sha256)
}

/// Returns the SHA-256 of a file, read in chunks because it can be hundreds of megabytes.
pub(super) fn stream_sha256(file: &mut dyn Read) -> std::io::Result<String> {
    let (mut hash, mut buffer) = (Sha256::new(), vec![0; 1 << 16]);
    loop {
        let read = file.read(&mut buffer)?;
        if read == 0 {
            return Ok(HEXLOWER.encode(&hash.finalize()));
        }
        hash.update(&buffer[..read]);
    }
}

/// Downloads a pinned file and verifies its checksum. The download uses curl, as on the hosts, but with the
/// control machine's proxy settings and CA certificates.
fn download_file(file: &PinnedFile, destination: &Path) -> Result<(), Failure> {
    let part: PathBuf = destination.with_extension("part");
    let mut curl = Command::new("curl");
    curl.args(["-fsSL", "--retry", "3", "--connect-timeout", "10", "-o"]).arg(&part).arg("--").arg(&file.url);
    let failure =
        |why: String| Failure::new(Reason::Internal, format!("cannot download {}: {why}", file.url));
    let output = curl.output().map_err(|error| failure(format!("cannot run curl: {error}")))?;
    if !output.status.success() {
        let _ = fs::remove_file(&part);
        return Err(failure(String::from_utf8_lossy(&output.stderr).trim().to_owned()));
    }
    if !matches_checksum(&part, file) {
        let _ = fs::remove_file(&part);
        return Err(failure("the SHA-256 checksum does not match the pinned checksum".to_owned()));
    }
    fs::rename(&part, destination).map_err(|error| failure(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load_workspace;

    #[test]
    fn pinned_images_are_bundled_once_under_their_tag() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/cold-storage.toml");
        let artifacts = required_artifacts(&load_workspace(file.into()).resources);
        let names = artifacts.iter().map(BundleArtifact::file_name);
        let traefik: Vec<String> = names.filter(|name| name.contains("traefik")).collect();
        assert_eq!(
            traefik,
            ["x86_64", "aarch64"].map(|arch| format!("docker.io+library+traefik=v3.7.15.{arch}.tar"))
        );
    }
}
