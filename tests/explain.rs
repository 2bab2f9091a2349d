//! Tests of `hacluster explain`. No test here contacts a host.

use super::cli::{TestProject, VALID_INVENTORY, inventory_with};

#[test]
fn explain_faults_reports_the_tolerated_host_losses() {
    let run_output = TestProject::new(VALID_INVENTORY).run(&["explain", "faults"]);
    assert_eq!(run_output.code, 0);
    insta::assert_snapshot!(run_output.out, @"
    cold: impact of node failures

    PostgreSQL: quorum is 2 of 3 (votes per host: 1,1,1); 1 can be lost.
    HOSTS LOST   VOTES LEFT  IMPACT
    any 1 node   2 of 3      tolerated: writes continue
    any 2 nodes  1 of 3      no writes and no VIP; reads only at a replica's own address
    Losing the primary's power or network stops writes for about 5 s, and at most 11 s (fast failover).
    A primary that hangs is replaced within 16 s.
    If its lock has to expire, the fault stops writes for 25 to 35 s, or up to 41 s if the etcd leader
    fails with it (Patroni ttl 30, loop_wait 5). Losing one standby does not delay commits.
    Without any standby, strict mode blocks commits.

    SERVICE      RUNS ON              IF ONE HOST IS LOST
    recorder     node1, node2, node3  the other instances keep serving
    timescaledb  node1                unavailable until the node returns

    Quorum is always a simple majority of the votes. Successive failures add up,
    because a failed member still counts as a voter until it is removed.
    ");
    let both = TestProject::new(&format!("{VALID_INVENTORY}\n[k3s]\n")).run(&["explain", "faults"]);
    let kubernetes = "Kubernetes: quorum is 2 of 3 (votes per host: 1,1,1); 1 can be lost.\n";
    assert!(
        both.out.contains(kubernetes) && both.out.starts_with("cold: impact of node failures"),
        "{}",
        both.out
    );
    let text = VALID_INVENTORY.replace("[vip]\n", "[vip]\nkubernetes = \"192.168.15.99\"\n") + "\n[k3s]\n";
    let moves = "The API VIP 192.168.15.99 moves to another server within 4 s.\n";
    let vip = TestProject::new(&text).run(&["explain", "faults"]);
    assert!(vip.out.contains(moves) && !both.out.contains("The API VIP"), "{}", vip.out);
}

const NAS: &str = "\n[truenas]\nname = \"nas\"\naddress = \"192.168.15.50\"\n";

/// Returns the outcome that `explain faults --without HOSTS` reports for one component.
fn outcome_without(project: &TestProject, hosts: &str, component: &str) -> String {
    let run_output = project.run(&["--json", "explain", "faults", "--without", hosts]);
    let mut rows =
        run_output.out.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
    let row = rows.find(|row| row["subject"] == component).unwrap_or_else(|| panic!("{}", run_output.out));
    row["outcome"].as_str().unwrap().to_owned()
}

#[test]
fn backups_depend_on_the_repository_host() {
    let project = TestProject::new(&inventory_with(&format!("{NAS}\n[backup]\nhost = \"nas\"\n")));
    let text = project.run(&["explain", "faults", "--html", "faults.html"]).out;
    let html = std::fs::read_to_string(project.path().join("faults.html")).unwrap();
    for output in [text, html, project.run(&["--json", "explain", "faults"]).out] {
        assert!(output.contains("backups and WAL archiving stop if nas is lost"), "{output}");
    }
    let outcomes =
        ["nas", "node1", "node1,node2,node3"].map(|lost| outcome_without(&project, lost, "backup"));
    insta::assert_snapshot!(outcomes.join("\n"), @"
    no backups, WAL archiving or restores until nas returns
    backups and WAL archiving continue to nas
    no new backups are taken because PostgreSQL has no primary; existing backups remain in the repository (nas)
    ");
    let bucket = "[backup]\nrepository = \"s3\"\n[s3]\nendpoint = \"s3.example.org\"\nbucket = \"cold\"\n";
    let project = TestProject::new(&inventory_with(&format!("{NAS}{bucket}")));
    assert_eq!(
        outcome_without(&project, "nas", "backup"),
        "backups and WAL archiving continue to the S3 bucket"
    );
}

#[test]
fn without_a_primary_the_vip_and_the_pool_serve_no_reads() {
    let project = TestProject::new(&format!(
        "{VALID_INVENTORY}{NAS}\n[pgbouncer]\n[[postgres.user]]\nname = \"app\"\n"
    ));
    let outcomes = ["PostgreSQL", "pgbouncer"].map(|what| outcome_without(&project, "node1,nas", what));
    insta::assert_snapshot!(outcomes.join("\n"), @"
    no writes and no VIP; reads only at a replica's own address
    unusable: there is no primary
    ");
    assert_eq!(outcome_without(&project, "nas", "pgbouncer"), "runs on node1, node2, node3");
}

#[test]
fn reads_depend_on_which_hosts_remain() {
    let project = TestProject::new(include_str!("../inventories/two-servers.toml"));
    let [first, second, witness] = ["server1", "server2", "witness"];
    assert_eq!(outcome_without(&project, &format!("{first},{second}"), "PostgreSQL"), "no writes, no reads");
    assert!(outcome_without(&project, &format!("{first},{witness}"), "PostgreSQL").contains("reads only at"));
}

#[test]
fn two_servers_without_a_witness_need_a_manual_failover() {
    let tables = include_str!("../inventories/two-servers.toml").split("\n\n");
    let tables: Vec<&str> = tables.filter(|table| !table.contains("\"witness\"")).collect();
    let project = TestProject::new(&tables.join("\n\n"));
    assert!(outcome_without(&project, "server1", "PostgreSQL").contains("`hacluster failover`"));
    assert!(
        project.run(&["explain", "faults"]).out.contains("until it returns or you run `hacluster failover`")
    );
}

#[test]
fn explain_dns_prints_the_records_for_an_external_resolver() {
    let external = "\n[dns]\nnames = [\"app.example.org\"]\naddress = \"192.168.15.100\"\n";
    let run_output = TestProject::new(&format!("{VALID_INVENTORY}{external}")).run(&["explain", "dns"]);
    let (_, by_hand) = run_output
        .out
        .split_once("\n\nAdd these records to your router")
        .unwrap_or_else(|| panic!("{}", run_output.out));
    insta::assert_snapshot!(by_hand, @r#"
     or your LAN's DNS server. For dnsmasq, as on OpenWrt:

    host-record=app.example.org,192.168.15.100
    # This name has no AAAA or HTTPS record. Its subdomains are forwarded.
    local=/app.example.org/
    server=/*.app.example.org/#

    For Unbound, as on OPNsense:

    server:
        # This name has no AAAA or HTTPS record. Its subdomains are forwarded.
        local-zone: "app.example.org." transparent
        local-data: "app.example.org. 60 IN A 192.168.15.100"

    On any other DNS server, give each name an A record, and no AAAA or HTTPS record.
    "#);
    let with_resolver = TestProject::new(&format!("{VALID_INVENTORY}{external}resolver = \"dnsmasq\"\n"))
        .run(&["explain", "dns"]);
    assert!(with_resolver.code == 0 && !with_resolver.out.contains("your router"), "{}", with_resolver.out);
}

#[test]
fn synchronous_replication_limits_the_survivable_losses() {
    let nas = format!("{NAS}failover_priority = 0\n");
    let synchronous = VALID_INVENTORY
        .replace("[postgres]\n", "[postgres]\nsynchronous_mode = \"priority\"\nsynchronous_node_count = 1\n");
    let project = TestProject::new(&format!("{synchronous}{nas}"));
    let restricted = "writes continue unless the primary and its synchronous standbys are lost";
    assert_eq!(outcome_without(&project, "node1", "PostgreSQL"), "tolerated: writes continue");
    assert_eq!(outcome_without(&project, "node1,node2", "PostgreSQL"), restricted);
    assert!(project.run(&["explain", "faults"]).out.contains(restricted));

    // The NAS only votes, so the one remaining node has no standby.
    let strict = synchronous.replace("[postgres]\n", "[postgres]\nsynchronous_mode_strict = true\n");
    let project =
        TestProject::new(&format!("{strict}{nas}roles = [\"-postgres\", \"-patroni\", \"-keepalived\"]\n"));
    let blocked = "no writes: strict mode blocks commits without a standby";
    assert_eq!(outcome_without(&project, "node1,node2", "PostgreSQL"), blocked);
    assert!(project.run(&["explain", "faults"]).out.contains(blocked));
}

#[test]
fn the_nas_and_its_backups_die_with_truenas() {
    let example = include_str!("../inventories/cold-storage.toml");
    let project = TestProject::new(example);
    assert!(outcome_without(&project, "truenas,node1", "PostgreSQL").starts_with("no writes"));
    assert!(outcome_without(&project, "truenas", "backup").starts_with("no backups"));
    assert!(outcome_without(&project, "node1", "ingress").starts_with("the URL works again"));
    assert!(outcome_without(&project, "node1,node2", "ingress").starts_with("the URL can be down"));
    assert!(project.run(&["explain", "data"]).out.contains("commits since the last off-site copy"));

    let mut tables: toml::Table = example.parse().unwrap();
    tables["backup"] = toml::toml! { repository = "sftp" host = "truenas" path = "/mnt/tank/backups" }.into();
    let data = TestProject::new(&tables.to_string()).run(&["explain", "data"]).out;
    assert!(data.contains("everything: truenas also has the backups"), "{data}");
}

#[test]
fn a_long_election_timeout_raises_the_predicted_downtime() {
    let project = TestProject::new(&VALID_INVENTORY.replace("[etcd]\n", "[etcd]\nelection_timeout = 5000\n"));
    let output = project.run(&["explain", "faults"]).out;
    assert!(output.contains("25 to 35 s, or up to 50 s if the etcd leader"), "{output}");
}
