//! The drill of `inventories/cold-storage.toml`, which goes through each fault that its design lists. K3s, Cloudflare and
//! the API of TrueNAS are stand-ins. The phases are in `scenario.sh`.

use super::scenario;
use crate::bucket::S3Server;
use crate::command::Result;
use crate::fixture::StartState;
use crate::kubernetes;
use crate::lab::seconds;
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "main-design",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "the URL survives a node, the Internet and a power cut, the NAS writes alone, and the bucket restores everything",
    run,
}];

fn run(stage: &mut Stage) -> Result<String> {
    let servers = kubernetes::mock_servers(stage)?;
    kubernetes::write_playbook(stage, &servers, &[])?;
    kubernetes::bundle_lab_images(stage, &[("docker.io/library/traefik:v3.7.1", "traefik.tar")])?;
    kubernetes::bundle_metallb(stage)?;
    kubernetes::copy_cert_manager_playbook(stage)?;
    let limit = seconds(3600);
    scenario::download(stage, "main_design", limit)?;
    let _bucket = S3Server::start(stage)?;
    S3Server::create_bucket(stage, "cold-storage")?;
    scenario::run(stage, "main_design", "", limit)?;
    Ok(read(&stage.workdir.path("results"))?.lines().collect::<Vec<_>>().join("; "))
}
