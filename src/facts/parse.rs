//! Splits a probe's output into sections and parses them into facts.
//!
//! This parser is a fuzz target. Any input must produce facts or an error, never a panic, and a
//! value that the probe did not report on must never be treated as absent.

use std::collections::{BTreeMap, BTreeSet};

use super::needs::Needs;
use super::rows::{PackageFact, UnitFact};
use super::{Fact, Facts, lan, lines, unanswered_fact};
use crate::facts::reading::{GETENT_STATUSES, LOOKUP_STATUSES, NOT_FOUND_STATUS, TIMED_OUT};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FactsParseError {
    #[error("cannot gather facts: the node did not run the probe")]
    NoIdentity,
    /// The ledger or the list of pending restarts is incomplete. Without them, the host would look
    /// as if nothing had ever been applied.
    #[error("section `{0}` of the probe output is incomplete: it was truncated or could not be read")]
    NoState(&'static str),
}

struct OutputSection<'a> {
    body: &'a str,
    status: i32,
}

impl<'a> OutputSection<'a> {
    fn rows(&self) -> impl Iterator<Item = &'a str> {
        self.body.lines().filter(|line| !line.is_empty())
    }

    fn has_timed_out(&self, nonce: &str) -> bool {
        let item_status = |row: &str| row.strip_prefix(nonce)?.strip_prefix(" done ")?.parse().ok();
        self.rows().filter_map(item_status).chain([self.status]).any(|status| TIMED_OUT.contains(&status))
    }

    /// Returns the reason why a `key` without a row is unreadable, or `None` if it is absent.
    ///
    /// `ok_statuses` are the exit statuses of a completed lookup, and `errors` are the error lines
    /// other than those for missing files.
    fn read_error(&self, key: &str, ok_statuses: &[i32], errors: &[&str]) -> Option<String> {
        if TIMED_OUT.contains(&self.status) {
            return Some(format!("reading {key} timed out"));
        }
        if !ok_statuses.contains(&self.status) {
            return Some(format!("reading {key} failed with status {}", self.status));
        }
        // Error messages quote a name only if it has special characters. Include the delimiters, so
        // that an error about /etc/ab does not match /etc/a.
        let named = [format!("'{key}'"), format!("\"{key}\""), format!(" {key}:")];
        let mentions_key = |row: &&&str| named.iter().any(|name| row.contains(name));
        errors.iter().find(mentions_key).map(|row| (*row).to_owned())
    }
}

/// Parses `text`, the output of a probe that was built from `needs` and `nonce`.
pub fn parse_facts(text: &str, needs: &Needs, nonce: &str) -> Result<Facts, FactsParseError> {
    let sections = split_sections(text, nonce);
    let get = |name: &str| sections.get(name);
    let state = |name| get(name).filter(|s| s.status == 0).ok_or(FactsParseError::NoState(name));
    let identity = get("identity").ok_or(FactsParseError::NoIdentity)?;
    let (pending, ledger) = (state("debts")?, state("ledger")?.body);
    let path = |line: &str| lines::parse_path_row(line, &needs.paths);
    let mut facts = Facts {
        identity: lines::parse_identity(identity.rows()),
        pending_restarts: pending.rows().filter_map(lines::parse_key_value).collect(),
        ledger: Some(ledger).filter(|text| !text.trim().is_empty()).map(str::to_owned),
        paths: parse_lookup_section(&needs.paths, get("paths"), path).into(),
        hashes: parse_lookup_section(&needs.hashes, get("hashes"), lines::parse_hash_row),
        packages: parse_packages(&needs.packages, get("packages")),
        users: parse_keyed_section(&needs.users, get("users"), &GETENT_STATUSES, lines::parse_user_row),
        groups: parse_keyed_section(&needs.groups, get("groups"), &GETENT_STATUSES, lines::parse_group_row),
        sysctls: parse_lookup_section(&needs.sysctls, get("sysctls"), lines::parse_sysctl_row),
        units: parse_units(&needs.units, get("units")),
        has_timed_out: has_timeout_outside_checks(&sections, nonce),
        ..Facts::default()
    };
    facts.contents = parse_items(&needs.contents, get("contents"), nonce, |text| Some(text.to_owned()));
    facts.public_keys = parse_items(&needs.public_keys, get("public_keys"), nonce, lines::hash_public_key);
    facts.entries = parse_items(&needs.entries, get("entries"), nonce, |text| Some(text.to_owned()));
    facts.removals = parse_lookup_section(&needs.removals, get("removals"), lines::parse_removal_row);
    facts.package_defaults =
        parse_lookup_section(&needs.package_defaults, get("shipped"), lines::parse_package_default_row);
    facts.query_outputs = parse_items(&needs.queries, get("asks"), nonce, |text| Some(text.to_owned()));
    let queries = split_items(&needs.queries, get("asks"), nonce);
    facts.query_statuses = queries.filter_map(|(query, item)| Some((query, item?.0))).collect();
    let changed = |line: &str| lines::parse_change_time_row(line, &needs.change_times);
    facts.change_times = parse_lookup_section(&needs.change_times, get("changed"), changed);
    facts.checks = parse_checks(&needs.checks, get("checks"), nonce);
    facts.checks.extend(parse_confined_checks(&needs.confined, get("confined"), nonce));
    facts.services =
        needs.services.parse_facts(|name| get(name).map(|section| (section.body, section.status)));
    add_query_checks(needs, &mut facts);
    let scan = || get("lan").map_or_else(unanswered_fact, |s| lan::parse_scan(s.body, s.status));
    facts.lan = needs.lan.as_ref().map(|_| scan());
    Ok(facts)
}

fn has_timeout_outside_checks(sections: &BTreeMap<&str, OutputSection<'_>>, nonce: &str) -> bool {
    sections.iter().any(|(name, section)| *name != "checks" && section.has_timed_out(nonce))
}

/// Adds the results of the checks that ran in a database session.
fn add_query_checks(needs: &Needs, facts: &mut Facts) {
    for (command, check) in &needs.declared_checks {
        let result = check.sql().and_then(|query| facts.services.sql.get(query));
        facts.checks.extend(result.map(|result| (command.clone(), Fact::Present(result.check_status()))));
    }
}

/// Splits the output into sections by name. A section whose end marker is truncated, even within
/// the status, is omitted.
fn split_sections<'a>(text: &'a str, nonce: &str) -> BTreeMap<&'a str, OutputSection<'a>> {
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
            found.insert(name, OutputSection { body, status });
        }
    }
    found
}

/// Parses a section that has one row per key. A key without a row is absent only if the section
/// completed without an error for that key. If a key has several rows, the last one wins.
fn parse_keyed_section<K: Ord + for<'k> From<&'k String>, T>(
    keys: &BTreeSet<String>,
    section: Option<&OutputSection<'_>>,
    ok_statuses: &[i32],
    parse_row: impl FnMut(&str) -> Option<(String, T)>,
) -> BTreeMap<K, Fact<T>> {
    let Some(section) = section else {
        return keys.iter().map(|k| (k.into(), unanswered_fact())).collect();
    };
    let mut rows: BTreeMap<String, T> = BTreeMap::new();
    rows.extend(section.rows().filter_map(parse_row));
    let errors: Vec<&str> = section.rows().filter(|row| lines::is_read_error(row)).collect();
    let error_for = |key: &String| section.read_error(key, ok_statuses, &errors);
    let absent = |key: &String| error_for(key).map_or(Fact::Absent, Fact::Unreadable);
    keys.iter().map(|k| (k.into(), rows.remove(k).map_or_else(|| absent(k), Fact::Present))).collect()
}

/// Parses a probe section that has one row per key, and whose command exits with one of
/// [`LOOKUP_STATUSES`] when it completes.
fn parse_lookup_section<K: Ord + for<'k> From<&'k String>, T>(
    keys: &BTreeSet<String>,
    section: Option<&OutputSection<'_>>,
    parse_row: impl FnMut(&str) -> Option<(String, T)>,
) -> BTreeMap<K, Fact<T>> {
    parse_keyed_section(keys, section, &LOOKUP_STATUSES, parse_row)
}

/// Parses `dpkg-query` output. A package has one row per architecture, and an installed row wins.
fn parse_packages(
    keys: &BTreeSet<String>,
    section: Option<&OutputSection<'_>>,
) -> BTreeMap<String, Fact<PackageFact>> {
    let mut installed: BTreeSet<String> = BTreeSet::new();
    parse_lookup_section(keys, section, |line| {
        let (name, package) = lines::parse_package_row(line).filter(|(name, _)| !installed.contains(name))?;
        if package.is_installed() {
            installed.insert(name.clone());
        }
        Some((name, package))
    })
}

/// Parses `systemctl show` output, which has one block per unit.
///
/// Blocks are matched by name rather than by position, because an alias is reported under its
/// unit's `Id` and a name that systemd rejects has no block.
fn parse_units(
    keys: &BTreeSet<String>,
    section: Option<&OutputSection<'_>>,
) -> BTreeMap<String, Fact<UnitFact>> {
    let Some(section) = section else {
        return keys.iter().map(|u| (u.clone(), unanswered_fact())).collect();
    };
    let mut blocks: BTreeMap<String, UnitFact> = BTreeMap::new();
    for block in section.body.split("\n\n").filter(|block| block.contains("LoadState=")) {
        let (names, unit) = lines::parse_unit_block(block);
        blocks.extend(names.into_iter().map(|name| (name, unit.clone())));
    }
    let unreadable = || Fact::Unreadable("systemctl returned no status for this unit".to_owned());
    keys.iter().map(|u| (u.clone(), blocks.get(u).cloned().map_or_else(unreadable, Fact::Present))).collect()
}

/// Splits a probe section that ran one command per key. Returns each key with its command's exit
/// status and output, or with `None` if the output is incomplete. The outputs appear in the order
/// of `keys`.
fn split_items<'a>(
    keys: &'a BTreeSet<String>,
    section: Option<&'a OutputSection<'_>>,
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

/// Parses a probe section that ran one command per key, where each command's output is the fact.
/// The fact is absent if the command exits with [`NOT_FOUND_STATUS`].
fn parse_items(
    keys: &BTreeSet<String>,
    section: Option<&OutputSection<'_>>,
    nonce: &str,
    read: impl Fn(&str) -> Option<String>,
) -> BTreeMap<String, Fact<String>> {
    let fact = |key: &str, item| match item {
        None => unanswered_fact(),
        Some((NOT_FOUND_STATUS, _)) => Fact::Absent,
        Some((0, text)) => read(text).map_or(Fact::Absent, Fact::Present),
        Some((status, _)) if TIMED_OUT.contains(&status) => {
            Fact::Unreadable(format!("reading {key} timed out"))
        }
        Some((status, _)) => Fact::Unreadable(format!("reading {key} failed with status {status}")),
    };
    split_items(keys, section, nonce).map(|(key, item)| (key.clone(), fact(&key, item))).collect()
}

fn parse_checks(
    keys: &BTreeSet<String>,
    section: Option<&OutputSection<'_>>,
    nonce: &str,
) -> BTreeMap<String, Fact<i32>> {
    let fact =
        |item: Option<(i32, &str)>| item.map_or_else(unanswered_fact, |(status, _)| Fact::Present(status));
    split_items(keys, section, nonce).map(|(key, item)| (key, fact(item))).collect()
}

/// Parses the results of sandboxed guards. A result is unreadable if the sandbox did not start, or
/// if the guard failed and the sandbox may be the cause.
fn parse_confined_checks(
    guards: &BTreeMap<String, bool>,
    section: Option<&OutputSection<'_>>,
    nonce: &str,
) -> BTreeMap<String, Fact<i32>> {
    let keys = guards.keys().cloned().collect();
    let fact = |key: &String, item: Option<(i32, &str)>| match item {
        None => unanswered_fact(),
        Some((_, output)) if output.trim() != "ready" => Fact::Unreadable(CANNOT_CONFINE.to_owned()),
        Some((status, _)) if status == 0 || guards[key] || TIMED_OUT.contains(&status) => {
            Fact::Present(status)
        }
        Some(_) => Fact::Unreadable(MAY_NEED_MORE.to_owned()),
    };
    split_items(&keys, section, nonce).map(|(key, item)| (key.clone(), fact(&key, item))).collect()
}

const CANNOT_CONFINE: &str = "this node cannot run the step's guard (its read-only check) in a sandbox (requires namespaces and \
     setpriv); pass --trust-guards to run it without the sandbox";
const MAY_NEED_MORE: &str = "the step's guard (its read-only check) failed in the sandbox, where it cannot reach any service; pass \
     --trust-guards if the guard needs a service, or set `sandboxed = true` in the step if it does not";
