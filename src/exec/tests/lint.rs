//! Tests that planning rejects a file that violates the rules of its format, and that the error has
//! a location and no secret.

use std::collections::BTreeMap;
use std::fs;

use super::TestModel;
use crate::plan::ObservedState;

/// Plans against empty hosts and returns the errors, or the number of changes if there are none.
fn plan_result(cluster: &TestModel) -> String {
    let needs = crate::playbook::expand::needs(&cluster.resources);
    let empty = |(host, needs): (&String, &crate::facts::Needs)| {
        (
            host.clone(),
            crate::facts::Facts { paths: absent(&needs.paths).into(), ..crate::facts::Facts::default() },
        )
    };
    let observed = ObservedState::new(needs.iter().map(empty).collect(), BTreeMap::new(), 1);
    match cluster.planner().plan(&observed) {
        Ok(plan) => format!("{} changes", plan.changes().count()),
        Err(problems) => {
            let help =
                |p: &crate::base::problem::Problem| format!("{p}\n  {}", p.help.clone().unwrap_or_default());
            problems.0.iter().map(help).collect::<Vec<_>>().join("\n")
        }
    }
}

fn absent<T>(paths: &std::collections::BTreeSet<String>) -> BTreeMap<String, crate::facts::Fact<T>> {
    paths.iter().map(|path| (path.clone(), crate::facts::Fact::Absent)).collect()
}

#[test]
fn invalid_template_is_reported_with_its_line() {
    let dir = tempfile::tempdir().unwrap();
    let text = "# {{ host.name }}\n[Service]\nRestart=sometimes\n";
    fs::write(dir.path().join("unit.j2"), text).unwrap();
    let steps = "[[step]]\nname = \"unit\"\nfile = { path = \"/etc/x.service\", template = \"unit.j2\", lint = \"systemd\" }";
    let message = plan_result(&TestModel::tiny(steps, Some(dir.path())))
        .replace(&dir.path().display().to_string(), "templates");
    insta::assert_snapshot!(message, @r#"
    templates/unit.j2:3:1: error[HAC-E096]: n2/file:/etc/x.service would be invalid at line 3: Restart is "sometimes"
      use one of no, on-success, on-failure, on-abnormal, on-watchdog, on-abort, always
    templates/unit.j2:3:1: error[HAC-E096]: n1/file:/etc/x.service would be invalid at line 3: Restart is "sometimes"
      use one of no, on-success, on-failure, on-abnormal, on-watchdog, on-abort, always
    "#);
}

#[test]
fn manifest_without_a_kind_is_rejected() {
    let manifest = |kind: &str| {
        let content = format!("apiVersion: v1\n{kind}metadata:\n  name: a\n");
        format!("[[step]]\nname = \"a\"\nmanifest = {{ name = \"a\", content = {content:?} }}")
    };
    assert_eq!(plan_result(&TestModel::tiny(&manifest("kind: ConfigMap\n"), None)), "2 changes");
    let message = plan_result(&TestModel::tiny(&manifest(""), None));
    assert!(message.contains("manifest:a would be invalid at line 1: "), "{message}");
}

#[test]
fn inventory_value_that_injects_a_setting_is_rejected() {
    let steps = |name: &str| {
        format!(
            "[[step]]\nname = \"settings\"\n[step.file]\npath = \"/etc/x.env\"\nlint = \"etcd\"\n\
             content = {:?}\nexpect = {{ ETCD_NAME = {name:?} }}",
            format!(
                "ETCD_NAME={name}\nETCD_DATA_DIR=/x\nETCD_LISTEN_PEER_URLS=https://a:1\nETCD_ADVERTISE_CLIENT_URLS=https://a:2\n"
            )
        )
    };
    assert_eq!(plan_result(&TestModel::tiny(&steps("n1"), None)), "2 changes");
    let message = plan_result(&TestModel::tiny(&steps("n1\nETCD_INITIAL_CLUSTER_STATE=new"), None));
    assert!(
        message.contains("n1/file:/etc/x.env would be invalid: ETCD_NAME would be read with a different"),
        "{message}"
    );
}

#[test]
fn lint_error_contains_no_secret() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("p.j2"), "watchdog:\n  mode: \"{{ secret('patroni.rest') }}\"\n").unwrap();
    let steps =
        "[[step]]\nname = \"p\"\nfile = { path = \"/etc/p.yml\", template = \"p.j2\", lint = \"patroni\" }";
    let cluster = TestModel::tiny(steps, Some(dir.path()));
    let message = plan_result(&cluster);
    assert!(message.contains("watchdog.mode is"), "{message}");
    assert!(!message.contains(cluster.secrets.get("patroni.rest").unwrap().expose()), "{message}");
}
