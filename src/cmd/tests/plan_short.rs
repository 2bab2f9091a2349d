//! Tests of the short plan format against fake hosts.

use super::plan::plan;
use super::{Folder, but, converged, lost, reached};
use crate::report::ui::Paint;

#[tokio::test]
async fn a_short_plan_has_a_line_for_hosts_that_get_the_same() {
    let folder = Folder::new().with_secrets();
    let world = folder.world();
    let bare = [("packages", ""), ("paths", "regular file|0600|root|root|/etc/route")];
    folder.edit("gateway = \"10.0.0.1\"", "gateway = \"10.0.0.2\"");
    let hosts = ["n1", "n2"].map(|name| (name, but(&converged(&world, name), &[])));
    let (_, alike) = plan(&folder, &reached(&hosts)).await;
    insta::assert_snapshot!(alike.short(Paint::default()), @"
    COMPONENT  HOSTS   SERVICES         CHANGES
    base       n1, n2  router restarts  ~ file:/etc/route

    Plan: 0 to add, 4 to change, 0 to remove. (0.4 s, 2 hosts)
    ");
    let hosts = [("n1", but(&converged(&world, "n1"), &bare)), ("n2", but(&converged(&world, "n2"), &[]))];
    let (_, other) = plan(&folder, &reached(&hosts)).await;
    insta::assert_snapshot!(other.short(Paint::default()), @"
    COMPONENT  HOSTS  SERVICES         CHANGES
    base       n2     router restarts  ~ file:/etc/route
    base       n1     router restarts  1 to add, 2 to change, 1 known only later

    Plan: 1 to add, 4 to change, 0 to remove. 1 known only later. (0.4 s, 2 hosts)
    ");
    let (_, away) = plan(&folder, &reached(&[hosts[0].clone(), ("n2", lost())])).await;
    insta::assert_snapshot!(away.short(Paint::default()), @"
    COMPONENT  HOSTS  SERVICES         CHANGES
    base       n1     router restarts  1 to add, 2 to change, 1 known only later

    ! n2 does not answer

    Plan: 1 to add, 2 to change, 0 to remove. 1 known only later. (0.4 s, 1 host)
    ");
}
