//! Drills that take the example inventories from an HTTPS request to the database.
//!
//! `example` and `site` adapt an example to the lab, `releases` checks good and bad releases under load, `faults`
//! cuts the power of nodes, `edge` checks routes and certificates, `deploy_tools` checks Coolify and Kamal,
//! `operations` covers backups and monitoring, `kubernetes` has the drill of the example with K3s, and
//! `upgrade` that of a cluster from the last release.

mod deploy_tools;
mod edge;
mod example;
mod faults;
mod kubernetes;
mod operations;
pub(super) mod releases;
pub(super) mod site;
mod upgrade;

use self::site::{Site, apply};
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::page::DocPage;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "apps-traefik",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::FreshWithContainers,
        modifies_hosts: true,
        expected: "two-servers.toml serves HTTPS through Traefik: no failed request in good and bad releases, < 10 s without the active edge, and a power cut needs no login",
        run: two_servers,
    },
    Drill {
        name: "apps-haproxy",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::FreshWithContainers,
        modifies_hosts: true,
        expected: "app-platform.toml serves HTTPS through HAProxy: no failed request in a release, < 10 s without the active edge, and a lost application node fails only requests in flight",
        run: app_platform,
    },
    Drill {
        name: "apps-kubernetes",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::FreshWithContainers,
        modifies_hosts: true,
        expected: "three-nodes.toml serves HTTPS from pods: no failed request in a release or a failed migration, and a power cut needs no login",
        run: kubernetes::three_nodes,
    },
    Drill {
        name: "upgrade-from-eb791a2c",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::FreshWithContainers,
        modifies_hosts: true,
        expected: "an upgrade with an application, monitoring and data backups loses no row or request, the old backups restore, and failover works",
        run: upgrade::from_last_release,
    },
    Drill {
        name: "platform-overhead",
        cases: &[],
        tier: Tier::Soak,
        start_state: StartState::FreshWithContainers,
        modifies_hosts: true,
        expected: "app-platform.toml converges; reports the time of a plan and the CPU use of idle nodes",
        run: platform_overhead,
    },
];

const TWO_SERVERS: Site = Site {
    file: "inventories/two-servers.toml",
    release: None,
    network: "192.168.20",
    node_names: ["server1", "server2", "witness"],
    owner: "deploy",
    repositories: "web",
    host_name: "shop.example.org",
    prefix: "",
    database: "app",
    requests_per_second: 50,
};

const APP_PLATFORM: Site = Site {
    file: "inventories/app-platform.toml",
    release: None,
    network: "10.0.0",
    node_names: ["node1", "node2", "node3"],
    owner: "deploy",
    repositories: "frontend backend",
    host_name: "platform.example.org",
    prefix: "/api",
    database: "platform",
    requests_per_second: 50,
};

fn first_apply(stage: &mut Stage, site: &Site) -> Result<String> {
    let took = apply(stage)?.took.as_secs();
    check_first_apply(stage, site)?;
    Ok(format!("applied in {took} s"))
}

/// Checks that a request writes to the database and that nothing is left to change.
fn check_first_apply(stage: &mut Stage, site: &Site) -> Result {
    let response = site.curl(stage, &site.database_page("write"), &[])?.ok()?.stdout;
    ensure!(response.starts_with("row "), "{response}");
    site.wait_for_page(stage, &site.database_page("read"), "t")?;
    for kind in ["request", "migration"] {
        let count = site.count_events(stage, &format!("kind = '{kind}'"))?;
        ensure!(count == 1, "{count} rows of the kind {kind}");
    }
    operations::check(stage, site.database)?;
    stage.expect_converged()?;
    stage.expect(0, &["drift-check"])?;
    releases::check_pending_image(stage, site.repositories.rsplit(' ').next().unwrap_or_default())?;
    faults::wait_until_healthy(stage)
}

fn run_guide_commands(stage: &mut Stage) -> Result {
    let mut page = DocPage::read_section("docs/guides/applications.md", "Inspect an application")?;
    let expectations = [
        ("hacluster status", "web:1.0 on node1, node2"),
        ("hacluster logs", "serving version 1.0"),
        ("hacluster exec --app", "row "),
        ("hacluster explain faults", "app-web"),
    ];
    for (command, expected) in expectations {
        let output = page.run(stage, command)?;
        ensure!(output.stdout.contains(expected), "no {expected:?}: {}", output.describe());
    }
    page.finish().map(drop)
}

fn two_servers(stage: &mut Stage) -> Result<String> {
    let site = &TWO_SERVERS;
    site.prepare_with_edge(stage)?;
    let _bucket = operations::prepare(stage)?;
    site::supply_traefik(stage)?;
    deploy_tools::use_coolify_stand_in(stage)?;
    let applied = first_apply(stage, site)?;
    edge::check_every_node_has_a_certificate(stage, site)?;
    edge::check_metrics(stage, "traefik")?;
    run_guide_commands(stage)?;
    releases::check_job_runs_once(stage, site)?;
    let requests = site.without_failures(stage, |stage| {
        releases::check_release(stage, site, "web")?;
        releases::check_bad_releases(stage, site, "web")
    })?;
    edge::check_routes_and_options(stage, site)?;
    let gap = faults::lose_active_edge(stage, site)?;
    edge::check_lost_certificates_are_issued_again(stage, site)?;
    deploy_tools::check_compose(stage)?;
    deploy_tools::check_restore_from_dump(stage)?;
    let recovery = faults::cut_all_power(stage, site)?;
    edge::check_provided_certificate(stage, site)?;
    deploy_tools::check_kamal(stage, site)?;
    stage.expect_converged()?;
    Ok(format!(
        "{applied}; 0 of {requests} requests failed in releases; active edge lost: {gap:.1} s; power cut: {recovery} s"
    ))
}

fn platform_overhead(stage: &mut Stage) -> Result<String> {
    APP_PLATFORM.prepare_with_edge(stage)?;
    let _bucket = operations::prepare(stage)?;
    edge::use_lab_dns(stage)?;
    first_apply(stage, &APP_PLATFORM)?;
    let benchmark = stage.workdir.shell(&stage.lab, seconds(900), r#""$SCRIPT""#)?;
    let output = benchmark.env("SCRIPT", repository_root().join("tests/bench/platform")).run()?.ok()?;
    Ok(output.stdout.trim().replace('\n', "; "))
}

fn app_platform(stage: &mut Stage) -> Result<String> {
    let site = &APP_PLATFORM;
    site.prepare_with_edge(stage)?;
    let _bucket = operations::prepare(stage)?;
    edge::use_lab_dns(stage)?;
    let applied = first_apply(stage, site)?;
    edge::check_every_node_has_a_certificate(stage, site)?;
    edge::check_metrics(stage, "haproxy")?;
    edge::check_tls_versions_and_tiers(stage, site)?;
    let workers = site.count_events(stage, "kind = 'worker'")?;
    ensure!(workers == 2, "{workers} workers have started");
    let requests = site.without_failures(stage, |stage| {
        releases::change_tag(stage, "frontend", "1.0", "1.1")?;
        releases::check_release(stage, site, "backend")
    })?;
    site.wait_for_page(stage, "/api/", "1.1")?;
    edge::check_lost_certificates_are_issued_again(stage, site)?;
    let failed = faults::lose_application_node(stage, site)?;
    let gap = faults::lose_active_edge(stage, site)?;
    stage.expect_converged()?;
    Ok(format!(
        "{applied}; 0 of {requests} requests failed in a release, {failed} with a lost node; active edge lost: {gap:.1} s"
    ))
}
