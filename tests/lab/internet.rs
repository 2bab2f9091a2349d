//! Simulates the Internet services that a public certificate requires: an ACME CA (Pebble) and
//! Cloudflare (the mock `zone.py`).

use crate::artifacts::{self, Artifact};
use crate::command::{Result, RunningCommand, TimedCommand, wait_for};
use crate::lab::{repository_root, seconds};
use crate::stage::Stage;

/// The address of the lab's bridge. Hosts use it as their DNS server to resolve the simulated
/// services.
pub const ADDRESS: &str = "192.168.15.1";
/// The only API token that the Cloudflare mock accepts.
pub const TOKEN: &str = "lab-dns-token";

/// A script that issues the TLS certificate of the simulated services, from the CA that the
/// container images in the artifact index trust.
const ISSUE_CERTIFICATE: &str = r#"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 \
  -subj /CN=internet -keyout internet.key -out internet.crt -CA "$0" -CAkey "$0" -addext \
  "subjectAltName=DNS:api.cloudflare.com,DNS:acme-v02.api.letsencrypt.org,IP:$1" &&
openssl x509 -in "$0" >>internet.crt"#;

#[derive(Debug)]
pub struct MockInternet {
    running: Vec<RunningCommand>,
    /// Pebble's root certificate, which a browser must trust.
    pub ca_pem: String,
}

/// Returns the path of the first artifact with this name.
fn artifact_path(name: &str) -> Result<String> {
    let found = Artifact::all_named(name)?.remove(0);
    Ok(artifacts::directory().unwrap_or_default().join(found.file).to_string_lossy().into_owned())
}

/// Writes the certificate, its key and Pebble's configuration to the operator's directory, and
/// returns their paths.
fn write_config_files(stage: &Stage) -> Result<[String; 3]> {
    let sign = ["bash", "-c", ISSUE_CERTIFICATE, &artifact_path("authority")?, ADDRESS];
    TimedCommand::new(seconds(20), sign).dir(&stage.workdir.path(".")).run()?.ok()?;
    let names = ["internet.crt", "internet.key", "pebble.json"];
    let files = names.map(|name| stage.workdir.path(name).to_string_lossy().into_owned());
    let [certificate, key, _] = &files;
    let settings = format!(
        r#"{{"pebble": {{"listenAddress": "{ADDRESS}:14000", "managementListenAddress": "{ADDRESS}:15000",
            "certificate": "{certificate}", "privateKey": "{key}", "httpPort": 80, "tlsPort": 443}}}}"#
    );
    stage.workdir.write("pebble.json", &settings)?;
    Ok(files)
}

impl MockInternet {
    pub fn start(stage: &Stage) -> Result<Self> {
        let (pebble, [certificate, key, settings]) = (artifact_path("pebble")?, write_config_files(stage)?);
        let start = |args: &[&str]| stage.lab.in_network(seconds(3600), args).start();
        let zone = repository_root().join("tests/lab/zone.py").to_string_lossy().into_owned();
        let (dns_server, directory) = (format!("{ADDRESS}:53"), format!("https://{ADDRESS}:14000/dir"));
        let no_sleep = "PEBBLE_VA_NOSLEEP=1";
        let running = vec![
            start(&["env", no_sleep, &pebble, "-config", &settings, "-dnsserver", &dns_server])?,
            start(&["/usr/bin/python3", &zone, ADDRESS, &certificate, &key, &directory])?,
        ];
        let fetch = |url: &str| {
            let curl = ["curl", "-qsS", "--fail", "-m", "2", "--cacert", &certificate, url];
            Ok::<_, String>(stage.lab.in_network(seconds(5), &curl).run()?.ok()?.stdout)
        };
        let mut ca_pem = String::new();
        wait_for("the Internet", seconds(20), seconds(1), || {
            fetch(&format!("https://{ADDRESS}/directory"))?;
            ca_pem = fetch(&format!("https://{ADDRESS}:15000/roots/0"))?;
            Ok(())
        })?;
        Ok(Self { running, ca_pem })
    }
}

impl Drop for MockInternet {
    fn drop(&mut self) {
        for running in self.running.drain(..) {
            // Errors are ignored because the services hold no data that is still needed.
            let _ = running.terminate();
        }
    }
}
