//! Runs an S3 server (`SeaweedFS`, from conda-forge) in the lab's network and injects faults into
//! it.

use std::fs;
use std::path::Path;

use crate::command::{Call, Result, Running, wait_for};
use crate::lab::{HOSTS, root, seconds};
use crate::signed::Signed;
use crate::stage::Stage;

const VERSION: &str = "4.18";
const SHA256: &str = "9267bfd6eaa3b3c0fd8278f28cca98b8f63c8593b1ab02b309aad26043445288";
/// The address of the lab's bridge, which all hosts can reach.
const ADDRESS: &str = "192.168.15.1";
const ENDPOINT: &str = "192.168.15.1:8333";
/// The endpoint of the overloaded server or of the slow proxy, while a drill runs either.
pub const OTHER: &str = "192.168.15.1:8334";
const KEY: [&str; 2] = ["lab-access-key", "lab-secret-key"];

/// A running S3 server, which is stopped when this value is dropped.
#[derive(Debug)]
pub struct Bucket {
    running: Option<Running>,
    authority: String,
}

impl Bucket {
    /// Starts an empty server. The server creates a bucket when the first object is written to it.
    pub fn start(stage: &Stage) -> Result<Self> {
        let weed = install(&stage.lab.cache)?;
        let folder = stage.folder.path("bucket");
        // Data from an earlier drill would be the backups of another cluster.
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir_all(folder.join("data")).map_err(|e| e.to_string())?;
        let signed = Signed::new(&folder, "bucket", &format!("IP:{ADDRESS}"))?;
        let [access, secret] = KEY;
        let login = format!(
            r#"{{"identities": [{{"name": "lab", "credentials": [{{"accessKey": "{access}", "secretKey": "{secret}"}}], "actions": ["Admin"]}}]}}"#
        );
        stage.folder.write("bucket/login.json", &login)?;
        let at = |name: &str| folder.join(name).to_string_lossy().into_owned();
        let words = [
            weed,
            "server".to_owned(),
            "-s3".to_owned(),
            format!("-ip={ADDRESS}"),
            format!("-dir={}", at("data")),
            "-s3.port=8333".to_owned(),
            format!("-s3.cert.file={}", signed.certificate.display()),
            format!("-s3.key.file={}", signed.key.display()),
            format!("-s3.config={}", at("login.json")),
            "-master.volumeSizeLimitMB=256".to_owned(),
            "-volume.max=64".to_owned(),
        ];
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let running = Some(stage.lab.inside(seconds(3600), &words).start()?);
        let (authority, url) = (at("bucket-ca.crt"), format!("https://{ENDPOINT}/"));
        wait_for("the bucket", seconds(60), seconds(1), || {
            let ask = ["curl", "-s", "-o", "/dev/null", "-m", "2", "--cacert", &authority, &url];
            stage.lab.inside(seconds(5), &ask).run()?.ok()
        })?;
        let authority = fs::read_to_string(authority).map_err(|e| e.to_string())?;
        Ok(Self { running, authority })
    }

    /// Creates an empty bucket.
    pub fn make(stage: &Stage, name: &str) -> Result {
        let (authority, url) =
            (stage.folder.path("bucket/bucket-ca.crt"), format!("https://{ENDPOINT}/{name}"));
        let (authority, user) = (authority.to_string_lossy(), KEY.join(":"));
        let sign = ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", &user];
        let put = ["curl", "-qsS", "--fail", "-m", "10", "-X", "PUT", "--cacert", &authority, &url];
        stage.lab.inside(seconds(15), &[&put[..], &sign].concat()).run()?.ok().map(drop)
    }

    /// Freezes or resumes the server. A frozen server accepts connections but does not respond.
    pub fn hang(stage: &Stage, hangs: bool) -> Result {
        // The brackets keep the pattern from matching the command line of `pkill` or of its parent.
        let data = format!("[w]eed server .*{}", stage.folder.path("bucket").display());
        let signal = if hangs { "-STOP" } else { "-CONT" };
        Call::new(seconds(5), ["pkill", signal, "-f", &data]).run()?.ok().map(drop)
    }

    /// Starts a server at `FAULTY_ENDPOINT` that uses the same certificate and responds to every
    /// request with HTTP 503.
    pub fn busy(stage: &Stage) -> Result<Running> {
        let file = |name: &str| stage.folder.path(&format!("bucket/{name}")).to_string_lossy().into_owned();
        other(stage, "busy.py", &[&file("bucket.crt"), &file("bucket.key")])
    }

    /// Starts a proxy to the server at `FAULTY_ENDPOINT` that is limited to 40 kB per second.
    pub fn slow(stage: &Stage) -> Result<Running> {
        other(stage, "slow.py", &["8333", "40000"])
    }

    /// Installs the server's CA certificate in the trust store of every host.
    pub fn introduce(&self, stage: &Stage) -> Result {
        let text = format!(
            "cat >/usr/local/share/ca-certificates/bucket.crt <<'END'\n{}END\nupdate-ca-certificates",
            self.authority
        );
        stage.lab.on_all(&HOSTS, &text).map(drop)
    }

    /// Adds the endpoint to `cluster.toml` and the credentials to the secrets.
    pub fn declare(stage: &Stage) -> Result {
        let named = format!("[s3]\nendpoint = \"{ENDPOINT}\"");
        stage.folder.edit("[s3]\nenabled  = false\nendpoint = \"s3.example.org\"", &named)?;
        for (name, value) in ["s3-access-key", "s3-secret-key"].into_iter().zip(KEY) {
            let set = stage.folder.hacluster(&stage.lab, seconds(20), &["secrets", "set", name]);
            set.stdin(value).run()?.ok()?;
        }
        Ok(())
    }
}

impl Drop for Bucket {
    fn drop(&mut self) {
        // Errors are ignored because the server's data is no longer needed.
        let _ = self.running.take().map(Running::end);
    }
}

fn other(stage: &Stage, program: &str, more: &[&str]) -> Result<Running> {
    let (address, port) = OTHER.split_once(':').ok_or("no port")?;
    let program = root().join("tests/lab").join(program).to_string_lossy().into_owned();
    stage.lab.inside(seconds(600), &[&["python3", &program, address, port], more].concat()).start()
}

/// Installs `SeaweedFS` in the cache on first use and returns the path of its binary.
fn install(cache: &Path) -> Result<String> {
    let folder = cache.join(format!("seaweedfs-{VERSION}")).to_string_lossy().into_owned();
    let installer = root().join("tests/program").to_string_lossy().into_owned();
    Call::new(seconds(300), [&installer, &folder, "seaweedfs", VERSION, SHA256]).run()?.ok()?;
    Ok(format!("{folder}/bin/weed"))
}
