//! The `diffs` suite: each case has a file, a list of edits, and the diff that is shown for each
//! edit.

use std::fmt::Write as _;

use hacluster::report::diff::describe_changes;
use serde::Deserialize;

use super::Case;
use super::normalize::toml_multiline;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct DiffCaseInput {
    path: String,
    text: String,
    edit: Vec<Edit>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Edit {
    from: String,
    to: String,
}

pub(super) fn render_result(case: &Case) -> String {
    let input: DiffCaseInput = case.parse_input();
    let mut out = String::from("[expect]\n");
    for (index, edit) in input.edit.iter().enumerate() {
        assert_eq!(input.text.matches(&edit.from).count(), 1, "{:?} is not there once", edit.from);
        let new = input.text.replace(&edit.from, &edit.to);
        let _ = writeln!(
            out,
            "edit{} = {}",
            index + 1,
            toml_multiline(&describe_changes(&input.path, &input.text, &new))
        );
    }
    out
}
