//! Runs an S3 server (`SeaweedFS`, from conda-forge) in the lab's network and injects faults into
//! it.

use std::fs;
use std::path::Path;

use serde_json::json;

use crate::command::{Result, RunningCommand, TimedCommand, wait_for};
use crate::lab::{HOSTS, repository_root, seconds};
use crate::operator_dir::read;
use crate::stage::Stage;
use crate::test_certificate::TestCertificate;

const VERSION: &str = "4.18";
const SHA256: &str = "9267bfd6eaa3b3c0fd8278f28cca98b8f63c8593b1ab02b309aad26043445288";
/// The address of the lab's bridge, which all hosts can reach.
const ADDRESS: &str = "192.168.15.1";
const ENDPOINT: &str = "192.168.15.1:8333";
/// The endpoint of the overloaded server or of the slow proxy, while a drill runs either.
pub const FAULTY_ENDPOINT: &str = "192.168.15.1:8334";
const CREDENTIALS: [&str; 2] = ["lab-access-key", "lab-secret-key"];
/// The credentials of an account that may list and read buckets, but not write to them.
const READER_CREDENTIALS: [&str; 2] = ["lab-reader-key", "lab-reader-secret"];

/// A running S3 server, which is stopped when this value is dropped.
#[derive(Debug)]
pub struct S3Server(RunningCommand);

impl S3Server {
    /// Starts an empty server. The server creates a bucket when the first object is written to it.
    pub fn start(stage: &Stage) -> Result<Self> {
        let weed = install(&stage.lab.cache)?;
        let dir = stage.workdir.path("bucket");
        // Data from an earlier drill would be the backups of another cluster.
        let _ = fs::remove_dir_all(&dir);
        fs::create_dir_all(dir.join("data")).map_err(|e| e.to_string())?;
        let tls = TestCertificate::new(&dir, "bucket", &format!("IP:{ADDRESS}"))?;
        let identity = |name: &str, [access, secret]: [&str; 2], actions: &[&str]| json!({ "name": name, "credentials": [{ "accessKey": access, "secretKey": secret }], "actions": actions });
        let identities = [
            identity("lab", CREDENTIALS, &["Admin"]),
            identity("reader", READER_CREDENTIALS, &["Read", "List"]),
        ];
        stage.workdir.write("bucket/login.json", &json!({ "identities": identities }).to_string())?;
        let path_of = |name: &str| dir.join(name).to_string_lossy().into_owned();
        // The server's parts connect through sockets in /tmp, which the server of another lab would take over.
        let args = [
            "unshare".to_owned(),
            "--mount".to_owned(),
            repository_root().join("tests/lab/private_tmp.sh").to_string_lossy().into_owned(),
            path_of(""),
            weed,
            "server".to_owned(),
            "-s3".to_owned(),
            format!("-ip={ADDRESS}"),
            format!("-dir={}", path_of("data")),
            "-s3.port=8333".to_owned(),
            format!("-s3.cert.file={}", tls.certificate.display()),
            format!("-s3.key.file={}", tls.key.display()),
            format!("-s3.config={}", path_of("login.json")),
            "-master.volumeSizeLimitMB=256".to_owned(),
            "-volume.max=64".to_owned(),
            // Otherwise, this version keeps reconnecting to its own master, which takes both cores.
            "-master.peers=none".to_owned(),
        ];
        let args: Vec<&str> = args.iter().map(String::as_str).collect();
        let running = stage.lab.in_network(seconds(3600), &args).start()?;
        let (ca_file, url) = (path_of("bucket-ca.crt"), format!("https://{ENDPOINT}/"));
        wait_for("the bucket", seconds(60), seconds(1), || {
            let curl = ["curl", "-s", "-o", "/dev/null", "-m", "2", "--cacert", &ca_file, &url];
            stage.lab.in_network(seconds(5), &curl).run()?.ok()
        })?;
        Ok(Self(running))
    }

    /// Keeps the server running for as long as the fixture.
    pub fn add_to_fixture(self, stage: &mut Stage) {
        stage.servers.push(self.0);
    }

    /// Creates an empty bucket.
    pub fn create_bucket(stage: &Stage, name: &str) -> Result {
        let (ca_file, url) =
            (stage.workdir.path("bucket/bucket-ca.crt"), format!("https://{ENDPOINT}/{name}"));
        let (ca_file, user) = (ca_file.to_string_lossy(), CREDENTIALS.join(":"));
        let sign = ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", &user];
        let put = ["curl", "-qsS", "--fail", "-m", "10", "-X", "PUT", "--cacert", &ca_file, &url];
        stage.lab.in_network(seconds(15), &[&put[..], &sign].concat()).run()?.ok().map(drop)
    }

    /// Freezes or resumes the server. A frozen server accepts connections but does not respond.
    pub fn set_frozen(stage: &Stage, is_frozen: bool) -> Result {
        // The brackets keep the pattern from matching the command line of `pkill` or of its parent.
        let pattern = format!("[w]eed server .*{}", stage.workdir.path("bucket").display());
        let signal = if is_frozen { "-STOP" } else { "-CONT" };
        TimedCommand::new(seconds(5), ["pkill", signal, "-f", &pattern]).run()?.ok().map(drop)
    }

    /// Starts a server at `FAULTY_ENDPOINT` that uses the same certificate and responds to every
    /// request with HTTP 503.
    pub fn start_overloaded(stage: &Stage) -> Result<RunningCommand> {
        let file = |name: &str| stage.workdir.path(&format!("bucket/{name}")).to_string_lossy().into_owned();
        start_faulty_endpoint(stage, "busy.py", &[&file("bucket.crt"), &file("bucket.key")])
    }

    /// Starts a proxy to the server at `FAULTY_ENDPOINT` that is limited to 40 kB per second.
    pub fn start_slow_proxy(stage: &Stage) -> Result<RunningCommand> {
        start_faulty_endpoint(stage, "slow.py", &["8333", "40000"])
    }

    /// Installs the server's CA certificate in the trust store of every host.
    pub fn install_ca(stage: &Stage) -> Result {
        let text = format!(
            "cat >/usr/local/share/ca-certificates/bucket.crt <<'END'\n{}END\nupdate-ca-certificates",
            read_ca(stage)?
        );
        stage.lab.on_all(&HOSTS, &text).map(drop)
    }

    /// Sets `s3.ca_certificate` to the server's CA certificate.
    pub fn declare_ca(stage: &Stage) -> Result {
        stage.workdir.edit("[s3]\n", &format!("[s3]\nca_certificate = '''\n{}'''\n", read_ca(stage)?))
    }

    /// Adds the endpoint to `cluster.toml` and the credentials to the secrets.
    pub fn add_to_inventory(stage: &Stage) -> Result {
        let table = format!("[s3]\nendpoint = \"{ENDPOINT}\"");
        stage.workdir.edit("[s3]\nenabled  = false\nendpoint = \"s3.example.org\"", &table)?;
        Self::set_credentials(stage, true)
    }

    /// Stores the credentials of an account that can write to buckets, or of one that cannot.
    pub fn set_credentials(stage: &Stage, can_write: bool) -> Result {
        let credentials = if can_write { CREDENTIALS } else { READER_CREDENTIALS };
        for (name, value) in ["s3-access-key", "s3-secret-key"].into_iter().zip(credentials) {
            let set = stage.workdir.hacluster(&stage.lab, seconds(20), &["secrets", "set", name]);
            set.stdin(value).run()?.ok()?;
        }
        Ok(())
    }
}

fn read_ca(stage: &Stage) -> Result<String> {
    read(&stage.workdir.path("bucket/bucket-ca.crt"))
}

fn start_faulty_endpoint(stage: &Stage, program: &str, extra_args: &[&str]) -> Result<RunningCommand> {
    let (address, port) = FAULTY_ENDPOINT.split_once(':').ok_or("no port")?;
    let program = repository_root().join("tests/lab").join(program).to_string_lossy().into_owned();
    stage.lab.in_network(seconds(600), &[&["python3", &program, address, port], extra_args].concat()).start()
}

/// Installs `SeaweedFS` in the cache on first use and returns the path of its binary.
pub fn install(cache: &Path) -> Result<String> {
    let dir = cache.join(format!("seaweedfs-{VERSION}")).to_string_lossy().into_owned();
    let installer = repository_root().join("tests/program").to_string_lossy().into_owned();
    TimedCommand::new(seconds(300), [&installer, &dir, "seaweedfs", VERSION, SHA256]).run()?.ok()?;
    Ok(format!("{dir}/bin/weed"))
}
