//! Tests of `hacluster graph`, for both the component graph and the step graph. No test here
//! contacts a host.

use super::cli::{GOOD, Place};

#[test]
fn graphs_name_only_nodes_they_have() {
    let place = Place::new(GOOD);
    let dot = place.run(&["graph", "--steps"]);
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
    let mermaid = place.run(&["graph", "--steps", "--format", "mermaid"]);
    assert!(mermaid.code == 0 && mermaid.out.starts_with("flowchart LR\n"));
    let drawn = place.run(&["graph", "--steps", "--format", "svg"]);
    assert!(drawn.code == 1 && drawn.err.contains("leave out --steps"), "{}", drawn.err);
}

#[test]
fn a_cluster_is_a_picture_of_a_dozen_boxes() {
    let place = Place::new(GOOD);
    let drawn = |format: &str| place.run(&["graph", "--format", format]).out;
    let dot = drawn("dot");
    let names: Vec<&str> =
        dot.lines().filter_map(|line| line.split_once("label=\"")?.1.split("\\n").next()).collect();
    let name = |number: &str| names[number.trim().parse::<usize>().unwrap()];
    let edges = dot.lines().filter_map(|line| line.split_once(" -> "));
    let edges: Vec<String> = edges.map(|(from, to)| format!("{} {}", name(from), name(to))).collect();
    let expected = [
        "base etcd",
        "pki etcd",
        "base postgres",
        "pki postgres",
        "etcd patroni",
        "postgres patroni",
        "patroni databases",
        "patroni keepalived",
        "postgres timescaledb",
        "base leaders",
        "pki leaders",
    ];
    assert_eq!(edges, expected, "{dot}");
    let mermaid = drawn("mermaid");
    assert!(mermaid.starts_with("flowchart LR\n  n0[\"base<br>3 hosts, "), "{mermaid}");
    let svg = drawn("svg");
    assert_eq!((svg.matches("<rect").count(), svg.matches("<path").count()), (9, 11), "{svg}");
}
