//! Reads user-supplied files safely, rejecting pipes, devices, directories and oversized files.

use std::fs::{self, File};
use std::io::{Error, ErrorKind, Read as _, Result};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::Path;

/// The maximum size in bytes of a user-written file.
pub const LIMIT: u64 = 1024 * 1024;

/// The device number of `/dev/null` (major 1, minor 3), which is accepted as an empty file.
const NULL: u64 = 0x103;

/// Reads at most `limit + 1` bytes. The extra byte lets the caller detect that the file is too
/// long.
pub fn start(path: &Path, limit: u64) -> Result<Vec<u8>> {
    // Check the type first, because opening a pipe that has no writer blocks forever.
    let found = fs::metadata(path)?;
    let other = match found.file_type() {
        kind if kind.is_file() || found.rdev() == NULL => None,
        kind if kind.is_dir() => Some("directory"),
        kind if kind.is_fifo() => Some("pipe"),
        kind if kind.is_socket() => Some("socket"),
        _ => Some("device"),
    };
    if let Some(other) = other {
        return Err(Error::new(ErrorKind::InvalidInput, format!("it is a {other}, not a file")));
    }
    let mut bytes = Vec::new();
    File::open(path)?.take(limit.saturating_add(1)).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Reads the whole file, and fails if it is longer than `limit` bytes.
pub fn whole(path: &Path, limit: u64) -> Result<Vec<u8>> {
    let bytes = start(path, limit)?;
    if bytes.len() as u64 <= limit {
        return Ok(bytes);
    }
    Err(Error::new(ErrorKind::InvalidData, format!("the file exceeds the size limit of {} MiB", limit >> 20)))
}

/// Reads the whole file like [`read_limited`], and fails unless it is valid UTF-8.
pub fn text(path: &Path, limit: u64) -> Result<String> {
    String::from_utf8(whole(path, limit)?)
        .map_err(|_| Error::new(ErrorKind::InvalidData, "the file is not valid UTF-8"))
}

/// Returns the text without a leading byte order mark, which some Windows editors add.
pub fn without_bom(text: &str) -> &str {
    text.strip_prefix('\u{feff}').unwrap_or(text)
}

/// Returns the text as it would be saved on Linux: without a byte order mark, and with LF line ends.
pub fn normalized(text: &str) -> String {
    without_bom(text).replace("\r\n", "\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_but_a_file_of_a_fair_size_is_read() {
        let why = |path: &str| text(Path::new(path), LIMIT).unwrap_err().to_string();
        assert_eq!(why("/dev/zero"), "it is a device, not a file");
        assert_eq!(why("/"), "it is a directory, not a file");
        assert_eq!(text(Path::new("/dev/null"), LIMIT).unwrap(), "");
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        std::os::unix::net::UnixListener::bind(at("socket")).unwrap();
        assert_eq!(text(&at("socket"), LIMIT).unwrap_err().to_string(), "it is a socket, not a file");
        assert!(std::process::Command::new("mkfifo").arg(at("pipe")).status().unwrap().success());
        assert_eq!(text(&at("pipe"), LIMIT).unwrap_err().to_string(), "it is a pipe, not a file");
        fs::write(at("long"), vec![b' '; 1024 * 1024 + 1]).unwrap();
        assert_eq!(text(&at("long"), LIMIT).unwrap_err().to_string(), "the file exceeds the size limit of 1 MiB");
        fs::write(at("latin1"), b"\xe9").unwrap();
        assert_eq!(text(&at("latin1"), LIMIT).unwrap_err().to_string(), "the file is not valid UTF-8");
        fs::write(at("fine"), vec![b' '; 1024 * 1024]).unwrap();
        assert_eq!(text(&at("fine"), LIMIT).unwrap().len(), 1024 * 1024);
    }
}
