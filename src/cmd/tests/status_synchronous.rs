//! Tests of `status` with synchronous replication.

use serde_json::{Value, json};

use super::status::{observed, three_node_workspace};
use crate::component::patroni::synchronous::is_selection_pending;
use crate::facts::Fact;
use crate::health::build_status;
use crate::plan::ObservedState;

/// Returns a cluster whose members have the given `roles`.
fn cluster_with_roles(config: &Value, roles: &[&str]) -> ObservedState {
    observed(|all, _| {
        for facts in all.values_mut() {
            let Some(Fact::Present(patroni)) = &mut facts.services.patroni else { continue };
            patroni.config = Some(config.clone());
            let members = patroni.cluster.as_mut().unwrap()["members"].as_array_mut().unwrap();
            members.truncate(roles.len());
            for (member, role) in members.iter_mut().zip(roles) {
                member["role"] = json!(role);
            }
        }
    })
}

/// Returns the problem that `status` reports about synchronous standbys.
fn synchronous_problem(config: &Value, roles: &[&str]) -> Option<String> {
    build_status(&three_node_workspace(), &cluster_with_roles(config, roles))
        .problems
        .into_iter()
        .find(|trouble| trouble.contains("synchronous"))
}

#[test]
fn a_cluster_without_a_synchronous_standby_is_not_healthy() {
    let config = json!({ "synchronous_mode": true });
    assert_eq!(synchronous_problem(&config, &["leader", "sync_standby"]), None);
    assert!(
        synchronous_problem(&config, &["leader", "replica"])
            .unwrap()
            .contains("commits exist only on the primary")
    );
    assert!(synchronous_problem(&config, &["leader"]).unwrap().contains("commits exist only on the primary"));
    assert!(
        synchronous_problem(&config, &["replica", "replica"])
            .unwrap()
            .ends_with("bring that node back online")
    );
    assert_eq!(synchronous_problem(&json!({ "synchronous_mode": false }), &["leader"]), None);
}

#[test]
fn strict_mode_without_a_standby_reports_blocked_commits() {
    let config = json!({ "synchronous_mode": "on", "synchronous_mode_strict": true });
    assert!(synchronous_problem(&config, &["leader"]).unwrap().contains("strict mode blocks commits"));
}

#[test]
fn quorum_standbys_count_toward_the_required_number() {
    let config = json!({ "synchronous_mode": "quorum", "synchronous_node_count": 2 });
    assert_eq!(synchronous_problem(&config, &["leader", "quorum_standby", "quorum_standby"]), None);
    let shortage = synchronous_problem(&config, &["leader", "quorum_standby", "replica"]).unwrap();
    assert!(shortage.ends_with("commits wait for 1 instead of 2"), "{shortage}");
}

#[test]
fn a_selection_is_pending_only_while_a_replica_could_become_synchronous() {
    let view = |config: &Value, roles: [&str; 3]| cluster_with_roles(config, &roles).view.services.patroni;
    let (none, one) = (["leader", "replica", "replica"], ["leader", "quorum_standby", "replica"]);
    let quorum = |count: u64| json!({ "synchronous_mode": "quorum", "synchronous_node_count": count });
    assert!(is_selection_pending(&view(&quorum(1), none)));
    assert!(!is_selection_pending(&view(&quorum(1), one)));
    assert!(is_selection_pending(&view(&quorum(2), one)));
    assert!(!is_selection_pending(&view(&json!({ "synchronous_mode": false }), none)));

    let mut ineligible = view(&quorum(1), none);
    ineligible.statuses.get_mut("n2").unwrap()["tags"] = json!({ "nosync": true });
    assert!(is_selection_pending(&ineligible));
    ineligible.statuses.get_mut("n3").unwrap()["state"] = json!("stopped");
    assert!(!is_selection_pending(&ineligible));
}
