//! Tests that the Vagrantfile defines the machines of an inventory.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use hacluster::inventory;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Evaluates the Vagrantfile for an operator with the public key `key`, and returns one setting per
/// line. KVM is turned off, so that the result is the same on every machine.
fn vagrant_settings(inventory: &Path, key: &str) -> String {
    let home = tempfile::tempdir().unwrap();
    fs::create_dir(home.path().join(".ssh")).unwrap();
    fs::write(home.path().join(".ssh/id_ed25519.pub"), key).unwrap();
    let mut ruby = Command::new("ruby");
    ruby.arg(root().join("tests/vagrant/record.rb")).arg(root().join("vagrant/Vagrantfile"));
    let binaries = Path::new(env!("CARGO_BIN_EXE_hacluster")).parent().unwrap();
    ruby.env("PATH", format!("{}:{}", binaries.display(), std::env::var("PATH").unwrap()));
    ruby.env_remove("VAGRANT_BOX").env("VAGRANT_KVM", "0");
    let output = ruby.env("HOME", home.path()).env("HACLUSTER_FILE", inventory).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Returns the inventories that users may start machines for. The lab's inventories are excluded
/// because they use the lab's own SSH key, and so are those whose nodes Proxmox creates.
fn inventories() -> Vec<PathBuf> {
    let all = fs::read_dir(root().join("inventories")).unwrap().map(|entry| entry.unwrap().path());
    let is_for_users = |path: &PathBuf| !path.file_name().unwrap().to_string_lossy().starts_with("lab");
    let uses_proxmox =
        |path: &PathBuf| fs::read_to_string(path).is_ok_and(|text| text.contains("[[proxmox]]"));
    let all = all.filter(|path| !uses_proxmox(path));
    all.filter(is_for_users).chain([root().join("vagrant/cluster.toml")]).collect()
}

#[test]
fn vagrant_starts_the_machines_of_an_inventory() {
    for path in inventories() {
        let text = fs::read(&path).unwrap();
        let inventory = inventory::parse(&path.to_string_lossy(), &text).unwrap();
        let hosts: BTreeSet<String> = inventory
            .hosts()
            .iter()
            .filter(|host| !host.is_truenas())
            .map(|host| format!("{} vm network private_network ip {}", host.name, host.address))
            .collect();
        let output = vagrant_settings(&path, "ssh-ed25519 AAAA operator");
        let found: BTreeSet<String> = output
            .lines()
            .filter_map(|line| line.strip_suffix(" libvirt__dhcp_enabled false"))
            .map(str::to_owned)
            .collect();
        assert!(!hosts.is_empty());
        assert_eq!(found, hosts, "{}", path.display());
        assert!(output.contains(r"echo ssh-ed25519\ AAAA\ operator >/root/.ssh/authorized_keys"), "{output}");
    }
}

#[test]
fn the_default_box_is_the_local_file_that_the_box_script_builds() {
    let output = vagrant_settings(&root().join("vagrant/cluster.toml"), "ssh-ed25519 AAAA operator");
    let url = output.lines().find_map(|line| line.strip_prefix("node1 vm box_url= file://"));
    assert!(url.is_some_and(|path| path.ends_with("/vagrant/hacluster.box")), "{output}");
    assert!(output.lines().any(|line| line == "node1 vm box= hacluster"), "{output}");
}

#[test]
fn kvm_can_be_turned_off() {
    let output = vagrant_settings(&root().join("vagrant/cluster.toml"), "ssh-ed25519 AAAA operator");
    assert!(output.lines().any(|line| line.ends_with("driver= qemu")), "{output}");
}

#[test]
fn the_layout_of_the_inventory_does_not_matter() {
    let directory = tempfile::tempdir().unwrap();
    let (path, text) = (
        directory.path().join("cluster.toml"),
        "backup.enabled = false\nnode = [{ address = '10.1.0.5', name = 'a' }]\n\
        cluster = { name = 'one', ha = false }\nnetwork.subnet = '10.1.0.0/24'\n[postgres]\n",
    );
    fs::write(&path, text).unwrap();
    let output = vagrant_settings(&path, "ssh-ed25519 AAAA operator");
    assert!(output.contains("--network=hacluster-10.1.0.0-24 --ip=10.1.0.5"), "{output}");
}
