//! Tests that Patroni's Python enables `TCP_NODELAY` on its connections.

use std::process::Command;

use crate::playbooks::Cluster;

/// A Python script that connects to itself over a Unix socket and over TCP, and prints the
/// `TCP_NODELAY` option of the TCP socket.
const DIAL: &str = "from socket import *
for family, address in (AF_UNIX, 'socket'), (AF_INET, ('127.0.0.1', 0)):
    server, client = socket(family), socket(family)
    server.bind(address), server.listen(), client.connect(server.getsockname())
print(client.getsockopt(IPPROTO_TCP, TCP_NODELAY))";

#[test]
fn the_unit_leads_python_to_a_file_that_ends_the_delay() {
    let (cluster, folder) = (Cluster::lab(), tempfile::tempdir().unwrap());
    let unit = cluster.text("node1/file:/etc/systemd/system/patroni.service.d/hacluster.conf");
    let path = unit.lines().find_map(|line| line.strip_prefix("Environment=PYTHONPATH=")).unwrap();
    let text = cluster.text(&format!("node1/file:{path}/usercustomize.py"));
    std::fs::write(folder.path().join("usercustomize.py"), text).unwrap();
    let mut python = Command::new("/usr/bin/python3");
    let said =
        python.args(["-c", DIAL]).env("PYTHONPATH", folder.path()).current_dir(&folder).output().unwrap();
    assert_eq!(said.stdout, b"1\n", "{said:?}");
}
