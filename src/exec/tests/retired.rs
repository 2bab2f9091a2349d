//! Tests of taking a host out of service.

use super::test_cluster::TestCluster;
use crate::exec::{ApplyError, Retirement};
use crate::resource::Script;

#[tokio::test]
async fn retiring_host_hands_over_and_stops_its_units() {
    let lab = TestCluster::new("");
    let units = ["member.service".to_owned(), "never.service".to_owned()];
    std::fs::write(lab.path("n1", "units/member.service"), "").unwrap();
    let links = lab.connections();
    assert!(Retirement::begin(&links, "n3", "node remove").await.unwrap().is_none(), "it does not answer");
    let leaving = Retirement::begin(&links, "n1", "node remove").await.unwrap().unwrap();
    leaving.hand_over(&Script::new("touch /hac-test-root/gave")).await.unwrap();
    assert!(lab.path("n1", "root/gave").exists());
    leaving.stop(&units).await.unwrap();
    assert!(!lab.path("n1", "units/member.service").exists());
    let failed = leaving.hand_over(&Script::new("echo nobody takes it >&2; exit 3")).await;
    let Err(ApplyError::NotRetired { host, why }) = &failed else { panic!("{failed:?}") };
    assert_eq!((host.as_str(), why.as_str()), ("n1", "nobody takes it"));
}
