//! Searches for leaked secrets in command output, process arguments and environments, systemd
//! journals, and readable files.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{fs, thread};

use crate::command::{Output, Result};
use crate::lab::{HOSTS, Lab};
use crate::operator_dir::OperatorDir;
use crate::secret_patterns::SecretPatterns;

/// The interval between process scans. It is short enough to catch a process that lives only as
/// long as one `apt` or `psql` call.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(200);

static OWN_CGROUPS: LazyLock<String> =
    LazyLock::new(|| fs::read_to_string("/proc/self/cgroup").unwrap_or_default());

/// Collects the known secrets, the outputs to search, and the leaks found so far.
#[derive(Debug, Default)]
pub struct SecretScanner {
    interval: Duration,
    /// The patterns of every secret seen so far, including those that have been rotated.
    patterns: Mutex<SecretPatterns>,
    outputs: Mutex<Vec<(String, String)>>,
    leaks: Mutex<BTreeSet<String>>,
    /// The command lines and environments without a secret in the last sample, with the number of patterns.
    /// Searching them again would take much of the CPU time that the hosts need.
    searched: Mutex<BTreeSet<(usize, Vec<u8>)>>,
    pub samples: AtomicUsize,
    pub journal_lines: AtomicUsize,
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl SecretScanner {
    pub fn start() -> Arc<Self> {
        Self::with_interval(SAMPLE_INTERVAL)
    }

    /// Creates a scanner that samples processes at the given interval.
    pub fn with_interval(interval: Duration) -> Arc<Self> {
        Arc::new(Self { interval, ..Self::default() })
    }

    /// Records the output of a hacluster command, which `finish` searches.
    pub fn record_output(&self, output: &Output) {
        lock(&self.outputs).push((output.command_line.clone(), output.combined()));
    }

    /// Adds secrets, given as pairs of name and value, to all later searches.
    pub fn add_secrets(&self, secrets: impl IntoIterator<Item = (String, String)>) {
        let mut patterns = lock(&self.patterns);
        for (name, value) in secrets {
            patterns.add(&name, &value);
        }
    }

    pub fn patterns(&self) -> SecretPatterns {
        lock(&self.patterns).clone()
    }

    fn record_leak(&self, description: String) {
        lock(&self.leaks).insert(description);
    }

    /// Runs `work` while sampling all processes on this machine, which include those of the lab
    /// hosts.
    pub fn scan_during<T>(&self, workdir: &OperatorDir, work: impl FnOnce() -> T) -> T {
        let is_done = AtomicBool::new(false);
        thread::scope(|scope| {
            let sampler = scope.spawn(|| {
                while !is_done.load(Ordering::Relaxed) {
                    // Reload the secrets because there are none before the first plan, and a
                    // rotation changes them.
                    self.add_secrets(
                        workdir.secrets().map(|secrets| secrets.sensitive_values()).unwrap_or_default(),
                    );
                    self.scan_processes(&self.patterns());
                    thread::park_timeout(self.interval);
                }
            });
            let result = work();
            is_done.store(true, Ordering::Relaxed);
            sampler.thread().unpark();
            result
        })
    }

    /// Searches the arguments and environment of every process once.
    fn scan_processes(&self, patterns: &SecretPatterns) {
        self.samples.fetch_add(1, Ordering::Relaxed);
        let previous = std::mem::take(&mut *lock(&self.searched));
        for process in fs::read_dir("/proc").into_iter().flatten().flatten() {
            for part in ["cmdline", "environ"] {
                let Ok(bytes) = fs::read(process.path().join(part)) else { continue };
                // A kernel thread has no arguments, and no environment either.
                if bytes.is_empty() {
                    break;
                }
                let mut text = (patterns.count(), bytes);
                if part == "environ" && !previous.contains(&text) {
                    text.1 = environment_without_intended_secrets(&process.path());
                }
                let found = if previous.contains(&text) {
                    BTreeSet::new()
                } else {
                    patterns.find_in(&String::from_utf8_lossy(&text.1))
                };
                if found.is_empty() {
                    lock(&self.searched).insert(text);
                }
                for name in found {
                    let program = fs::read_to_string(process.path().join("comm")).unwrap_or_default();
                    self.record_leak(format!("{name} in {part} of a process ({})", program.trim()));
                }
            }
        }
    }

    /// Searches the systemd journals of all reachable hosts. Call this before the disks are
    /// discarded, because the journals are lost with them.
    pub fn scan_journals(&self, lab: &Lab) {
        for (host, output) in HOSTS.iter().map(|h| (h, search_host(lab, h, &self.patterns(), SEARCH_JOURNAL)))
        {
            let Ok(output) = output else { continue };
            self.record_search_output(host, &output);
        }
    }

    /// Processes the output of a search on a host. A line `lines N` adds to the journal line count;
    /// every other line is a leak.
    fn record_search_output(&self, host: &str, output: &str) {
        for line in output.lines() {
            match line.strip_prefix("lines ").and_then(|n| n.parse().ok()) {
                Some(lines) => drop(self.journal_lines.fetch_add(lines, Ordering::Relaxed)),
                None => self.record_leak(format!("{host}: {line}")),
            }
        }
    }

    /// Searches the recorded outputs, the operator's directory and the hosts, and returns all leaks
    /// found so far.
    pub fn finish(&self, lab: &Lab, workdir: &OperatorDir) -> Result<Vec<String>> {
        self.add_secrets(workdir.secrets()?.sensitive_values());
        let patterns = self.patterns();
        for (line, output) in lock(&self.outputs).iter() {
            for name in patterns.find_in(output) {
                self.record_leak(format!("{name} in the output of `{line}`"));
            }
        }
        visit_files(&workdir.path(""), &mut |path, text| {
            for name in patterns.find_in(text) {
                self.record_leak(format!("{name} in {}", path.display()));
            }
        });
        for host in HOSTS {
            self.record_search_output(host, &search_host(lab, host, &patterns, SEARCH_JOURNAL)?);
            self.record_search_output(host, &search_host(lab, host, &patterns, SEARCH_FILES)?);
        }
        Ok(lock(&self.leaks).iter().cloned().collect())
    }

    pub fn output_count(&self) -> usize {
        lock(&self.outputs).len()
    }

    /// Verifies that the journal, file and process searches each find a planted value.
    pub fn self_test(lab: &Lab) -> Result {
        let locations = ["journal", "file", "argument", "environment"];
        let planted = |location: &str| format!("planted-as-{location}-3f1c9e0d7b52");
        let mut patterns = SecretPatterns::default();
        for location in locations {
            patterns.add(location, &planted(location));
        }
        let [journal, file, argument, environment] = locations.map(planted);
        lab.sh(
            "node1",
            &format!(
                "echo {journal} | systemd-cat -t drill; journalctl --sync; echo {file} >/tmp/drill-planted"
            ),
        )?;
        let journal = search_host(lab, "node1", &patterns, SEARCH_JOURNAL)?;
        let files = search_host(lab, "node1", &patterns, SEARCH_FILES)?;
        lab.sh("node1", "rm /tmp/drill-planted")?;
        let probe = Self::default();
        let shell = lab
            .start("node2", &format!("DRILL={environment} sleep 8 & sh -c 'sleep 8; :' {argument}; wait"))?;
        let expected =
            ["argument in cmdline of a process (sh)", "environment in environ of a process (sleep)"];
        // Retry because a busy machine starts the processes late.
        let found = || lock(&probe.leaks).iter().cloned().collect::<Vec<String>>();
        let deadline = Instant::now() + Duration::from_secs(7);
        while found() != expected && Instant::now() < deadline {
            probe.scan_processes(&patterns);
        }
        shell.wait()?;
        let processes = found();
        if journal.contains("journal: ") && files.contains("/tmp/drill-planted") && processes == expected {
            Ok(())
        } else {
            Err(format!("planted values were not found as they are: {journal}{files}{processes:?}"))
        }
    }
}

/// The variables in which an application's container is documented to receive secrets, and the one in which the
/// test application passes its password to psql.
const CONTAINER_SECRETS: [&str; 7] = [
    "DATABASE_URL",
    "DATABASE_DIRECT_URL",
    "DATABASE_READ_URL",
    "REDIS_URL",
    "REDIS_URLS",
    "REDIS_PASSWORD",
    "PGPASSWORD",
];

/// The Redis exporter accepts its own login only in a variable or an argument.
const HOST_SECRETS: [&str; 1] = ["REDIS_EXPORTER_BASIC_AUTH_PASSWORD"];

fn is_in_container(process: &Path) -> bool {
    let cgroups = fs::read_to_string(process.join("cgroup")).unwrap_or_default();
    // The lab itself may run in a container.
    let is_below = |group: &&str| cgroups.matches(group).count() > OWN_CGROUPS.matches(group).count();
    ["/docker/", "/docker-", "/kubepods"].iter().any(is_below)
}

/// Returns a process's environment without the variables that are documented to hold a secret.
fn environment_without_intended_secrets(process: &Path) -> Vec<u8> {
    let intended: &[&str] = if is_in_container(process) { &CONTAINER_SECRETS } else { &HOST_SECRETS };
    // Read the environment after the cgroups, because a process that exits no longer appears to be in its container.
    let environment = fs::read(process.join("environ")).unwrap_or_default();
    let is_intended = |variable: &[u8]| {
        intended
            .iter()
            .any(|name| variable.strip_prefix(name.as_bytes()).is_some_and(|rest| rest.starts_with(b"=")))
    };
    let others = environment.split_inclusive(|byte| *byte == 0).filter(|variable| !is_intended(variable));
    others.collect::<Vec<_>>().concat()
}

/// A script that prints `lines N` with the size of the journal, followed by each journal line that
/// contains a secret.
const SEARCH_JOURNAL: &str = "journalctl -q --no-pager -o verbose --output-fields=MESSAGE,_CMDLINE >$d/journal; echo \"lines $(wc -l <$d/journal)\"
grep -aFf $d/values $d/journal | sed 's/^/journal: /' | cut -c-300";

/// A script that lists the files that contain a secret. It searches world-readable files, files in
/// hacluster's own directories whose mode allows more than 0640, and runtime, temporary and log
/// files of any mode. Step output is exempt, because it stays in memory, readable only by root,
/// until the next run.
const SEARCH_FILES: &str = "{ find / -xdev '(' -path /proc -o -path /sys -o -path /srv -o -path /usr/lib -o -path /usr/share ')' -prune \
-o -type f -perm -o+r -print0
find /var/lib/hacluster /var/backups /var/cache/hacluster -type f -perm /137 -print0
find /run /tmp /var/tmp /var/log ! -path \"$d/*\" -type f -size -20M ! -path '/run/credentials/*' ! -name '*.journal' \
! '(' -path '/run/hacluster/hacluster-*.out' -user root -perm 0600 ')' -print0; } 2>/dev/null | xargs -0r grep -alFf $d/values | sort -u | sed 's/^/a file that has it: /'";

/// The marker that separates the greeting of a login shell from the search results.
const RESULTS_MARKER: &str = "the-search-begins\n";

/// Runs a search script on a host and returns its results. The patterns are sent on standard input
/// and stored in a directory with mode 0700.
fn search_host(lab: &Lab, host: &str, patterns: &SecretPatterns, search_script: &str) -> Result<String> {
    let script = format!(
        "d=$(mktemp -d /run/drill.XXXXXX); trap 'rm -rf $d' EXIT; cat >$d/values <<'END'\n{}\nEND\necho {RESULTS_MARKER}{search_script}\n",
        patterns.lines()
    );
    let stdout = lab.sh(host, &script)?;
    let (_, found) =
        stdout.split_once(RESULTS_MARKER).ok_or_else(|| format!("{host} did not search: {stdout}"))?;
    Ok(found.to_owned())
}

/// Returns whether a file is meant to hold secrets: the operator's secrets file, or a password file
/// of the lab's own tools.
fn is_secret_store(path: &Path) -> bool {
    let name = path.file_name().map(|name| name.to_string_lossy()).unwrap_or_default();
    ["secrets.", "pgpass", "login.json"].iter().any(|start| name.starts_with(start))
}

fn visit_files(dir: &Path, visit: &mut impl FnMut(&Path, &str)) {
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        let path = entry.path();
        if path.is_dir() {
            visit_files(&path, visit);
        } else if !is_secret_store(&path)
            && let Ok(bytes) = fs::read(&path)
        {
            visit(&path, &String::from_utf8_lossy(&bytes));
        }
    }
}
