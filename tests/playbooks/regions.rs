//! Tests of the rules for `[dr]`, and of the files that the example regions render.

use std::fs;

use hacluster::base::problem::Problems;
use hacluster::component::patroni::dynamic_config::PatroniConfig;
use hacluster::inventory::{self, Catalog, Inventory};

use super::{Cluster, example_inventory};

/// Loads the standby example after replacing `from` with `to` in its text.
pub(super) fn standby_with(from: &str, to: &str) -> Result<Inventory, Problems> {
    let dir = tempfile::tempdir().unwrap();
    let text = |name| example_inventory(name).source().text.clone();
    assert!(text("region-us.toml").contains(from), "{from}");
    fs::write(dir.path().join("region-eu.toml"), text("region-eu.toml")).unwrap();
    fs::write(dir.path().join("region-us.toml"), text("region-us.toml").replace(from, to)).unwrap();
    inventory::load(&dir.path().join("region-us.toml"), Catalog::built_in())
}

#[test]
fn mismatched_regions_are_refused() {
    let list = r#"["region-eu.toml", "region-us.toml"]"#;
    for (from, to, code) in [
        (list, r#"["region-us.toml"]"#, "HAC-E290"),
        (list, r#"["missing.toml", "region-us.toml"]"#, "HAC-E290"),
        (list, r#"["../region-eu.toml", "region-us.toml"]"#, "HAC-E290"),
        (list, r#"["region-us.toml", "region-eu.toml"]"#, "HAC-E291"),
        ("\"standby\"", "\"primary\"", "HAC-E291"),
        ("name = \"us\"", "name = \"eu\"", "HAC-E291"),
        ("\"us1\"", "\"eu1\"", "HAC-E291"),
        ("= 17", "= 16", "HAC-E291"),
        ("[postgres]", "[postgres]\nparameters = { max_locks_per_transaction = 128 }", "HAC-E291"),
        ("[dr]", "[dr]\nhosts = [\"us1\"]", "HAC-E098"),
        ("[dr]", "[dr]\ndelay = \"30d\"", "HAC-E098"),
    ] {
        let problems = standby_with(from, to).unwrap_err();
        assert!(problems.0.iter().any(|problem| problem.code == code), "{to}: {problems}");
    }
}

/// The dynamic configuration is what `apply` enforces on a running cluster.
#[test]
fn the_role_is_only_in_the_bootstrap_configuration() {
    for (name, is_standby) in [("eu", false), ("us", true)] {
        let cluster = Cluster::from_inventory(example_inventory(&format!("region-{name}.toml")));
        let file = cluster.file_text(&format!("{name}1/file:/etc/patroni/config.yml"));
        assert_eq!(file.contains("standby_cluster"), is_standby);
        let step = cluster.resources.iter().find(|step| step.kind.is::<PatroniConfig>()).unwrap();
        let dynamic = cluster
            .resolve(step, &cluster.facts(&step.hosts[0]))
            .downcast::<PatroniConfig>()
            .unwrap()
            .clone();
        assert_eq!(dynamic.config.get("standby_cluster"), None);
        assert_eq!(dynamic.config["slots"].as_object().unwrap().len(), 1);
    }
}

#[test]
fn a_delay_reaches_patroni() {
    let cluster = Cluster::from_inventory(standby_with("[dr]", "[dr]\ndelay = \"1h\"").unwrap());
    let settings: serde_json::Value = cluster.file_text("us1/file:/etc/patroni/region.json").parse().unwrap();
    assert_eq!(settings["upstream"]["recovery_min_apply_delay"], "3600s");
    assert_eq!(settings["upstream"]["host"], "10.1.0.11,10.1.0.12");
}
