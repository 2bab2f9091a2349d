//! Tests that the real Traefik accepts the rendered configuration and serves an application with
//! it.

use std::fs;
use std::process::Command;

use hacluster::inventory;

use super::mock_server::{MockServer, conda_program, python_with_packages};
use super::schemas::rendered_objects;
use super::{Cluster, example_inventory};

/// The latest release on conda-forge of the 3.7 series that hacluster deploys.
const VERSION: &str = "3.7.1";
const SHA256: &str = "3b807f754028a8c3df7e3f3abc88c441b33dc6d85601ec14faaca91b106a448a";
const CERTIFICATE: &str = r"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 \
    -subj /CN=app -addext subjectAltName=DNS:*.example.org -keyout tls.key -out tls.crt";

pub(super) fn traefik_program() -> String {
    conda_program("traefik", VERSION, SHA256)
}

struct IngressFixture {
    _traefik: MockServer,
    settings: tempfile::TempDir,
    https: String,
    http: String,
}

impl IngressFixture {
    /// Starts Traefik with the objects and files of `cold-storage.toml`.
    fn start() -> Self {
        Self::start_with(&rendered_objects(&Cluster::from_inventory(example_inventory("cold-storage.toml"))))
    }

    /// Starts Traefik with the objects in a YAML stream.
    fn start_with(objects: &str) -> Self {
        let settings = tempfile::tempdir().unwrap();
        let output = Command::new("sh").args(["-c", CERTIFICATE]).current_dir(&settings).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        fs::write(settings.path().join("objects"), objects).unwrap();
        let dir = settings.path().to_string_lossy();
        let (python, traefik) = (python_with_packages(), traefik_program());
        let traefik = MockServer::start_with(&python, "traefik.py", &[&dir, &traefik]);
        let (https, http) =
            traefik.port.split_once(' ').unwrap_or_else(|| panic!("Traefik ended at its start"));
        let (https, http) = (https.to_owned(), http.to_owned());
        Self { _traefik: traefik, settings, https, http }
    }

    /// Requests a URL as a client that trusts the certificate, and returns the body, the status and
    /// the redirect target.
    fn get(&self, url: &str) -> String {
        self.get_with(url, &[])
    }

    /// Like `get`, with further options for curl.
    fn get_with(&self, url: &str, options: &[&str]) -> String {
        let ports = [(443, &self.https), (80, &self.http)];
        let to = ports.map(|(known, real)| ["--connect-to".to_owned(), format!(":{known}:127.0.0.1:{real}")]);
        let mut curl = Command::new("curl");
        curl.args(["-sS", "-m", "10", "-w", " %{http_code} %{redirect_url}", "--cacert", "tls.crt"]);
        curl.args(options);
        let output = curl.args(to.as_flattened()).arg(url).current_dir(&self.settings).output().unwrap();
        [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap()).concat()
    }
}

#[test]
fn traefik_serves_an_application_although_one_of_its_pods_died() {
    let ingress = IngressFixture::start();
    for _ in 0..6 {
        assert_eq!(ingress.get("https://app.example.org/"), "app 200 ");
    }
    assert_eq!(ingress.get("http://app.example.org/a"), "Moved Permanently 301 https://app.example.org/a");
    assert_eq!(ingress.get("https://other.example.org/"), "404 page not found\n 404 ");
}

/// An Ingress written for ingress-nginx, which redirects `/` to `/shop`.
const NGINX_INGRESS: &str = "
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: old
  namespace: app
  annotations:
    nginx.ingress.kubernetes.io/app-root: /shop
spec:
  ingressClassName: nginx
  rules:
    - host: old.example.org
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: app, port: {number: 80}}}}
";

#[test]
fn traefik_serves_an_ingress_written_for_nginx() {
    let text = example_inventory("cold-storage.toml")
        .source()
        .text
        .replace("\n[ingress]\n", "\n[ingress]\nnginx = true\n");
    let inventory = inventory::parse("old.toml", text.as_bytes()).unwrap_or_else(|e| panic!("{e}"));
    let ingress =
        IngressFixture::start_with(&(rendered_objects(&Cluster::from_inventory(inventory)) + NGINX_INGRESS));
    assert_eq!(ingress.get("https://old.example.org/shop"), "app 200 ");
    let moved = ingress.get("https://old.example.org/");
    assert!(moved.ends_with(" 302 https://old.example.org/shop"), "{moved}");
}

#[test]
fn traefik_keeps_the_forwarded_address_only_from_pods() {
    let cluster = Cluster::from_inventory(example_inventory("cold-storage.toml"));
    let pods = format!("trustedips={}", cluster.inventory.k3s.pod_cidr);
    // A loopback address stands in for the pod network.
    let objects = rendered_objects(&cluster).replace(&pods, "trustedips=127.0.0.42/32");
    let ingress = IngressFixture::start_with(&objects);
    let forwarded_from = |source: &str| {
        let options = ["--interface", source, "-H", "X-Forwarded-For: 203.0.113.7"];
        ingress.get_with("https://app.example.org/client", &options)
    };
    assert_eq!(forwarded_from("127.0.0.42"), "203.0.113.7, 127.0.0.42 200 ");
    assert_eq!(forwarded_from("127.0.0.1"), "127.0.0.1 200 ");
}

#[test]
fn traefik_applies_the_http_options_of_an_application() {
    let options =
        "rate_limit = 1\nsecurity_headers = true\nsticky = true\ncors_origins = [\"https://a.example/\"]";
    let text = example_inventory("cold-storage.toml").source().text.clone();
    let text = text.replace("\n[[app]]\n", &format!("\n[[app]]\n{options}\n"));
    let text = text.replace("\n[cloudflare]\n", "\n[cloudflare]\nenabled = false\n");
    let inventory = inventory::parse("options.toml", text.as_bytes()).unwrap_or_else(|e| panic!("{e}"));
    let ingress = IngressFixture::start_with(&rendered_objects(&Cluster::from_inventory(inventory)));
    let options = ["-i", "--retry", "3", "-H", "Origin: https://a.example"];
    let response = ingress.get_with("https://app.example.org/", &options).to_lowercase();
    for header in
        ["strict-transport-security", "allow-origin: https://a.example\r", "cookie: app-app-instance="]
    {
        assert!(response.contains(header), "no {header}: {response}");
    }
    let burst = ingress.get("https://app.example.org/[1-20]");
    assert!(burst.contains(" 429 "), "{burst}");
}
