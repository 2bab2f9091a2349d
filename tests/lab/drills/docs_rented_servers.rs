//! Runs the guide from three rented servers to a site on HTTPS as printed. The NAS has the registry, the DNS zone and the ACME CA.

use std::fs;
use std::time::Instant;

use super::apps::site::{Site, TSIG_SECRET, set_secret, supply_traefik};
use super::init::install_ssh_key;
use super::scenario;
use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{NODES, address, seconds};
use crate::operator_dir::read;
use crate::page::DocPage;
use crate::private_registry::{self, PASSWORD};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "docs-rented-servers",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "the guide's commands lead to a site on HTTPS, which writes again after the loss of the primary",
    run,
}];

const PUBLIC_ADDRESSES: [&str; 3] = ["203.0.113.1", "203.0.113.65", "203.0.113.129"];
const SITE: Site = Site {
    file: "",
    release: None,
    network: "",
    node_names: NODES,
    owner: "",
    repositories: "web",
    host_name: "shop.example.org",
    prefix: "",
    database: "app",
    requests_per_second: 50,
};

/// Gives the nodes their public addresses, and makes `curl` trust the CA and resolve the site.
fn prepare_internet(stage: &mut Stage) -> Result {
    stage.lab.run(seconds(600), &["packages", "docker.io", "docker-cli", "docker-compose"])?;
    stage
        .lab
        .run(seconds(600), &["packages", "certbot", "python3-certbot-dns-rfc2136", "pebble", "bind9"])?;
    stage.lab.run(seconds(600), &["packages", "wireguard-tools", "wireguard-go", "iputils-ping"])?;
    scenario::run(stage, "init_production", "separate_subnets", seconds(120))?;
    stage.lab.sh("nas", "ip address add 203.0.113.253/24 dev host0")?;
    private_registry::start(stage)?;
    SITE.push_images(stage)?;
    let acme =
        format!("EDGE={} TSIG={TSIG_SECRET}\n{}", PUBLIC_ADDRESSES[0], include_str!("../apps/acme.sh"));
    let ca =
        stage.workdir.write("site-ca.crt", &stage.lab.try_sh("nas", seconds(300), &acme)?.ok()?.stdout)?;
    let resolve = format!("{}:443:{}", SITE.host_name, PUBLIC_ADDRESSES[..2].join(","));
    let settings =
        format!("fail\nconnect-timeout = 3\nmax-time = 8\ncacert = {}\nresolve = {resolve}\n", ca.display());
    install_ssh_key(stage)?;
    stage.workdir.write("home/.curlrc", &settings).map(drop)
}

/// Performs the guide's edit, and points the inventory at the lab's servers.
fn edit_inventory(stage: &mut Stage) -> Result {
    let image = format!("\"{}/web:1.0\"", private_registry::HOST);
    let login =
        "registry_username = \"lab\"\nregistry_password = \"secret://registry\"\nmigrate = [\"bin/migrate\"]";
    stage.workdir.edit("\"docker.io/traefik/whoami:v1.11\"", &format!("{image}\n{login}"))?;
    stage.workdir.edit("= 80\n", "= 8080\n")?;
    let ca = read(&stage.workdir.path("registry-ca.crt"))?;
    let acme = format!("acme_server = \"https://{}:14000/dir\"\nacme_ca = {ca:?}", address("nas"));
    stage.workdir.edit("[edge]\n", &format!("[edge]\n{acme}\n"))?;
    stage.workdir.edit("[network]\n", "[network]\nntp_servers = []\n")?;
    supply_traefik(stage)?;
    set_secret(stage, "registry", PASSWORD)
}

fn write_row(stage: &Stage) -> Result {
    let body = stage
        .workdir
        .shell(&stage.lab, seconds(20), "curl https://shop.example.org/write.cgi")?
        .run()?
        .ok()?;
    ensure!(body.stdout.starts_with("row "), "{}", body.describe());
    Ok(())
}

fn run(stage: &mut Stage) -> Result<String> {
    prepare_internet(stage)?;
    for name in ["cluster.toml", "secrets.toml"] {
        let _ = fs::remove_file(stage.workdir.path(name));
    }
    let mut page =
        DocPage::read_section("docs/guides/rented-servers.md", "From three servers to a site on HTTPS")?;
    page.run_typing(stage, "hacluster init", &["yes", "yes", "yes", ""])?;
    edit_inventory(stage)?;
    let addresses = page.run(stage, "hacluster output")?.stdout;
    ensure!(addresses.trim() == PUBLIC_ADDRESSES[..2].join(","), "the DNS records would be {addresses}");
    let applied = page.run_typing(stage, "hacluster apply", &["yes"])?.took.as_secs_f64();
    ensure!(page.run(stage, "curl")?.stdout.starts_with("1.0 "), "the site is not the application");
    write_row(stage)?;
    stage.expect_converged()?;

    let is_primary = "cd / && runuser -u postgres -- psql -XAtc 'select not pg_is_in_recovery()'";
    let roles = stage.lab.on_all(&NODES, is_primary)?;
    let primary = NODES[roles.iter().position(|role| role.trim() == "t").ok_or("no primary")?];
    stage.lab.control(&["kill", primary])?;
    let start = Instant::now();
    wait_for("a write through the site", seconds(60), seconds(1), || write_row(stage))?;
    let downtime = start.elapsed().as_secs_f64();
    Ok(format!(
        "{}; applied in {applied:.0} s; writes {downtime:.0} s after the loss of the primary",
        page.finish()?
    ))
}
