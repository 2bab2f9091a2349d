//! The files from which an image is built, as a digest and as an archive.
//!
//! The digest covers names, contents and the executable bit, as git does, so every checkout has the same one. The
//! builder receives an archive of exactly these files.

use std::fs::{self, File, Metadata};
use std::io::{self, BufWriter, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};

use super::dockerignore::Dockerignore;
use crate::project::private_files::is_private;

/// The number of hexadecimal digits of the digest that make up an image's tag.
const TAG_LENGTH: usize = 16;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct BuildContext {
    pub(crate) directory: PathBuf,
    /// The path of the Dockerfile within the directory.
    pub(crate) dockerfile: String,
    /// The build arguments, each as `NAME=VALUE`.
    pub(crate) arguments: Vec<String>,
    /// The files that never enter an image, such as the cluster's secrets.
    pub(super) private: Vec<PathBuf>,
}

impl BuildContext {
    /// Returns the tag that identifies the current files and arguments.
    pub(crate) fn tag(&self) -> Result<String, String> {
        let mut digest = Sha256::new();
        digest.update(format!("{:?}\0{:?}\0", self.dockerfile, self.arguments));
        for (path, metadata) in self.entries()? {
            let content = content_digest(&self.directory.join(&path), &metadata);
            digest.update(path.as_os_str().as_bytes());
            digest.update(format!("\0{:o}\0", mode(&metadata)));
            digest.update(content.map_err(|error| self.read_error(&path, &error))?);
        }
        Ok(HEXLOWER.encode(&digest.finalize())[..TAG_LENGTH].to_owned())
    }

    pub(crate) fn write_archive(&self, file: &Path) -> Result<(), String> {
        let write_error = |error: io::Error| format!("cannot write {}: {error}", file.display());
        let mut archive = tar::Builder::new(BufWriter::new(File::create(file).map_err(write_error)?));
        for (path, metadata) in self.entries()? {
            let (mut header, source) = (tar::Header::new_gnu(), self.directory.join(&path));
            header.set_metadata_in_mode(&metadata, tar::HeaderMode::Deterministic);
            header.set_mode(mode(&metadata));
            header.set_mtime(metadata.mtime().try_into().unwrap_or_default());
            let added = if metadata.is_symlink() {
                fs::read_link(source).and_then(|target| archive.append_link(&mut header, &path, target))
            } else if metadata.is_dir() {
                archive.append_data(&mut header, &path, io::empty())
            } else {
                File::open(source).and_then(|content| archive.append_data(&mut header, &path, content))
            };
            added.map_err(|error| self.read_error(&path, &error))?;
        }
        archive.into_inner().and_then(|mut writer| writer.flush()).map_err(write_error)
    }

    /// Returns the directories, files and links that are not ignored, by relative path in a fixed order.
    fn entries(&self) -> Result<Vec<(PathBuf, Metadata)>, String> {
        let (ignore, dockerfile) = (self.dockerignore()?, Path::new(&self.dockerfile));
        let (mut entries, mut pending) = (Vec::new(), vec![PathBuf::new()]);
        while let Some(directory) = pending.pop() {
            let read_error = |error| self.read_error(&directory, &error);
            for entry in fs::read_dir(self.directory.join(&directory)).map_err(read_error)? {
                let entry = entry.map_err(read_error)?;
                let (path, metadata) =
                    (directory.join(entry.file_name()), entry.metadata().map_err(read_error)?);
                if entry.file_name() == ".git" || self.private.contains(&entry.path()) {
                    continue;
                }
                let is_included = !ignore.excludes(&path) || dockerfile.starts_with(&path);
                if (is_included || metadata.is_dir()) && is_private(&entry.path()) {
                    continue;
                }
                if metadata.is_dir() && (is_included || ignore.has_exception_in(&path)) {
                    pending.push(path.clone());
                }
                if is_included && (metadata.is_dir() || metadata.is_file() || metadata.is_symlink()) {
                    entries.push((path, metadata));
                }
            }
        }
        entries.sort_by(|(one, _), (other, _)| one.cmp(other));
        Ok(entries)
    }

    fn dockerignore(&self) -> Result<Dockerignore, String> {
        let names = [format!("{}.dockerignore", self.dockerfile), ".dockerignore".to_owned()];
        let Some(name) = names.iter().find(|name| self.directory.join(name).exists()) else {
            return Ok(Dockerignore::default());
        };
        let path = self.directory.join(name);
        let bytes = fs::read(&path).map_err(|error| self.read_error(Path::new(name), &error))?;
        if bytes.contains(&0) {
            return Err(format!("{} is not UTF-8 text", path.display()));
        }
        Dockerignore::parse(&String::from_utf8_lossy(&bytes))
            .map_err(|(line, text)| format!("{}:{line}: {text:?} is not a valid pattern", path.display()))
    }

    fn read_error(&self, path: &Path, error: &io::Error) -> String {
        format!("cannot read {}: {error}", self.directory.join(path).display())
    }
}

fn mode(metadata: &Metadata) -> u32 {
    match metadata.mode() & 0o100 {
        _ if metadata.is_symlink() => 0o777,
        0 => 0o644,
        _ => 0o755,
    }
}

fn content_digest(path: &Path, metadata: &Metadata) -> io::Result<Vec<u8>> {
    let mut digest = Sha256::new();
    if metadata.is_symlink() {
        digest.update(fs::read_link(path)?.as_os_str().as_bytes());
    } else if metadata.is_file() {
        let (mut file, mut buffer) = (File::open(path)?, vec![0; 1 << 16]);
        while let length @ 1.. = io::Read::read(&mut file, &mut buffer)? {
            digest.update(&buffer[..length]);
        }
    }
    Ok(digest.finalize().to_vec())
}
