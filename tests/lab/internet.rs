//! Simulates the Internet services that a public certificate requires: an ACME CA (Pebble) and
//! Cloudflare (the mock `zone.py`).

use crate::artifacts::{self, Program};
use crate::command::{Call, Result, Running, wait_for};
use crate::lab::{root, seconds};
use crate::stage::Stage;

/// The address of the lab's bridge. Hosts use it as their DNS server to resolve the simulated
/// services.
pub const ADDRESS: &str = "192.168.15.1";
/// The only API token that the Cloudflare mock accepts.
pub const TOKEN: &str = "right";

/// A script that issues the TLS certificate of the simulated services, from the CA that the
/// container images in the artifact index trust.
const CERTIFICATE: &str = r#"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 \
  -subj /CN=internet -keyout internet.key -out internet.crt -CA "$0" -CAkey "$0" -addext \
  "subjectAltName=DNS:api.cloudflare.com,DNS:acme-v02.api.letsencrypt.org,IP:$1" &&
openssl x509 -in "$0" >>internet.crt"#;

#[derive(Debug)]
pub struct Internet {
    running: Vec<Running>,
    /// Pebble's root certificate, which a browser must trust.
    pub authority: String,
}

/// Returns the path of the first artifact with this name.
fn program(name: &str) -> Result<String> {
    let found = Program::all(name)?.remove(0);
    Ok(artifacts::folder().unwrap_or_default().join(found.file).to_string_lossy().into_owned())
}

/// Writes the certificate, its key and Pebble's configuration to the operator's directory, and
/// returns their paths.
fn settings(stage: &Stage) -> Result<[String; 3]> {
    let sign = ["bash", "-c", CERTIFICATE, &program("authority")?, ADDRESS];
    Call::new(seconds(20), sign).dir(&stage.folder.path(".")).run()?.ok()?;
    let names = ["internet.crt", "internet.key", "pebble.json"];
    let files = names.map(|name| stage.folder.path(name).to_string_lossy().into_owned());
    let [certificate, key, _] = &files;
    let settings = format!(
        r#"{{"pebble": {{"listenAddress": "{ADDRESS}:14000", "managementListenAddress": "{ADDRESS}:15000",
            "certificate": "{certificate}", "privateKey": "{key}", "httpPort": 80, "tlsPort": 443}}}}"#
    );
    stage.folder.write("pebble.json", &settings)?;
    Ok(files)
}

impl Internet {
    pub fn start(stage: &Stage) -> Result<Self> {
        let (pebble, [certificate, key, settings]) = (program("pebble")?, settings(stage)?);
        let start = |words: &[&str]| stage.lab.inside(seconds(3600), words).start();
        let zone = root().join("tests/lab/zone.py").to_string_lossy().into_owned();
        let (names, directory) = (format!("{ADDRESS}:53"), format!("https://{ADDRESS}:14000/dir"));
        let quick = "PEBBLE_VA_NOSLEEP=1";
        let running = vec![
            start(&["env", quick, &pebble, "-config", &settings, "-dnsserver", &names])?,
            start(&["/usr/bin/python3", &zone, ADDRESS, &certificate, &key, &directory])?,
        ];
        let ask = |url: &str| {
            let words = ["curl", "-qsS", "--fail", "-m", "2", "--cacert", &certificate, url];
            Ok::<_, String>(stage.lab.inside(seconds(5), &words).run()?.ok()?.stdout)
        };
        let mut authority = String::new();
        wait_for("the Internet", seconds(20), seconds(1), || {
            ask(&format!("https://{ADDRESS}/directory"))?;
            authority = ask(&format!("https://{ADDRESS}:15000/roots/0"))?;
            Ok(())
        })?;
        Ok(Self { running, authority })
    }
}

impl Drop for Internet {
    fn drop(&mut self) {
        for running in self.running.drain(..) {
            // Errors are ignored because the services hold no data that is still needed.
            let _ = running.end();
        }
    }
}
