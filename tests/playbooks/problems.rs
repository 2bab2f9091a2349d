//! Tests that errors in a playbook are reported with a location, a code and a hint.

use hacluster::base::span::Source;
use hacluster::playbook;

const PLAYBOOK_HEADER: &str = "[playbook]\nname = \"p\"\ntitle = \"a test\"\non = \"base\"\n";

/// Returns the errors and hints for a playbook with the given steps.
fn problems_text(steps: &str) -> String {
    let problems = playbook::parse(&Source::new("p.toml", format!("{PLAYBOOK_HEADER}{steps}"))).unwrap_err();
    let line = |problem: &hacluster::base::problem::Problem| {
        // Cut off the list of resource kinds, which grows over time.
        let help = problem.help.as_deref().unwrap_or("none").split(" file, ").next().unwrap();
        format!("{problem}\n  help: {help}\n")
    };
    problems.0.iter().map(line).collect()
}

const UNIT: &str = "[[step]]\nname = \"service\"\nunit = { name = \"a\", state = \"started\" }\n";

#[test]
fn invalid_step_references_are_reported() {
    let steps = format!(
        "[[step]]\nname = \"link\"\nafter = [\"servise\"]\nlink = {{ path = \"/a\", target = \"/b\" }}\n{UNIT}"
    );
    insta::assert_snapshot!(problems_text(&steps), @r#"
    p.toml:7:10: error[HAC-E043]: no step is named "servise"
      help: did you mean "service"?
    "#);
    insta::assert_snapshot!(problems_text(&steps.replace("after = [\"servise\"]", "notify = [\"link\"]")), @r#"
    p.toml:7:11: error[HAC-E086]: cannot notify step "link": it is not a unit
      help: notify a `unit` step; its `on_change` selects a restart or a reload
    "#);
}

#[test]
fn a_step_needs_exactly_one_resource_and_a_unique_name() {
    let two = UNIT.replace("unit =", "group = { name = \"g\" }\nunit =");
    insta::assert_snapshot!(problems_text(&two), @r#"
    p.toml:5:1: error[HAC-E083]: step "service" must have exactly one resource, but has 2
      help: set exactly one of:
    "#);
    insta::assert_snapshot!(problems_text("[[step]]\nname = \"empty\"\n"), @r#"
    p.toml:5:1: error[HAC-E083]: step "empty" must have exactly one resource, but has 0
      help: set exactly one of:
    "#);
    insta::assert_snapshot!(problems_text(&UNIT.repeat(2)), @r#"
    p.toml:8:1: error[HAC-E085]: two steps are named "service"
      help: give each step of a playbook a unique name
    "#);
}

#[test]
fn a_cause_needs_text_to_match() {
    insta::assert_snapshot!(problems_text("[[diagnosis]]\nmatch = \"\"\ncause = \"all is lost\"\n"), @"
    p.toml:5:1: error[HAC-E082]: `match` of this diagnosis is empty
      help: set `match` to a part of the error output
    ");
}

#[test]
fn a_command_needs_a_completion_check() {
    insta::assert_snapshot!(problems_text("[[step]]\nname = \"c\"\ncommand = { run = \"true\" }\n"), @r#"
    p.toml:5:1: error[HAC-E084]: command "c" must have exactly one of `creates` and `unless`
      help: set either `creates = "/path"` or `unless = "a read-only check"`
    "#);
}

#[test]
fn a_manifest_needs_one_source_and_a_valid_name() {
    let manifest = |keys: &str| problems_text(&format!("[[step]]\nname = \"m\"\nmanifest = {{ {keys} }}\n"));
    insta::assert_snapshot!(manifest("name = \"shop\""), @r#"
    p.toml:5:1: error[HAC-E100]: manifest "shop" must have one source, but has 0
      help: set exactly one of: template, content, path
    "#);
    insta::assert_snapshot!(manifest("name = \"shop\", content = \"\", path = \"/x.yaml\""), @r#"
    p.toml:5:1: error[HAC-E100]: manifest "shop" must have one source, but has 2
      help: set exactly one of: template, content, path
    "#);
    insta::assert_snapshot!(manifest("name = \"My shop\", content = \"\""), @r#"
    p.toml:5:1: error[HAC-E100]: manifest name "My shop" is not valid in Kubernetes
      help: use at most 63 lower-case letters, digits and dashes, with no dash at either end
    "#);
}

#[test]
fn a_rolling_step_has_no_limit() {
    insta::assert_snapshot!(problems_text(&UNIT.replace("unit =", "rolling = true\nlimit = \"line\"\nunit =")), @r#"
    p.toml:5:1: error[HAC-E095]: step "service" cannot have both `rolling` and `limit`
      help: remove the concurrency limit, because a replicated group always changes one member at a time
    "#);
}
