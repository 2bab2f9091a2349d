//! The drill of `three-nodes.toml`, whose application runs on Kubernetes. K3s is a stand-in.

use super::releases::{change_tag, check_release, expect_failed_apply};
use super::site::{Site, apply, trust};
use super::{check_first_apply, faults, operations};
use crate::command::{Result, ensure, wait_for};
use crate::lab::{NODES, address, seconds};
use crate::page::DocPage;
use crate::stage::Stage;
use crate::{kubernetes, private_registry};

const THREE_NODES: Site = Site {
    file: "inventories/three-nodes.toml",
    release: None,
    network: "192.168.30",
    node_names: NODES,
    owner: "deploy",
    repositories: "api",
    host_name: "api.example.org",
    prefix: "",
    database: "forum",
    // The idle cluster takes 1.2 of two cores. At 50 a second, the queues grow until requests time out.
    requests_per_second: 10,
};

fn prepare(stage: &mut Stage) -> Result {
    stage.lab.control(&["memory", "3072"])?;
    let servers = kubernetes::mock_servers(stage)?;
    kubernetes::write_playbook(stage, &servers, &[])?;
    kubernetes::bundle_lab_images(stage, &[("docker.io/library/traefik:v3.7.1", "traefik.tar")])?;
    kubernetes::bundle_metallb(stage)?;
    THREE_NODES.prepare(stage)?;
    NODES.into_iter().try_for_each(|node| kubernetes::install_runtime(stage, node))?;
    // Three idle servers take more than one of the two cores, and each `kubectl` starts the stand-in's Python.
    stage.workdir.edit("[ssh]\n", "[ssh]\nprobe_timeout = \"30s\"\n")?;
    stage.workdir.edit("[k3s]\n", &format!("[k3s]\nversion = \"{}\"\n", servers[0].version))?;
    stage.workdir.edit(
        "[ingress]\n",
        "[ingress]\ncertificate = \"self-signed\"\nversion = \"v3.7.1\"\nlog_requests = true\n",
    )?;
    private_registry::add_to_inventory(stage)
}

fn run_guide_commands(stage: &mut Stage) -> Result {
    let mut page = DocPage::read_section("docs/guides/kubernetes.md", "Releases and logs")?;
    let log = page.run(stage, "hacluster logs")?.stdout;
    ensure!(log.matches("serving version 1.0").count() == 3, "{log}");
    let row = page.run(stage, "hacluster exec")?.stdout;
    ensure!(row.starts_with("row "), "{row}");
    page.finish().map(drop)
}

fn check_spreading(stage: &Stage) -> Result {
    let zones = "kubectl get nodes -o 'jsonpath={.items[*].metadata.labels.topology\\.kubernetes\\.io/zone}'";
    let zones = stage.lab.sh("node1", zones)?;
    ensure!(zones.trim() == NODES.join(" "), "the zones are {zones}");
    let pods = stage.lab.sh("node1", "kubectl -n app get pods -l app=app -o wide | grep Running")?;
    ensure!(NODES.iter().all(|node| pods.contains(node)), "a node has no pod:\n{pods}");
    Ok(())
}

fn check_stalled_ingress_stays_ready(stage: &Stage) -> Result {
    let node =
        stage.lab.sh("node1", "kubectl -n ingress get pods -o 'jsonpath={.items[0].spec.nodeName}'")?;
    stage.lab.sh(node.trim(), include_str!("../../apps/stall_ingress.sh")).map(drop)
}

/// Saturates the CPUs of all nodes, for longer than a client waits.
fn check_busy_nodes_keep_serving(stage: &mut Stage) -> Result {
    let load = "for _ in $(seq 16); do timeout 30 sh -c 'while :; do :; done' & done; wait";
    THREE_NODES.without_failures(stage, |stage| stage.lab.on_all(&NODES, load).map(drop)).map(drop)
}

fn check_rollback(stage: &mut Stage) -> Result {
    stage.workdir.edit("[app]\n", "[app]\nstart_timeout = 40\n")?;
    change_tag(stage, "api", "1.1", "crashing")?;
    expect_failed_apply(stage, &["cannot parse the configuration", "rolled back"])?;
    let deployment = stage.lab.sh("node1", "kubectl -n app get deployment app -o wide")?;
    ensure!(deployment.contains("api:1.1"), "{deployment}");
    stage.workdir.edit("start_timeout = 40\n", "")?;
    change_tag(stage, "api", "crashing", "1.1")
}

/// Adds a configuration file, and changes it together with the database's password.
fn check_files_and_rotation(stage: &mut Stage) -> Result {
    let files = "[app]\nfiles = { \"/etc/api.conf\" = \"api.conf\" }\n";
    stage.workdir.edit("[app]\n", files)?;
    for word in ["first", "second"] {
        stage.workdir.write("api.conf", &format!("{word} ${{hacluster.DATABASE_USER}}\n"))?;
        if word == "second" {
            stage
                .workdir
                .shell(&stage.lab, seconds(60), "hacluster secrets rotate postgres-forum_user")?
                .run()?
                .ok()?;
        }
        apply(stage)?;
        wait_for("the new file in every pod", seconds(60), seconds(2), || {
            let texts =
                stage.lab.on_all(&NODES, "cat /proc/[0-9]*/root/etc/api.conf 2>/dev/null || :")?.concat();
            ensure!(
                texts.lines().count() >= 3 && texts.lines().all(|line| line == format!("{word} forum_user")),
                "{texts}"
            );
            Ok(())
        })?;
    }
    Ok(())
}

/// Stops the site, which `apply` must not undo, and finds its requests in the log of the ingress.
fn check_pause(stage: &mut Stage) -> Result {
    stage.expect(0, &["app", "stop", "app", "--auto-approve"])?;
    stage.expect_converged()?;
    wait_for("the status 503", seconds(60), seconds(1), || {
        let response = THREE_NODES.curl(stage, "/paused", &["-i"])?;
        ensure!(response.stdout.contains(" 503") || response.stderr.contains(" 503"), "{}", response.stdout);
        Ok(())
    })?;
    let list = stage.expect(0, &["app", "list"])?.stdout;
    ensure!(list.contains("app is stopped"), "{list}");
    let requests = stage.expect(0, &["app", "logs", "app", "--requests", "--grep", "/paused"])?.stdout;
    ensure!(requests.contains(" 503 "), "{requests}");
    stage.expect(0, &["app", "start", "app", "--auto-approve"])?;
    THREE_NODES.wait_for_page(stage, "/", "1.1").map(drop)
}

/// Checks that the console draws the memory and the CPU use of the application's pods on each node.
fn check_graphs(stage: &mut Stage) -> Result {
    wait_for("the graphs of the pods", seconds(180), seconds(10), || {
        let output = stage.expect(0, &["--json", "console", "--graphs=600"])?.stdout;
        let record: serde_json::Value =
            serde_json::from_str(output.lines().last().unwrap_or_default()).map_err(|e| e.to_string())?;
        let graphs = record["data"]["graphs"].as_array().ok_or("no graphs")?;
        for (title, range) in [("Container memory", 0.1..200.0), ("Container CPU", 0.0..200.0)] {
            let series = &graphs.iter().find(|graph| graph["title"] == title).ok_or(title)?["series"];
            for node in NODES {
                let value = series[format!("app/app on {node}")][0][1].as_f64();
                ensure!(value.is_some_and(|value| range.contains(&value)), "{title} on {node}: {series}");
            }
        }
        Ok(())
    })
}

/// Checks that a pod cannot open a link-local address that its node can. The NAS's sshd serves that address.
fn check_link_local_is_blocked(stage: &Stage) -> Result {
    stage.lab.sh("nas", "ip address add 169.254.7.7/32 dev host0")?;
    stage.lab.sh("node1", &format!("ip route add 169.254.7.7 via {}", address("nas")))?;
    let connect = |target: &str| format!("timeout 5 bash -c 'exec 3<>/dev/tcp/{target}/22'");
    let in_pod = |target: &str| {
        let pid = "$(ls /proc/[0-9]*/root/etc/api.conf | head -n 1 | cut -d/ -f3)";
        stage.lab.try_sh("node1", seconds(20), &format!("nsenter -n -t {pid} {}", connect(target)))
    };
    stage.lab.sh("node1", &connect("169.254.7.7"))?;
    in_pod(address("nas"))?.ok()?;
    let refused = in_pod("169.254.7.7")?;
    ensure!(refused.stderr.contains("Connection refused"), "{}", refused.describe());
    stage.lab.sh("node1", "ip route del 169.254.7.7").map(drop)
}

pub(super) fn three_nodes(stage: &mut Stage) -> Result<String> {
    let site = &THREE_NODES;
    prepare(stage)?;
    let _bucket = operations::prepare(stage)?;
    let took = apply(stage)?.took.as_secs();
    trust(stage, &stage.lab.sh("node1", "cat /etc/hacluster/pki/ca.crt")?)?;
    site.wait_for_page(stage, "/", "1.0")?;
    check_first_apply(stage, site)?;
    let headers = site.curl(stage, "/", &["-i", "-H", "Origin: https://www.example.org"])?.ok()?.stdout;
    let headers = headers.to_lowercase();
    ensure!(headers.contains("strict-transport-security") && headers.contains("allow-origin"), "{headers}");
    operations::wait_for_series(stage, "traefik_service_requests_total")?;
    run_guide_commands(stage)?;
    let requests = site.without_failures(stage, |stage| {
        check_release(stage, site, "api")?;
        change_tag(stage, "api", "1.1", "bad-migration")?;
        expect_failed_apply(stage, &["already exists", "nothing was released"])?;
        change_tag(stage, "api", "bad-migration", "1.1")?;
        check_rollback(stage)?;
        check_files_and_rotation(stage)
    })?;
    site.wait_for_page(stage, "/", "1.1")?;
    apply(stage)?;
    check_graphs(stage)?;
    check_link_local_is_blocked(stage)?;
    check_pause(stage)?;
    check_spreading(stage)?;
    check_stalled_ingress_stays_ready(stage)?;
    check_busy_nodes_keep_serving(stage)?;
    let recovery = faults::cut_all_power(stage, site)?;
    stage.expect_converged()?;
    Ok(format!("applied in {took} s; 0 of {requests} requests failed in releases; power cut: {recovery} s"))
}
