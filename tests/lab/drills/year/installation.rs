//! Installs the year drill's cluster, with its registry and the receiver of its alerts.

use crate::command::Result;
use crate::drills::apps::site::{Site, set_secret, trust};
use crate::drills::monitoring::start_receivers;
use crate::lab::seconds;
use crate::operator_dir::read;
use crate::private_registry;
use crate::stage::Stage;
use crate::test_certificate::TestCertificate;

pub const SITE: Site = Site {
    file: "tests/lab/drills/year/cluster.toml",
    release: None,
    network: "10.0.0",
    node_names: ["node1", "node2", "node3"],
    owner: "shop",
    repositories: "web",
    host_name: "shop.example",
    prefix: "",
    database: "shop",
    requests_per_second: 50,
};

pub fn install(stage: &mut Stage) -> Result {
    add_packages(stage)?;
    SITE.prepare(stage)?;
    let ca = read(&stage.workdir.path("registry-ca.crt"))?;
    let registry = format!("registry_ca = {{ \"{}\" = {ca:?} }}", private_registry::HOST);
    stage.workdir.edit("[docker]\n", &format!("[docker]\n{registry}\n"))?;
    let tls = TestCertificate::new(&stage.workdir.path(""), "edge", &format!("DNS:{}", SITE.host_name))?;
    trust(stage, &read(&tls.ca_file)?)?;
    set_secret(stage, "edge-certificate", &read(&tls.certificate)?)?;
    set_secret(stage, "edge-key", &read(&tls.key)?)?;
    set_secret(stage, "webhook", "http://192.168.15.1:8080/webhook")?;
    start_receivers(stage)?;
    stage.apply().map(drop)
}

/// Adds the packages to the repository of each running host that lacks them. Each line of the file is one cached set,
/// which `tests/all` downloads in advance.
pub fn add_packages(stage: &Stage) -> Result {
    for line in include_str!("packages").lines() {
        let arguments: Vec<&str> = ["packages"].into_iter().chain(line.split(' ')).collect();
        stage.lab.run(seconds(600), &arguments)?;
    }
    Ok(())
}
