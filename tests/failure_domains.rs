//! Tests of failure domains in `validate` and `explain faults`. No test here contacts a host.

use hacluster::inventory;

use super::cli::{TestProject, inventory_with};

/// Returns the three-node inventory with one more line for each node, followed by `tables`.
fn with_lines(lines: [&str; 3], tables: &str) -> String {
    let add = |text: String, (number, line): (usize, &str)| {
        let name = format!("name = \"node{number}\"\n");
        text.replace(&name, &format!("{name}{line}\n"))
    };
    (1..).zip(lines).fold(inventory_with(tables), add)
}

/// Returns the warnings about failure domains, one per line.
fn warnings(text: &str) -> String {
    let inventory = inventory::parse("cluster.toml", text.as_bytes()).unwrap();
    let warnings = inventory.warnings().iter().filter(|warning| warning.code.starts_with("HAC-W24"));
    warnings.map(|warning| format!("{warning}\n")).collect()
}

const TWO_SITES: [&str; 3] = ["site = 'a'", "site = 'a'", "site = 'b'"];
const THREE_SITES: [&str; 3] = ["site = 'a'", "site = 'b'", "site = 'c'"];

#[test]
fn a_domain_with_a_majority_gets_a_warning() {
    insta::assert_snapshot!(warnings(&with_lines(TWO_SITES, "[k3s]\n")), @"cluster.toml:9:8: warning[HAC-W240]: site a holds 2 of 3 etcd votes and 2 of 3 Kubernetes votes, so no quorum remains if it fails");
    assert_eq!(warnings(&with_lines(THREE_SITES, "[k3s]\n")), "");
    // Equal names of different kinds are different domains.
    assert_eq!(warnings(&with_lines(["hypervisor = 'a'", "power_feed = 'a'", ""], "")), "");
    let nas = "[truenas]\naddress = '192.168.15.50'\npower_feed = 'ups'\n";
    insta::assert_snapshot!(warnings(&with_lines(["power_feed = 'ups'", "", ""], nas)), @"cluster.toml:9:14: warning[HAC-W240]: power feed ups holds 3 of 5 etcd votes, so no quorum remains if it fails");
}

#[test]
fn the_only_backup_in_a_domain_of_the_database_gets_a_warning() {
    let backup = "[backup]\nrepository = 'tls'\nhost = 'node3'\n";
    insta::assert_snapshot!(warnings(&with_lines(THREE_SITES, backup)), @"cluster.toml:34:8: warning[HAC-W241]: site c holds the only backup, on node3, together with 1 of 3 PostgreSQL nodes");
    let offsite = format!("{backup}offsite = 'daily'\n[s3]\nendpoint = 's3.example.org'\nbucket = 'cold'\n");
    assert_eq!(warnings(&with_lines(THREE_SITES, &offsite)), "");
    let copy =
        format!("{backup}[[backup_copy]]\nname = 'far'\nendpoint = 's3.example.org'\nbucket = 'cold'\n");
    assert_eq!(warnings(&with_lines(THREE_SITES, &copy)), "");
    assert_eq!(warnings(&with_lines(["", "", ""], backup)), "");
}

#[test]
fn a_subnet_is_a_domain_only_if_a_node_declares_a_site() {
    let text = include_str!("cases/inventory/sites-good.toml");
    assert_eq!(inventory::parse("a", text.as_bytes()).unwrap().failure_domains(), []);
    assert_eq!(warnings(text), "");
    let text = text.replace("name = \"node1\"", "name = \"node1\"\nsite = \"home\"");
    let domains = inventory::parse("a", text.as_bytes()).unwrap().failure_domains();
    assert_eq!(domains.iter().map(ToString::to_string).collect::<Vec<_>>(), ["site home", "site office"]);
    insta::assert_snapshot!(warnings(&text), @"cluster.toml:21:1: warning[HAC-W242]: node2 has no `site`, although other nodes have one");
}

#[test]
fn explain_faults_has_a_row_for_each_domain() {
    let project = TestProject::new(&with_lines(TWO_SITES, ""));
    let output = project.run(&["explain", "faults", "--html", "faults.html"]);
    let table = output.out.split("\n\n").find(|part| part.starts_with("DOMAIN LOST")).unwrap();
    insta::assert_snapshot!(table, @"
    DOMAIN LOST  NODES         COMPONENT    IMPACT
    site a       node1, node2  PostgreSQL   no writes and no VIP; reads only at a replica's own address
                               recorder     runs on node3
                               timescaledb  unavailable until node1 returns
    site b       node3         PostgreSQL   tolerated: writes continue
                               recorder     runs on node1, node2
    ");
    assert!(std::fs::read_to_string(project.path().join("faults.html")).unwrap().contains("<td>site b</td>"));
    let json = project.run(&["--json", "explain", "faults"]).out;
    insta::assert_snapshot!(json.lines().rfind(|line| line.contains("domain_loss")).unwrap(), @r#"{"hosts":["node3"],"impacts":[{"component":"PostgreSQL","outcome":"tolerated: writes continue"},{"component":"recorder","outcome":"runs on node1, node2"}],"kind":"site","name":"b","type":"domain_loss"}"#);
    let without = |names: &str| project.run(&["explain", "faults", "--without", names]);
    assert_eq!(without("site=a,node1").out, without("node1,node2").out);
    insta::assert_snapshot!(without("site=c").err, @r#"
    error: the inventory has no failure domain "site=c"
    hint: known failure domains: site=a, site=b
    "#);
}

#[test]
fn the_manual_shows_the_real_table() {
    let page = include_str!("../docs/concepts/fault-tolerance.md");
    let block = |language: &str| page.split("```").find_map(|block| block.strip_prefix(language)).unwrap();
    let output = TestProject::new(block("toml\n")).run(&["explain", "faults"]);
    assert!(output.out.contains(block("text\n")), "{}", output.out);
}
