//! Searches for leaked secrets in command output, process arguments and environments, systemd
//! journals, and readable files.
//!
//! Each drill has its own scanner, and ends with `find_new_leaks`. A few drills also call `finish`, which searches more.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{fs, thread};

use crate::command::{Output, Result, ensure};
use crate::inserter::unix_time;
use crate::lab::{HOSTS, Lab, seconds};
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
    /// The Unix time at which the scanner was created.
    started_at: f64,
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
        Arc::new(Self { interval, started_at: unix_time(), ..Self::default() })
    }

    /// Records the output of a hacluster command, for the final search.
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
                    self.add_secrets(workdir.secrets().map_or_default(|secrets| secrets.sensitive_values()));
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

    /// Runs search scripts on all hosts that have power.
    fn scan_hosts(&self, lab: &Lab, script: &str) -> Result {
        let patterns = self.patterns();
        if patterns.count() == 0 {
            return Ok(());
        }
        let search = |host| {
            search_host(lab, host, &patterns, script).map(|output| self.record_search_output(host, &output))
        };
        thread::scope(|scope| {
            let jobs = HOSTS.map(|host| scope.spawn(move || search(host)));
            jobs.into_iter()
                .try_for_each(|job| job.join().unwrap_or_else(|_| Err("the search panicked".to_owned())))
        })
    }

    /// Searches the files below `directory` in the operator's directory, for all secrets that it has now.
    pub fn scan_operator_files(&self, workdir: &OperatorDir, directory: &str) {
        self.add_secrets(workdir.secrets().map_or_default(|secrets| secrets.sensitive_values()));
        let patterns = self.patterns();
        visit_files(&workdir.path(directory), &mut |path, text| {
            for name in patterns.find_in(text) {
                self.record_leak(format!("{name} in {}", path.display()));
            }
        });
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

    /// Returns the leaks since the scanner's creation: in outputs, processes, hacluster's state directory, the hosts'
    /// journals, and files that other users of a host can read.
    pub fn find_new_leaks(&self, lab: &Lab, workdir: &OperatorDir) -> Result<Vec<String>> {
        self.scan_operator_files(workdir, "state");
        self.scan_hosts(
            lab,
            &format!("since={:.0}\n{SEARCH_JOURNAL}\n{SEARCH_READABLE_FILES}", self.started_at.floor()),
        )?;
        Ok(self.all_leaks())
    }

    /// Like `find_new_leaks`, for the whole life of the hosts, all of the operator's files, and temporary files of any mode.
    pub fn finish(&self, lab: &Lab, workdir: &OperatorDir) -> Result<Vec<String>> {
        self.add_secrets(workdir.secrets()?.sensitive_values());
        self.scan_operator_files(workdir, "");
        self.scan_hosts(lab, &format!("{SEARCH_JOURNAL}\n{SEARCH_FILES}"))?;
        Ok(self.all_leaks())
    }

    fn all_leaks(&self) -> Vec<String> {
        let patterns = self.patterns();
        for (line, output) in lock(&self.outputs).iter() {
            for name in patterns.find_in(output) {
                self.record_leak(format!("{name} in the output of `{line}`"));
            }
        }
        lock(&self.leaks).iter().cloned().collect()
    }

    pub fn output_count(&self) -> usize {
        lock(&self.outputs).len()
    }

    /// Verifies that the journal, file and process searches each find a planted value.
    pub fn self_test(lab: &Lab, workdir: &OperatorDir) -> Result {
        let locations = ["journal", "file", "argument", "environment"];
        let planted = |location: &str| format!("planted-as-{location}-3f1c9e0d7b52");
        let mut patterns = SecretPatterns::default();
        for location in locations {
            patterns.add(location, &planted(location));
        }
        let [journal, file, argument, environment] = locations.map(planted);
        let of_one_drill = Self::start();
        of_one_drill.add_secrets(locations.map(|location| (location.to_owned(), planted(location))));
        lab.sh(
            "node1",
            &format!(
                "echo {journal} | systemd-cat -t drill; journalctl --sync; echo {file} >/tmp/drill-planted"
            ),
        )?;
        let journal = search_host(lab, "node1", &patterns, SEARCH_JOURNAL)?;
        let files = search_host(lab, "node1", &patterns, SEARCH_FILES)?;
        let new_leaks = of_one_drill.find_new_leaks(lab, workdir)?.concat();
        lab.sh("node1", "rm /tmp/drill-planted")?;
        ensure!(
            new_leaks.contains("node1: journal: ") && new_leaks.contains("/tmp/drill-planted"),
            "the search after a drill misses a planted value: {new_leaks}"
        );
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

/// The variables in which Coolify's containers are documented to receive secrets.
const COOLIFY_SECRETS: [&str; 5] =
    ["APP_KEY", "DB_PASSWORD", "POSTGRES_PASSWORD", "PUSHER_APP_SECRET", "SOKETI_DEFAULT_APP_SECRET"];

/// The variables that the drills' inventories set to a secret in an application's `env`.
const REQUESTED_SECRETS: [&str; 5] =
    ["SECRET_KEY", "CELERY_BROKER_URL", "CELERY_RESULT_BACKEND", "JDBC", "READ_JDBC"];

/// The Redis exporter accepts its own login only in a variable or an argument. A VIP provider's command is documented
/// to receive the token in a variable, and the drill's command passes it on to hcloud.
const HOST_SECRETS: [&str; 3] = ["REDIS_EXPORTER_BASIC_AUTH_PASSWORD", "VIP_TOKEN", "HCLOUD_TOKEN"];

/// The variables in which a drill's own client has its password. Such a client is marked with `DRILL_CLIENT=1`.
const CLIENT_SECRETS: [&str; 2] = ["PGPASSWORD", "REDISCLI_AUTH"];

fn is_in_container(process: &Path) -> bool {
    let cgroups = fs::read_to_string(process.join("cgroup")).unwrap_or_default();
    // The lab itself may run in a container.
    let is_below = |group: &&str| cgroups.matches(group).count() > OWN_CGROUPS.matches(group).count();
    ["/docker/", "/docker-", "/kubepods"].iter().any(is_below)
}

/// Returns a process's environment without the variables that are documented to hold a secret.
fn environment_without_intended_secrets(process: &Path) -> Vec<u8> {
    let mut intended = if is_in_container(process) {
        [&CONTAINER_SECRETS[..], &COOLIFY_SECRETS, &REQUESTED_SECRETS].concat()
    } else {
        HOST_SECRETS.to_vec()
    };
    // Read the environment after the cgroups, because a process that exits no longer appears to be in its container.
    let environment = fs::read(process.join("environ")).unwrap_or_default();
    if environment.split(|byte| *byte == 0).any(|variable| variable == b"DRILL_CLIENT=1") {
        intended.extend(CLIENT_SECRETS);
    }
    let is_intended = |variable: &[u8]| {
        intended
            .iter()
            .any(|name| variable.strip_prefix(name.as_bytes()).is_some_and(|rest| rest.starts_with(b"=")))
    };
    let others = environment.split_inclusive(|byte| *byte == 0).filter(|variable| !is_intended(variable));
    others.collect::<Vec<_>>().concat()
}

/// A script that prints `lines N` with the size of the journal, followed by each journal line that
/// contains a secret. If `$since` is set, the search starts at that Unix time.
const SEARCH_JOURNAL: &str = "journalctl -q --no-pager ${since:+--since=@$since} -o verbose --output-fields=MESSAGE,_CMDLINE >$d/journal; echo \"lines $(wc -l <$d/journal)\"
grep -aFf $d/values $d/journal | sed 's/^/journal: /' | cut -c-300";

/// A script that lists the files that have changed since the Unix time `$since`, contain a secret, and are readable by
/// all users. On a host that runs containers, K3s's directory is a separate mount.
const SEARCH_READABLE_FILES: &str = "find / /run /tmp /var/lib/rancher/k3s/server -xdev '(' -type d ! -perm -o+x -o -path /srv/repo -o -path /usr/lib -o -path /usr/share ')' \
-prune -o -type f -perm -o+r -newerct @$since -print0 2>/dev/null | xargs -0r grep -salFf $d/values | sort -u | sed 's/^/a readable file has it: /'";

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
/// and stored in a directory with mode 0700. A host without power has no results.
fn search_host(lab: &Lab, host: &str, patterns: &SecretPatterns, search_script: &str) -> Result<String> {
    let script = format!(
        "d=$(mktemp -d /run/drill.XXXXXX); trap 'rm -rf $d' EXIT; cat >$d/values <<'END'\n{}\nEND\necho {RESULTS_MARKER}{search_script}\n",
        patterns.lines()
    );
    // Entering a container also works if a drill has cut off its network or its SSH server.
    let output = lab.command(seconds(120), &["enter", host, "sh", "-s"]).stdin(script).run()?;
    if output.stderr.contains(&format!("{host} is off")) {
        return Ok(String::new());
    }
    let stdout = output.ok()?.stdout;
    let (_, found) =
        stdout.split_once(RESULTS_MARKER).ok_or_else(|| format!("{host} did not search: {stdout}"))?;
    Ok(found.to_owned())
}

/// Returns whether a file is meant to hold secrets: the operator's secrets file, or a password file
/// of the lab's own tools.
fn is_secret_store(path: &Path) -> bool {
    let name = path.file_name().map_or_default(|name| name.to_string_lossy());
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
