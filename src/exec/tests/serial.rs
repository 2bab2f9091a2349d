//! Scheduler tests for `serial` steps, which run on one host at a time: what may run concurrently, where a
//! batch ends, and what a failure cancels.

use std::collections::BTreeMap;

use super::TestModel;
use super::simulation::{all_changing_tasks, set_group_formed, steps_of};
use super::test_cluster::TestCluster;
use crate::base::span::Source;
use crate::exec::event::Outcome;
use crate::exec::schedule::Schedule;
use crate::exec::schedule::task::{NodeState, Work};
use crate::facts::View;
use crate::plan::disruption::{is_disruptive_change, is_serial_change};
use crate::playbook;
use crate::playbook::group::GroupId;

const BASE: &str = r#"
[playbook]
name = "base"
title = "tests"
on = "base"

[[step]]
name = "x"
serial = true
file = { path = "/x", content = "x" }

[[step]]
name = "y"
file = { path = "/y", content = "y" }

[[step]]
name = "z"
after = ["x"]
file = { path = "/z", content = "z" }
"#;

const OTHER: &str = r#"
[playbook]
name = "other"
title = "tests"
on = "base"

[[step]]
name = "w"
serial = true
file = { path = "/w", content = "w" }
"#;

fn model_of(texts: &[&str]) -> TestModel {
    let parse = |text: &&str| playbook::parse(&Source::new("test.toml", (*text).to_owned())).unwrap();
    TestModel::new(super::TINY, &texts.iter().map(parse).collect::<Vec<_>>(), None)
}

/// Returns a schedule in which only the steps in `changes` have a change. They are given as short
/// ids, such as `n1/x`.
pub(super) fn schedule_with_changes<'a>(cluster: &'a TestModel, changes: &[&str]) -> Schedule<'a> {
    let mut tasks = all_changing_tasks(cluster);
    for (index, task) in &mut tasks {
        task.has_change = changes.contains(&short_id(cluster, *index).as_str());
        task.is_serial = cluster.resources[*index].serial;
    }
    Schedule::new(&cluster.graph, &cluster.resources, tasks, &BTreeMap::new())
}

fn short_id(cluster: &TestModel, index: usize) -> String {
    cluster.id(index).replace("file:/", "")
}

/// Starts the next work and returns it with the sorted short ids of its steps.
pub(super) fn start_next_work(
    cluster: &TestModel,
    schedule: &mut Schedule<'_>,
    view: &View,
) -> (Option<Work>, String) {
    schedule.resolve_without_work();
    let work = schedule.start_next(view);
    let mut steps: Vec<String> =
        work.iter().flat_map(steps_of).map(|index| short_id(cluster, index)).collect();
    steps.sort();
    (work, steps.join(" "))
}

fn outcomes_of(work: &Work, outcome: &Outcome) -> Vec<(usize, Outcome)> {
    steps_of(work).into_iter().map(|step| (step, outcome.clone())).collect()
}

/// A step with `serial = true` blocks only the serial steps of its own playbook, whether or not a group has
/// been bootstrapped.
#[test]
fn serial_step_blocks_only_serial_steps_of_its_playbook() {
    let cluster = model_of(&[BASE, OTHER]);
    let mut formed = View::default();
    set_group_formed(&mut formed, TestModel::lab(), GroupId::ETCD, "node1");
    for view in [View::default(), formed] {
        for (other_step, expected) in [("n2/x", ""), ("n2/y", "n2/y"), ("n2/w", "n2/w")] {
            let mut schedule = schedule_with_changes(&cluster, &["n1/x", other_step]);
            assert_eq!(start_next_work(&cluster, &mut schedule, &view).1, "n1/x");
            assert_eq!(start_next_work(&cluster, &mut schedule, &view).1, expected, "{other_step}");
        }
    }
}

#[test]
fn dependents_of_a_serial_step_run_in_a_later_batch() {
    let changes = ["n1/x", "n1/y", "n1/z"];
    let (one, view) = (model_of(&[BASE]), View::default());
    let mut turns = schedule_with_changes(&one, &changes);
    let (work, steps) = start_next_work(&one, &mut turns, &view);
    assert_eq!(steps, "n1/x n1/y");
    let work = work.unwrap();
    turns.complete(&work, &outcomes_of(&work, &Outcome::Changed));
    assert_eq!(start_next_work(&one, &mut turns, &view).1, "n1/z");
    // Without `serial`, the steps run in one batch, in which the last step depends on the first.
    let plain = model_of(&[&BASE.replace("serial = true", "")]);
    let Some(Work::Batch { steps, .. }) =
        start_next_work(&plain, &mut schedule_with_changes(&plain, &changes), &view).0
    else {
        panic!()
    };
    let [x, z] = ["n1/file:/x", "n1/file:/z"].map(|id| plain.find(id));
    assert_eq!(steps.iter().find(|(step, _)| *step == z), Some(&(z, vec![x])));
}

#[test]
fn failed_serial_step_is_skipped_on_other_hosts() {
    let (cluster, view) = (model_of(&[BASE, OTHER]), View::default());
    let mut schedule = schedule_with_changes(&cluster, &["n1/x", "n2/x", "n2/y", "n2/w"]);
    let work = start_next_work(&cluster, &mut schedule, &view).0.unwrap();
    schedule.complete(&work, &outcomes_of(&work, &Outcome::Failed { why: "no".to_owned() }));
    let because = "n1/file:/x".to_owned();
    assert!(
        schedule.resolve_without_work().contains(&(cluster.find("n2/file:/x"), Outcome::Skipped { because }))
    );
    assert_eq!(start_next_work(&cluster, &mut schedule, &view).1, "n2/w n2/y");
}

/// A change to a member's file and a step that waits for the member's group go into separate
/// batches.
#[test]
fn batch_does_not_cross_a_gate() {
    let members =
        BASE.replace("on = \"base\"", "on = \"base\"\ngroup = \"etcd\"").replace("serial", "rolling");
    let cluster = model_of(&[&members, &OTHER.replace("on = \"base\"", "on = \"base\"\nneeds = [\"base\"]")]);
    let mut schedule = schedule_with_changes(&cluster, &["n1/x", "n1/w"]);
    assert_eq!(start_next_work(&cluster, &mut schedule, &View::default()).1, "n1/x");
}

#[test]
fn failed_member_cancels_waiting_changes_of_its_group() {
    let cluster = TestModel::lab();
    let units =
        ["node1", "node2", "node3", "nas"].map(|h| cluster.find(&format!("{h}/unit:patroni.service")));
    let mut tasks = all_changing_tasks(cluster);
    tasks.get_mut(&units[3]).unwrap().has_change = false;
    let mut schedule = Schedule::new(&cluster.graph, &cluster.resources, tasks, &BTreeMap::new());
    let node = |schedule: &Schedule<'_>, unit| {
        schedule.resource_nodes().find(|(_, other)| *other == unit).unwrap().0
    };
    let running = node(&schedule, units[1]);
    schedule.states[running.index()] = NodeState::Running;
    schedule.cancel_rolling_steps(GroupId::PATRONI, &[(units[0], Outcome::Failed { why: "no".to_owned() })]);
    let stopped = |unit| schedule.cancelled.contains_key(&node(&schedule, unit));
    assert_eq!(units.map(stopped), [true, false, true, false]);
    let other = |(_, index): &(_, usize)| {
        let resource = &cluster.resources[*index];
        !resource.rolling || resource.group != Some(GroupId::PATRONI)
    };
    assert!(!schedule.resource_nodes().filter(other).any(|(node, _)| schedule.cancelled.contains_key(&node)));
}

#[test]
fn failed_gate_is_named_after_its_group() {
    let cluster = model_of(&[BASE]);
    let mut schedule = schedule_with_changes(&cluster, &[]).fail_fast(true);
    let gate = Work::Gate { group: GroupId::ETCD, node: 0 };
    schedule.halt_on_failure(&gate, &failed_gate_outcomes());
    assert_eq!(schedule.halted_by.as_deref(), Some("cluster/gate:etcd"));
}

fn failed_gate_outcomes() -> Vec<(usize, Outcome)> {
    vec![(0, Outcome::Failed { why: "no".to_owned() })]
}

/// A rolling step that returns no outcome is scheduled again. For example, a replica can lower a
/// setting only after its leader has restarted.
#[test]
fn rolling_step_without_an_outcome_is_requeued() {
    let cluster = TestModel::lab();
    let mut tasks = all_changing_tasks(cluster);
    for (index, task) in &mut tasks {
        task.has_change = cluster.id(*index).ends_with("/unit:patroni.service");
    }
    let mut view = View::default();
    set_group_formed(&mut view, cluster, GroupId::ETCD, "node1");
    set_group_formed(&mut view, cluster, GroupId::PATRONI, "node1");
    let mut schedule = Schedule::new(&cluster.graph, &cluster.resources, tasks, &BTreeMap::new());
    let first = loop {
        let work = start_next_work(cluster, &mut schedule, &view).0.unwrap();
        if !matches!(work, Work::Gate { .. }) {
            break work;
        }
        schedule.complete(&work, &[]);
    };
    assert!(matches!(first, Work::Roll { .. }), "{first:?}");
    schedule.complete(&first, &[]);
    assert_eq!(schedule.start_next(&view), Some(first));
}

const KINDS: &str = r#"
[[step]]
name = "confirmed"
confirm = true
file = { path = "ROOT/a", content = "a" }

[[step]]
name = "serial"
serial = true
file = { path = "ROOT/b", content = "b" }

[[step]]
name = "starts"
serial = true
unit = { name = "a", state = "started" }

[[step]]
name = "runs"
unit = { name = "b", state = "started" }
"#;

#[tokio::test]
async fn starting_a_unit_is_not_serial() {
    let lab = TestCluster::new(KINDS);
    std::fs::write(lab.path("n1", "units/b.service"), "").unwrap();
    let apply = lab.apply().await;
    let tasks = apply.tasks();
    let index_of = |label: &str| lab.model.find(&format!("n1/{label}"));
    let steps = ["file:/hac-test-root/a", "file:/hac-test-root/b", "unit:a", "unit:b"].map(index_of);
    let assessment_of = |index: usize| apply.plan.assessments.iter().find(|a| a.index == index).unwrap();
    assert_eq!(
        steps.map(|i| is_serial_change(&lab.model.resources[i], assessment_of(i))),
        [true, true, false, false]
    );
    assert_eq!(
        steps.map(|i| is_disruptive_change(&lab.model.resources[i], assessment_of(i))),
        [true, true, false, false]
    );
    assert_eq!(steps.map(|index| tasks[&index].starts_unit), [false, false, true, false]);
}

const SCOPED: &str = r#"
[playbook]
name = "NAME"
title = "tests"
on = "base"
each = "['a', 'b']"
scope = "{{ it }}"

[[step]]
name = "shared"
file = { path = "/NAME" }

[[step]]
name = "own"
serial = true
file = { path = "/NAME-{{ it }}" }
"#;

/// Returns the paths that are skipped after `failing` has failed on the first node.
fn skipped_after(failing: &str, playbook: &str) -> Vec<String> {
    let second = playbook.replace("NAME", "job").replace("each =", "needs = ['app']\neach =");
    let cluster = model_of(&[&playbook.replace("NAME", "app"), &second]);
    let name = |index| short_id(&cluster, index).split('@').next().unwrap().to_owned();
    let ids: Vec<String> = (0..cluster.resources.len()).map(|index| short_id(&cluster, index)).collect();
    let mut schedule = schedule_with_changes(&cluster, &ids.iter().map(String::as_str).collect::<Vec<_>>());
    let work = start_next_work(&cluster, &mut schedule, &View::default()).0.unwrap();
    let mut outcomes = outcomes_of(&work, &Outcome::Unchanged);
    outcomes.iter_mut().find(|(index, _)| name(*index) == failing).unwrap().1 =
        Outcome::Failed { why: String::new() };
    schedule.complete(&work, &outcomes);
    let mut skipped: Vec<String> =
        schedule.resolve_without_work().into_iter().map(|(index, _)| name(index)).collect();
    skipped.retain(|id| id.contains('-') && !id.starts_with("n3"));
    skipped.sort();
    skipped
}

#[test]
fn a_failure_skips_only_the_steps_of_its_scope() {
    assert_eq!(skipped_after("n1/app-a", SCOPED), ["n1/job-a", "n2/app-a", "n2/job-a"]);
    assert_eq!(skipped_after("n1/app", SCOPED), ["n1/job-a", "n1/job-b"]);
    assert_eq!(skipped_after("n1/app-a", &SCOPED.replace("scope =", "# scope =")).len(), 6);
}

#[test]
fn a_serial_item_runs_before_those_that_it_holds_back() {
    let scopes =
        |scopes: &str| SCOPED.replace("serial = true", &format!("serial = true\nscope = '{scopes}'"));
    let b_holds_back_a = scopes("{{ it }} a");
    assert_eq!(
        skipped_after("n1/app-b", &b_holds_back_a),
        ["n1/app-a", "n1/job-a", "n1/job-b", "n2/app-a", "n2/app-b", "n2/job-a", "n2/job-b"]
    );
    // Items that name each other have no order.
    assert!(!skipped_after("n1/app-b", &scopes("{{ it }} a b")).contains(&"n1/app-a".to_owned()));
}
