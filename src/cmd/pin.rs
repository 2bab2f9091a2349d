//! The `pin` command, which records the checksums of the declared downloads in `cluster.lock`. It does not
//! connect to any node.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};
use std::process::{Command, Stdio};

use clap::Args;
use serde_json::json;

use super::bundle::stream_sha256;
use crate::base::plain_file::MAX_FILE_BYTES;
use crate::base::problem::Problems;
use crate::playbook::expand::Resource;
use crate::playbook::resource::{Kind, PinnedFile, is_sha256};
use crate::project::lock_file::{LockFile, LockedFile};
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::text::pluralize;
use crate::report::ui::Ui;
use crate::workspace::Workspace;

/// Record the checksums of the declared versions in cluster.lock.
///
/// Fetches the vendors' checksum files over HTTPS. Existing entries are never changed. Does not connect to
/// any node.
#[derive(Debug, Args)]
pub(crate) struct PinArgs {
    /// Pin only for this architecture, as printed by `uname -m`.
    #[arg(long, value_name = "ARCH", value_parser = ["x86_64", "aarch64"])]
    pub(crate) arch: Option<String>,
}

pub(super) fn run(ui: &Ui, globals: &Globals, args: &PinArgs) -> Result<Exit, Failure> {
    let workspace = Workspace::load(globals, SecretsAccess::Skip)?;
    let mut lock = LockFile::read(&globals.file).map_err(Problems::from)?;
    let path = LockFile::path(&globals.file).display().to_string();
    let files = unpinned_files(&workspace.resources, args.arch.as_deref());
    let mut found = Vec::new();
    for (url, file) in files {
        let source = if file.checksums.is_empty() { url } else { &file.checksums };
        let sha256 = fetch_checksum(file).map_err(|why| {
            Failure::new(Reason::Configuration, format!("cannot pin {url}: {why}")).hint(format!(
                "{path} is unchanged; check the declared version, or pin one architecture with `--arch`"
            ))
        })?;
        lock.files.insert(url.to_owned(), LockedFile::new(sha256.clone(), source.to_owned()));
        found.push((url, sha256, source));
    }
    if found.is_empty() {
        ui.print("Every download is pinned already.\n")?;
        return Ok(Exit::Clean);
    }
    lock.write(&globals.file)
        .map_err(|error| Failure::new(Reason::Internal, format!("cannot write {path}: {error}")))?;
    for (url, sha256, source) in &found {
        ui.json(&json!({ "type": "pinned", "url": url, "sha256": sha256, "source": source }))?;
        let origin = if url == source { "computed from the file" } else { "from the vendor's checksum file" };
        ui.print(&format!("{url}\n  {sha256} ({origin})\n"))?;
    }
    ui.print(&format!("Added {} to {path}.\n", pluralize(found.len(), "checksum")))?;
    Ok(Exit::Clean)
}

/// Returns the declared files that have no checksum yet, by URL.
fn unpinned_files<'a>(resources: &'a [Resource], arch: Option<&str>) -> BTreeMap<&'a str, &'a PinnedFile> {
    let downloads = resources.iter().filter_map(|resource| match &resource.kind {
        Kind::Download(download) => Some(download.unpinned_files()),
        _ => None,
    });
    let is_wanted = |file: &&PinnedFile| arch.is_none_or(|arch| file.arch.is_empty() || file.arch == arch);
    downloads.flatten().filter(is_wanted).map(|file| (&*file.url, file)).collect()
}

/// Returns the checksum that the vendor publishes for `file`, or that of the file itself if the vendor
/// publishes none.
fn fetch_checksum(file: &PinnedFile) -> Result<String, String> {
    if file.checksums.is_empty() {
        return fetch(&file.url, file.size, stream_sha256);
    }
    let text = fetch(&file.checksums, MAX_FILE_BYTES, |body| io::read_to_string(body))?;
    let name = file.url.rsplit('/').next().unwrap_or_default();
    listed_checksum(&text, name).map_err(|why| format!("{} {why}", file.checksums))
}

/// Passes the body of `url` to `read`. Only HTTPS is allowed, also after a redirect, because TLS is the only
/// proof that a checksum comes from the vendor.
fn fetch(url: &str, limit: u64, read: fn(&mut dyn Read) -> io::Result<String>) -> Result<String, String> {
    if !url.starts_with("https://") {
        return Err(format!("{url} is not an https:// URL"));
    }
    let mut curl = Command::new("curl");
    curl.args(["-fsSLg", "--proto", "=https", "--proto-redir", "=https", "--connect-timeout", "10"]);
    curl.args(["--speed-time", "60", "--max-filesize", &limit.to_string(), "--", url]);
    let failed = |error: io::Error| format!("cannot run curl: {error}");
    let mut child = curl.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().map_err(failed)?;
    let mut body = child.stdout.take().ok_or("curl has no output")?.take(limit.saturating_add(1));
    let (result, is_too_large) = (read(&mut body), body.limit() == 0);
    drop(body);
    let output = child.wait_with_output().map_err(failed)?;
    match result {
        _ if is_too_large => Err(format!("{url} is larger than {limit} bytes")),
        _ if !output.status.success() => {
            Err(format!("{url}: {}", String::from_utf8_lossy(&output.stderr).trim()))
        }
        result => result.map_err(|error| format!("{url}: {error}")),
    }
}

/// Returns the checksum of the file `name` in the output of `sha256sum`, or in a text that consists of one
/// checksum.
fn listed_checksum(text: &str, name: &str) -> Result<String, String> {
    let whole = text.trim().to_ascii_lowercase();
    if is_sha256(&whole) {
        return Ok(whole);
    }
    let for_name = text.lines().filter_map(|line| {
        let (sha256, path) = line.trim().split_once(char::is_whitespace)?;
        let path = path.trim_start().trim_start_matches('*');
        (path.rsplit('/').next() == Some(name)).then(|| sha256.to_ascii_lowercase())
    });
    let mut listed: BTreeSet<String> = for_name.filter(|sha256| is_sha256(sha256)).collect();
    match (listed.pop_first(), listed.is_empty()) {
        (Some(sha256), true) => Ok(sha256),
        (Some(_), false) => Err(format!("lists different checksums for {name}")),
        (None, _) => Err(format!("lists no SHA-256 checksum for {name}")),
    }
}

#[cfg(test)]
mod tests {
    use super::listed_checksum;

    #[test]
    fn only_an_unambiguous_checksum_of_the_exact_name_is_accepted() {
        let (a, b) = ("a".repeat(64), "b".repeat(64));
        let text =
            format!("{a}  k3s-arm64\r\n{} *dist/k3s\n{a}  twice\n{b}  twice\nabc  short\n", b.to_uppercase());
        assert_eq!(listed_checksum(&text, "k3s"), Ok(b));
        assert_eq!(listed_checksum(&format!("{a}\n"), "any"), Ok(a));
        for name in ["3s", "twice", "short"] {
            assert!(listed_checksum(&text, name).is_err(), "{name}");
        }
        assert!(listed_checksum("<html>Not Found</html>", "k3s").is_err());
    }
}
