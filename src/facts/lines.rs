//! Parsers for the individual lines and blocks in a probe's output.

use std::collections::BTreeSet;

use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};

use super::holder::{LockHolder, RunningBatch};
use super::identity::HostIdentity;
use super::rows::{PackageFact, PathFact, PathType, UnitFact, UserFact};

/// Returns whether `line` is an error from `stat` or `sha256sum` other than a missing file.
pub(super) fn is_read_error(line: &str) -> bool {
    (line.starts_with("stat: ") || line.starts_with("sha256sum: "))
        && !line.ends_with(": No such file or directory")
        && !line.ends_with(": Not a directory")
}

pub(super) fn parse_key_value(line: &str) -> Option<(String, String)> {
    line.split_once('=').map(|(k, v)| (k.to_owned(), v.to_owned()))
}

pub(super) fn parse_identity<'a>(rows: impl Iterator<Item = &'a str>) -> HostIdentity {
    let mut found = HostIdentity::default();
    let (mut holder_description, mut since) = (None, None);
    let mut hardware_rows = Vec::new();
    for (key, value) in rows.filter_map(parse_key_value) {
        match key.as_str() {
            "os" => found.os = value,
            "os_version" => found.os_version = value,
            "codename" => found.codename = value,
            "arch" => found.arch = value,
            "hostname" => found.hostname = value,
            "machine_id" => found.machine_id = value,
            "boot_id" => found.boot_id = value,
            "cpus" => found.cpus = value.parse().unwrap_or(0),
            "memory_kib" => found.memory_mib = value.parse::<u64>().unwrap_or(0) / 1024,
            "holder" => holder_description = Some(value),
            "held_since" => since = value.parse().ok(),
            "running" => found.running = RunningBatch::parse(&value),
            "fence" => found.fence = value.parse().unwrap_or(0),
            "time" => found.time = value.parse().unwrap_or(0),
            "booted_at" => found.booted_at = value.parse().unwrap_or(0),
            "container" => found.container = true,
            "systemd" => found.systemd = true,
            "watchdog" => found.watchdog = true,
            // CAP_SYS_TIME is bit 25 (linux/capability.h).
            "caps" => found.can_set_clock = u64::from_str_radix(&value, 16).is_ok_and(|c| c >> 25 & 1 == 1),
            "ssh_key" => found.ssh_keys.push(value),
            "address" => found.add_address(&value),
            "interface" => drop(found.interface_mut(&value)),
            "disk" => found.add_disk(&value),
            "unmounted" => found.unmounted.push(value),
            "mount" => found.add_mount(&value),
            _ => hardware_rows.push((key, value)),
        }
    }
    found.set_hardware(&hardware_rows);
    let seconds = since.map_or(0, |since| found.time.saturating_sub(since));
    found.holder =
        holder_description.map(|by| LockHolder { description: by, seconds, running: found.running.clone() });
    found
}

/// Parses a `type|mode|owner|group|name` row, in which a link's name is followed by ` -> target`.
///
/// A name may itself contain ` -> `, so the `requested` paths determine where the name ends.
pub(super) fn parse_path_row(line: &str, requested: &BTreeSet<String>) -> Option<(String, PathFact)> {
    let mut parts = line.splitn(5, '|');
    let (kind, mode, owner, group) = (parts.next()?, parts.next()?, parts.next()?, parts.next()?);
    let name = parts.next()?;
    let kind = match kind {
        "regular file" | "regular empty file" => PathType::File,
        "directory" => PathType::Directory,
        "symbolic link" => PathType::Link,
        _ => PathType::Other,
    };
    let target_of = |key: &String| {
        let target = name.strip_prefix(key.as_str())?.strip_prefix(" -> ")?;
        Some((key.clone(), Some(target.to_owned())))
    };
    let longest = || requested.iter().filter_map(target_of).max_by_key(|(key, _)| key.len());
    let found = if kind == PathType::Link { longest() } else { None };
    let (name, target) = found.unwrap_or_else(|| (name.to_owned(), None));
    let fact =
        PathFact { kind, mode: mode.to_owned(), owner: owner.to_owned(), group: group.to_owned(), target };
    Some((name, fact))
}

/// Parses a line of `sha256sum` output. A leading backslash means that the file name is escaped.
pub(super) fn parse_hash_row(line: &str) -> Option<(String, String)> {
    let (line, escaped) = line.strip_prefix('\\').map_or((line, false), |line| (line, true));
    let (hash, path) = line.split_once("  ")?;
    let path = if escaped { unescape(path) } else { path.to_owned() };
    (hash.len() == 64).then(|| (path, hash.to_owned()))
}

/// Returns the SHA-256 of a public key that is given as DER in hex.
pub(super) fn hash_public_key(hex: &str) -> Option<String> {
    Some(HEXLOWER.encode(&Sha256::digest(HEXLOWER.decode(hex.as_bytes()).ok()?)))
}

fn unescape(text: &str) -> String {
    let mut plain = String::new();
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        match c {
            '\\' => plain.extend(chars.next().map(|c| if c == 'n' { '\n' } else { c })),
            _ => plain.push(c),
        }
    }
    plain
}

pub(super) fn parse_package_row(line: &str) -> Option<(String, PackageFact)> {
    let mut parts = line.split('|');
    let (name, status, version) = (parts.next()?, parts.next()?, parts.next()?);
    // A row without a version (status `un`) is a name that dpkg knows only from references.
    if version.is_empty() {
        return None;
    }
    let unpacked = parts.next().and_then(|seconds| seconds.parse().ok());
    let fact =
        PackageFact { version: version.to_owned(), status: status.trim().to_owned(), unpacked_at: unpacked };
    Some((name.to_owned(), fact))
}

pub(super) fn parse_user_row(line: &str) -> Option<(String, UserFact)> {
    let parts: Vec<&str> = line.split(':').collect();
    let [name, _, uid, gid, _, home, shell] = parts.as_slice() else { return None };
    let fact = UserFact {
        uid: uid.parse().ok()?,
        gid: gid.parse().ok()?,
        home: (*home).to_owned(),
        shell: (*shell).to_owned(),
    };
    Some(((*name).to_owned(), fact))
}

pub(super) fn parse_group_row(line: &str) -> Option<(String, Vec<String>)> {
    let parts: Vec<&str> = line.split(':').collect();
    let [name, _, _, members] = parts.as_slice() else { return None };
    Some(((*name).to_owned(), members.split(',').filter(|m| !m.is_empty()).map(str::to_owned).collect()))
}

pub(super) fn parse_sysctl_row(line: &str) -> Option<(String, String)> {
    let (key, value) = parse_key_value(line)?;
    Some((key, value.split_whitespace().collect::<Vec<_>>().join(" ")))
}

/// Parses a `NAME=PACKAGES` row. Returns `None` if apt listed no packages.
pub(super) fn parse_removal_row(line: &str) -> Option<(String, Vec<String>)> {
    let (name, removed) = parse_key_value(line)?;
    let removed: Vec<String> = removed.split_whitespace().map(str::to_owned).collect();
    (!removed.is_empty()).then_some((name, removed))
}

/// Parses a `yes=PATH` or `no=PATH` row.
pub(super) fn parse_package_default_row(line: &str) -> Option<(String, bool)> {
    let (answer, path) = parse_key_value(line)?;
    Some((path, answer == "yes"))
}

/// Parses a `SECONDS.FRACTION PATH` row and keys it by the `requested` path that equals or contains
/// `PATH`.
pub(super) fn parse_change_time_row(
    line: &str,
    requested: &BTreeSet<String>,
) -> Option<(String, (u64, String))> {
    let (time, path) = line.split_once(' ')?;
    let seconds = time.split('.').next()?.parse().ok()?;
    let key = requested.iter().find(|candidate| {
        path.strip_prefix(candidate.as_str()).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    })?;
    Some((key.clone(), (seconds, path.to_owned())))
}

/// Converts a systemd timestamp such as `Sat 2026-11-21 15:58:43 UTC` to Unix time. The text is
/// empty if the unit never started.
fn parse_timestamp(text: &str) -> Option<u64> {
    let time = jiff::civil::DateTime::strptime("%a %Y-%m-%d %H:%M:%S UTC", text).ok()?;
    let stamp = time.to_zoned_datetime(jiff::tz::TimeZone::UTC).ok()?.timestamp();
    u64::try_from(stamp.as_second()).ok()
}

/// Parses one block of `systemctl show` output into all of the unit's names and its state.
pub(super) fn parse_unit_block(block: &str) -> (Vec<String>, UnitFact) {
    let (mut unit, mut names) = (UnitFact::default(), Vec::new());
    for (key, value) in block.lines().filter_map(parse_key_value) {
        match key.as_str() {
            "Id" => names.push(value),
            // A name that contains a backslash is quoted in `Names` but not in `Id`.
            "Names" => names.extend(value.split_whitespace().map(|n| unescape(n.trim_matches('"')))),
            "LoadState" => unit.load = value,
            "ActiveState" => unit.active = value,
            "SubState" => unit.sub = value,
            "UnitFileState" => unit.file_state = value,
            "NeedDaemonReload" => unit.need_reload = value == "yes",
            "ExecMainStartTimestamp" => unit.started_at = parse_timestamp(&value),
            "StateChangeTimestamp" => unit.state_changed_at = parse_timestamp(&value),
            "FragmentPath" | "DropInPaths" => {
                unit.files.extend(value.split_whitespace().map(|path| unescape(path.trim_matches('"'))));
            }
            _ => {}
        }
    }
    (names, unit)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The input is what systemd prints for a template instance whose name contains a backslash.
    #[test]
    fn all_names_of_a_unit_are_parsed() {
        let (names, unit) = parse_unit_block("Id=a\\x2db.service\nLoadState=loaded\nNeedDaemonReload=yes\n");
        assert_eq!(
            (&names[..], &*unit.load, unit.need_reload),
            (&["a\\x2db.service".to_owned()][..], "loaded", true)
        );
        let (names, _) = parse_unit_block("Names=a.service \"b\\\\x2dc.service\"\n");
        assert_eq!(names, ["a.service", "b\\x2dc.service"]);
    }
}
