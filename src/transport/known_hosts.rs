//! Reads known-hosts files and decides whether a host key is trusted. This module never writes.
//!
//! The policy is stricter than that of OpenSSH, which prompts if a host presents a key of a
//! different type than the pinned key. Here that key counts as changed, because an attacker could
//! otherwise bypass the pin by offering another type.

use std::path::{Path, PathBuf};
use std::{fmt, io};

use russh::keys::ssh_key::public::KeyData;
use russh::keys::{Certificate, PublicKey, parse_public_key_base64};

use super::{certificate, host_pattern};
use crate::base::plain_file;

/// The maximum size of a known-hosts file. A line takes about 100 bytes.
const MAX_FILE_BYTES: u64 = 16 * 1024 * 1024;

/// A host as written in known-hosts files: `address`, or `[address]:port` if the port is not 22.
/// The address is an IP address or a host name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownHostName {
    host: String,
    entry_name: String,
}

impl KnownHostName {
    pub fn new(address: &str, port: u16) -> Self {
        let host = address.to_ascii_lowercase();
        let formatted = if port == 22 { host.clone() } else { format!("[{host}]:{port}") };
        Self { host, entry_name: formatted }
    }
}

impl fmt::Display for KnownHostName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.entry_name)
    }
}

/// The file and line number of a known-hosts entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownHostsLocation {
    pub file: PathBuf,
    /// The line number, starting at 1.
    pub line: usize,
}

impl fmt::Display for KnownHostsLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file.display(), self.line)
    }
}

/// A key that a known-hosts entry pins for a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PinnedKey {
    pub location: KnownHostsLocation,
    pub key: PublicKey,
}

/// The result of checking a host's key against the known-hosts files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HostKeyVerdict {
    Trusted,
    /// No key is pinned for the host. `note` is empty, or explains why an entry for the host or its
    /// certificate is unusable.
    Unknown {
        note: String,
    },
    /// Keys are pinned for the host, and the presented key is not among them.
    Changed {
        pin: PinnedKey,
    },
    /// The key, or the CA that signed its certificate, is marked `@revoked`.
    Revoked {
        location: KnownHostsLocation,
    },
}

/// The known-hosts entries that apply to one host. Other entries are discarded, so that hundreds of
/// hosts do not each keep a copy of the whole file.
#[derive(Debug, Clone)]
pub struct KnownHosts {
    host: KnownHostName,
    entries: Vec<KnownHostsEntry>,
}

#[derive(Debug, Clone)]
struct KnownHostsEntry {
    location: KnownHostsLocation,
    marker: KnownHostsMarker,
    /// The key, or `None` if it is corrupt or of an unknown type.
    key: Option<PublicKey>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum KnownHostsMarker {
    Pin,
    Revoked,
    CertAuthority,
}

impl KnownHosts {
    /// Reads the entries for `host` from `files`, in order. A missing file counts as empty.
    pub fn read(files: &[PathBuf], host: KnownHostName) -> Result<Self, (PathBuf, io::Error)> {
        let mut known = Self { host, entries: Vec::new() };
        for file in files {
            match plain_file::read_limited(file, MAX_FILE_BYTES) {
                Ok(bytes) => known.add_entries(file, &String::from_utf8_lossy(&bytes)),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err((file.clone(), error)),
            }
        }
        Ok(known)
    }

    /// Adds the entries in `text` that apply to the host. Comments and lines with fewer than three
    /// fields are skipped.
    fn add_entries(&mut self, file: &Path, text: &str) {
        let location = |line| KnownHostsLocation { file: file.to_owned(), line };
        let entry = |(text, line)| KnownHostsEntry::parse(text, &self.host, || location(line));
        let entries: Vec<KnownHostsEntry> =
            plain_file::without_bom(text).lines().zip(1..).filter_map(entry).collect();
        self.entries.extend(entries);
    }

    /// Returns the keys pinned for the host, in file order.
    pub fn pins(&self) -> impl Iterator<Item = PinnedKey> {
        let pins = self.entries_with(KnownHostsMarker::Pin);
        pins.filter_map(|entry| Some(PinnedKey { location: entry.location.clone(), key: entry.key.clone()? }))
    }

    /// Returns whether a CA is trusted for the host, so that a certificate can replace a pinned
    /// key.
    pub fn has_authority(&self) -> bool {
        self.authorities().next().is_some()
    }

    /// Checks a key that the host has presented.
    pub fn check_key(&self, key: &PublicKey) -> HostKeyVerdict {
        if let Some(revoked_at) = self.find_revocation(key.key_data()) {
            return HostKeyVerdict::Revoked { location: revoked_at };
        }
        let pins: Vec<PinnedKey> = self.pins().collect();
        if pins.iter().any(|pin| pin.key.key_data() == key.key_data()) {
            return HostKeyVerdict::Trusted;
        }
        let same_type = pins.iter().find(|pin| pin.key.algorithm() == key.algorithm());
        match same_type.or(pins.first()) {
            Some(pin) => HostKeyVerdict::Changed { pin: pin.clone() },
            None => HostKeyVerdict::Unknown { note: self.unusable_entry_note() },
        }
    }

    /// Checks a certificate that the host has presented at Unix time `now`. If the certificate is
    /// invalid, its key is checked as a plain key.
    pub fn check_certificate(&self, presented: &Certificate, now: u64) -> HostKeyVerdict {
        let revoked =
            [presented.signature_key(), presented.public_key()].map(|key| self.find_revocation(key));
        if let Some(revoked_at) = revoked.into_iter().flatten().next() {
            return HostKeyVerdict::Revoked { location: revoked_at };
        }
        let authorities: Vec<&PublicKey> = self.authorities().collect();
        let Err(why) = certificate::verify_host_certificate(presented, &self.host.host, &authorities, now)
        else {
            return HostKeyVerdict::Trusted;
        };
        match self.check_key(&PublicKey::new(presented.public_key().clone(), "")) {
            HostKeyVerdict::Unknown { .. } => {
                HostKeyVerdict::Unknown { note: format!(" (its certificate {why})") }
            }
            verdict => verdict,
        }
    }

    fn entries_with(&self, marker: KnownHostsMarker) -> impl Iterator<Item = &KnownHostsEntry> {
        self.entries.iter().filter(move |entry| entry.marker == marker)
    }

    fn authorities(&self) -> impl Iterator<Item = &PublicKey> {
        self.entries_with(KnownHostsMarker::CertAuthority).filter_map(|entry| entry.key.as_ref())
    }

    fn find_revocation(&self, key: &KeyData) -> Option<KnownHostsLocation> {
        let same =
            |entry: &&KnownHostsEntry| entry.key.as_ref().is_some_and(|revoked| revoked.key_data() == key);
        self.entries_with(KnownHostsMarker::Revoked).find(same).map(|entry| entry.location.clone())
    }

    /// Returns a note on why the entries for the host are unusable, or an empty string if there is
    /// nothing to explain.
    fn unusable_entry_note(&self) -> String {
        if let Some(entry) = self.entries_with(KnownHostsMarker::Pin).find(|entry| entry.key.is_none()) {
            return format!(" (the key on line {} cannot be parsed)", entry.location.line);
        }
        if self.has_authority() {
            return " (a CA is trusted for this host, but the host presented no certificate)".to_owned();
        }
        String::new()
    }
}

impl KnownHostsEntry {
    /// Parses a line, or returns `None` if it does not apply to `host`.
    fn parse(text: &str, host: &KnownHostName, locate: impl Fn() -> KnownHostsLocation) -> Option<Self> {
        let mut fields = text.split_ascii_whitespace().peekable();
        let marker = match *fields.peek()? {
            comment if comment.starts_with('#') => return None,
            "@revoked" => KnownHostsMarker::Revoked,
            "@cert-authority" => KnownHostsMarker::CertAuthority,
            // OpenSSH also ignores lines with an unknown marker.
            unknown if unknown.starts_with('@') => return None,
            _ => KnownHostsMarker::Pin,
        };
        if marker != KnownHostsMarker::Pin {
            fields.next();
        }
        let (hosts, kind, base64) = (fields.next()?, fields.next()?, fields.next()?);
        // Certificates contain no port, so a CA entry also matches the address without a port.
        let names = [&*host.entry_name, &host.host];
        let names = if marker == KnownHostsMarker::CertAuthority { &names[..] } else { &names[..1] };
        if !host_pattern::field_matches(hosts, names) {
            return None;
        }
        let key = parse_public_key_base64(base64).ok().filter(|key| key.algorithm().as_str() == kind);
        Some(Self { location: locate(), marker, key })
    }
}

#[cfg(test)]
#[path = "known_hosts_tests.rs"]
mod tests;
