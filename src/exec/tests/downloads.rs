//! Tests that the bundle supplies files that a host cannot download.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use super::test_cluster::TestCluster;
use crate::exec::event::Event;

/// The fields of a download step whose URL has no server. The hash matches 1 MiB of the letter `n`.
const FILE: &str = "url = \"http://127.0.0.1:9/tool\", sha256 = \"2eafc5e2cc78bdce969ff131bde15e93be3724d281e41722c0f9af10c80f1933\", size = 1048576";

#[tokio::test]
async fn offline_host_receives_downloads_from_the_bundle() {
    let files = ["x86_64", "aarch64"].map(|arch| format!("{{ arch = \"{arch}\", {FILE} }}")).join(", ");
    let step = format!("download = {{ path = \"ROOT/tool\", OWN, files = [{files}] }}");
    let lab = TestCluster::new(&format!("[[step]]\nname = \"tool\"\n{step}\n"));
    let summary = lab.run().await.unwrap();
    assert_eq!((summary.changed, summary.failed.len()), (0, 2), "{summary:?}");
    assert!(summary.failed[0].1.contains("use `hacluster bundle`"), "{:?}", summary.failed);
    let bundle = lab.path("bundle", "2eafc5e2cc78bdce969ff131bde15e93be3724d281e41722c0f9af10c80f1933");
    fs::create_dir(bundle.parent().unwrap()).unwrap();
    fs::write(bundle, "n".repeat(1 << 20)).unwrap();
    let summary = lab.run().await.unwrap();
    assert_eq!((summary.changed, summary.failed.len()), (2, 0), "{summary:?}");
    for host in ["n1", "n2"] {
        assert_eq!(lab.read(host, "root/tool").map(|text| text.len()), Some(1 << 20));
        let mode = fs::metadata(lab.path(host, "root/tool")).unwrap().permissions().mode();
        assert_eq!(mode & 0o7777, 0o755);
        assert_eq!(fs::read_dir(lab.path(host, "state/downloads")).unwrap().count(), 0);
    }
    assert!(lab.plan().await.is_empty());
    let events = lab.recorder.0.lock().unwrap();
    let is_complete =
        |event: &Event| matches!(event, Event::Progress { what, .. } if what.ends_with("1 of 1 MiB"));
    assert!(events.iter().any(is_complete), "{events:?}");
}
