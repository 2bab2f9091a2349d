//! Splits a probe's output into sections and parses them into facts.
//!
//! This parser is a fuzz target. Any input must produce facts or an error, never a panic, and a
//! value that the probe did not report on must never be treated as absent.

use std::collections::{BTreeMap, BTreeSet};

use super::lines::Preferred;
use super::needs::Needs;
use super::rows::UnitFact;
use super::{Fact, Facts, lan, lines, missing};
use crate::compressed::Compressed;
use crate::reading::{GETENT, NOT_THERE, SOME, TIMED_OUT};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ParseError {
    #[error("the probe output has no identity section: the host's shell printed unexpected output")]
    NoIdentity,
    /// The ledger or the list of pending restarts is incomplete. Without them, the host would look
    /// as if nothing had ever been applied.
    #[error("section `{0}` of the probe output is incomplete: it was truncated or could not be read")]
    NoState(&'static str),
}

struct Section<'a> {
    body: &'a str,
    status: i32,
}

impl<'a> Section<'a> {
    fn rows(&self) -> impl Iterator<Item = &'a str> {
        self.body.lines().filter(|line| !line.is_empty())
    }

    /// Returns the reason why a `key` without a row is unreadable, or `None` if it is absent.
    ///
    /// `ok_statuses` are the exit statuses of a completed lookup, and `errors` are the error lines
    /// other than those for missing files.
    fn trouble(&self, key: &str, answers: &[i32], complaints: &[&str]) -> Option<String> {
        if TIMED_OUT.contains(&self.status) {
            return Some(format!("reading {key} timed out"));
        }
        if !answers.contains(&self.status) {
            return Some(format!("reading {key} failed with status {}", self.status));
        }
        // Error messages quote a name only if it has special characters. Include the delimiters, so
        // that an error about /etc/ab does not match /etc/a.
        let named = [format!("'{key}'"), format!("\"{key}\""), format!(" {key}:")];
        let about = |row: &&&str| named.iter().any(|name| row.contains(name));
        complaints.iter().find(about).map(|row| (*row).to_owned())
    }
}

/// Parses `text`, the output of a probe that was built from `needs` and `nonce`.
pub fn parse(text: &str, needs: &Needs, nonce: &str) -> Result<Facts, ParseError> {
    let sections = sections(text, nonce);
    let get = |name: &str| sections.get(name);
    let state = |name| get(name).filter(|s| s.status == 0).ok_or(ParseError::NoState(name));
    let identity = get("identity").ok_or(ParseError::NoIdentity)?;
    let (debts, ledger) = (state("debts")?, state("ledger")?.body);
    let path = |line: &str| lines::path_row(line, &needs.paths);
    let mut facts = Facts {
        identity: lines::identity(identity.rows()),
        debts: debts.rows().filter_map(lines::pair).collect(),
        ledger: Some(ledger).filter(|text| !text.trim().is_empty()).map(Compressed::new),
        paths: keyed(&needs.paths, get("paths"), &SOME, path).into(),
        hashes: keyed(&needs.hashes, get("hashes"), &SOME, lines::hash_row),
        packages: keyed(&needs.packages, get("packages"), &SOME, lines::package_row),
        users: keyed(&needs.users, get("users"), &GETENT, lines::user_row),
        groups: keyed(&needs.groups, get("groups"), &GETENT, lines::group_row),
        sysctls: keyed(&needs.sysctls, get("sysctls"), &SOME, lines::sysctl_row),
        units: units(&needs.units, get("units")),
        ..Facts::default()
    };
    facts.contents = items(&needs.contents, get("contents"), nonce, |text| Some(text.to_owned()));
    let first_word = |text: &str| text.split_whitespace().next().map(str::to_owned);
    facts.public_keys = items(&needs.public_keys, get("public_keys"), nonce, first_word);
    facts.entries = items(&needs.entries, get("entries"), nonce, |text| Some(text.to_owned()));
    facts.removals = keyed(&needs.removals, get("removals"), &SOME, lines::removal_row);
    facts.shipped = keyed(&needs.shipped, get("shipped"), &SOME, lines::shipped_row);
    facts.asks = items(&needs.asks, get("asks"), nonce, |text| Some(text.to_owned()));
    let changed = |line: &str| lines::changed_row(line, &needs.changed);
    facts.changed = keyed(&needs.changed, get("changed"), &SOME, changed);
    facts.checks = checks(&needs.checks, get("checks"), nonce);
    facts.checks.extend(confined(&needs.confined, get("confined"), nonce));
    facts.services = needs.services.read(|name| get(name).map(|section| (section.body, section.status)));
    facts.lan = needs.lan.as_ref().map(|_| get("lan").map_or_else(missing, |s| lan::read(s.body, s.status)));
    Ok(facts)
}

/// Splits the output into sections by name. A section whose end marker is truncated, even within
/// the status, is omitted.
fn sections<'a>(text: &'a str, nonce: &str) -> BTreeMap<&'a str, Section<'a>> {
    let mut found = BTreeMap::new();
    let begin = format!("{nonce} begin ");
    let mut rest = text;
    while let Some(at) = rest.find(&begin) {
        rest = &rest[at + begin.len()..];
        let Some(name_end) = rest.find('\n') else { break };
        let name = &rest[..name_end];
        rest = &rest[name_end..];
        let end = format!("\n{nonce} end {name} ");
        let Some(body_end) = rest.find(&end) else { break };
        let body = rest.get(1..body_end).unwrap_or("");
        rest = &rest[body_end + end.len()..];
        let Some(status_end) = rest.find('\n') else { break };
        if let Ok(status) = rest[..status_end].parse() {
            found.insert(name, Section { body, status });
        }
    }
    found
}

/// Parses a section that has one row per key. A key without a row is absent only if the section
/// completed without an error for that key.
fn keyed<K: Ord + for<'k> From<&'k String>, T: Preferred>(
    keys: &BTreeSet<String>,
    section: Option<&Section<'_>>,
    answers: &[i32],
    row: impl Fn(&str) -> Option<(String, T)>,
) -> BTreeMap<K, Fact<T>> {
    let Some(section) = section else {
        return keys.iter().map(|k| (k.into(), missing())).collect();
    };
    let mut rows: BTreeMap<String, T> = BTreeMap::new();
    for (key, value) in section.rows().filter_map(row) {
        if !rows.get(&key).is_some_and(Preferred::preferred) {
            rows.insert(key, value);
        }
    }
    let complaints: Vec<&str> = section.rows().filter(|row| lines::is_trouble(row)).collect();
    let trouble = |key: &String| section.trouble(key, answers, &complaints);
    let absent = |key: &String| trouble(key).map_or(Fact::Absent, Fact::Unreadable);
    keys.iter().map(|k| (k.into(), rows.remove(k).map_or_else(|| absent(k), Fact::Present))).collect()
}

/// Parses `systemctl show` output, which has one block per unit.
///
/// Blocks are matched by name rather than by position, because an alias is reported under its
/// unit's `Id` and a name that systemd rejects has no block.
fn units(keys: &BTreeSet<String>, section: Option<&Section<'_>>) -> BTreeMap<String, Fact<UnitFact>> {
    let Some(section) = section else {
        return keys.iter().map(|u| (u.clone(), missing())).collect();
    };
    let mut blocks: BTreeMap<String, UnitFact> = BTreeMap::new();
    for block in section.body.split("\n\n").filter(|block| block.contains("LoadState=")) {
        let (names, unit) = lines::unit_block(block);
        blocks.extend(names.into_iter().map(|name| (name, unit.clone())));
    }
    let unread = || Fact::Unreadable("systemctl returned no status for this unit".to_owned());
    keys.iter().map(|u| (u.clone(), blocks.get(u).cloned().map_or_else(unread, Fact::Present))).collect()
}

/// Returns each key with the exit status and output of its item, or with `None` if the item is
/// incomplete. Items appear in the order of `keys`.
fn framed<'a>(
    keys: &'a BTreeSet<String>,
    section: Option<&'a Section<'_>>,
    nonce: &'a str,
) -> impl Iterator<Item = (String, Option<(i32, &'a str)>)> {
    let mut body = section.map_or("", |s| s.body);
    let end = format!("\n{nonce} done ");
    keys.iter().enumerate().map(move |(index, key)| {
        let start = format!("{nonce} item {index}\n");
        let item = body.find(&start).and_then(|at| {
            let rest = &body[at + start.len()..];
            let stop = rest.find(&end)?;
            body = &rest[stop + end.len()..];
            let status = body.lines().next().and_then(|s| s.parse().ok())?;
            Some((status, &rest[..stop]))
        });
        (key.clone(), item)
    })
}

/// Parses a section in which each item's output is the fact. An item that exits with
/// [`NOT_FOUND_STATUS`] is absent.
fn items(
    keys: &BTreeSet<String>,
    section: Option<&Section<'_>>,
    nonce: &str,
    read: impl Fn(&str) -> Option<String>,
) -> BTreeMap<String, Fact<String>> {
    let fact = |key: &str, item| match item {
        None => missing(),
        Some((NOT_THERE, _)) => Fact::Absent,
        Some((0, text)) => read(text).map_or(Fact::Absent, Fact::Present),
        Some((status, _)) => Fact::Unreadable(format!("reading {key} failed with status {status}")),
    };
    framed(keys, section, nonce).map(|(key, item)| (key.clone(), fact(&key, item))).collect()
}

fn checks(
    keys: &BTreeSet<String>,
    section: Option<&Section<'_>>,
    nonce: &str,
) -> BTreeMap<String, Fact<i32>> {
    let fact = |item: Option<(i32, &str)>| item.map_or_else(missing, |(status, _)| Fact::Present(status));
    framed(keys, section, nonce).map(|(key, item)| (key, fact(item))).collect()
}

/// Parses the results of sandboxed guards. A result is unreadable if the sandbox did not start, or
/// if the guard failed and the sandbox may be the cause.
fn confined(
    asked: &BTreeMap<String, bool>,
    section: Option<&Section<'_>>,
    nonce: &str,
) -> BTreeMap<String, Fact<i32>> {
    let keys = asked.keys().cloned().collect();
    let fact = |key: &String, item: Option<(i32, &str)>| match item {
        None => missing(),
        Some((_, said)) if said.trim() != "ready" => Fact::Unreadable(CANNOT_CONFINE.to_owned()),
        Some((status, _)) if status == 0 || asked[key] || TIMED_OUT.contains(&status) => {
            Fact::Present(status)
        }
        Some(_) => Fact::Unreadable(MAY_NEED_MORE.to_owned()),
    };
    framed(&keys, section, nonce).map(|(key, item)| (key.clone(), fact(&key, item))).collect()
}

const CANNOT_CONFINE: &str = "this host cannot run the guard in a sandbox (requires unshare, setpriv and \
     lsns); pass --trust-guards to run it without the sandbox";
const MAY_NEED_MORE: &str = "the guard failed in the sandbox, where it cannot reach any service; pass \
     --trust-guards if it needs one, or set `confined = true` in the step if it does not";
