//! Tests of the script that checks whether a resolver returns the right address for the cluster's
//! names.

use std::net::UdpSocket;
use std::process::{Command, Stdio};
use std::{io::Write as _, thread};

use super::Cluster;

/// Starts a minimal DNS server (RFC 1035) that answers every query with `address`, and returns its
/// port.
fn resolver(address: [u8; 4]) -> u16 {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let port = socket.local_addr().unwrap().port();
    thread::spawn(move || {
        let mut question = [0; 512];
        while let Ok((length, from)) = socket.recv_from(&mut question) {
            let record = [0xC0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4];
            let answer = [&question[..length], &record, &address].concat();
            socket.send_to(&answer, from).unwrap();
        }
    });
    port
}

fn said(port: u16) -> String {
    let script = Cluster::lab().text("node1/file:/usr/local/sbin/dns-names");
    let mut perl = Command::new("perl");
    perl.env("DNS_ADDRESS", "127.0.0.1").env("DNS_PORT", port.to_string());
    let mut perl = perl.stdin(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    perl.stdin.take().unwrap().write_all(script.as_bytes()).unwrap();
    let ended = perl.wait_with_output().unwrap();
    assert_eq!(ended.status.success(), ended.stderr.is_empty());
    String::from_utf8(ended.stderr).unwrap()
}

#[test]
fn a_resolver_is_well_that_knows_the_names() {
    assert_eq!(said(resolver([192, 168, 15, 100])), "");
    assert_eq!(said(resolver([203, 0, 113, 7])), "app.ailakshya.in does not lead to 192.168.15.100\n");
    let free = UdpSocket::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    assert_eq!(said(free), "nobody answers: Connection refused\n");
}
