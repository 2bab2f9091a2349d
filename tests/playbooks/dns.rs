//! Tests of the resolvers' records, and of the script that checks whether a resolver returns the
//! right address for the cluster's names.

use std::io::Write as _;
use std::net::UdpSocket;
use std::process::{Command, Stdio};
use std::thread;

use super::{Cluster, lab_with};

/// Starts a minimal DNS server (RFC 1035) that answers every query with `address`, and returns its
/// port.
fn start_resolver(address: [u8; 4]) -> u16 {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let port = socket.local_addr().unwrap().port();
    thread::spawn(move || {
        let mut query = [0; 512];
        while let Ok((length, from)) = socket.recv_from(&mut query) {
            let record = [0xC0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4];
            let answer = [&query[..length], &record, &address].concat();
            socket.send_to(&answer, from).unwrap();
        }
    });
    port
}

fn check_stderr(port: u16) -> String {
    let script = Cluster::lab().file_text("node1/file:/usr/local/sbin/dns-names");
    let mut perl = Command::new("perl");
    perl.env("DNS_ADDRESS", "127.0.0.1").env("DNS_PORT", port.to_string());
    let mut perl = perl.stdin(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    perl.stdin.take().unwrap().write_all(script.as_bytes()).unwrap();
    let output = perl.wait_with_output().unwrap();
    assert_eq!(output.status.success(), output.stderr.is_empty());
    String::from_utf8(output.stderr).unwrap()
}

#[test]
fn a_resolver_is_healthy_only_if_it_returns_the_right_address() {
    assert_eq!(check_stderr(start_resolver([192, 168, 15, 100])), "");
    assert_eq!(
        check_stderr(start_resolver([203, 0, 113, 7])),
        "app.example.org does not lead to 192.168.15.100\n"
    );
    let free = UdpSocket::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    assert_eq!(check_stderr(free), "nobody answers: Connection refused\n");
}

#[test]
fn a_name_captures_no_subdomain_and_an_apex_no_other_record_type() {
    let config = |resolver: &str, path: &str| {
        let table = format!(
            "resolver = \"{resolver}\"\npassthrough = [\"lists.example.org\"]\n\
             names = [\"app.example.org\", \"example.org\", \"example.co.uk\", \"nas.lan\", \"lists.example.org\"]"
        );
        let cluster = lab_with("resolver = \"dnsmasq\"\nnames    = [\"app.example.org\"]", &table);
        cluster.file_text(&format!("node1/file:/etc/{path}/hacluster.conf"))
    };
    let (dnsmasq, unbound) = (config("dnsmasq", "dnsmasq.d"), config("unbound", "unbound/unbound.conf.d"));
    for (name, is_apex) in [
        ("app.example.org", false),
        ("nas.lan", false),
        ("example.org", true),
        ("example.co.uk", true),
        ("lists.example.org", true),
    ] {
        assert!(dnsmasq.contains(&format!("\nhost-record={name},192.168.15.100\n")), "{dnsmasq}");
        assert_eq!(
            dnsmasq.contains(&format!("\nlocal=/{name}/\nserver=/*.{name}/#\n")),
            !is_apex,
            "{dnsmasq}"
        );
        let zone_type = if is_apex { "typetransparent" } else { "transparent" };
        assert!(unbound.contains(&format!("local-zone: \"{name}.\" {zone_type}\n")), "{unbound}");
    }
}
