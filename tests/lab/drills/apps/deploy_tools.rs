//! Checks of `[[compose]]` and `[kamal]`. The drills' application stands in for Coolify and kamal-proxy.

use std::fs;

use super::releases::expect_failed_apply;
use super::site::{Site, apply};
use crate::command::{Result, ensure, wait_for};
use crate::lab::{address, seconds};
use crate::operator_dir::read;
use crate::page::DocPage;
use crate::private_registry::{HOST, PASSWORD};
use crate::stage::Stage;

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
name = "wiki"
file = "wiki.yaml"
host = "node1"
standby = "node2"
directories = ["/srv/wiki"]
env = { TITLE = "it's \"$HOME\" \\n #" }

[firewall]
"#;
const IN_WIKI: &str = "docker exec wiki-wiki-1 sh -c";

/// Runs a project, and moves it to its standby while its node is down.
pub(super) fn check_compose(stage: &mut Stage) -> Result {
    let login = format!("printf %s '{PASSWORD}' | docker login -u lab --password-stdin {HOST}");
    stage.lab.on_all(&["node1", "node2"], &login)?;
    fs::create_dir_all(stage.workdir.path("templates")).map_err(|error| error.to_string())?;
    stage.workdir.write("templates/wiki.yaml", PROJECT)?;
    stage.workdir.edit("[firewall]\n", TABLE)?;
    apply(stage)?;
    stage.workdir.write("templates/wiki.yaml", &PROJECT.replace("web:1.0", "web:9.9"))?;
    expect_failed_apply(stage, &["manifest unknown"])?;
    stage.workdir.write("templates/wiki.yaml", PROJECT)?;
    stage.lab.sh("node1", &format!("{IN_WIKI} 'echo \"$TITLE\" | tee /pages/a >/files/b'"))?;
    let mut page = DocPage::read("docs/guides/compose.md")?;
    page.run(stage, "hacluster exec")?;
    page.finish()?;

    stage.lab.control(&["kill", "node1"])?;
    stage.workdir.edit("host = \"node1\"\nstandby = \"node2\"", "host = \"node2\"\nstandby = \"node1\"")?;
    stage.expect(0, &["apply", "--auto-approve", "--on", "node2", "--target", "compose"])?;
    let restored = stage.lab.sh("node2", &format!("{IN_WIKI} 'cat /pages/a /files/b'"))?;
    ensure!(restored == "it's \"$HOME\" \\n #\n".repeat(2).trim_end(), "restored {restored:?}");
    stage.lab.control(&["boot", "node1"])?;
    wait_for("the old node to stop its container", seconds(120), seconds(2), || {
        stage.lab.sh("node1", "docker ps -a -f name=wiki -f status=exited | grep -q wiki")
    })?;
    apply(stage)?;
    stage.lab.sh("node1", "! docker ps | grep wiki && ! systemctl is-active compose-wiki")?;
    stage.lab.sh("node2", "systemctl start compose-wiki.backup")?;
    stage.lab.sh("node1", "ls /var/lib/hacluster-compose/wiki/*_node2.tar.gz").map(drop)
}

/// Deploys a container as Kamal does, over SSH and with the printed secrets, and requests it through the edge.
pub(super) fn check_kamal(stage: &mut Stage, site: &Site) -> Result {
    let key = read(&stage.lab.cache.join("id_ed25519.pub"))?;
    let tables = format!(
        "[kamal]\nport = 8080\ndatabase = \"{}\"\nauthorized_keys = [{:?}]\n\n[[route]]\nname = \"kamal\"\nnames = [\"{}\"]\n\
        path = \"/api\"\nhosts = [\"@kamal\"]\nport = 8080\nhealth = \"/health\"\n\n[firewall]\n",
        site.database,
        key.trim(),
        site.host_name
    );
    stage.workdir.edit("[firewall]\n", &tables)?;
    apply(stage)?;
    let mut page = DocPage::read("docs/guides/kamal.md")?;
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
