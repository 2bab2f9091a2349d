//! Tests of changes that need confirmation. They run on one host at a time and are reverted if no
//! new connection succeeds.

use std::collections::BTreeMap;
use std::sync::Mutex;

use super::World;
use super::applies::ids;
use super::host::on;
use super::lab::Lab;
use super::serial::{next, schedule};
use super::sim::{Sim, all, steps_of};
use crate::exec::event::Event;
use crate::expand::Resource;
use crate::facts::View;
use crate::resource::Kind;
use crate::transport::Output;
use crate::transport::fake::Fake;

const STEPS: &str = r#"
[[step]]
name = "one"
confirm = true
file = { path = "ROOT/one", content = "one\n", OWN }

[[step]]
name = "two"
confirm = true
after = ["one"]
file = { path = "ROOT/two", content = "two\n", OWN }

[[step]]
name = "other"
file = { path = "ROOT/other", content = "other\n", OWN }
"#;

const READ: &str = r#"
[[step]]
name    = "settings"
confirm = true
notify  = ["service"]
file    = { path = "/etc/one", content = "one\n" }

[[step]]
name    = "before"
command = { name = "before", run = "true", creates = "/before" }

[[step]]
name  = "service"
after = ["before"]
unit  = { name = "a", state = "started", on_change = "reload" }
"#;

/// A power failure between the confirmation and the unit's reload would otherwise leave an untested
/// change in place.
#[test]
fn a_change_and_the_unit_that_reads_it_are_one_script() {
    let read = World::tiny(READ, None);
    for world in [&read, World::lab()] {
        let pairs = pairs(world);
        assert!(!pairs.is_empty());
        for seed in 1..16 {
            let sim = Sim::new(world, all(world), &BTreeMap::new(), seed).drive();
            for (change, unit) in &pairs {
                let steps = sim.log.iter().map(steps_of).find(|steps| steps.contains(change)).unwrap();
                assert!(steps.contains(unit), "{} goes without {}", world.id(*change), world.id(*unit));
            }
        }
    }
}

/// Returns the steps of the first work that starts if only `changes` have a change.
fn first(steps: &str, changes: &[&str]) -> String {
    let world = World::tiny(steps, None);
    next(&world, &mut schedule(&world, changes), &View::default()).1
}

#[test]
fn it_waits_for_what_holds_up_its_own_unit_and_no_other() {
    let (change, unit, before) = ("n1/etc/one", "n1/unit:a", "n1/command:before");
    assert_eq!(first(READ, &[change, unit, "n2/command:before", "n2/unit:a"]), "n1/etc/one n1/unit:a");
    assert_eq!(first(READ, &[change, unit, before]), before);
    // A dependency that also needs confirmation joins the batch, even through an unchanged step.
    let two = "confirm = true\nfile = { path = \"/etc/two\", content = \"2\" }\n\
               [[step]]\nname = \"idle\"\nafter = [\"before\"]\nfile = { path = \"/idle\", content = \"\" }";
    let along = READ
        .replace("command = { name = \"before\", run = \"true\", creates = \"/before\" }", two)
        .replace("after = [\"before\"]\nunit", "after = [\"before\", \"idle\"]\nunit");
    assert_eq!(first(&along, &[change, unit, "n1/etc/two"]), "n1/etc/one n1/etc/two n1/unit:a");
}

/// Returns each change that needs confirmation, paired with each unit that it notifies on its host.
fn pairs(world: &World) -> Vec<(usize, usize)> {
    let all = || world.resources.iter().enumerate();
    let reads = |change: &Resource, other: &Resource| match &other.kind {
        Kind::Unit(unit) => {
            other.hosts == change.hosts && change.notifies.iter().any(|(name, _)| *name == unit.full_name())
        }
        _ => false,
    };
    all()
        .filter(|(_, change)| change.confirm)
        .flat_map(|(at, change)| {
            all().filter(move |(_, other)| reads(change, other)).map(move |(unit, _)| (at, unit))
        })
        .collect()
}

/// Makes a host refuse the first `times` confirmation attempts.
fn shut(lab: &mut Lab, name: &str, times: usize) {
    let left = Mutex::new(times);
    let dir = lab.path(name, "");
    let refuse = move |script: &str| {
        let mut left = left.lock().unwrap();
        if !script.contains("\nhac_confirm ") || *left == 0 {
            return None;
        }
        *left -= 1;
        Some(Output { status: 255, stderr: b"Connection refused".to_vec(), ..Output::default() })
    };
    lab.host(name, |_| on(Fake::new(name).on_script(refuse), dir));
}

#[tokio::test]
async fn a_change_that_a_fresh_connection_confirms_stays() {
    let mut lab = Lab::new(STEPS);
    shut(&mut lab, "n1", 2);
    let summary = lab.run().await.unwrap();
    assert_eq!((summary.changed, summary.failed.len()), (6, 0), "{summary:?}");
    let heard = lab.heard.0.lock().unwrap();
    let confirmed = |event: &&Event| matches!(event, Event::Note { text } if text.contains("so the change is confirmed"));
    assert_eq!(heard.iter().filter(confirmed).count(), 2);
    assert_eq!(lab.read("n1", "root/two").as_deref(), Some("two\n"));
}

#[tokio::test]
async fn a_host_that_lets_nobody_in_takes_it_back_and_others_are_left_alone() {
    let mut lab = Lab::new(STEPS);
    // Either host may go first.
    shut(&mut lab, "n1", 4);
    shut(&mut lab, "n2", 4);
    let summary = lab.run().await.unwrap();
    let first = &summary.failed[0].0[..2];
    let other = if first == "n1" { "n2" } else { "n1" };
    let both = |host: &str| ["one", "two"].map(|name| format!("{host}/file:/hac-test-root/{name}"));
    assert_eq!(ids(&summary.failed), both(first), "{summary:?}");
    insta::assert_snapshot!(summary.failed[0].1.replace(first, "n1"), @"cannot open a new connection within 2 s (Connection refused): n1 rolled back the change and is reachable again");
    assert_eq!(ids(&summary.skipped), both(other));
    assert!(summary.left.is_empty(), "{summary:?}");
    for host in ["n1", "n2"] {
        assert_eq!((lab.read(host, "root/one"), lab.read(host, "root/two")), (None, None));
        assert!(lab.read(host, "root/other").is_some());
    }
    assert_eq!(lab.plan().await.counts(), [4, 0, 0, 0]);
}
