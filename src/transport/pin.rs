//! Pins a host key in a known-hosts file. Lines that do not pin that host are preserved byte for
//! byte.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;

use data_encoding::BASE64;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha1::Sha1;

use super::host_pattern;
use super::offered_key::OfferedKey;
use super::target::SshTarget;
use crate::base::plain_file::without_bom;
use crate::base::replace::{parent_dir, replace_file, resolve_symlinks};

/// The length in bytes of the salt of a hashed name, as in ssh.
const SALT_LEN: usize = 20;

/// Makes `key` the only key that `file` pins for `target`. The file is replaced atomically.
pub fn pin_host_key(target: &SshTarget, file: &Path, key: &OfferedKey) -> io::Result<()> {
    write_pin(file, &target.known_host_name().to_string(), key)
}

fn write_pin(file: &Path, host: &str, key: &OfferedKey) -> io::Result<()> {
    let file = resolve_symlinks(file);
    let dir = parent_dir(&file);
    fs::DirBuilder::new().recursive(true).mode(0o700).create(&dir)?;
    let lock = File::open(&dir)?;
    lock.lock()?;
    let old = match fs::read_to_string(&file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        read => read?,
    };
    let line = format!("{} {}", key.kind, BASE64.encode(&key.key.to_bytes().map_err(io::Error::other)?));
    replace_file(&file, &replace_pin(without_bom(&old), host, &line))
}

/// Returns `text` with `key` (type and base64) as the only pin of `host`.
///
/// The new line takes the position of the first old pin, or is appended if there is none. Comments
/// and lines with a marker such as `@revoked` are preserved.
fn replace_pin(text: &str, host: &str, key: &str) -> String {
    let mut new = String::with_capacity(text.len() + key.len() + host.len() + 2);
    let mut is_written = false;
    for line in text.split_inclusive('\n') {
        let Some(kept) = line_without_host(line, host) else {
            new.push_str(line);
            continue;
        };
        if !is_written {
            let hashed = line.trim_start().starts_with("|1|");
            new.push_str(&pin_line(host, key, hashed));
            is_written = true;
        }
        new.push_str(&kept);
    }
    if !is_written {
        if !new.is_empty() && !new.ends_with('\n') {
            new.push('\n');
        }
        new.push_str(&pin_line(host, key, false));
    }
    new
}

fn pin_line(host: &str, key: &str, hashed: bool) -> String {
    let name = hashed.then_some(host).and_then(hash_host_name).unwrap_or_else(|| host.to_owned());
    format!("{name} {key}\n")
}

fn hash_host_name(host: &str) -> Option<String> {
    let salt: [u8; SALT_LEN] = rand::random();
    let mac = Hmac::<Sha1>::new_from_slice(&salt).ok()?.chain_update(host.as_bytes());
    Some(format!("|1|{}|{}", BASE64.encode(&salt), BASE64.encode(&mac.finalize().into_bytes())))
}

/// Returns `line` rewritten to exclude `host`, or `None` if the line does not pin that host. The
/// result is empty if the line applied to no other host.
fn line_without_host(line: &str, host: &str) -> Option<String> {
    let start = line.len() - line.trim_start().len();
    let field = line[start..].split_ascii_whitespace().next()?;
    if field.starts_with(['#', '@']) || !host_pattern::field_matches(field, &[host]) {
        return None;
    }
    if field.starts_with('|') {
        return Some(String::new());
    }
    let names: Vec<&str> = field.split(',').filter(|name| !name.eq_ignore_ascii_case(host)).collect();
    let mut others = names.join(",");
    // If a wildcard on the known-hosts line still matches the host, exclude the host with a negated
    // pattern.
    if !others.is_empty() && host_pattern::field_matches(&others, &[host]) {
        others = format!("{others},!{host}");
    }
    if names.iter().all(|name| name.starts_with('!')) {
        return Some(String::new());
    }
    let rest = &line[start + field.len()..];
    Some(format!("{}{others}{rest}", &line[..start]))
}

#[cfg(test)]
#[path = "pin_tests.rs"]
mod tests;
