//! The `lint` suite: each case has a valid file of one format, a list of edits, and the findings
//! that the built-in linter reports for each edit.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use hacluster::playbook::lint::{Finding, Lint, SshTarget};
use serde::Deserialize;

use super::{Case, toml_string};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct LintCaseInput {
    text: String,
    /// The values that the file must contain, by dotted name.
    #[serde(default)]
    holds: BTreeMap<String, String>,
    #[serde(default)]
    edit: Vec<Edit>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Edit {
    from: String,
    to: String,
}

pub(super) const FORMATS: [&str; 9] =
    ["etcd", "haproxy", "keepalived", "kubernetes", "nftables", "patroni", "redis", "sshd", "systemd"];

fn ssh_target() -> SshTarget {
    SshTarget { address: "192.168.15.101".to_owned(), user: "root".to_owned(), port: 22 }
}

fn linter_for(case: &Case) -> Lint {
    serde_json::from_value(case.category.clone().into()).unwrap()
}

fn findings(lint: Lint, text: &str, holds: &BTreeMap<String, String>) -> Vec<Finding> {
    let mut found = lint.check(text, &ssh_target());
    found.extend(lint.compare(text, holds));
    found
}

pub(super) fn render_result(case: &Case) -> String {
    let input: LintCaseInput = case.parse_input();
    let lint = linter_for(case);
    let mut out = String::from("[expect]\n");
    let mut write_findings = |name: &str, text: &str| {
        let reported = findings(lint, text, &input.holds);
        let lines: Vec<String> =
            reported.iter().map(|f| toml_string(&format!("{}: {}; {}", f.line, f.message, f.hint))).collect();
        let _ = writeln!(out, "{name} = [{}]", lines.join(",\n  "));
    };
    write_findings("whole", &input.text);
    for (at, edit) in input.edit.iter().enumerate() {
        let path = case.path.display();
        assert_eq!(input.text.matches(&edit.from).count(), 1, "{path}: {:?} is not there once", edit.from);
        write_findings(&format!("edit{}", at + 1), &input.text.replace(&edit.from, &edit.to));
    }
    out
}

#[test]
fn a_truncated_file_is_rejected() {
    for case in
        super::load_cases("lint").iter().filter(|case| ["keepalived", "etcd"].contains(&&*case.category))
    {
        let input: LintCaseInput = case.parse_input();
        assert_eq!(findings(linter_for(case), &input.text, &input.holds), []);
        let ends: Vec<usize> = input.text.match_indices('\n').map(|(at, _)| at).collect();
        // A file that loses only trailing whitespace is still complete, so truncate before that
        // whitespace.
        let last = input.text.trim_end().len();
        for at in ends.into_iter().filter(|at| *at < last) {
            for cut in [&input.text[..at], &input.text[..=at]] {
                let must_fail =
                    case.category == "keepalived" || cut.lines().count() < 5 || !cut.ends_with('\n');
                assert!(
                    !must_fail || !findings(linter_for(case), cut, &input.holds).is_empty(),
                    "taken for whole:\n{cut}"
                );
            }
        }
    }
}
