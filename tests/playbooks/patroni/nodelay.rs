//! Tests that Patroni's Python enables `TCP_NODELAY` on its connections.

use std::process::Command;

use crate::playbooks::Cluster;

/// A Python script that connects to itself over a Unix socket and over TCP, and prints the
/// `TCP_NODELAY` option of the TCP socket.
const CONNECT_SCRIPT: &str = "from socket import *
for family, address in (AF_UNIX, 'socket'), (AF_INET, ('127.0.0.1', 0)):
    server, client = socket(family), socket(family)
    server.bind(address), server.listen(), client.connect(server.getsockname())
print(client.getsockopt(IPPROTO_TCP, TCP_NODELAY))";

#[test]
fn the_unit_loads_a_python_module_that_enables_tcp_nodelay() {
    let (cluster, dir) = (Cluster::lab(), tempfile::tempdir().unwrap());
    let unit = cluster.file_text("node1/file:/etc/systemd/system/patroni.service.d/hacluster.conf");
    let path = unit.lines().find_map(|line| line.strip_prefix("Environment=PYTHONPATH=")).unwrap();
    let text = cluster.file_text(&format!("node1/file:{path}/usercustomize.py"));
    std::fs::write(dir.path().join("usercustomize.py"), text).unwrap();
    let mut python = Command::new("/usr/bin/python3");
    let output =
        python.args(["-c", CONNECT_SCRIPT]).env("PYTHONPATH", dir.path()).current_dir(&dir).output().unwrap();
    assert_eq!(output.stdout, b"1\n", "{output:?}");
}
