//! Tests of `hacluster graph`, for both the component graph and the step graph. No test here
//! contacts a host.

use super::cli::{TestProject, VALID_INVENTORY};

#[test]
fn step_graph_edges_refer_only_to_declared_nodes() {
    let project = TestProject::new(VALID_INVENTORY);
    let dot = project.run(&["graph", "--steps"]);
    assert_eq!(dot.code, 0);
    let lines = || dot.out.lines().map(str::trim);
    assert!(dot.out.starts_with("digraph {") && dot.out.trim_end().ends_with('}'));
    let nodes: Vec<&str> = lines().filter_map(|l| l.split_once(" [ label=")).map(|(n, _)| n).collect();
    let edges: Vec<(&str, &str)> = nodes.iter().filter_map(|node| node.split_once(" -> ")).collect();
    assert!(edges.len() > 100);
    for (from, to) in edges {
        assert!(nodes.contains(&from) && nodes.contains(&to), "{from} -> {to}");
    }
    assert!(dot.out.contains("packages come first"));
    let mermaid = project.run(&["graph", "--steps", "--format", "mermaid"]);
    assert!(mermaid.code == 0 && mermaid.out.starts_with("flowchart LR\n"));
    let svg = project.run(&["graph", "--steps", "--format", "svg"]);
    assert!(svg.code == 1 && svg.err.contains("omit --steps"), "{}", svg.err);
}

#[test]
fn component_graph_renders_in_every_format() {
    let project = TestProject::new(VALID_INVENTORY);
    let render = |format: &str| project.run(&["graph", "--format", format]).out;
    let dot = render("dot");
    let names: Vec<&str> =
        dot.lines().filter_map(|line| line.split_once("label=\"")?.1.split("\\n").next()).collect();
    let name = |number: &str| names[number.trim().parse::<usize>().unwrap()];
    let edges = dot.lines().filter_map(|line| line.split_once(" -> "));
    let edges: Vec<String> = edges.map(|(from, to)| format!("{} {}", name(from), name(to))).collect();
    let expected = [
        "base etcd",
        "pki etcd",
        "firewall etcd",
        "base postgres",
        "pki postgres",
        "etcd patroni",
        "postgres patroni",
        "patroni databases",
        "patroni keepalived",
        "node-checker keepalived",
        "postgres recorder",
        "postgres timescaledb",
        "patroni commit-check",
        "member-recovery commit-check",
        "patroni fast-failover",
        "member-recovery fast-failover",
        "base leader-placement",
        "pki leader-placement",
        "base node-checker",
        "pki node-checker",
        "base replica-wakeup",
        "pki replica-wakeup",
    ];
    assert_eq!(edges, expected, "{dot}");
    let mermaid = render("mermaid");
    assert!(mermaid.starts_with("flowchart LR\n  n0[\"base<br>3 nodes, "), "{mermaid}");
    let svg = render("svg");
    assert_eq!((svg.matches("<rect").count(), svg.matches("<path").count()), (17, 22), "{svg}");
}

#[test]
fn topology_shows_sites_roles_vips_and_replication() {
    let project = TestProject::new(include_str!("cases/inventory/sites-good.toml"));
    let render = |format: &str| project.run(&["graph", "--topology", "--format", format]).out;
    insta::assert_snapshot!(render("mermaid"), @r#"
    flowchart TB
      n0["node1<br>192.168.15.101<br>firewall, etcd, postgres<br>patroni, keepalived, recorder"]
      n1["node2<br>192.168.15.102<br>firewall, etcd, postgres<br>patroni, keepalived, recorder"]
      subgraph s1["site office"]
        n2["office1<br>10.20.0.11<br>firewall, etcd, postgres<br>patroni, recorder"]
      end
      l0(["VIP 192.168.15.200<br>follows the primary"])
      l0 -.-|"can hold"| n0
      l0 -.-|"can hold"| n1
      l1(["PostgreSQL<br>synchronous replication"])
      n0 ---|"can be primary"| l1
      n1 ---|"can be primary"| l1
      n2 ---|"replica only"| l1
      l2(["etcd<br>quorum 2 of 3"])
      n0 ---|"1 vote"| l2
      n1 ---|"1 vote"| l2
      n2 ---|"1 vote"| l2
    "#);
    let dot = render("dot");
    assert!(
        dot.contains("label=\"site office\"") && dot.contains("n2 -- l1 [ label=\"replica only\" ]"),
        "{dot}"
    );
    let svg = render("svg");
    assert_eq!((svg.matches("<path").count(), svg.matches("class=\"part\"").count()), (3, 8), "{svg}");
    assert_eq!(project.run(&["graph", "--topology", "--on", "node1"]).code, 1);
}

#[test]
fn topology_of_a_full_cluster_has_every_link() {
    let project = TestProject::new(include_str!("../inventories/cold-storage.toml"));
    let output = project.run(&["--json", "graph", "--topology"]);
    let topology: serde_json::Value = serde_json::from_str(output.out.lines().last().unwrap()).unwrap();
    let describe = |link: &serde_json::Value| {
        let parts = link["members"].as_array().unwrap().iter().map(|member| member["part"].as_str().unwrap());
        format!("{} {}: {}\n", link["title"], link["detail"], parts.collect::<Vec<_>>().join(", "))
    };
    insta::assert_snapshot!(topology["links"].as_array().unwrap().iter().map(describe).collect::<String>(), @r#"
    "VIP 192.168.15.200" "follows the primary": can hold, can hold, can hold, can hold
    "VIP 192.168.15.100" "ingress": can hold, can hold, can hold
    "PostgreSQL" "synchronous replication": can be primary, can be primary, can be primary, can be primary
    "etcd" "quorum 3 of 5": 1 vote, 1 vote, 1 vote, 2 votes
    "Kubernetes" "quorum 2 of 3": 1 vote, 1 vote, 1 vote
    "Backups and WAL" "to nas, copied to S3": source, source, source, repository
    "#);
}
