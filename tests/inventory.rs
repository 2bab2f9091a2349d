//! Tests for reading and validating inventories.
//!
//! Each file in `cases/inventory` lists the problems that it must produce in its leading comments:
//! `#! CODE LINE:COLUMN message`, `#?   hint` and `#&   LINE:COLUMN secondary label`. A file without
//! such lines must produce none. `HACLUSTER_CASES=update` rewrites these lines in place; add or
//! remove lines by hand when their number changes.

mod combinations;
mod consumers;
mod damage;
mod diagnostics;
mod fix;
mod floods;
mod foreign;
mod hints;
mod layout;
mod one_key;
mod proposals;
mod saved_files;
mod values;

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use hacluster::base::problem::{Problem, Problems};
use hacluster::inventory::{self, Catalog, Inventory};
use proptest::prelude::*;

pub(crate) fn cases() -> Vec<PathBuf> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cases/inventory");
    let mut cases: Vec<PathBuf> = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect();
    cases.sort();
    cases
}

/// Returns the expectation lines in the leading comments of a case.
fn expected_problems(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    let lines = text.trim_start_matches('\u{feff}').lines().take_while(|line| line.starts_with('#'));
    let lines =
        lines.filter(|line| line.starts_with("#!") || line.starts_with("#?") || line.starts_with("#&"));
    lines.flat_map(|line| [line, "\n"]).collect()
}

/// Formats a problem as expectation lines.
fn format_problem(problem: &Problem) -> String {
    let at = |offset| {
        let (line, column) = problem.source.line_column(offset);
        format!("{line}:{column}")
    };
    let mut text = format!("#! {} {} {}\n", problem.code, at(problem.location().span.start), problem.message);
    if let Some(help) = &problem.help {
        writeln!(text, "#?   {help}").unwrap();
    }
    for (span, note) in &problem.labels[1..] {
        writeln!(text, "#&   {} {note}", at(span.start)).unwrap();
    }
    text
}

/// Replaces the expectation lines of a case with `found`, and keeps all other bytes. Returns `None` if
/// the number of lines differs, because every expected line number would then shift.
fn with_expectations(bytes: &[u8], found: &str) -> Option<Vec<u8>> {
    if found.lines().count() != expected_problems(bytes).lines().count() {
        return None;
    }
    let body = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes);
    let mut updated = bytes[..bytes.len() - body.len()].to_vec();
    let mut replacements = found.lines();
    for line in body.split_inclusive(|byte| *byte == b'\n') {
        let is_expectation = matches!(line, [b'#', b'!' | b'?' | b'&', ..]);
        let replacement = if is_expectation { replacements.next() } else { None };
        if let Some(replacement) = replacement {
            let ending = if line.ends_with(b"\r\n") { "\r\n" } else { "\n" };
            updated.extend(replacement.bytes().chain(ending.bytes()));
        } else {
            updated.extend_from_slice(line);
        }
    }
    Some(updated)
}

fn problems(result: &Result<Inventory, Problems>) -> &[Problem] {
    match result {
        Ok(inventory) => inventory.warnings(),
        Err(problems) => &problems.0,
    }
}

#[test]
fn every_case_produces_its_expected_problems() {
    let should_update = std::env::var("HACLUSTER_CASES").as_deref() == Ok("update");
    let mut wrong = String::new();
    for case in cases() {
        let (name, bytes) =
            (case.file_name().unwrap().to_string_lossy().into_owned(), fs::read(&case).unwrap());
        let result = inventory::parse(&name, &bytes);
        let found: String = problems(&result).iter().map(format_problem).collect();
        if found == expected_problems(&bytes) {
            continue;
        }
        if let Some(updated) = with_expectations(&bytes, &found).filter(|_| should_update) {
            fs::write(&case, updated).unwrap();
        } else {
            writeln!(wrong, "{name}: expected\n{}found\n{found}", expected_problems(&bytes)).unwrap();
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

/// Every problem has a documented code, a hint and a one-line message, and reveals no internal terms or
/// secrets.
#[test]
fn every_problem_has_a_hint_and_a_clean_message() {
    let mut bad = 0;
    for case in cases() {
        let name = case.file_name().unwrap().to_string_lossy().into_owned();
        let result = inventory::parse(&name, &fs::read(&case).unwrap());
        bad += usize::from(!problems(&result).is_empty());
        for problem in problems(&result) {
            let text = format_problem(problem);
            let internal_terms = [
                "struct",
                "enum",
                "Option",
                "invalid type",
                "unknown field",
                "DeValue",
                "serde",
                "hunter2",
                "\u{1b}",
            ];
            assert!(problem.help.as_deref().is_some_and(|help| !help.is_empty()), "{name}: no help: {text}");
            assert!(!internal_terms.iter().any(|word| text.contains(word)), "{name}: {text}");
            assert!(
                (!problem.message.ends_with('.') || problem.message.ends_with(".."))
                    && !problem.message.contains('\n'),
                "{name}: {text}"
            );
            assert!(
                !problem.source.text.contains("hunter2") || !text.contains("E060"),
                "{name}: secret in source"
            );
            assert!(inventory::explain(problem.code).is_some(), "{name}: {} is not explained", problem.code);
        }
    }
    assert!(bad >= 40, "only {bad} bad cases");
}

/// The inputs are generated because they are too large to keep in the repository.
#[test]
fn limits() {
    let first = |text: &str| problems(&inventory::parse("big.toml", text.as_bytes()))[0].clone();
    let head = "[cluster]\nname = \"big\"\n[network]\nsubnet = \"10.0.0.0/8\"\n";
    let node =
        |at: u32| format!("[[node]]\nname = \"n{at}\"\naddress = \"10.1.{}.{}\"\n", at / 250, at % 250 + 1);
    let nodes = |count| (0..count).map(node).collect::<String>();
    assert!(inventory::parse("big.toml", (head.to_owned() + &nodes(1000)).as_bytes()).is_ok());
    assert_eq!(first(&(head.to_owned() + &nodes(1001))).code, "HAC-E005");
    assert_eq!(first(&format!("{head}# {}", "x".repeat(1 << 20))).code, "HAC-E005");
    assert_eq!(first(&format!("a = {}", "[".repeat(10_000))).code, "HAC-E001");
    assert_eq!(first("").code, "HAC-E006");
    let missing = inventory::load(Path::new("/nonexistent/cluster.toml"), Catalog::built_in()).unwrap_err();
    assert_eq!(missing.0[0].code, "HAC-E004");
}

fn example_inventory(name: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("inventories").join(name);
    fs::read_to_string(path).unwrap()
}

#[test]
fn example_inventories_are_valid_and_the_lab_covers_every_table() {
    for name in ["lab.toml", "cold-storage.toml"] {
        let text = example_inventory(name);
        let read = inventory::parse(name, text.as_bytes()).unwrap();
        let errors: String =
            read.warnings().iter().filter(|p| p.code != "HAC-W101").map(format_problem).collect();
        assert_eq!(errors, "", "{name}");
        // `[[site]]` is not required, because both example clusters have a single site.
        let tables = Catalog::built_in().schema().tables().map(|(table, _)| table);
        for table in tables.filter(|table| name == "lab.toml" && !["", "site"].contains(table)) {
            assert!(read.location_of(table).is_some(), "{name} has no [{table}]");
        }
        assert_eq!(read.votes().tolerated(), ["any 2 nodes", "nas"], "{name}");
    }
}

#[test]
fn lab_and_cold_storage_describe_the_same_cluster() {
    let read = |name| inventory::parse(name, example_inventory(name).as_bytes()).unwrap();
    let (lab, example) = (read("lab.toml"), read("cold-storage.toml"));
    assert_eq!(lab.vip, example.vip);
    assert_eq!(lab.node.len(), example.node.len());
    // The lab's NAS has the address that `cold-storage.toml` gives to the TrueNAS host.
    let members = |read: &Inventory| read.context()["computed"]["etcd_endpoints"].to_string();
    assert_eq!(members(&lab).replace("192.168.15.50", "192.168.15.51"), members(&example));
}

/// Splits an inventory before each table header.
fn split_tables(text: &str) -> Vec<String> {
    let mut blocks = vec![String::new()];
    for line in text.lines() {
        if line.starts_with('[') {
            blocks.push(String::new());
        }
        let block = blocks.last_mut().unwrap();
        block.push_str(line);
        block.push('\n');
    }
    blocks
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn table_order_does_not_matter(
        order in Just(split_tables(&example_inventory("lab.toml"))).prop_shuffle()
    ) {
        let given = inventory::parse("lab.toml", example_inventory("lab.toml").as_bytes()).unwrap();
        let mut order = order;
        // The order of `[[node]]` tables is significant, so restore it.
        let nodes: Vec<usize> = (0..order.len()).filter(|at| order[*at].starts_with("[[node]]")).collect();
        let mut sorted: Vec<String> = nodes.iter().map(|at| order[*at].clone()).collect();
        sorted.sort();
        for (at, node) in nodes.into_iter().zip(sorted) {
            order[at] = node;
        }
        let shuffled = inventory::parse("lab.toml", order.concat().as_bytes()).unwrap();
        prop_assert_eq!(&*given, &*shuffled);
        prop_assert_eq!(given.context(), shuffled.context());
    }
}

#[test]
fn derived_values_are_located_at_their_source() {
    let text = example_inventory("lab.toml");
    let read = inventory::parse("lab.toml", text.as_bytes()).unwrap();
    let at = |path: &str| read.location_of(path).map(|location| text[location.span].to_owned());
    assert_eq!(at("vip.database").as_deref(), Some("\"192.168.15.200\""));
    assert_eq!(at("vip.virtual_router_id").as_deref(), Some("\"192.168.15.200\""));
    assert_eq!(at("postgres.ttl").as_deref(), Some("\"fast\""));
    assert_eq!(at("node[1].address").as_deref(), Some("\"192.168.15.102\""));
    assert_eq!(at("node[1].port").as_deref(), Some("[[node]]"));
    assert_eq!(at("computed.quorum"), None);
}

#[test]
fn inventory_determines_the_enabled_components() {
    let read =
        inventory::parse("cold-storage.toml", example_inventory("cold-storage.toml").as_bytes()).unwrap();
    let found = inventory::components(&read).into_iter().filter(|component| component.enabled);
    let found: Vec<&str> = found.map(|component| component.name).collect();
    let all = "base firewall pki etcd postgres patroni databases keepalived k3s metallb ingress cloudflare \
               app backup data_backup dns pgbouncer recorder redis timescaledb";
    assert_eq!(found.join(" "), all);
}
