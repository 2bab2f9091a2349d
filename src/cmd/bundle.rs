//! The `bundle` command, which downloads the files and container images that the inventory needs,
//! for hosts without Internet access. It does not connect to any host.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use data_encoding::HEXLOWER;
use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::bundle_folder::FOLDER;
use super::unlock::Vault;
use super::world::World;
use crate::cli::{BundleArgs, Globals};
use crate::error::{Exit, Failure, Reason};
use crate::expand::Resource;
use crate::report::ui::Ui;
use crate::resource::{ARCHITECTURES, Kind, Pinned, archive};

/// A download or container image that belongs in the offline bundle.
#[derive(PartialEq, Eq)]
enum Piece {
    Pinned(Pinned),
    /// The image reference, and the architecture as `uname -m` prints it.
    Image(String, &'static str),
}

impl Piece {
    fn file(&self) -> String {
        match self {
            Self::Pinned(pinned) => pinned.sha256.clone(),
            Self::Image(image, arch) => archive(image, arch),
        }
    }

    /// Returns the architecture, or an empty string if the artifact is for all architectures.
    fn arch(&self) -> &str {
        match self {
            Self::Pinned(pinned) => &pinned.arch,
            Self::Image(_, arch) => arch,
        }
    }

    fn from(&self) -> &str {
        match self {
            Self::Pinned(pinned) => &pinned.url,
            Self::Image(image, _) => image,
        }
    }

    /// Returns whether `path` holds the complete artifact. An image only has to exist, because it
    /// is renamed into place when it is complete.
    fn is(&self, there: &Path) -> bool {
        match self {
            Self::Pinned(pinned) => is(there, pinned),
            Self::Image(..) => there.is_file(),
        }
    }

    fn fetch(&self, there: &Path) -> Result<(), Failure> {
        match self {
            Self::Pinned(pinned) => fetch(pinned, there),
            Self::Image(image, arch) => pull(image, arch, there),
        }
    }
}

pub(super) fn run(ui: &Ui, globals: &Globals, args: &BundleArgs) -> Result<Exit, Failure> {
    let world = World::load(globals, Vault::Shut)?;
    let folder = args.folder.clone().unwrap_or_else(|| globals.file.with_file_name(FOLDER));
    let failed =
        |error: std::io::Error| Failure::new(Reason::Internal, format!("{}: {error}", folder.display()));
    fs::create_dir_all(&folder).map_err(failed)?;
    let mut pieces = pieces(&world.resources);
    pieces.retain(|piece| args.arch.as_deref().is_none_or(|only| ["", only].contains(&piece.arch())));
    for piece in &pieces {
        let there = folder.join(piece.file());
        let fetched = !piece.is(&there);
        if fetched {
            piece.fetch(&there)?;
        }
        let (state, from, arch) = (if fetched { "fetched" } else { "present" }, piece.from(), piece.arch());
        ui.json(&json!({ "type": "bundled", "from": from, "file": piece.file(), "fetched": fetched }))?;
        let for_arch = if arch.is_empty() { String::new() } else { format!(" for {arch}") };
        ui.say(&format!("{state}  {from}{for_arch}\n"))?;
    }
    let (folder, count) = (folder.display(), crate::report::page::count(pieces.len(), "file"));
    ui.say(&format!("{folder}: {count}. `hacluster apply` uploads the bundle to the nodes.\n"))?;
    Ok(Exit::Clean)
}

/// Returns the artifacts that the resources need, without duplicates.
fn pieces(resources: &[Resource]) -> Vec<Piece> {
    let mut pieces = Vec::new();
    for resource in resources {
        let more: Vec<Piece> = match &resource.kind {
            Kind::Download(download) => download.needed().cloned().map(Piece::Pinned).collect(),
            Kind::Images(images) => {
                let each = |image: &String| ARCHITECTURES.map(|(arch, _)| Piece::Image(image.clone(), arch));
                images.list.iter().flat_map(each).collect()
            }
            _ => continue,
        };
        pieces.extend(more.into_iter().filter(|piece| !pieces.contains(piece)).collect::<Vec<_>>());
    }
    pieces
}

/// Pulls an image with skopeo, which uses the user's registry logins for private images.
fn pull(image: &str, arch: &str, there: &Path) -> Result<(), Failure> {
    let named = ARCHITECTURES.into_iter().find(|(own, _)| *own == arch).map_or(arch, |(_, named)| named);
    let part = there.with_extension("part");
    let _ = fs::remove_file(&part);
    let mut skopeo = Command::new("skopeo");
    skopeo.args(["copy", "--quiet", "--override-os", "linux", "--override-arch", named]);
    skopeo.arg(format!("docker://{image}")).arg(format!("docker-archive:{}:{image}", part.display()));
    let failure = |why: String| Failure::new(Reason::Internal, format!("cannot pull {image} for {arch}: {why}"));
    let output = skopeo.output().map_err(|error| {
        failure(format!("cannot run skopeo: {error}")).hint("install it with `apt-get install skopeo`")
    })?;
    if !output.status.success() {
        let _ = fs::remove_file(&part);
        let why = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        return Err(failure(why).hint("to bundle only one architecture, pass it, as in `--arch x86_64`"));
    }
    fs::rename(&part, there).map_err(|error| failure(error.to_string()))
}

fn is(path: &Path, file: &Pinned) -> bool {
    digest(path).is_ok_and(|found| found == file.sha256)
}

/// Returns the SHA-256 of a file, read in chunks because it can be hundreds of megabytes.
fn digest(path: &Path) -> std::io::Result<String> {
    let (mut file, mut hash, mut piece) = (File::open(path)?, Sha256::new(), vec![0; 1 << 16]);
    loop {
        let read = file.read(&mut piece)?;
        if read == 0 {
            return Ok(HEXLOWER.encode(&hash.finalize()));
        }
        hash.update(&piece[..read]);
    }
}

/// Downloads a pinned file and verifies its checksum. Like the hosts it uses curl, here with this
/// machine's proxy settings and CA certificates.
fn fetch(file: &Pinned, there: &Path) -> Result<(), Failure> {
    let part: PathBuf = there.with_extension("part");
    let mut curl = Command::new("curl");
    curl.args(["-fsSL", "--retry", "3", "--connect-timeout", "10", "-o"]).arg(&part).arg("--").arg(&file.url);
    let failure = |why: String| Failure::new(Reason::Internal, format!("cannot download {}: {why}", file.url));
    let output = curl.output().map_err(|error| failure(format!("cannot run curl: {error}")))?;
    if !output.status.success() {
        let _ = fs::remove_file(&part);
        return Err(failure(String::from_utf8_lossy(&output.stderr).trim().to_owned()));
    }
    if !is(&part, file) {
        let _ = fs::remove_file(&part);
        return Err(failure("the SHA-256 checksum does not match the pinned checksum".to_owned()));
    }
    fs::rename(&part, there).map_err(|error| failure(error.to_string()))
}
