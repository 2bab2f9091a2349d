//! Reads known-hosts files and decides whether a host key is trusted. This module never writes.
//!
//! The policy is stricter than that of OpenSSH, which prompts if a host presents a key of a
//! different type than the pinned key. Here that key counts as changed, because an attacker could
//! otherwise bypass the pin by offering another type.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};

use russh::keys::ssh_key::public::KeyData;
use russh::keys::{Certificate, PublicKey, parse_public_key_base64};

use super::certificate;
use super::host_pattern;
use crate::plain_file;

/// The maximum size of a known-hosts file. A line takes about 100 bytes.
const LARGEST: u64 = 16 * 1024 * 1024;

/// A host as written in known-hosts files: `address`, or `[address]:port` if the port is not 22.
/// The address is an IP address or a host name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lookup {
    host: String,
    spelled: String,
}

impl Lookup {
    pub fn new(address: &str, port: u16) -> Self {
        let host = address.to_ascii_lowercase();
        let spelled = if port == 22 { host.clone() } else { format!("[{host}]:{port}") };
        Self { host, spelled }
    }
}

impl fmt::Display for Lookup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.spelled)
    }
}

/// The file and line number of a known-hosts entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    pub file: PathBuf,
    /// The line number, starting at 1.
    pub line: usize,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file.display(), self.line)
    }
}

/// A key that a known-hosts entry pins for a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pin {
    pub place: Place,
    pub key: PublicKey,
}

/// The result of checking a host's key against the known-hosts files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    Trusted,
    /// No key is pinned for the host. `note` is empty, or explains why an entry for the host or its
    /// certificate is unusable.
    Unknown {
        note: String,
    },
    /// Keys are pinned for the host, and the presented key is not among them.
    Changed {
        pin: Pin,
    },
    /// The key, or the CA that signed its certificate, is marked `@revoked`.
    Revoked {
        place: Place,
    },
}

/// The known-hosts entries that apply to one host. Other entries are discarded, so that hundreds of
/// hosts do not each keep a copy of the whole file.
#[derive(Debug, Clone)]
pub struct KnownHosts {
    host: Lookup,
    entries: Vec<Entry>,
}

#[derive(Debug, Clone)]
struct Entry {
    place: Place,
    marker: Marker,
    /// The key, or `None` if it is corrupt or of an unknown type.
    key: Option<PublicKey>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Marker {
    Pin,
    Revoked,
    CertAuthority,
}

impl KnownHosts {
    /// Reads the entries for `host` from `files`, in order. A missing file counts as empty.
    pub fn read(files: &[PathBuf], host: Lookup) -> Result<Self, (PathBuf, io::Error)> {
        let mut known = Self { host, entries: Vec::new() };
        for file in files {
            match plain_file::whole(file, LARGEST) {
                Ok(bytes) => known.add(file, &String::from_utf8_lossy(&bytes)),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err((file.clone(), error)),
            }
        }
        Ok(known)
    }

    /// Adds the entries in `text` that apply to the host. Comments and lines with fewer than three
    /// fields are skipped.
    fn add(&mut self, file: &Path, text: &str) {
        let place = |line| Place { file: file.to_owned(), line };
        let entry = |(text, line)| Entry::parse(text, &self.host, || place(line));
        let entries: Vec<Entry> = plain_file::without_bom(text).lines().zip(1..).filter_map(entry).collect();
        self.entries.extend(entries);
    }

    /// Returns the keys pinned for the host, in file order.
    pub fn pins(&self) -> impl Iterator<Item = Pin> {
        let pins = self.of(Marker::Pin);
        pins.filter_map(|entry| Some(Pin { place: entry.place.clone(), key: entry.key.clone()? }))
    }

    /// Returns whether a CA is trusted for the host, so that a certificate can replace a pinned
    /// key.
    pub fn has_authority(&self) -> bool {
        self.authorities().next().is_some()
    }

    /// Checks a key that the host has presented.
    pub fn judge(&self, key: &PublicKey) -> Verdict {
        if let Some(place) = self.revoked(key.key_data()) {
            return Verdict::Revoked { place };
        }
        let pins: Vec<Pin> = self.pins().collect();
        if pins.iter().any(|pin| pin.key.key_data() == key.key_data()) {
            return Verdict::Trusted;
        }
        let same_type = pins.iter().find(|pin| pin.key.algorithm() == key.algorithm());
        match same_type.or(pins.first()) {
            Some(pin) => Verdict::Changed { pin: pin.clone() },
            None => Verdict::Unknown { note: self.unusable() },
        }
    }

    /// Checks a certificate that the host has presented at Unix time `now`. If the certificate is
    /// invalid, its key is checked as a plain key.
    pub fn judge_certificate(&self, shown: &Certificate, now: u64) -> Verdict {
        let revoked = [shown.signature_key(), shown.public_key()].map(|key| self.revoked(key));
        if let Some(place) = revoked.into_iter().flatten().next() {
            return Verdict::Revoked { place };
        }
        let authorities: Vec<&PublicKey> = self.authorities().collect();
        let Err(why) = certificate::vouches_for(shown, &self.host.host, &authorities, now) else {
            return Verdict::Trusted;
        };
        match self.judge(&PublicKey::new(shown.public_key().clone(), "")) {
            Verdict::Unknown { .. } => Verdict::Unknown { note: format!(" (its certificate {why})") },
            verdict => verdict,
        }
    }

    fn of(&self, marker: Marker) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(move |entry| entry.marker == marker)
    }

    fn authorities(&self) -> impl Iterator<Item = &PublicKey> {
        self.of(Marker::CertAuthority).filter_map(|entry| entry.key.as_ref())
    }

    fn revoked(&self, key: &KeyData) -> Option<Place> {
        let same = |entry: &&Entry| entry.key.as_ref().is_some_and(|revoked| revoked.key_data() == key);
        self.of(Marker::Revoked).find(same).map(|entry| entry.place.clone())
    }

    /// Returns a note on why the entries for the host are unusable, or an empty string if there is
    /// nothing to explain.
    fn unusable(&self) -> String {
        if let Some(entry) = self.of(Marker::Pin).find(|entry| entry.key.is_none()) {
            return format!(" (the key on line {} cannot be parsed)", entry.place.line);
        }
        if self.has_authority() {
            return " (a CA is trusted for this host, but the host presented no certificate)".to_owned();
        }
        String::new()
    }
}

impl Entry {
    /// Parses a line, or returns `None` if it does not apply to `host`.
    fn parse(text: &str, host: &Lookup, place: impl Fn() -> Place) -> Option<Self> {
        let mut fields = text.split_ascii_whitespace().peekable();
        let marker = match *fields.peek()? {
            comment if comment.starts_with('#') => return None,
            "@revoked" => Marker::Revoked,
            "@cert-authority" => Marker::CertAuthority,
            // OpenSSH also ignores lines with an unknown marker.
            unknown if unknown.starts_with('@') => return None,
            _ => Marker::Pin,
        };
        if marker != Marker::Pin {
            fields.next();
        }
        let (hosts, kind, base64) = (fields.next()?, fields.next()?, fields.next()?);
        // Certificates contain no port, so a CA entry also matches the bare address.
        let names = [&*host.spelled, &host.host];
        let names = if marker == Marker::CertAuthority { &names[..] } else { &names[..1] };
        if !host_pattern::means(hosts, names) {
            return None;
        }
        let key = parse_public_key_base64(base64).ok().filter(|key| key.algorithm().as_str() == kind);
        Some(Self { place: place(), marker, key })
    }
}

#[cfg(test)]
#[path = "known_hosts_tests.rs"]
mod tests;
