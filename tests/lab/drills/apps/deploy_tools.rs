//! Checks of `[[compose]]`, `[coolify]` and `[kamal]`, with stand-in images for Coolify and kamal-proxy.

use std::fs;

use data_encoding::BASE64;

use super::releases::expect_failed_apply;
use super::site::{Site, apply};
use crate::command::{Result, ensure, wait_for};
use crate::lab::{address, seconds};
use crate::operator_dir::read;
use crate::page::DocPage;
use crate::private_registry::{HOST, PASSWORD};
use crate::stage::Stage;

const GUIDE: &str = "docs/guides/compose.md";
const PROJECT: &str = r#"services:
  wiki:
    image: 192.168.15.50:5000/web:1.0
    restart: always
    env_file: .env
    environment: {PORT: "80"}
    volumes: ["pages:/pages", "/srv/wiki:/files"]
volumes: {pages: {}}
"#;
const TABLE: &str = r#"[[compose]]
name        = "wiki"
file        = "wiki.yaml"
host        = "node1"
standby     = "node2"
directories = ["/srv/wiki"]
env         = { TITLE = "it's \"$HOME\" \\n #" }

[firewall]
"#;
const IN_WIKI: &str = "docker exec wiki-wiki-1 sh -c";
const COOLIFY_KEY: &str = "/data/coolify/ssh/keys/id.root@host.docker.internal";
const COOLIFY_ROW: &str = "/var/lib/postgresql/data/row";

pub(super) fn use_coolify_stand_in(stage: &Stage) -> Result {
    let auth = BASE64.encode(format!("lab:{PASSWORD}").as_bytes());
    let login = serde_json::json!({ "auths": { HOST: { "auth": auth } } });
    stage.lab.on_all(
        &["node1", "node2"],
        &format!("mkdir /root/.docker; echo '{login}' >/root/.docker/config.json"),
    )?;
    stage.workdir.edit("[coolify]\n", &format!("[coolify]\nregistry = \"{HOST}\"\n"))
}

/// Adds a project beside Coolify, and moves both to their standby while their node is down.
pub(super) fn check_compose(stage: &mut Stage) -> Result {
    fs::create_dir_all(stage.workdir.path("templates")).map_err(|error| error.to_string())?;
    stage.workdir.write("templates/wiki.yaml", PROJECT)?;
    stage.workdir.edit("[firewall]\n", TABLE)?;
    let key = stage.lab.sh("node1", &format!("ssh-keygen -yf {COOLIFY_KEY}"))?;
    stage.workdir.edit("[coolify]\n", &format!("[coolify]\npublic_key = {:?}\n", key.trim()))?;
    apply(stage)?;
    stage.workdir.write("templates/wiki.yaml", &PROJECT.replace("web:1.0", "web:9.9"))?;
    expect_failed_apply(stage, &["manifest unknown"])?;
    stage.workdir.write("templates/wiki.yaml", PROJECT)?;
    stage.lab.sh("node1", &format!("{IN_WIKI} 'echo \"$TITLE\" | tee /pages/a >/files/b'"))?;
    stage.lab.sh("node1", &format!("docker exec coolify-db touch {COOLIFY_ROW}"))?;
    stage.lab.try_sh("node1", seconds(300), "systemctl start compose-coolify.backup")?.ok()?;
    let mut page = DocPage::read_section(GUIDE, "Backups")?;
    page.run(stage, "hacluster exec")?;
    page.finish()?;

    stage.lab.control(&["kill", "node1"])?;
    let placement = |host: &str, standby: &str| format!("host        = {host:?}\nstandby     = {standby:?}");
    let text = read(&stage.workdir.path("cluster.toml"))?;
    stage
        .workdir
        .write("cluster.toml", &text.replace(&placement("node1", "node2"), &placement("node2", "node1")))?;
    stage
        .expect(0, &["apply", "--auto-approve", "--on", "node2", "--target", "compose", "--allow-destroy"])?;
    check_wiki_data(stage)?;
    check_coolify_on_standby(stage)?;
    stage.lab.control(&["boot", "node1"])?;
    wait_for("the old node to remove its container", seconds(120), seconds(2), || {
        stage.lab.sh("node1", "docker info && ! docker ps -a | grep wiki")
    })?;
    super::faults::wait_for_replication(stage)?;
    apply(stage)?;
    stage.lab.sh("node1", "! docker ps -a | grep -E 'wiki|coolify' && ! systemctl is-active compose-wiki")?;
    stage.lab.sh("node2", "systemctl start compose-wiki.backup")?;
    stage.lab.sh("node1", "ls /var/lib/hacluster-compose/wiki/*_node2.tar.gz").map(drop)
}

fn check_wiki_data(stage: &Stage) -> Result {
    let restored = stage.lab.sh("node2", &format!("{IN_WIKI} 'cat /pages/a /files/b'"))?;
    ensure!(restored == "it's \"$HOME\" \\n #\n".repeat(2), "restored {restored:?}");
    Ok(())
}

/// Checks that Coolify responds at its new URL, has its database, and can log in with its restored key.
fn check_coolify_on_standby(stage: &mut Stage) -> Result {
    let mut page = DocPage::read_section(GUIDE, "Coolify")?;
    let url = format!("{}/api/health", page.run(stage, "hacluster output")?.stdout.trim());
    page.finish()?;
    stage.lab.in_network(seconds(20), &["curl", "-qfsS", "-m", "10", &url]).run()?.ok()?;
    stage.lab.sh("node2", &format!("docker exec coolify-db cat {COOLIFY_ROW}"))?;
    let login = format!("ssh -n -i {COOLIFY_KEY} -o StrictHostKeyChecking=accept-new 127.0.0.1 true");
    stage.lab.sh("node2", &login).map(drop)
}

/// Restores a project's overwritten data from the copy of its dump in the bucket.
pub(super) fn check_restore_from_dump(stage: &mut Stage) -> Result {
    stage.lab.try_sh("node2", seconds(300), "systemctl start dump-databases")?.ok()?;
    stage.lab.sh("node2", &format!("{IN_WIKI} 'echo lost | tee /pages/a >/files/b'"))?;
    let key = read(&stage.workdir.path(super::operations::DUMPS_KEY))?;
    let download = format!(
        "echo '{key}' >/run/key; rclone --ca-cert /etc/hacluster-s3-ca.crt --config /etc/dump-databases.conf \
        cat --include 'compose-wiki.*' offsite:backups/shop/dumps/node2 | age -d -i /run/key >/root/wiki.tar.gz"
    );
    stage.lab.sh("node2", &download)?;
    stage.lab.sh(
        "node2",
        "hacluster-compose restore coolify /root/wiki.tar.gz 2>&1 | grep 'contains no volume'",
    )?;
    let mut page = DocPage::read_section(GUIDE, "Restore a backup")?;
    page.run(stage, "hacluster exec")?;
    page.finish()?;
    check_wiki_data(stage)
}

/// Deploys a container as Kamal does, over SSH and with the printed secrets, and requests it through the edge.
pub(super) fn check_kamal(stage: &mut Stage, site: &Site) -> Result {
    let key = read(&stage.lab.cache.join("id_ed25519.pub"))?;
    let tables = format!(
        "[kamal]\nhosts = [\"node2\"]\nport = 8080\ndatabase = \"{}\"\nauthorized_keys = [{:?}]\n\n[[route]]\nname = \"kamal\"\nnames = [\"{}\"]\n\
        path = \"/api\"\nhosts = [\"@kamal\"]\nport = 8080\nhealth = \"/health\"\n\n[firewall]\n",
        site.database,
        key.trim(),
        site.host_name
    );
    stage.workdir.edit("[firewall]\n", &tables)?;
    apply(stage)?;
    let mut page = DocPage::read_section(GUIDE, "Kamal")?;
    let config = page.run(stage, "hacluster output kamal.config")?.stdout;
    ensure!(config.contains(address("node2")) && config.contains("http_port: 8080"), "{config}");
    page.skip(
        "hacluster output kamal.secrets",
        "runs in a pipe, so that the scan for leaks ignores its output",
    )?;
    page.finish()?;
    let cache = stage.lab.cache.display();
    let deploy = format!(
        "hacluster output kamal.secrets --show-secrets | tr -d \"'\" |
        ssh -F none -i {cache}/id_ed25519 -o UserKnownHostsFile={cache}/known_hosts deploy@{} 'docker network create kamal &&
        docker run -d --network kamal -p 8080:80 -e PORT=80 --env-file /dev/stdin \
        -v /etc/hacluster/kamal-ca.crt:/etc/hacluster/ca.crt:ro {HOST}/web:1.0'",
        address("node2")
    );
    stage.workdir.shell(&stage.lab, seconds(120), &deploy)?.run()?.ok()?;
    site.wait_for_page(stage, "/api/", "1.0")?;
    site.wait_for_page(stage, "/api/write.cgi", "row ")?;
    stage.expect(0, &["drift-check"]).map(drop)
}
