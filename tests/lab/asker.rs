//! Simulates a browser on the LAN. The browser resolves names through the cluster's DNS servers and
//! requests a page over HTTPS, either once or continuously.

use std::fs;
use std::path::PathBuf;

use crate::command::{Result, Running, ensure};
use crate::inserter::Stop;
use crate::lab::{address, root, seconds};
use crate::product::read;
use crate::stage::Stage;

/// The maximum time for which a drill can poll a page, in seconds.
const MOST: u64 = 900;

/// A shell script that mounts the file `$0` over `/etc/resolv.conf` and then runs its arguments.
const RESOLVED: &str = "mount --bind \"$0\" /etc/resolv.conf && exec \"$@\"";

/// The host name and path of a web page.
#[derive(Debug, Clone, Copy)]
pub struct Page<'a> {
    pub name: &'a str,
    pub path: &'a str,
}

#[derive(Debug)]
pub struct Browser {
    /// The file that holds the only CA certificate that the browser trusts.
    authority: PathBuf,
    resolvers: PathBuf,
}

impl Browser {
    /// Creates a browser that trusts the cluster's CA and uses the lab hosts `resolvers` for DNS.
    pub fn new(stage: &Stage, resolvers: &[&str]) -> Result<Self> {
        let authority = stage.lab.sh(resolvers[0], "cat /etc/hacluster/pki/ca.crt")?;
        Self::trusting(stage, resolvers, &authority)
    }

    /// Creates a browser that trusts only the given CA certificate.
    pub fn trusting(stage: &Stage, resolvers: &[&str], authority: &str) -> Result<Self> {
        let lines = resolvers.iter().map(|host| format!("nameserver {}\n", address(host)));
        let lines = lines.chain(["options timeout:1 attempts:2\n".to_owned()]).collect::<String>();
        let resolvers = stage.folder.write("resolv.conf", &lines)?;
        Ok(Self { authority: stage.folder.write("ca.crt", authority)?, resolvers })
    }

    fn words<'a>(resolvers: &'a str, words: &[&'a str]) -> Vec<&'a str> {
        [&["unshare", "-m", "sh", "-c", RESOLVED, resolvers], words].concat()
    }

    /// Requests the page once and returns its body.
    pub fn fetch(&self, stage: &Stage, page: Page<'_>) -> Result<String> {
        let (authority, resolvers) = (self.authority.to_string_lossy(), self.resolvers.to_string_lossy());
        let url = format!("https://{}{}", page.name, page.path);
        let ask = ["curl", "-sS", "--fail", "--max-time", "5", "--cacert", &authority, &url];
        Ok(stage.lab.inside(seconds(10), &Self::words(&resolvers, &ask)).run()?.ok()?.stdout)
    }

    /// Starts requesting the page every 200 ms, until the returned poller is finished or dropped.
    pub fn ask(&self, stage: &Stage, page: Page<'_>) -> Result<Asker> {
        let (stop, said) = (stage.folder.path("asked-enough"), stage.folder.path("answers"));
        let _ = fs::remove_file(&stop);
        let command = format!(
            "exec /usr/bin/python3 '{}' '{}' '{}' {} {} >'{}'",
            root().join("tests/lab/asker.py").display(),
            stop.display(),
            self.authority.display(),
            page.name,
            page.path,
            said.display()
        );
        let resolvers = self.resolvers.to_string_lossy();
        let words = Self::words(&resolvers, &["bash", "-c", &command]);
        Ok(Asker { running: stage.lab.inside(seconds(MOST), &words).start()?, stop: Stop(stop), said })
    }
}

/// A background process that requests one page repeatedly.
#[derive(Debug)]
pub struct Asker {
    running: Running,
    stop: Stop,
    said: PathBuf,
}

/// The failures and downtime that a `PagePoller` observed.
#[derive(Debug)]
pub struct Answers {
    /// The number of requests that did not return HTTP 200.
    pub failed: usize,
    /// The longest time between two successful requests, in seconds.
    pub gap: f64,
}

impl Asker {
    pub fn finish(self) -> Result<Answers> {
        drop(self.stop);
        self.running.wait()?;
        let text = read(&self.said)?;
        let parse = |line: &str| {
            let (at, said) = line.split_once(' ')?;
            Some((at.parse().ok()?, said == "200"))
        };
        let mut all: Vec<(f64, bool)> = text.lines().filter_map(parse).collect();
        all.sort_by(|a, b| a.0.total_cmp(&b.0));
        let pages: Vec<f64> = all.iter().filter(|(_, good)| *good).map(|(at, _)| *at).collect();
        ensure!(pages.len() >= 10, "{} pages of {} requests: too few to measure", pages.len(), all.len());
        let gap = pages.windows(2).map(|two| two[1] - two[0]).fold(0.0, f64::max);
        Ok(Answers { failed: all.len() - pages.len(), gap })
    }
}
