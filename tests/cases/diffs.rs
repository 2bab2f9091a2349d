//! The `diffs` suite: each case has a file, a list of edits, and the diff that is shown for each
//! edit.

use std::fmt::Write as _;

use hacluster::report::diff::changes;
use serde::Deserialize;

use super::Case;
use super::legible::block;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Given {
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

pub(super) fn actual(case: &Case) -> String {
    let given: Given = case.given();
    let mut out = String::from("[expect]\n");
    for (at, edit) in given.edit.iter().enumerate() {
        assert_eq!(given.text.matches(&edit.from).count(), 1, "{:?} is not there once", edit.from);
        let new = given.text.replace(&edit.from, &edit.to);
        let _ = writeln!(out, "edit{} = {}", at + 1, block(&changes(&given.path, &given.text, &new)));
    }
    out
}
