//! Tests of the keepalived configuration for the database and Kubernetes API VIPs.

use hacluster::facts::Facts;
use hacluster::inventory::parse;

use super::{Cluster, NOW, example_inventory, lab_with};

#[test]
#[expect(clippy::too_many_lines, reason = "one file, shown whole")]
fn keepalived_finds_the_interface_that_carries_the_address() {
    let cluster = Cluster::lab();
    insta::assert_snapshot!(cluster.file_text("node1/file:/etc/keepalived/keepalived.conf"), @r#"
    # Managed by hacluster. No node holds the database VIP while there is no primary.
    global_defs {
        router_id node1
        # Every preset uses VRRP version 3, so that nodes never mix versions during a change of preset.
        vrrp_version 3
        enable_script_security
        script_user keepalived_script
        vrrp_garp_master_refresh 30
        vrrp_garp_master_delay 1
        vrrp_check_unicast_src
    }

    vrrp_script pg_primary {
        script "/usr/local/libexec/hacluster/pg-primary soon"
        interval 1
        timeout 5
        rise 1
        fall 1
        # No weight is set, so a node whose check fails enters FAULT and never holds the VIP.
        init_fail
    }

    # A VIP that is added while a network manager has removed the node's address becomes the primary address,
    # and thus the source of the node's traffic. This check releases the VIP until the node's address is first again.
    vrrp_script database_address {
        script "/bin/sh -c 'ip address show primary to 192.168.15.101 | read -r line && exit 0; ip address show primary to 192.168.15.200/32 | grep inet | grep -qv /32 && exit 1; ip address show to 192.168.15.101 | grep -q .'"
        interval 3
        timeout 10
        rise 1
        fall 1
    }

    # The priority rises with the timeline, so a former primary that resumes cannot take the VIP from its successor.
    track_file timeline {
        file /run/hacluster-checker/priority
    }

    vrrp_instance database {
        state BACKUP
        interface host0
        virtual_router_id 200
        priority 100
        # Claim the VIP quickly: all other nodes are in FAULT, so they send no advertisements.
        advert_int 0.1
        down_timer_adverts 1
        # A node that yields sends a last advertisement, which makes the holder repeat its gratuitous ARP.
        higher_prio_send_advert true
        track_file {
            timeline weight 1
        }
        nopreempt
        unicast_src_ip 192.168.15.101
        unicast_peer {
            192.168.15.102
            192.168.15.103
            192.168.15.50
        }
        promote_secondaries
        virtual_ipaddress {
            192.168.15.200/24 dev host0
        }
        track_script {
            pg_primary
            database_address
        }
    }
    "#);
}

#[test]
fn a_vip_is_released_if_it_displaces_the_nodes_address() {
    let text = Cluster::lab().file_text("node1/file:/etc/keepalived/keepalived.conf");
    let check = text.split('"').find(|part| part.starts_with("/bin/sh")).unwrap();
    let setup =
        "ip link add eth0 type veth; for last in $0; do ip address add 192.168.15.$last dev eth0; done";
    for (addresses, may_hold_vip) in [
        ("101/24", true),
        ("101/24 200/24", true),
        ("7/24 101/24 200/24", true),
        ("101/32 200/24", true),
        ("7/24 101/24 200/32", true),
        ("200/24 101/24", false),
        ("200/24", false),
        ("", false),
    ] {
        let arguments = ["-rn", "sh", "-ec", &format!("{setup}; {check}"), addresses];
        let status = std::process::Command::new("unshare").args(arguments).status().unwrap();
        assert_eq!(status.success(), may_hold_vip, "{addresses}");
    }
}

#[test]
fn no_host_is_a_peer_of_itself() {
    let cluster = Cluster::lab();
    let nas = cluster.file_text("nas/file:/etc/keepalived/keepalived.conf");
    assert!(
        nas.contains("unicast_src_ip 192.168.15.50\n") && !nas.contains("        192.168.15.50\n"),
        "{nas}"
    );
}

/// `keepalived -t` refuses an empty list of peers.
#[test]
fn a_single_host_has_no_unicast_peers() {
    let agent = |text: String, node| {
        let name = format!("name    = \"{node}\"\n");
        text.replace(&name, &format!("{name}roles   = [\"k3s_agent\"]\n"))
    };
    let text =
        ["node2", "node3"].into_iter().fold(example_inventory("lab-k3s.toml").source().text.clone(), agent);
    let parsed = parse("kube.toml", text.as_bytes()).unwrap_or_else(|problems| panic!("{problems}"));
    let cluster = Cluster::from_inventory(parsed);
    let file = cluster.file_text("node1/file:/etc/keepalived/keepalived.conf");
    assert!(file.contains("192.168.15.99/24") && !file.contains("unicast_peer"), "{file}");
}

#[test]
fn a_host_without_its_own_address_gets_no_keepalived_settings() {
    let cluster = Cluster::lab();
    let id = "node1/file:/etc/keepalived/keepalived.conf";
    let resource = cluster.resources.iter().find(|r| r.id == id).unwrap();
    let error =
        resource.resolve(&cluster.renderer, Some(&cluster.secrets), &Facts::default(), NOW).unwrap_err();
    assert!(error.to_string().contains("card_with_its_address"), "{error}");
}

#[test]
fn the_kubernetes_api_has_its_own_vip() {
    let cluster = Cluster::from_inventory(super::example_inventory("lab-k3s.toml"));
    let text = cluster.file_text("node2/file:/etc/keepalived/keepalived.conf");
    let script = text.find("vrrp_script").unwrap();
    insta::assert_snapshot!(&text[script..]);
}

#[test]
fn the_timeouts_grow_with_the_check_interval() {
    let cluster = lab_with("[vip]\n", "[vip]\ncheck_interval = 2\n");
    let settings = cluster.file_text("node1/file:/etc/keepalived/keepalived.conf");
    assert!(settings.contains("soon\"\n    interval 2\n    timeout 10\n"), "{settings}");
    let script = cluster.file_text("node1/file:/usr/local/libexec/hacluster/pg-primary");
    for text in ["\npatience=4\n", " patience=8\n"] {
        assert!(script.contains(text), "{text}: {script}");
    }
    assert!(cluster.file_text("node1/file:/etc/hacluster/checker.json").contains("\"interval\": 2,"));
}

#[test]
fn checker_passes_its_tests() {
    let script = Cluster::lab().file_text("node1/file:/usr/local/libexec/hacluster/pg-primary");
    let output = std::process::Command::new("unshare")
        .args(["-rn", "python3", "-B", "tests/playbooks/checker.py"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .envs([("PYTHONPATH", "node"), ("PRIMARY_CHECK", &script)])
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
