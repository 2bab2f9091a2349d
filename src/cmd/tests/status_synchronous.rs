//! Owns the tests of `status` where only a synchronous standby may take over.

use serde_json::json;

use super::status::{observed, world};
use crate::cmd::status::status;
use crate::facts::Fact;

/// What is said of it, where n1 and n2 have these roles.
fn trouble(roles: [&str; 2]) -> Option<String> {
    let found = observed(|all, _| {
        for facts in all.values_mut() {
            let Some(Fact::Present(patroni)) = &mut facts.services.patroni else { continue };
            patroni.config = Some(json!({ "ttl": 20, "synchronous_mode": true }));
            for (row, role) in roles.iter().enumerate() {
                patroni.cluster.as_mut().unwrap()["members"][row]["role"] = json!(role);
            }
        }
    });
    status(&world(), &found).troubles.into_iter().find(|trouble| trouble.contains("synchronous"))
}

/// It passed for healthy, and the leader's death then left the cluster without one.
#[test]
fn a_cluster_without_a_synchronous_standby_is_not_healthy() {
    assert_eq!(trouble(["leader", "sync_standby"]), None);
    assert!(trouble(["leader", "replica"]).unwrap().ends_with("nobody would take over from the leader"));
    assert!(trouble(["replica", "replica"]).unwrap().ends_with("bring it back"));
}
