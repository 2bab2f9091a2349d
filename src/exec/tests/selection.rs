//! Tests of how a selection affects a plan and a run: what is applied, what is deferred, and why.

use std::collections::BTreeMap;

use super::TestModel;
use super::applies::{STEPS, ids, ledger_ids};
use super::simulation::{Simulation, all_changing_tasks, set_group_formed};
use super::test_cluster::TestCluster;
use crate::exec::event::Outcome;
use crate::exec::schedule::task::Work;
use crate::facts::View;
use crate::plan::{Assessment, Plan, Selection, Selector};
use crate::playbook::group::GroupId;
use crate::playbook::resource::Change;

/// Returns a plan in which the resources in `changed` have a change, or all resources if it is
/// empty.
fn plan(cluster: &TestModel, changed: &[&str]) -> Plan {
    let assess = |(index, resource): (usize, &crate::playbook::expand::Resource)| {
        let has_change = changed.is_empty() || changed.contains(&resource.id.as_str());
        let change = if has_change { Change::Update(Vec::new()) } else { Change::None };
        Assessment::new(index, resource.id.clone(), &resource.hosts[0], resource.kind.clone(), change)
    };
    Plan { assessments: cluster.resources.iter().enumerate().map(assess).collect(), ..Plan::default() }
}

/// Returns the ids of the selected changes, and the deferred changes with their reasons.
fn split(
    cluster: &TestModel,
    selection: &Selection,
    plan: &Plan,
    view: &View,
) -> (Vec<String>, BTreeMap<String, String>) {
    let unselected = cluster.planner().excluded_changes(selection, plan, view);
    let chosen = cluster.planner().filter_plan(plan, &unselected, view);
    let waiting = unselected.into_iter().map(|(index, why)| (cluster.id(index).to_owned(), why));
    (chosen.changes().map(|a| a.id.to_string()).collect(), waiting.collect())
}

const CHAIN: &str = r#"
[[step]]
name = "folder"
directory = { path = "/etc/a" }

[[step]]
name = "settings"
file = { path = "/etc/a/conf", content = "a\n" }
notify = ["service"]

[[step]]
name = "other"
file = { path = "/etc/b", content = "b\n" }

[[step]]
name = "service"
unit = { name = "a", state = "started", enabled = true }
"#;

/// Each case lists the flags and the steps that are applied on `n1` and on `n2`, with one letter
/// per step.
#[test]
fn flags_select_steps_with_their_dependencies() {
    let cluster = TestModel::tiny(CHAIN, None);
    let steps = [("folder", 'f'), ("settings", 's'), ("other", 'o'), ("service", 'u')];
    let done = |flags: [&str; 3], changed: &[&str]| {
        let (chosen, waiting) =
            split(&cluster, &cluster.select(flags), &plan(&cluster, changed), &View::default());
        let letters = |host: &str| -> String {
            let of_host =
                cluster.resources.iter().filter(|r| r.hosts[0] == host && chosen.contains(&r.id.to_string()));
            let letter = |step: &str| steps.iter().find(|(name, _)| *name == step).unwrap().1;
            of_host.map(|resource| letter(&resource.step)).collect()
        };
        let all = if changed.is_empty() { cluster.resources.len() } else { changed.len() };
        assert_eq!(chosen.len() + waiting.len(), all);
        (letters("n1"), letters("n2"))
    };
    let cases = [
        (["", "", ""], "fsou", "fsou"),
        (["base", "", ""], "fsou", "fsou"),
        (["n1/*", "", ""], "fsou", ""),
        (["n1/unit:a", "", ""], "fsu", ""),
        (["unit:a", "", ""], "fsu", "fsu"),
        (["base/service", "", "n2"], "", "fsu"),
        (["*/file:/etc/b n2/directory:*", "", ""], "o", "fo"),
        (["", "n1/file:/etc/b", ""], "fsu", "fsou"),
        (["", "directory:/etc/a", ""], "o", "o"),
        (["unit:a", "n1/file:/etc/a/conf", ""], "", "fsu"),
        (["", "", "n1"], "fsou", ""),
        (["", "", "@base"], "fsou", "fsou"),
        (["", "n?/file:*", "@node_exporter n2"], "f", "f"),
        (["n2/*", "", "n1"], "", ""),
    ];
    for (flags, first, second) in cases {
        assert_eq!(done(flags, &[]), (first.to_owned(), second.to_owned()), "{flags:?}");
    }
    // A resource that needs no change is not selected, but the selection still follows dependencies through
    // it.
    let changed = ["n1/directory:/etc/a", "n1/unit:a", "n1/file:/etc/b"];
    assert_eq!(done(["n1/unit:a", "", ""], &changed).0, "fu");
    assert_eq!(done(["", "directory:/etc/a", ""], &changed).0, "o");
    assert_eq!(done(["", "settings_of_another", ""].map(|_| ""), &changed).0, "fou");
}

#[test]
fn each_deferred_change_has_a_reason() {
    let cluster = TestModel::tiny(CHAIN, None);
    let why = |flags| split(&cluster, &cluster.select(flags), &plan(&cluster, &[]), &View::default()).1;
    let left = why(["n1/*", "n1/file:/etc/a/conf", ""]);
    assert_eq!(left["n1/file:/etc/a/conf"], "excluded by --exclude n1/file:/etc/a/conf");
    assert_eq!(left["n1/unit:a"], "depends on n1/file:/etc/a/conf, which is excluded");
    assert_eq!(left["n2/unit:a"], "not selected with --target");
    assert_eq!(why(["", "", "n1"])["n2/unit:a"], "n2 was not selected with --on");
    let saved = Selection::saved(["n1/unit:a".to_owned(), "n1/file:/etc/b".to_owned()]);
    let (chosen, left) = split(&cluster, &saved, &plan(&cluster, &[]), &View::default());
    assert_eq!(chosen, ["n1/file:/etc/b"], "a saved plan takes nothing along");
    assert_eq!(left["n1/unit:a"], "depends on n1/file:/etc/a/conf, which is excluded");
    // The reason for deferring the unit names the excluded directory, not the unchanged file between them.
    let without_directory = cluster.select(["", "n1/directory:/etc/a", ""]);
    let two = plan(&cluster, &["n1/directory:/etc/a", "n1/unit:a"]);
    let (_, left) = split(&cluster, &without_directory, &two, &View::default());
    assert_eq!(left["n1/unit:a"], "depends on n1/directory:/etc/a, which is excluded");
}

#[test]
fn unreachable_hosts_stay_deferred_under_any_selection() {
    let cluster = TestModel::tiny(CHAIN, None);
    let deferred = BTreeMap::from([("n2/unit:a".to_owned(), "n2 does not answer".to_owned())]);
    let whole = Plan { deferred, ..plan(&cluster, &[]) };
    let chosen = cluster.planner().filter_plan(&whole, &BTreeMap::new(), &View::default());
    assert_eq!(chosen.deferred, whole.deferred);
}

#[test]
fn unknown_selector_is_reported_with_a_suggestion() {
    let cluster = TestModel::tiny(CHAIN, None);
    let error_for = |target: &str, on: &str| {
        let as_list = |value: &str| (!value.is_empty()).then(|| value.to_owned()).into_iter().collect();
        let selector = Selector { target: as_list(target), exclude: Vec::new(), on: as_list(on) };
        let selection = Selection::new(selector, &cluster.hosts);
        let unknown = selection.and_then(|found| found.check(&cluster.resources)).unwrap_err();
        format!("{} | {}", unknown.message, unknown.hint)
    };
    insta::assert_snapshot!([
        error_for("n1/unit:b", ""),
        error_for("bas", ""),
        error_for("*/unit:c*", ""),
        error_for("", "n3"),
        error_for("", "@node_exporterb"),
        error_for("", "@etcd"),
        error_for("", "web*"),
    ].join("\n"), @"
    --target n1/unit:b: no resource, step or playbook matches | did you mean n1/unit:a?
    --target bas: no resource, step or playbook matches | did you mean base?
    --target */unit:c*: no resource, step or playbook matches | use a resource id as shown by plan (NODE/KIND:NAME), KIND:NAME, PLAYBOOK/STEP, or a playbook (base); * and ? are wildcards
    --on n3: no node matches n3 | did you mean n1? Valid values: n1, n2
    --on @node_exporterb: no node has the role node_exporterb | did you mean node_exporter? Valid values: base, firewall, node_exporter
    --on @etcd: no node has the role etcd | valid values: base, firewall, node_exporter
    --on web*: no node matches web* | valid values: n1, n2
    ");
}

/// Selecting a step that needs a group also selects the members, but only until the group has been
/// bootstrapped.
#[test]
fn gate_depends_on_its_members_until_the_group_is_formed() {
    let cluster = TestModel::lab();
    let accounts = cluster.select(["etcd/accounts", "", ""]);
    let members = |view: &View| {
        let (chosen, _) = split(cluster, &accounts, &plan(cluster, &[]), view);
        assert!(chosen.contains(&"cluster/etcd_auth:accounts".to_owned()));
        chosen.iter().filter(|id| id.contains("/unit:etcd-patroni@")).count()
    };
    assert_eq!(members(&View::default()), 5);
    let mut view = View::default();
    set_group_formed(&mut view, cluster, GroupId::ETCD, "node1");
    assert_eq!(members(&view), 0);
}

/// A group's health gate is polled even if the members are not selected. Deferring the gate would also
/// defer the selected steps that wait for it.
#[test]
fn gate_is_polled_even_if_its_members_are_unselected() {
    let cluster = TestModel::lab();
    let chosen = "patroni_config:dynamic*";
    let settings = "cluster/patroni_config:dynamic-config";
    let members =
        ["node1", "node2", "node3", "nas"].map(|host| format!("{host}/file:/etc/patroni/config.yml"));
    let changed: Vec<&str> = members.iter().map(String::as_str).chain([settings]).collect();
    let done = |flags, formed: bool| {
        let mut view = View::default();
        for group in [GroupId::ETCD, GroupId::PATRONI].into_iter().filter(|_| formed) {
            set_group_formed(&mut view, cluster, group, "node2");
        }
        let unselected =
            cluster.planner().excluded_changes(&cluster.select(flags), &plan(cluster, &changed), &view);
        let mut tasks = all_changing_tasks(cluster);
        for (index, task) in &mut tasks {
            task.has_change = changed.contains(&cluster.id(*index));
        }
        let mut sim = Simulation::new(cluster, tasks, &unselected, 5);
        sim.schedule = sim.schedule.with_unselected(unselected.into_keys().collect(), &view);
        sim.view = view;
        let sim = sim.run();
        let was_polled =
            sim.log.iter().any(|work| matches!(work, Work::Gate { group, .. } if *group == GroupId::PATRONI));
        let ended = |id: &str| sim.outcomes.get(&cluster.find(id)) == Some(&Outcome::Changed);
        (was_polled, changed.iter().filter(|id| ended(id)).count(), ended(settings))
    };
    assert_eq!(done([chosen, "", ""], true), (true, 1, true));
    assert_eq!(done([chosen, "", ""], false), (true, 5, true));
    assert_eq!(done(["", "file:/etc/patroni/config.yml", ""], false), (false, 0, false));
}

#[tokio::test]
async fn target_is_applied_with_its_dependencies_and_the_rest_is_deferred() {
    let lab = TestCluster::new(
        &STEPS.replace("after = [\"one\", \"two\", \"word\"]", "after = [\"one\", \"word\"]"),
    );
    let mut apply = lab.apply().await;
    apply.selection = lab.model.select(["n1/command:command", "", ""]);
    let (_sender, stops) = tokio::sync::mpsc::unbounded_channel();
    let summary = apply.run_until(stops).await.unwrap();
    assert_eq!(
        (summary.changed, summary.deferred.len(), summary.unconverged.len()),
        (3, 5, 0),
        "{summary:?}"
    );
    assert!(lab.read("n1", "root/one").is_some() && lab.read("n1", "root/two").is_none());
    assert_eq!(
        ledger_ids(&lab, "n1"),
        ["n1/command:command", "n1/file:/hac-test-root/one", "n1/file:/hac-test-root/word"]
    );
    assert_eq!(lab.read("n2", "state/ledger.json"), None, "nothing of it was selected");
    let rest = lab.run().await.unwrap();
    assert_eq!((rest.changed, rest.deferred.len()), (5, 0), "{rest:?}");
}

#[tokio::test]
async fn dependents_of_an_excluded_step_are_deferred() {
    let lab = TestCluster::new(STEPS);
    let mut apply = lab.apply().await;
    apply.selection = lab.model.select(["", "n2/file:*/two", ""]);
    let (_sender, stops) = tokio::sync::mpsc::unbounded_channel();
    let summary = apply.run_until(stops).await.unwrap();
    assert_eq!((summary.changed, summary.failed.len(), summary.unconverged.len()), (6, 0, 0), "{summary:?}");
    assert_eq!(ids(&summary.deferred), ["n2/command:command", "n2/file:/hac-test-root/two"]);
}
