//! Tests of how resources are composed into the steps of a batch.

use std::collections::BTreeMap;

use super::TestModel;
use crate::exec::batch::compose::compose_batch;
use crate::plan::Assessment;
use crate::playbook::resource::{Change, FieldChange, Kind};

const STEPS: &str = r#"
[[step]]
name = "packages"
package = ["alpha", "beta"]

[[step]]
name = "source"
file = { path = "/etc/source", content = "x" }

[[step]]
name = "more"
package = ["gamma"]
"#;

fn create_assessments(cluster: &TestModel) -> BTreeMap<usize, Assessment> {
    let row = FieldChange { name: "installed".to_owned(), from: String::new(), to: "yes".to_owned() };
    let assessment = |(index, resource): (usize, &crate::playbook::expand::Resource)| {
        let (id, kind) = (resource.id.clone(), resource.kind.clone());
        let change = Change::Create(vec![row.clone()]);
        (index, Assessment::new(index, id, &resource.hosts[0], kind, change))
    };
    cluster.resources.iter().enumerate().map(assessment).collect()
}

#[test]
fn packages_share_a_transaction_unless_a_dependency_intervenes() {
    let cluster = TestModel::tiny(STEPS, None);
    let [alpha, beta, gamma] =
        ["alpha", "beta", "gamma"].map(|name| cluster.find(&format!("n1/package:{name}")));
    let source = cluster.find("n1/file:/etc/source");
    let assessments = create_assessments(&cluster);
    let free = [(alpha, vec![]), (source, vec![]), (beta, vec![]), (gamma, vec![])];
    let (steps, at) = compose_batch(&cluster.resources, &assessments, &free, None);
    assert_eq!(steps.len(), 2);
    assert_eq!((at[&alpha], at[&beta], at[&gamma]), (0, 0, 0));
    assert_eq!(steps[0].ids, ["n1/package:alpha", "n1/package:beta", "n1/package:gamma"]);
    assert!(steps[0].script.expose().ends_with("hac_install alpha beta gamma"));
    let bound = [(alpha, vec![]), (source, vec![]), (beta, vec![]), (gamma, vec![source])];
    let (steps, at) = compose_batch(&cluster.resources, &assessments, &bound, None);
    assert_eq!((steps.len(), at[&beta], at[&gamma]), (3, 0, 2));
    assert_eq!(steps[2].requires, [1]);
    assert!(steps[2].script.expose().ends_with("hac_install gamma"));
}

#[test]
fn transaction_has_the_dependencies_of_all_its_packages() {
    let cluster = TestModel::tiny(STEPS, None);
    let [alpha, beta] = ["alpha", "beta"].map(|name| cluster.find(&format!("n1/package:{name}")));
    let source = cluster.find("n1/file:/etc/source");
    let order = [(source, vec![]), (alpha, vec![]), (beta, vec![source])];
    let (steps, at) = compose_batch(&cluster.resources, &create_assessments(&cluster), &order, None);
    assert_eq!((steps.len(), at[&alpha], at[&beta]), (2, 1, 1));
    assert_eq!(steps[1].requires, [0]);
}

const PINNED: &str = r#"
[[step]]
name = "packages"
package = ["alpha", "beta"]

[[step]]
name = "server"
unit = { name = "alpha", state = "started", packages = ["alpha"] }

[[step]]
name = "helper"
unit = { name = "beta", state = "started" }
"#;

#[test]
fn install_script_pins_versions_and_holds_units() {
    let cluster = TestModel::tiny(PINNED, None);
    let [alpha, beta] = ["alpha", "beta"].map(|name| cluster.find(&format!("n1/package:{name}")));
    let mut assessments = create_assessments(&cluster);
    if let Some(Kind::Package(package)) = assessments.get_mut(&beta).map(|a| &mut a.kind) {
        package.version = Some("1:2.0-1~x".to_owned());
    }
    for order in [vec![(alpha, vec![]), (beta, vec![])], vec![(beta, vec![])]] {
        let (steps, _) = compose_batch(&cluster.resources, &assessments, &order, None);
        let text = steps[0].script.expose();
        assert_eq!(steps.len(), 1);
        assert!(text.contains("\nhac_hold alpha.service\nhac_apt_ready\n"), "{text}");
        assert!(text.contains("'beta=1:2.0-1~x'\nhac_offers beta '1:2.0-1~x'\nhac_install "), "{text}");
        assert!(text.ends_with("'beta=1:2.0-1~x'"), "{text}");
    }
}

/// A unit is protected from restarts by package scripts only on the hosts where it has packages.
#[test]
fn unit_is_held_per_host_and_passed_to_the_revert_timer() {
    let mut cluster = TestModel::tiny(
        &PINNED.replace("state = \"started\" }", "state = \"started\" }\nconfirm = true"),
        None,
    );
    let there = cluster.find("n2/unit:alpha");
    if let Kind::Unit(unit) = &mut cluster.resources[there].kind {
        unit.packages.clear();
    }
    let assessments = create_assessments(&cluster);
    let text = |id: &str| {
        let (steps, _) =
            compose_batch(&cluster.resources, &assessments, &[(cluster.find(id), vec![])], Some("id1"));
        steps[0].script.expose().to_owned()
    };
    let held = ["n1", "n2"].map(|host| text(&format!("{host}/package:alpha")).contains("hac_hold alpha"));
    assert_eq!(held, [true, false]);
    assert!(text("n1/unit:beta").starts_with("hac_arm id1 2 beta.service <<"), "{}", text("n1/unit:beta"));
}

#[test]
fn package_that_depends_on_another_gets_its_own_transaction() {
    let cluster = TestModel::tiny(STEPS, None);
    let [alpha, beta] = ["alpha", "beta"].map(|name| cluster.find(&format!("n1/package:{name}")));
    let (steps, at) = compose_batch(
        &cluster.resources,
        &create_assessments(&cluster),
        &[(alpha, vec![]), (beta, vec![alpha])],
        None,
    );
    assert_eq!((steps.len(), at[&alpha], at[&beta]), (2, 0, 1));
}

/// A removal is a separate step even if the batch also installs packages.
#[test]
fn package_removal_is_not_part_of_the_install_transaction() {
    let cluster = TestModel::tiny(STEPS, None);
    let [alpha, beta] = ["alpha", "beta"].map(|name| cluster.find(&format!("n1/package:{name}")));
    let mut assessments = create_assessments(&cluster);
    assessments.get_mut(&beta).unwrap().change = Change::Remove;
    let (steps, _) =
        compose_batch(&cluster.resources, &assessments, &[(alpha, vec![]), (beta, vec![])], None);
    assert_eq!(steps.len(), 2);
    assert!(steps[1].script.expose().contains(" remove beta"));
}
