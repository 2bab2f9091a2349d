//! Tests of the copy of the pods' output to the journal.

use hacluster::inventory;

use super::{Cluster, example_inventory};

#[test]
fn only_kubernetes_nodes_copy_and_label_the_output() {
    for has_pods in [true, false] {
        let mut tables: toml::Table = example_inventory("cold-storage.toml").source().text.parse().unwrap();
        let logs: toml::Table = format!("store = 'loki'\npods = {has_pods}").parse().unwrap();
        tables.insert("logs".to_owned(), logs.into());
        let parsed = inventory::parse("cluster.toml", tables.to_string().as_bytes());
        let cluster = Cluster::from_inventory(parsed.unwrap_or_else(|problems| panic!("{problems}")));
        for (host, is_expected) in [("node1", has_pods), ("nas", false)] {
            let unit = format!("{host}/unit:hacluster-pod-logs.service");
            assert_eq!(cluster.resources.iter().any(|resource| *resource.id == *unit), is_expected, "{unit}");
            let settings = cluster.file_text(&format!("{host}/file:/etc/hacluster-logs-agent/config.alloy"));
            assert_eq!(settings.contains("__journal_k8s_namespace"), is_expected, "{settings}");
        }
    }
}
