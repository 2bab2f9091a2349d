//! Tests that a change that makes a unit unhealthy is rolled back on that host and on every host
//! where it was still pending.

use super::applies::ids;
use super::test_cluster::TestCluster;

/// A settings file, and a unit whose health check fails if the file contains `bad`.
const STEPS: &str = r#"
[[step]]
name   = "settings"
notify = ["service"]
file   = { path = "ROOT/settings", content = "good\n", OWN }

[[step]]
name   = "service"
serial = true
unit   = { name = "app", state = "started", on_change = "restart", health_timeout = 1, healthy = "! grep -q bad ROOT/settings" }
"#;

#[tokio::test]
async fn change_that_breaks_a_unit_is_rolled_back_on_all_hosts() {
    let mut lab = TestCluster::new(STEPS);
    assert_eq!(lab.run().await.unwrap().failed, []);
    lab.set_steps(&STEPS.replace("good", "bad"), false).await;
    let summary = lab.run().await.unwrap();
    let failed = ids(&summary.failed);
    let expected = ["n1/file:/hac-test-root/settings", "n1/unit:app", "n2/file:/hac-test-root/settings"];
    assert_eq!(failed.len(), expected.len(), "{summary:?}");
    assert!(expected.iter().all(|id| failed.contains(id)), "{summary:?}");
    assert_eq!((summary.changed, summary.unconverged.len()), (0, 0), "{summary:?}");
    for host in ["n1", "n2"] {
        assert_eq!(lab.read(host, "root/settings").as_deref(), Some("good\n"), "{host}");
    }
}
