//! The drill of a whole Kubernetes platform, with the tables of `cold-storage.toml` that serve its URL. K3s and
//! Cloudflare are stand-ins. The phases are in `scenario.sh`.

use super::apps::site::Site;
use super::scenario;
use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::{NODES, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;
use crate::{kubernetes, private_registry};

pub const DRILLS: &[Drill] = &[Drill {
    name: "kubernetes-platform",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "the URL returns in < 30 s without the announcing node, load scales pods up and down, and the tunnel returns < 30 s after the Internet",
    run,
}];

const SITE: Site = Site {
    file: "tests/lab/drills/kubernetes_platform/cluster.toml",
    release: None,
    network: "10.0.0",
    node_names: NODES,
    owner: "shop",
    repositories: "web",
    host_name: "app.example.org",
    prefix: "",
    database: "app",
    requests_per_second: 50,
};

fn run(stage: &mut Stage) -> Result<String> {
    stage.lab.control(&["memory", "4096"])?;
    let servers = kubernetes::mock_servers(stage)?;
    kubernetes::write_playbook(stage, &servers, &[])?;
    kubernetes::bundle_lab_images(stage, &[("docker.io/library/traefik:v3.7.1", "traefik.tar")])?;
    kubernetes::bundle_metallb(stage)?;
    kubernetes::copy_cert_manager_playbook(stage)?;
    SITE.prepare(stage)?;
    NODES.into_iter().try_for_each(|node| kubernetes::install_runtime(stage, node))?;
    private_registry::add_to_inventory(stage)?;
    scenario::download_and_run(stage, "kubernetes_platform", "", seconds(3600))?;
    Ok(read(&stage.workdir.path("results"))?.lines().collect::<Vec<_>>().join("; "))
}
