//! Simulates a browser on the LAN. The browser resolves names through the cluster's DNS servers and
//! requests a page over HTTPS, either once or continuously.

use std::fs;
use std::path::PathBuf;

use crate::command::{Result, RunningCommand, ensure};
use crate::inserter::StopFile;
use crate::lab::{address, repository_root, seconds};
use crate::operator_dir::read;
use crate::stage::Stage;

/// The maximum time for which a drill can poll a page, in seconds.
const MAX_POLL_SECONDS: u64 = 900;

/// A shell script that mounts the file `$0` over `/etc/resolv.conf` and then runs its arguments.
const RUN_WITH_RESOLVERS: &str = "mount --bind \"$0\" /etc/resolv.conf && exec \"$@\"";

/// The host name and path of a web page.
#[derive(Debug, Clone, Copy)]
pub struct WebPage<'a> {
    pub name: &'a str,
    pub path: &'a str,
}

#[derive(Debug)]
pub struct Browser {
    /// The file that holds the only CA certificate that the browser trusts.
    ca_file: PathBuf,
    resolv_conf: PathBuf,
}

impl Browser {
    /// Creates a browser that trusts the cluster's CA and uses the lab hosts `resolvers` for DNS.
    pub fn new(stage: &Stage, resolvers: &[&str]) -> Result<Self> {
        let ca_pem = stage.lab.sh(resolvers[0], "cat /etc/hacluster/pki/ca.crt")?;
        Self::trusting(stage, resolvers, &ca_pem)
    }

    /// Creates a browser that trusts only the given CA certificate.
    pub fn trusting(stage: &Stage, resolvers: &[&str], ca_pem: &str) -> Result<Self> {
        let lines = resolvers.iter().map(|host| format!("nameserver {}\n", address(host)));
        let lines = lines.chain(["options timeout:1 attempts:2\n".to_owned()]).collect::<String>();
        let resolv_conf = stage.workdir.write("resolv.conf", &lines)?;
        Ok(Self { ca_file: stage.workdir.write("ca.crt", ca_pem)?, resolv_conf })
    }

    fn with_resolvers<'a>(resolv_conf: &'a str, words: &[&'a str]) -> Vec<&'a str> {
        [&["unshare", "-m", "sh", "-c", RUN_WITH_RESOLVERS, resolv_conf], words].concat()
    }

    /// Requests the page once and returns its body.
    pub fn fetch(&self, stage: &Stage, page: WebPage<'_>) -> Result<String> {
        let (ca_file, resolv_conf) = (self.ca_file.to_string_lossy(), self.resolv_conf.to_string_lossy());
        let url = format!("https://{}{}", page.name, page.path);
        let curl_args = ["curl", "-sS", "--fail", "--max-time", "5", "--cacert", &ca_file, &url];
        Ok(stage
            .lab
            .in_network(seconds(10), &Self::with_resolvers(&resolv_conf, &curl_args))
            .run()?
            .ok()?
            .stdout)
    }

    /// Starts requesting the page every 200 ms, until the returned poller is finished or dropped.
    pub fn start_polling(&self, stage: &Stage, page: WebPage<'_>) -> Result<PagePoller> {
        let (stop, log_file) = (stage.workdir.path("asked-enough"), stage.workdir.path("answers"));
        let _ = fs::remove_file(&stop);
        let command = format!(
            "exec /usr/bin/python3 '{}' '{}' '{}' {} {} >'{}'",
            repository_root().join("tests/lab/asker.py").display(),
            stop.display(),
            self.ca_file.display(),
            page.name,
            page.path,
            log_file.display()
        );
        let resolv_conf = self.resolv_conf.to_string_lossy();
        let args = Self::with_resolvers(&resolv_conf, &["bash", "-c", &command]);
        Ok(PagePoller {
            running: stage.lab.in_network(seconds(MAX_POLL_SECONDS), &args).start()?,
            stop: StopFile(stop),
            log_file,
        })
    }
}

/// A background process that requests one page repeatedly.
#[derive(Debug)]
pub struct PagePoller {
    running: RunningCommand,
    stop: StopFile,
    log_file: PathBuf,
}

/// The failures and downtime that a `PagePoller` observed.
#[derive(Debug)]
pub struct PollSummary {
    /// The number of requests that did not return HTTP 200.
    pub failed: usize,
    /// The longest time between two successful requests, in seconds.
    pub gap: f64,
}

impl PagePoller {
    pub fn finish(self) -> Result<PollSummary> {
        drop(self.stop);
        self.running.wait()?;
        let text = read(&self.log_file)?;
        let parse = |line: &str| {
            let (at, status) = line.split_once(' ')?;
            Some((at.parse().ok()?, status == "200"))
        };
        let mut requests: Vec<(f64, bool)> = text.lines().filter_map(parse).collect();
        requests.sort_by(|a, b| a.0.total_cmp(&b.0));
        let success_times: Vec<f64> =
            requests.iter().filter(|(_, is_success)| *is_success).map(|(at, _)| *at).collect();
        ensure!(
            success_times.len() >= 10,
            "{} pages of {} requests: too few to measure",
            success_times.len(),
            requests.len()
        );
        let gap = success_times.windows(2).map(|pair| pair[1] - pair[0]).fold(0.0, f64::max);
        Ok(PollSummary { failed: requests.len() - success_times.len(), gap })
    }
}
