//! Tests that a plan does not depend on the order of an inventory's tables and keys, or on its
//! comments and whitespace.

use std::sync::Arc;

use super::plans::{STEPS, converge, observe_empty_hosts, plan};
use super::simulation::SeededRng;
use super::{TINY, TestModel, secrets};
use crate::plan::Plan;
use crate::playbook::{self, Playbook};
use crate::secrets::Secrets;

const LAB: &str = include_str!("../../../inventories/lab.toml");

fn shuffle<T>(list: &mut [T], rng: &mut SeededRng) {
    for at in (1..list.len()).rev() {
        list.swap(at, rng.below(at + 1));
    }
}

/// Shuffles the tables of an inventory and the keys within each table. Nodes keep their relative
/// order, because they form a list.
fn reordered(text: &str, rng: &mut SeededRng) -> String {
    let lines = text.lines().map(|line| line.split(" #").next().unwrap().trim_end());
    let mut tables: Vec<Vec<&str>> = Vec::new();
    for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        assert!(line.starts_with('[') || line.contains(" = "), "one key a line: {line}");
        if line.starts_with('[') {
            tables.push(Vec::new());
        }
        tables.last_mut().unwrap().push(line);
    }
    for table in &mut tables {
        shuffle(&mut table[1..], rng);
    }
    let (nodes, mut others): (Vec<_>, Vec<_>) = tables.into_iter().partition(|table| table[0] == "[[node]]");
    shuffle(&mut others, rng);
    for node in nodes.into_iter().rev() {
        // Insert each node before the previously inserted one, to preserve their order.
        let first = others.iter().position(|table| table[0] == "[[node]]").unwrap_or(others.len());
        others.insert(rng.below(first + 1), node);
    }
    others.concat().join("\n")
}

/// Adds random comments and whitespace wherever TOML allows them.
fn decorated(text: &str, rng: &mut SeededRng) -> String {
    let mut out = String::new();
    for line in text.lines() {
        out.push_str(["", "\n", "# a word\n", "\t# [table] key = \"value\"\n"][rng.below(4)]);
        let plain = line.split(" #").next().unwrap();
        let spaced = match plain.split_once(" = ") {
            Some((key, value)) => format!("{key}{}{value}", ["=", "  =  ", "\t= "][rng.below(3)]),
            None => plain.to_owned(),
        };
        out.push_str(&format!(
            "{}{spaced}{}\n",
            ["", "  "][rng.below(2)],
            ["", " ", "  # why"][rng.below(3)]
        ));
    }
    out
}

/// Returns everything in a plan that a user could see, in order.
fn describe_plan(plan: &Plan) -> Vec<String> {
    let row = |a: &crate::plan::Assessment| {
        format!("{} {} {:?} {:?}", a.id, a.host, a.change, a.kind.manage().desired_state())
    };
    plan.assessments.iter().map(row).chain(plan.effects.clone()).collect()
}

struct PlanFixture {
    secrets: Arc<Secrets>,
    playbooks: Vec<Playbook>,
}

impl PlanFixture {
    fn plan(&self, inventory: &str) -> Vec<String> {
        let cluster = TestModel::with_secrets(Arc::clone(&self.secrets), inventory, &self.playbooks, None);
        describe_plan(&plan(&cluster, &observe_empty_hosts(&cluster)))
    }
}

#[test]
fn order_comments_and_whitespace_do_not_affect_a_plan() {
    let secrets = secrets();
    let fixture = PlanFixture { secrets, playbooks: playbook::built_in().unwrap() };
    let expected = fixture.plan(LAB);
    assert!(expected.len() > 200);
    for seed in 1..=8 {
        let rng = &mut SeededRng(seed);
        let order = reordered(LAB, rng);
        assert_eq!(fixture.plan(&order), expected, "seed {seed}:\n{order}");
        let commented = decorated(LAB, rng);
        assert_eq!(fixture.plan(&commented), expected, "seed {seed}:\n{commented}");
    }
}

#[test]
fn a_comment_changes_nothing_on_converged_hosts() {
    let text = format!("[playbook]\nname = \"base\"\ntitle = \"tests\"\non = \"base\"\n{STEPS}");
    let playbooks = [playbook::parse(&crate::base::span::Source::new("base.toml", text)).unwrap()];
    let original = TestModel::new(TINY, &playbooks, None);
    let mut observed = observe_empty_hosts(&original);
    converge(&plan(&original, &observed), &mut observed);
    for seed in 1..=32 {
        let rng = &mut SeededRng(seed);
        for inventory in [reordered(TINY, rng), decorated(TINY, rng)] {
            let cluster = TestModel::new(&inventory, &playbooks, None);
            assert!(plan(&cluster, &observed).is_empty(), "seed {seed}:\n{inventory}");
        }
    }
}
