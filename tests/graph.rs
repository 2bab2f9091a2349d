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
        "base postgres",
        "pki postgres",
        "etcd patroni",
        "postgres patroni",
        "patroni databases",
        "patroni keepalived",
        "postgres timescaledb",
        "base leader-placement",
        "pki leader-placement",
        "base replica-wakeup",
        "pki replica-wakeup",
    ];
    assert_eq!(edges, expected, "{dot}");
    let mermaid = render("mermaid");
    assert!(mermaid.starts_with("flowchart LR\n  n0[\"base<br>3 nodes, "), "{mermaid}");
    let svg = render("svg");
    assert_eq!((svg.matches("<rect").count(), svg.matches("<path").count()), (10, 13), "{svg}");
}
