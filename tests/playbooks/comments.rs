//! Tests that the comments in the built-in configuration files can be reworded without a restart.

use std::collections::BTreeSet;

use data_encoding::HEXLOWER;
use hacluster::facts::Fact;
use hacluster::playbook::resource::{Change, FieldChange, Kind};
use sha2::{Digest as _, Sha256};

use super::{Cluster, example_inventory};

#[test]
fn only_known_files_notify_their_unit_of_a_reworded_comment() {
    let (mut silent, mut notifying) = (BTreeSet::new(), BTreeSet::new());
    for name in
        ["lab", "lab-k3s", "cold-storage", "app-platform", "two-servers", "three-nodes", "three-sites"]
    {
        let cluster = Cluster::from_inventory(example_inventory(&format!("{name}.toml")));
        for resource in cluster.resources.iter().filter(|resource| !resource.notifies.is_empty()) {
            if !matches!(&resource.kind, Kind::File(file) if file.can_have_comments()) {
                continue;
            }
            let mut facts = cluster.facts(&resource.hosts[0]);
            let Kind::File(mut file) = cluster.resolve(resource, &facts) else { unreachable!() };
            let reword =
                |line: &str| if line.trim_start().starts_with("# ") { "# old\n" } else { line }.to_owned();
            let old: String =
                file.text.as_ref().unwrap().expose().split_inclusive('\n').map(reword).collect();
            let from = HEXLOWER.encode(&Sha256::digest(&old));
            let change =
                Change::Update(vec![FieldChange { name: "content".to_owned(), from, to: String::new() }]);
            facts.contents.insert(file.path.clone(), Fact::Present(old));
            let template = cluster.renderer.text(file.template.as_ref().unwrap()).unwrap();
            file.classify_change(&change, &facts, template, |line| cluster.renderer.has_line(line));
            if file.changes_only_comments { &mut silent } else { &mut notifying }
                .extend(file.template.clone());
        }
    }
    assert!(silent.contains("etcd/unit.j2") && silent.contains("k3s/config.yaml.j2"), "{silent:?}");
    // The first has comments after a block scalar, and the second prints values in its comments.
    assert_eq!(Vec::from_iter(notifying), ["monitoring/rules.yml.j2", "pgbouncer/unit.j2"]);
}
