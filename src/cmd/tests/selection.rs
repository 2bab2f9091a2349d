//! Tests of the hosts and resources that a selection covers.

use super::TestProject;
use crate::project::options::SelectArgs;

#[test]
fn selection_concerns_hosts_with_matching_resources() {
    let workspace = TestProject::new().workspace();
    let words = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>();
    let concerned = |target: &[&str], exclude: &[&str], on: &[&str]| {
        let args = SelectArgs { target: words(target), exclude: words(exclude), on: words(on) };
        let selection = workspace.select(&args).unwrap();
        assert_eq!(selection.includes_host("n2"), on.is_empty());
        ["n1", "n2"].map(|host| selection.affects_host(host, &workspace.resources))
    };
    assert_eq!(concerned(&[], &[], &[]), [true, true]);
    assert_eq!(concerned(&["unit:*"], &[], &["n1"]), [true, false]);
    assert_eq!(concerned(&["n2/unit:*"], &[], &[]), [false, true]);
    assert_eq!(concerned(&["n2/unit:*"], &["base"], &[]), [false, false]);
    assert_eq!(concerned(&["unit:nobody"], &[], &[]), [false, false]);
}
