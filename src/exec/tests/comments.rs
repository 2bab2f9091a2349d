//! Tests that a change to only the comments of a file does not restart its unit, then or later.

use std::fs;
use std::time::Duration;

use super::test_cluster::TestCluster;

const STEPS: &str = r#"
[[step]]
name   = "settings"
notify = ["service"]
file   = { path = "ROOT/app.conf", template = "settings.json", OWN }

[[step]]
name = "service"
unit = { name = "app", state = "started", on_change = "restart", min_healthy = 0, config_files = ["ROOT"] }
"#;

/// Applies a template, and returns whether the unit was started or restarted.
async fn restarts_for(lab: &mut TestCluster, template: &str) -> bool {
    fs::write(lab.path("templates", "settings.json"), template).unwrap();
    lab.set_steps(STEPS, false).await;
    let is_planned = lab.plan().await.changes().any(|change| change.id == "n1/unit:app");
    let summary = lab.run().await.unwrap();
    assert!(summary.failed.is_empty() && summary.unconverged.is_empty(), "{summary:?}");
    assert_eq!(summary.changed, if is_planned { 4 } else { 2 }, "{summary:?}");
    assert_eq!(lab.plan().await.changes().count(), 0);
    is_planned
}

#[tokio::test]
async fn only_settings_and_rendered_comments_restart_a_unit() {
    let mut lab = TestCluster::new(STEPS);
    assert!(restarts_for(&mut lab, "# one\nport 1\n").await);
    assert!(!restarts_for(&mut lab, "# two\nport 1\n# three\n").await);
    assert_eq!(lab.read("n1", "root/app.conf").unwrap(), "# two\nport 1\n# three\n");
    assert!(restarts_for(&mut lab, "# two\nport 2\n").await);
    assert!(restarts_for(&mut lab, "# {{ host.address }}\nport 2\n").await);
}

#[tokio::test]
async fn new_comments_keep_the_change_time_but_do_not_hide_a_later_edit() {
    let mut lab = TestCluster::new(STEPS);
    let change_time = async |lab: &TestCluster| {
        let observed = lab.observe().await;
        observed.facts["n1"].change_times.values().next().unwrap().present().unwrap().0
    };
    restarts_for(&mut lab, "# one\nport 1\n").await;
    let before = change_time(&lab).await;
    // The probe reports whole seconds.
    tokio::time::sleep(Duration::from_millis(1100)).await;
    for template in ["# two\nport 1\n", "# three\nport 1\n"] {
        restarts_for(&mut lab, template).await;
        assert_eq!(change_time(&lab).await, before);
    }
    fs::write(lab.path("n1", "root/app.conf"), "# three\nport 1\n").unwrap();
    assert!(change_time(&lab).await > before);
}
