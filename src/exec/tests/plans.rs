//! Tests of plans computed from synthetic facts: new hosts, converged hosts, and the restarts that
//! a changed file causes.

use std::collections::BTreeMap;

use super::TestModel;
use crate::facts::services::etcd::EtcdFact;
use crate::facts::services::patroni::PatroniFact;
use crate::facts::services::probes::ServiceFacts;
use crate::facts::{Fact, Facts, HostIdentity, Interface, Needs, PackageFact, PathFact, PathType, UnitFact};
use crate::plan::{Assessment, ObservedState, Plan};
use crate::playbook::group::GroupId;
use crate::playbook::resource::{Change, File, Kind, ResourceKind as _, Unit};

pub(super) const STEPS: &str = r#"
[[step]]
name = "packages"
package = ["curl"]

[[step]]
name = "settings"
file = { path = "/etc/a", content = "a\n" }
notify = ["restarted"]

[[step]]
name = "rules"
file = { path = "/etc/b", content = "b\n" }
notify = ["reloaded"]

[[step]]
name = "restarted"
unit = { name = "a", state = "started", enabled = true }

[[step]]
name = "reloaded"
unit = { name = "b", state = "started", enabled = true, on_change = "reload" }

[[step]]
name = "guarded"
after = ["settings"]
command = { run = "true", unless = "test -e /x" }
"#;

fn absent<T>(keys: impl IntoIterator<Item = String>) -> BTreeMap<String, Fact<T>> {
    keys.into_iter().map(|key| (key, Fact::Absent)).collect()
}

/// Returns the facts of a host on which none of the needed objects exist.
fn empty_host_facts(needs: &Needs) -> Facts {
    let unit = || UnitFact { load: "not-found".into(), active: "inactive".into(), ..UnitFact::default() };
    let needs = needs.clone();
    let addresses = ["101", "102", "103", "50"].map(|last| format!("192.168.15.{last}")).to_vec();
    let identity = HostIdentity {
        interfaces: vec![Interface { name: "eth0".into(), addresses }],
        ..HostIdentity::default()
    };
    Facts {
        identity,
        paths: absent((*needs.paths).clone()).into(),
        hashes: needs.hashes.iter().map(|path| (path.into(), Fact::Absent)).collect(),
        contents: absent(needs.contents),
        packages: absent(needs.packages),
        units: needs.units.into_iter().map(|name| (name, Fact::Present(unit()))).collect(),
        users: absent(needs.users),
        groups: absent(needs.groups),
        sysctls: absent(needs.sysctls),
        public_keys: absent(needs.public_keys),
        checks: needs.checks.into_iter().map(|check| (check, Fact::Present(1))).collect(),
        services: ServiceFacts {
            etcd: needs
                .services
                .etcd
                .into_keys()
                .map(|name| (name, Fact::Present(EtcdFact::default())))
                .collect(),
            patroni: needs.services.patroni.map(|_| Fact::Present(PatroniFact::default())),
            ..ServiceFacts::default()
        },
        ..Facts::default()
    }
}

pub(super) fn observe_empty_hosts(cluster: &TestModel) -> ObservedState {
    let needs = crate::playbook::expand::needs(&cluster.resources);
    let facts = needs.iter().map(|(host, needs)| (host.clone(), empty_host_facts(needs))).collect();
    ObservedState::new(facts, BTreeMap::new(), 1_790_000_000)
}

pub(super) fn plan(cluster: &TestModel, observed: &ObservedState) -> Plan {
    cluster.planner().plan(observed).unwrap()
}

/// Updates the facts as if `plan` had been applied. Supports only the resource kinds in `STEPS`.
pub(super) fn converge(plan: &Plan, observed: &mut ObservedState) {
    for Assessment { host, kind, .. } in &plan.assessments {
        let facts = observed.facts.get_mut(host.as_str()).unwrap();
        match kind {
            Kind::File(file) => add_file(facts, file, None),
            Kind::Package(package) => {
                let fact = PackageFact { version: "1".into(), status: "ii".into(), unpacked_at: None };
                facts.packages.insert(package.name.clone(), Fact::Present(fact));
            }
            Kind::Unit(unit) => drop(facts.units.insert(unit.full_name(), Fact::Present(running_unit()))),
            Kind::Command(command) => {
                facts.checks.insert(command.unless.as_ref().unwrap().to_string(), Fact::Present(0));
            }
            _ => panic!("{kind:?}"),
        }
    }
}

/// Adds `file` to the facts, with its desired content or with the given content hash.
fn add_file(facts: &mut Facts, file: &File, hash: Option<&str>) {
    let [mode, owner, group] = [&file.mode, &file.owner, &file.group].map(Clone::clone);
    let fact = PathFact { kind: PathType::File, mode, owner, group, target: None };
    facts.paths.insert(file.path.clone(), Fact::Present(fact));
    let hash = hash.map_or_else(|| file.desired_state().unwrap()["content"].clone(), str::to_owned);
    facts.hashes.insert(file.path.as_str().into(), Fact::Present(hash));
}

fn running_unit() -> UnitFact {
    UnitFact {
        load: "loaded".into(),
        active: "active".into(),
        sub: "running".into(),
        file_state: "enabled".into(),
        ..UnitFact::default()
    }
}

fn find_assessment<'a>(plan: &'a Plan, id: &str) -> &'a Assessment {
    plan.assessments.iter().find(|a| a.id == id).unwrap()
}

/// Returns the plan for converged hosts after the file `id` was edited on `n1`.
fn plan_after_edit(cluster: &TestModel, id: &str) -> Plan {
    let mut observed = observe_empty_hosts(cluster);
    let first = plan(cluster, &observed);
    converge(&first, &mut observed);
    let Kind::File(file) = &find_assessment(&first, id).kind else { panic!("{id} is not a file") };
    add_file(observed.facts.get_mut("n1").unwrap(), file, Some("0000"));
    plan(cluster, &observed)
}

#[test]
fn plan_for_new_hosts_adds_resources_and_assesses_commands_late() {
    let cluster = TestModel::tiny(STEPS, None);
    let first = plan(&cluster, &observe_empty_hosts(&cluster));
    assert_eq!(first.counts(), [6, 4, 0, 2], "a unit that is not installed yet has a state to change");
    let Change::Late(why) = &find_assessment(&first, "n2/command:guarded").change else { panic!() };
    assert_eq!(why, "known after n2/file:/etc/a");
}

#[test]
fn the_labs_cluster_is_formed_from_fresh_hosts() {
    let cluster = TestModel::lab();
    let first = plan(cluster, &observe_empty_hosts(cluster));
    let counts = first.counts();
    // Nine resources have no change: a new etcd has no departed member to remove, and a server that
    // never started needs no restart and no repair of its roles.
    assert_eq!(counts.iter().sum::<usize>(), cluster.resources.len() - 9, "{counts:?}");
    assert_eq!((counts[2], counts[3]), (0, 20), "{counts:?}");
    assert_eq!(
        first.effects,
        [
            "etcd is bootstrapped: its members start together, followed by one health check",
            "patroni is bootstrapped: its members start in order: the preferred member first, then the others"
        ]
    );
}

#[test]
fn a_converged_plan_is_empty() {
    let cluster = TestModel::tiny(STEPS, None);
    let mut observed = observe_empty_hosts(&cluster);
    let first = plan(&cluster, &observed);
    converge(&first, &mut observed);
    let second = plan(&cluster, &observed);
    assert!(second.is_empty(), "{:?}", second.changes().collect::<Vec<_>>());
    assert_eq!(second.assessments.len(), cluster.resources.len(), "the ledger records them all");
}

#[test]
fn changed_file_causes_the_configured_restart_or_reload() {
    let cluster = TestModel::tiny(STEPS, None);
    for (file, unit, action) in [("a", "a", "restart"), ("b", "b", "reload")] {
        let next = plan_after_edit(&cluster, &format!("n1/file:/etc/{file}"));
        let assessment = find_assessment(&next, &format!("n1/unit:{unit}"));
        let row = &assessment.change.fields()[0];
        assert_eq!(
            (row.name.as_str(), row.from.as_str()),
            (Unit::CONFIGURATION, &*format!("owes a {action}"))
        );
        let script = assessment.kind.manage().apply_script(&assessment.change);
        assert!(script.expose().contains(&format!("hac_act {action} {unit}.service")), "{script:?}");
        assert_eq!(next.changes().filter(|a| a.host == "n2").count(), 0);
    }
    assert_eq!(
        plan_after_edit(&cluster, "n1/file:/etc/b").effects,
        ["units that reload their configuration without a restart: 1"]
    );
}

#[test]
fn listed_file_overrides_the_action_and_its_impact_is_described() {
    let steps = STEPS
        .replace(
            r#"name = "a", state"#,
            r#"name = "a", reload_for = ["/etc/a"], reload_impact = "slow", state"#,
        )
        .replace(
            r#"name = "b", state"#,
            r#"name = "b", restart_for = ["/etc/b"], restart_impact = "cut", state"#,
        );
    let cluster = TestModel::tiny(&steps, None);
    assert_eq!(plan_after_edit(&cluster, "n1/file:/etc/a").effects[0], "a.service reloads on n1: slow");
    assert_eq!(plan_after_edit(&cluster, "n1/file:/etc/b").effects, ["b.service restarts on n1: cut"]);
}

#[test]
fn command_is_late_only_if_its_own_dependency_changes() {
    let cluster = TestModel::tiny(STEPS, None);
    let late = |plan: &Plan| matches!(find_assessment(plan, "n1/command:guarded").change, Change::Late(_));
    assert!(late(&plan_after_edit(&cluster, "n1/file:/etc/a")));
    assert!(!late(&plan_after_edit(&cluster, "n1/file:/etc/b")));
}

#[test]
fn command_that_created_its_path_ignores_unrelated_packages() {
    let steps = "[[step]]\nname = \"tools\"\npackage = [\"curl\"]\n\n\
                 [[step]]\nname = \"init\"\ncommand = { run = \"true\", creates = \"/made\" }\n";
    let cluster = TestModel::tiny(steps, None);
    let mut observed = observe_empty_hosts(&cluster);
    add_file(observed.facts.get_mut("n1").unwrap(), &File::literal("/made", ""), Some("0000"));
    let plan = plan(&cluster, &observed);
    assert_eq!(find_assessment(&plan, "n1/command:init").change, Change::None);
    assert!(matches!(find_assessment(&plan, "n2/command:init").change, Change::Late(_)));
}

#[test]
fn plans_differ_if_one_of_their_changes_differs() {
    let cluster = TestModel::tiny(STEPS, None);
    let [one, same, other] =
        ["a", "a", "b"].map(|file| plan_after_edit(&cluster, &format!("n1/file:/etc/{file}")));
    assert_eq!(one.first_differing_change(&same), None);
    assert!(one.first_differing_change(&other).is_some());
    let mut observed = observe_empty_hosts(&cluster);
    converge(&plan(&cluster, &observe_empty_hosts(&cluster)), &mut observed);
    assert_eq!(other.first_differing_change(&plan(&cluster, &observed)).as_deref(), Some("n1/file:/etc/b"));
}

#[test]
fn unreachable_host_keeps_its_data_and_loses_its_vote() {
    let cluster = TestModel::lab();
    let mut observed = observe_empty_hosts(cluster);
    for facts in observed.facts.values_mut() {
        for fact in facts.services.etcd.values_mut() {
            *fact = Fact::Present(EtcdFact { has_data: true, is_healthy: true, ..EtcdFact::default() });
        }
    }
    observed.refresh(BTreeMap::new(), &BTreeMap::new(), 1);
    let healthy = observed.view.services.etcd.healthy.len();
    observed.refresh(BTreeMap::new(), &[("nas".to_owned(), "gone".to_owned().into())].into(), 2);
    assert_eq!(observed.view.services.etcd.healthy.len(), healthy - 2);
    assert!(observed.view.services.etcd.is_formed);
}

#[test]
fn effects_count_the_votes_of_a_rolling_restart() {
    let cluster = TestModel::lab();
    let mut observed = observe_empty_hosts(cluster);
    super::simulation::set_group_formed(&mut observed.view, cluster, GroupId::ETCD, "node1");
    super::simulation::set_group_formed(&mut observed.view, cluster, GroupId::PATRONI, "node1");
    let effects = plan(cluster, &observed).effects;
    assert_eq!(
        effects,
        [
            "etcd: 10 steps, one at a time with a health check after each; member failures tolerated: 2 before, 1 during",
            "patroni: its members are stopped and will be started together"
        ]
    );
}
