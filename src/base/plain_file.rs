//! Reads user-supplied files safely, rejecting pipes, devices, directories and oversized files.

use std::fs::{self, File};
use std::io::{Error, ErrorKind, Read as _, Result};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::Path;

/// The maximum size in bytes of a user-written file.
pub const MAX_FILE_BYTES: u64 = 1024 * 1024;

/// The device number of `/dev/null` (major 1, minor 3), which is accepted as an empty file.
const DEV_NULL: u64 = 0x103;

/// Reads at most `limit + 1` bytes. The extra byte lets the caller detect that the file is too
/// long.
pub fn read_prefix(path: &Path, limit: u64) -> Result<Vec<u8>> {
    // Check the type first, because opening a pipe that has no writer blocks forever.
    let metadata = fs::metadata(path)?;
    let other = match metadata.file_type() {
        kind if kind.is_file() || metadata.rdev() == DEV_NULL => None,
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
pub fn read_limited(path: &Path, limit: u64) -> Result<Vec<u8>> {
    let bytes = read_prefix(path, limit)?;
    if bytes.len() as u64 <= limit {
        return Ok(bytes);
    }
    let (amount, unit) = if limit < 1 << 20 { (limit >> 10, "KiB") } else { (limit >> 20, "MiB") };
    Err(Error::new(ErrorKind::InvalidData, format!("the file exceeds the size limit of {amount} {unit}")))
}

/// Reads the whole file like [`read_limited`], and fails unless it is valid UTF-8.
pub fn read_text(path: &Path, limit: u64) -> Result<String> {
    String::from_utf8(read_limited(path, limit)?)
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
    fn only_regular_files_within_the_limit_are_read() {
        let why = |path: &str| read_text(Path::new(path), MAX_FILE_BYTES).unwrap_err().to_string();
        assert_eq!(why("/dev/zero"), "it is a device, not a file");
        assert_eq!(why("/"), "it is a directory, not a file");
        assert_eq!(read_text(Path::new("/dev/null"), MAX_FILE_BYTES).unwrap(), "");
        let dir = tempfile::tempdir().unwrap();
        let at = |name: &str| dir.path().join(name);
        std::os::unix::net::UnixListener::bind(at("socket")).unwrap();
        assert_eq!(
            read_text(&at("socket"), MAX_FILE_BYTES).unwrap_err().to_string(),
            "it is a socket, not a file"
        );
        assert!(std::process::Command::new("mkfifo").arg(at("pipe")).status().unwrap().success());
        assert_eq!(
            read_text(&at("pipe"), MAX_FILE_BYTES).unwrap_err().to_string(),
            "it is a pipe, not a file"
        );
        fs::write(at("long"), vec![b' '; 1024 * 1024 + 1]).unwrap();
        assert_eq!(
            read_text(&at("long"), MAX_FILE_BYTES).unwrap_err().to_string(),
            "the file exceeds the size limit of 1 MiB"
        );
        fs::write(at("latin1"), b"\xe9").unwrap();
        assert_eq!(
            read_text(&at("latin1"), MAX_FILE_BYTES).unwrap_err().to_string(),
            "the file is not valid UTF-8"
        );
        fs::write(at("fine"), vec![b' '; 1024 * 1024]).unwrap();
        assert_eq!(read_text(&at("fine"), MAX_FILE_BYTES).unwrap().len(), 1024 * 1024);
    }
}
