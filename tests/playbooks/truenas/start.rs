//! Tests of the start script of the NAS node.

use std::fs;
use std::process::Command;

use super::with_truenas;

/// Attaches the LAN as `$1` and the internal network as `$2`, as Docker does, and names the interfaces.
const NAME_INTERFACES: &str = r#"set -e; . "$0"
ip link add "$1" up type veth peer name "$2"; ip link set "$2" up
ip address add 192.168.15.51/24 dev "$1"; ip address add 172.16.1.2/24 dev "$2"
ip route add default via 192.168.15.1
name_interfaces 192.168.15.51 eth0; ip route | sed 's/ proto.*//; s/ linkdown//; s/ *$//'"#;

#[test]
fn the_lan_interface_has_the_same_name_in_either_order() {
    let functions = concat!(env!("CARGO_MANIFEST_DIR"), "/templates/truenas/interfaces.sh");
    for order in [["eth0", "eth1"], ["eth1", "eth0"]] {
        let mut command = Command::new("unshare");
        let output =
            command.args(["-rn", "sh", "-c", NAME_INTERFACES, functions]).args(order).output().unwrap();
        let routes = "default via 192.168.15.1 dev eth0\n172.16.1.0/24 dev eth1\n192.168.15.0/24 dev eth0\n";
        assert_eq!(String::from_utf8_lossy(&output.stdout), routes, "{output:?}");
    }
}

#[test]
fn the_start_script_passes_shellcheck_and_calls_its_functions() {
    let script = with_truenas().file_text("truenas/file:/mnt/tank/hacluster/start");
    for call in ["\nname_interfaces 192.168.15.51 ", "\nmove_to_datasets\n", "\nmount_datasets\n"] {
        assert!(script.contains(call), "{call}");
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, script).unwrap();
    let output = Command::new("shellcheck").args(["-S", "warning"]).arg(file.path()).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
}
