//! An example inventory on the lab's nodes, with a registry and an ACME CA on the NAS, and a client for its URL.

use std::fs;

use crate::artifacts::Artifact;
use crate::command::{Output, Result, TimedCommand, ensure, wait_for};
use crate::https_load::{self, Load};
use crate::inserter::StopFile;
use crate::lab::{NODES, address, repository_root, seconds, suite_binary};
use crate::operator_dir::read;
use crate::private_registry::{self, PASSWORD};
use crate::stage::Stage;

pub const EDGE_VIP: &str = "192.168.15.100";
pub const TSIG_SECRET: &str = "bGFiIGtleSBmb3IgZHluYW1pYyB1cGRhdGVzIG9ubHk=";
const TRAEFIK_VERSION: &str = "v3.7.1";
const CLIENT_CA: &str = "client-ca.crt";
/// A lab node has less than half a core, which it divides among threads instead of services. During a plan, the edge
/// would get a third of the time that its handshakes need.
const PRIORITIZE_EDGE: &str = "! pgrep -u edge || renice --priority -10 --user edge";

/// An example inventory, and the values in it that the lab replaces.
pub struct Site {
    pub file: &'static str,
    /// The commit from which the file is read, if not from the checkout.
    pub release: Option<&'static str>,
    /// The first three octets of the nodes' addresses, which end in 11, 12 and 13.
    pub network: &'static str,
    pub node_names: [&'static str; 3],
    /// The user name at the registry, and the owner of any images at ghcr.io.
    pub owner: &'static str,
    pub repositories: &'static str,
    pub host_name: &'static str,
    /// The path of the application that uses the database, without a final slash.
    pub prefix: &'static str,
    pub database: &'static str,
    pub requests_per_second: u32,
}

pub fn apply(stage: &mut Stage) -> Result<Output> {
    stage.expect(0, &["apply", "--auto-approve"])
}

pub fn set_secret(stage: &mut Stage, name: &str, value: &str) -> Result {
    stage.hacluster_with_stdin(&["secrets", "set", name], value)?.ok().map(drop)
}

impl Site {
    pub fn push_images(&self, stage: &Stage) -> Result {
        let images = format!(
            "cat >/opt/app.sh <<'SCRIPT'\n{}SCRIPT\ncat >/opt/coolify.sh <<'SCRIPT'\n{}SCRIPT\n\
            PASSWORD='{PASSWORD}' REPOSITORIES='{}'\n{}",
            include_str!("../../apps/app.sh"),
            include_str!("../../apps/coolify.sh"),
            self.repositories,
            include_str!("../../apps/push_images.sh")
        );
        stage.lab.try_sh("nas", seconds(300), &images)?.ok().map(drop)
    }

    /// Fills the registry, and writes the example as `cluster.toml`.
    pub fn prepare(&self, stage: &mut Stage) -> Result {
        private_registry::start(stage)?;
        self.push_images(stage)?;
        let mut text = if let Some(release) = self.release {
            crate::recorder::git(&["show", &format!("{release}:{}", self.file)])?
        } else {
            read(&repository_root().join(self.file))?
        };
        if self.file.starts_with("inventories/") {
            text = super::example::reduce(&text).replace("registry.example.org", private_registry::HOST);
        }
        for (index, (name, node)) in self.node_names.iter().zip(NODES).enumerate() {
            let own = format!("\"{}.1{}\"", self.network, index + 1);
            text = text.replace(&own, &format!("\"{}\"", address(node))).replace(name, node);
        }
        let (owner, cache) = (self.owner, stage.lab.cache.display());
        let login = format!(
            "[ssh]\nuser = \"root\"\nkey = \"{cache}/id_ed25519\"\nknown_hosts = \"{cache}/known_hosts\""
        );
        let text = text
            .replace(&format!("{}.", self.network), "192.168.15.")
            .replace(&format!("ghcr.io/{owner}"), private_registry::HOST)
            .replace(&format!("username = \"{owner}\""), "username = \"lab\"")
            .replace("[network]\n", &format!("{login}\n\n[network]\nntp_servers = []\n"));
        stage.workdir.write("cluster.toml", &text)?;
        stage.expect(0, &["secrets", "init"])?;
        set_secret(stage, "registry", PASSWORD)
    }

    /// Like `prepare`, for an example with Docker nodes and an edge that gets its certificate from Pebble.
    pub fn prepare_with_edge(&self, stage: &mut Stage) -> Result {
        let certbot = ["certbot", "python3-certbot-dns-rfc2136", "pebble", "bind9"];
        stage.lab.run(seconds(600), &["packages", "docker.io", "docker-cli", "docker-compose"])?;
        stage.lab.run(seconds(600), &[&["packages"][..], &certbot].concat())?;
        self.prepare(stage)?;
        let acme = format!("EDGE={EDGE_VIP} TSIG={TSIG_SECRET}\n{}", include_str!("../../apps/acme.sh"));
        trust(stage, &stage.lab.try_sh("nas", seconds(300), &acme)?.ok()?.stdout)?;
        let ca = read(&stage.workdir.path("registry-ca.crt"))?;
        let server = format!("acme_server = \"https://{}:14000/dir\"", address("nas"));
        stage.workdir.edit("[edge]\n", &format!("[edge]\n{server}\nacme_ca = \"\"\"\n{ca}\"\"\"\n"))?;
        let registry = format!("registry_ca = {{ \"{}\" = {ca:?} }}", private_registry::HOST);
        stage.workdir.edit("[docker]\n", &format!("[docker]\n{registry}\n"))
    }

    /// Requests a path from the VIP, and returns curl's output for any result.
    pub fn curl(&self, stage: &Stage, path: &str, options: &[&str]) -> Result<Output> {
        let (ca, url) = (stage.workdir.path(CLIENT_CA), format!("https://{}{path}", self.host_name));
        let to = format!("::{EDGE_VIP}:");
        let args = ["curl", "-qfsS", "-m", "10", "--cacert", &ca.to_string_lossy(), &url];
        stage.lab.in_network(seconds(60), &[&args[..], options, &["--connect-to", &to]].concat()).run()
    }

    /// Returns the path of the page that writes to the database, or reads from a replica.
    pub fn database_page(&self, action: &str) -> String {
        format!("{}/{action}.cgi", self.prefix)
    }

    /// Waits until the response for `path` starts with `start`.
    pub fn wait_for_page(&self, stage: &Stage, path: &str, start: &str) -> Result {
        wait_for(&format!("the page {path}"), seconds(180), seconds(1), || {
            let body = self.curl(stage, path, &[])?.ok()?.stdout;
            ensure!(body.starts_with(start), "expected {start:?}: {body}");
            Ok(())
        })
    }

    /// Runs `work` under the site's load.
    pub fn under_load(&self, stage: &mut Stage, work: impl FnOnce(&mut Stage) -> Result) -> Result<Load> {
        let stop = StopFile(stage.workdir.path("stop-load"));
        let _ = fs::remove_file(&stop.0);
        stage.lab.on_all(&NODES, PRIORITIZE_EDGE)?;
        let paths = [suite_binary(), stop.0.clone(), stage.workdir.path(CLIENT_CA)];
        let [suite, stop_file, ca] = paths.each_ref().map(|path| path.to_string_lossy());
        let rate = self.requests_per_second.to_string();
        let args = [&suite, https_load::MODE, &stop_file, &ca, EDGE_VIP, self.host_name, &rate];
        let running =
            stage.lab.in_network(seconds(u64::from(https_load::MAX_SECONDS) + 60), &args).start()?;
        std::thread::sleep(seconds(3));
        let result = work(stage);
        std::thread::sleep(seconds(3));
        drop(stop);
        let output = running.wait()?.ok()?;
        result?;
        let load: Load = serde_json::from_str(&output.stdout).map_err(|error| error.to_string())?;
        ensure!(
            load.sent < (https_load::MAX_SECONDS * self.requests_per_second) as usize,
            "the load ended early"
        );
        ensure!(load.sent > 100, "only {} requests were sent", load.sent);
        Ok(load)
    }

    /// Like `under_load`, but fails if any request fails. Returns the number of requests.
    pub fn without_failures(
        &self,
        stage: &mut Stage,
        work: impl FnOnce(&mut Stage) -> Result,
    ) -> Result<usize> {
        let Load { sent, failures, .. } = self.under_load(stage, work)?;
        ensure!(
            failures.is_empty(),
            "{} of {sent} requests failed, the first {}",
            failures.len(),
            failures[0]
        );
        Ok(sent)
    }

    /// Returns the number of rows of the application's table that match `condition`.
    pub fn count_events(&self, stage: &Stage, condition: &str) -> Result<usize> {
        let query = format!("select count(*) from events where {condition}");
        let command = format!("runuser -u postgres -- psql -XAtd {} -c \"{query}\"", self.database);
        let counts = stage.lab.on_all(&["node1", "node2"], &format!("cd /; {command}"))?;
        counts.iter().filter_map(|count| count.trim().parse().ok()).max().ok_or(format!("{counts:?}"))
    }
}

/// Makes the client trust only this CA certificate.
pub fn trust(stage: &Stage, pem: &str) -> Result {
    stage.workdir.write(CLIENT_CA, pem).map(drop)
}

/// Pins conda-forge's build of Traefik in place of the vendor's archive, and puts it into the bundle.
pub fn supply_traefik(stage: &Stage) -> Result {
    let program = stage.lab.run(seconds(900), &["traefik"])?.stdout;
    let archive = stage.workdir.path("traefik.tar");
    let directory = program.trim().trim_end_matches("/traefik");
    TimedCommand::new(seconds(60), ["tar", "-cf", &archive.to_string_lossy(), "-C", directory, "traefik"])
        .run()?
        .ok()?;
    let artifact = Artifact::from_file("traefik", TRAEFIK_VERSION, &archive)?;
    artifact.add_to_bundle(&stage.workdir)?;
    let entries = ["amd64", "arm64"].map(|arch| {
        let file = format!("{TRAEFIK_VERSION}/traefik_{TRAEFIK_VERSION}_linux_{arch}.tar.gz");
        let url = format!("https://github.com/traefik/traefik/releases/download/{file}");
        format!("[file.\"{url}\"]\nsha256 = \"{}\"\n", artifact.sha256)
    });
    stage.workdir.write("cluster.lock", &format!("version = 1\n{}", entries.concat()))?;
    stage.workdir.edit("[edge]\n", &format!("[edge]\nversion = \"{TRAEFIK_VERSION}\"\n"))
}
