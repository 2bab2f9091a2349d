//! Properties of the probe parser: any response gives facts or an error, valid output is parsed
//! exactly, and no section can forge another.

use std::collections::BTreeMap;

use hacluster::facts::{Fact, Needs, PackageFact, PathFact, PathType, UserFact, parse_facts};
use proptest::collection::btree_map;
use proptest::prelude::*;
use proptest::sample::Index;
use toml::Table;

use super::{arbitrary_text, check_property};
use crate::cases::everything::everything;
use crate::cases::hostile::{assert_subset_of, complete_response};
use crate::cases::probe_response::{NONCE, probe_response};

#[test]
fn any_bytes_give_facts_or_an_error() {
    let token = r"(b7c1e0 (begin|end|item|done) (identity|paths|checks|etcd:one|0|1) ?[01]?\n|disk=/ 1 2 3 4\n|\{}|:|\||=)";
    let piece = prop_oneof![
        prop::collection::vec(any::<u8>(), 0..40),
        token.prop_map(String::into_bytes),
        arbitrary_text().prop_map(String::into_bytes),
    ];
    check_property(64, prop::collection::vec(piece, 0..40), |pieces| {
        let _ = parse_facts(&String::from_utf8_lossy(&pieces.concat()), &everything(), NONCE);
        Ok(())
    });
}

#[test]
fn a_corrupt_response_gives_facts_or_an_error() {
    let response = complete_response().into_bytes();
    let edits = prop::collection::vec((any::<Index>(), 0_usize..30, arbitrary_text()), 1..6);
    check_property(64, edits, |edits| {
        let mut bytes = response.clone();
        for (at, length, piece) in edits {
            let start = at.index(bytes.len());
            let end = (start + length).min(bytes.len());
            bytes.splice(start..end, piece.into_bytes());
        }
        let _ = parse_facts(&String::from_utf8_lossy(&bytes), &everything(), NONCE);
        Ok(())
    });
}

#[test]
fn noise_in_a_section_never_panics() {
    let response = complete_response();
    let lines: Vec<&str> =
        response.lines().filter(|line| !line.is_empty() && !line.starts_with(NONCE)).collect();
    check_property(64, (any::<Index>(), arbitrary_text()), |(at, noise)| {
        let line = lines[at.index(lines.len())];
        let _ = parse_facts(&response.replace(line, &noise), &everything(), NONCE);
        Ok(())
    });
}

/// Control over the content of one item must not be enough to forge another section.
#[test]
fn without_the_nonce_no_other_section_can_be_faked() {
    let needs = everything();
    let full = parse_facts(&complete_response(), &needs, NONCE).unwrap();
    let line = "(b7c1e1|b7c1e|B7C1E0|0) (begin|end|item|done) (paths|ledger|0) ?[01]?";
    check_property(64, prop::collection::vec(line, 1..6), |forged| {
        let forged = format!("\n{}\n\u{1b}[1A", forged.join("\nregular file|0777|evil|evil|/etc/it's\n"));
        prop_assume!(!forged.contains(NONCE));
        let text = complete_response().replace("text\n", &format!("text{forged}\n"));
        let mut facts = parse_facts(&text, &needs, NONCE).unwrap();
        prop_assert_eq!(&facts.contents["/etc/a b"], &Fact::Present(format!("text{forged}")));
        facts.contents.clone_from(&full.contents);
        prop_assert_eq!(facts, full.clone());
        Ok(())
    });
}

#[test]
fn a_truncated_response_never_makes_a_fact_absent() {
    let (text, needs) = (complete_response(), everything());
    let full = parse_facts(&text, &needs, NONCE).unwrap();
    check_property(64, any::<Index>(), |at| {
        let cut = String::from_utf8_lossy(&text.as_bytes()[..at.index(text.len())]).into_owned();
        if let Ok(facts) = parse_facts(&cut, &needs, NONCE) {
            assert_subset_of(&facts, &full);
        }
        Ok(())
    });
}

/// Generates a valid file path that fits on one line.
fn arbitrary_path() -> impl Strategy<Value = String> {
    "/[ -~é]{1,20}".prop_filter("a link's arrow ends a name", |path| !path.contains(" -> "))
}

/// Generated items by name. A `HostRows` has the mode, owner and hash of each path, the version of
/// each package, the UID, GID and home of each user, and the content of each file.
type Rows<T> = BTreeMap<String, T>;
type HostRows = (Rows<(String, String, String)>, Rows<String>, Rows<(u32, u32, String)>, Rows<String>);

fn arbitrary_host() -> impl Strategy<Value = HostRows> {
    let name = "[a-z_][a-z0-9_-]{0,8}";
    (
        btree_map(arbitrary_path(), ("0[0-7]{3}", name, "[0-9a-f]{64}"), 0..5),
        btree_map("[a-z][a-z0-9+.-]{1,9}", "[0-9][0-9a-z.+~:-]{0,9}", 0..4),
        btree_map(name, (any::<u32>(), any::<u32>(), "/[a-z/]{0,9}"), 0..4),
        btree_map(arbitrary_path(), arbitrary_text(), 0..4),
    )
}

/// Formats a line as `sha256sum` does: it escapes backslashes in the name and marks such a line
/// with a leading backslash.
fn hash_row(path: &str, hash: &str) -> String {
    let escaped = path.replace('\\', r"\\");
    if escaped == path { format!("{hash}  {path}") } else { format!("\\{hash}  {escaped}") }
}

/// Returns the probe response of a host with these rows, and the request that it answers.
fn response_and_needs((paths, packages, users, contents): &HostRows) -> (String, Needs) {
    let mut sections = Table::new();
    let mut put = |name: &str, rows: Vec<String>| sections.insert(name.to_owned(), rows.join("\n").into());
    let path_row = |(path, (mode, owner, _)): (&String, &(String, String, String))| {
        format!("regular file|{mode}|{owner}|g|{path}")
    };
    let user_row = |(name, (uid, gid, home)): (&String, &(u32, u32, String))| {
        format!("{name}:x:{uid}:{gid}::{home}:/bin/sh")
    };
    put("paths", paths.iter().map(path_row).collect());
    put("hashes", paths.iter().map(|(path, (_, _, hash))| hash_row(path, hash)).collect());
    put("packages", packages.iter().map(|(name, version)| format!("{name}|ii |{version}")).collect());
    put("users", users.iter().map(user_row).collect());
    let items: Table = contents.iter().map(|(path, text)| (path.clone(), text.clone().into())).collect();
    sections.insert("contents".to_owned(), items.into());
    let mut needs = Needs::default();
    needs.paths.extend(paths.keys().cloned());
    needs.hashes.extend(paths.keys().cloned());
    needs.packages.extend(packages.keys().cloned());
    needs.users.extend(users.keys().cloned());
    needs.contents.extend(contents.keys().cloned());
    (probe_response(&sections, &needs), needs)
}

#[test]
fn generated_host_state_is_parsed_exactly() {
    check_property(64, arbitrary_host(), |host| {
        let (text, needs) = response_and_needs(&host);
        let facts = parse_facts(&text, &needs, NONCE).unwrap();
        let (paths, packages, users, contents) = host;
        for (path, (mode, owner, hash)) in paths {
            let (kind, group) = (PathType::File, "g".to_owned());
            let expected = PathFact { kind, mode, owner, group, target: None };
            prop_assert_eq!(&facts.paths[&path], &Fact::Present(expected));
            prop_assert_eq!(&facts.hashes[&*path], &Fact::Present(hash));
        }
        for (name, version) in packages {
            let expected = PackageFact { version, status: "ii".to_owned(), unpacked_at: None };
            prop_assert_eq!(&facts.packages[&name], &Fact::Present(expected));
        }
        for (name, (uid, gid, home)) in users {
            let expected = UserFact { uid, gid, home, shell: "/bin/sh".to_owned() };
            prop_assert_eq!(&facts.users[&name], &Fact::Present(expected));
        }
        for (path, text) in contents {
            prop_assert_eq!(&facts.contents[&path], &Fact::Present(text));
        }
        Ok(())
    });
}
