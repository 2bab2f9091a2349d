//! Tests of the short plan format against fake hosts.

use super::plan::plan;
use super::{TestProject, converged_sections, disconnecting_host, fake_host_with, fake_probers};
use crate::report::ui::OutputStyle;

#[tokio::test]
async fn short_plan_groups_hosts_with_the_same_changes() {
    let project = TestProject::new().with_secrets();
    let workspace = project.workspace();
    let bare = [("packages", ""), ("paths", "regular file|0600|root|root|/etc/route")];
    project.edit("gateway = \"10.0.0.1\"", "gateway = \"10.0.0.2\"");
    let hosts = ["n1", "n2"].map(|name| (name, fake_host_with(&converged_sections(&workspace, name), &[])));
    let (_, alike) = plan(&project, &fake_probers(&hosts)).await;
    insta::assert_snapshot!(alike.short_text(OutputStyle::default()), @"

    COMPONENT  NODES   SERVICES         CHANGES
    base       n1, n2  router restarts  ~ file:/etc/route

    Plan: 0 to add, 4 to change, 0 to remove. (0.4 s, 2 nodes)
    ");
    let hosts = [
        ("n1", fake_host_with(&converged_sections(&workspace, "n1"), &bare)),
        ("n2", fake_host_with(&converged_sections(&workspace, "n2"), &[])),
    ];
    let (_, other) = plan(&project, &fake_probers(&hosts)).await;
    insta::assert_snapshot!(other.short_text(OutputStyle::default()), @"

    Impact on the cluster:
      it is unknown whether apt removes packages on n1, because apt's simulation did not finish.

    COMPONENT  NODES  SERVICES         CHANGES
    base       n2     router restarts  ~ file:/etc/route
    base       n1     router restarts  1 to add, 2 to change, 1 known after apply

    Plan: 1 to add, 4 to change, 0 to remove. 1 known after apply. (0.4 s, 2 nodes)
    ");
    let (_, with_unreachable) =
        plan(&project, &fake_probers(&[hosts[0].clone(), ("n2", disconnecting_host())])).await;
    insta::assert_snapshot!(with_unreachable.short_text(OutputStyle::default()), @"

    Impact on the cluster:
      it is unknown whether apt removes packages on n1, because apt's simulation did not finish.

    COMPONENT  NODES  SERVICES         CHANGES
    base       n1     router restarts  1 to add, 2 to change, 1 known after apply

    ! n2 is unreachable

    Plan: 1 to add, 2 to change, 0 to remove. 1 known after apply. (0.4 s, 1 node)
    ");
}
