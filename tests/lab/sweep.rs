//! Searches for leaked secrets in command output, process arguments and environments, systemd
//! journals, and readable files.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use crate::command::{Output, Result};
use crate::forms::Needles;
use crate::lab::{HOSTS, Lab};
use crate::product::Folder;

/// The interval between process scans. It is short enough to catch a process that lives only as
/// long as one `apt` or `psql` call.
const SAMPLE: Duration = Duration::from_millis(200);

/// Collects the known secrets, the outputs to search, and the leaks found so far.
#[derive(Debug, Default)]
pub struct Sweep {
    pause: Duration,
    /// The patterns of every secret seen so far, including those that have been rotated.
    needles: Mutex<Needles>,
    outputs: Mutex<Vec<(String, String)>>,
    found: Mutex<BTreeSet<String>>,
    pub samples: AtomicUsize,
    pub journal_lines: AtomicUsize,
}

fn hold<T>(list: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    list.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Sweep {
    pub fn start() -> Arc<Self> {
        Self::every(SAMPLE)
    }

    /// Creates a scanner that samples processes at the given interval.
    pub fn every(pause: Duration) -> Arc<Self> {
        Arc::new(Self { pause, ..Self::default() })
    }

    /// Records the output of a hacluster command, which `finish` searches.
    pub fn said(&self, output: &Output) {
        hold(&self.outputs).push((output.line.clone(), output.both()));
    }

    /// Adds secrets, given as pairs of name and value, to all later searches.
    pub fn learn(&self, hidden: impl IntoIterator<Item = (String, String)>) {
        let mut needles = hold(&self.needles);
        for (name, value) in hidden {
            needles.add(&name, &value);
        }
    }

    pub fn needles(&self) -> Needles {
        hold(&self.needles).clone()
    }

    fn find(&self, what: String) {
        hold(&self.found).insert(what);
    }

    /// Runs `work` while sampling all processes on this machine, which include those of the lab
    /// hosts.
    pub fn during<T>(&self, folder: &Folder, work: impl FnOnce() -> T) -> T {
        let done = AtomicBool::new(false);
        thread::scope(|scope| {
            let sampler = scope.spawn(|| {
                while !done.load(Ordering::Relaxed) {
                    // Reload the secrets because there are none before the first plan, and a
                    // rotation changes them.
                    self.learn(folder.secrets().map(|secrets| secrets.hidden()).unwrap_or_default());
                    self.sample(&self.needles());
                    thread::park_timeout(self.pause);
                }
            });
            let result = work();
            done.store(true, Ordering::Relaxed);
            sampler.thread().unpark();
            result
        })
    }

    /// Searches the arguments and environment of every process once.
    fn sample(&self, needles: &Needles) {
        self.samples.fetch_add(1, Ordering::Relaxed);
        for process in fs::read_dir("/proc").into_iter().flatten().flatten() {
            for part in ["cmdline", "environ"] {
                let Ok(bytes) = fs::read(process.path().join(part)) else { continue };
                for name in needles.within(&String::from_utf8_lossy(&bytes)) {
                    let program = fs::read_to_string(process.path().join("comm")).unwrap_or_default();
                    self.find(format!("{name} in {part} of a process ({})", program.trim()));
                }
            }
        }
    }

    /// Searches the systemd journals of all reachable hosts. Call this before the disks are
    /// discarded, because the journals are lost with them.
    pub fn journals(&self, lab: &Lab) {
        for (host, said) in HOSTS.iter().map(|h| (h, search(lab, h, &self.needles(), JOURNAL))) {
            let Ok(said) = said else { continue };
            self.note(host, &said);
        }
    }

    /// Processes the output of a search on a host. A line `lines N` adds to the journal line count;
    /// every other line is a leak.
    fn note(&self, host: &str, said: &str) {
        for line in said.lines() {
            match line.strip_prefix("lines ").and_then(|n| n.parse().ok()) {
                Some(lines) => drop(self.journal_lines.fetch_add(lines, Ordering::Relaxed)),
                None => self.find(format!("{host}: {line}")),
            }
        }
    }

    /// Searches the recorded outputs, the operator's directory and the hosts, and returns all leaks
    /// found so far.
    pub fn finish(&self, lab: &Lab, folder: &Folder) -> Result<Vec<String>> {
        self.learn(folder.secrets()?.hidden());
        let needles = self.needles();
        for (line, said) in hold(&self.outputs).iter() {
            for name in needles.within(said) {
                self.find(format!("{name} in the output of `{line}`"));
            }
        }
        files(&folder.path(""), &mut |path, text| {
            for name in needles.within(text) {
                self.find(format!("{name} in {}", path.display()));
            }
        });
        for host in HOSTS {
            self.note(host, &search(lab, host, &needles, JOURNAL)?);
            self.note(host, &search(lab, host, &needles, FILES)?);
        }
        Ok(hold(&self.found).iter().cloned().collect())
    }

    pub fn outputs(&self) -> usize {
        hold(&self.outputs).len()
    }

    /// Verifies that the journal, file and process searches each find a planted value.
    pub fn prove(lab: &Lab) -> Result {
        let marks = ["journal", "file", "argument", "environment"];
        let planted = |place: &str| format!("planted-as-{place}-3f1c9e0d7b52");
        let mut needles = Needles::default();
        for place in marks {
            needles.add(place, &planted(place));
        }
        let [journal, file, argument, environment] = marks.map(planted);
        lab.sh(
            "node1",
            &format!(
                "echo {journal} | systemd-cat -t drill; journalctl --sync; echo {file} >/tmp/drill-planted"
            ),
        )?;
        let journal = search(lab, "node1", &needles, JOURNAL)?;
        let files = search(lab, "node1", &needles, FILES)?;
        lab.sh("node1", "rm /tmp/drill-planted")?;
        let probe = Self::default();
        let shell = lab
            .start("node2", &format!("DRILL={environment} sleep 8 & sh -c 'sleep 8; :' {argument}; wait"))?;
        let expected =
            ["argument in cmdline of a process (sh)", "environment in environ of a process (sleep)"];
        // Retry because a busy machine starts the processes late.
        let found = || hold(&probe.found).iter().cloned().collect::<Vec<String>>();
        let until = Instant::now() + Duration::from_secs(7);
        while found() != expected && Instant::now() < until {
            probe.sample(&needles);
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

/// A script that prints `lines N` with the size of the journal, followed by each journal line that
/// contains a secret.
const JOURNAL: &str = "journalctl -q --no-pager -o verbose --output-fields=MESSAGE,_CMDLINE >$d/journal; echo \"lines $(wc -l <$d/journal)\"
grep -aFf $d/values $d/journal | sed 's/^/journal: /' | cut -c-300";

/// A script that lists the files that contain a secret. It searches world-readable files, files in
/// hacluster's own directories whose mode allows more than 0640, and runtime, temporary and log
/// files of any mode. Step output is exempt, because it stays in memory, readable only by root,
/// until the next run.
const FILES: &str = "{ find / -xdev '(' -path /proc -o -path /sys -o -path /srv -o -path /usr/lib -o -path /usr/share ')' -prune \
-o -type f -perm -o+r -print0
find /var/lib/hacluster /var/backups /var/cache/hacluster -type f -perm /137 -print0
find /run /tmp /var/tmp /var/log ! -path \"$d/*\" -type f -size -20M ! -path '/run/credentials/*' ! -name '*.journal' \
! '(' -path '/run/hacluster/hacluster-*.out' -user root -perm 0600 ')' -print0; } 2>/dev/null | xargs -0r grep -alFf $d/values | sort -u | sed 's/^/a file that has it: /'";

/// The marker that separates the greeting of a login shell from the search results.
const BEGINS: &str = "the-search-begins\n";

/// Runs a search script on a host and returns its results. The patterns are sent on standard input
/// and stored in a directory with mode 0700.
fn search(lab: &Lab, host: &str, needles: &Needles, how: &str) -> Result<String> {
    let script = format!(
        "d=$(mktemp -d /run/drill.XXXXXX); trap 'rm -rf $d' EXIT; cat >$d/values <<'END'\n{}\nEND\necho {BEGINS}{how}\n",
        needles.lines()
    );
    let said = lab.sh(host, &script)?;
    let (_, found) = said.split_once(BEGINS).ok_or_else(|| format!("{host} did not search: {said}"))?;
    Ok(found.to_owned())
}

/// Returns whether a file is meant to hold secrets: the operator's secrets file, or a password file
/// of the lab's own tools.
fn keeps(path: &Path) -> bool {
    let name = path.file_name().map(|name| name.to_string_lossy()).unwrap_or_default();
    ["secrets.", "pgpass", "login.json"].iter().any(|start| name.starts_with(start))
}

fn files(dir: &Path, each: &mut impl FnMut(&Path, &str)) {
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        let path = entry.path();
        if path.is_dir() {
            files(&path, each);
        } else if !keeps(&path)
            && let Ok(bytes) = fs::read(&path)
        {
            each(&path, &String::from_utf8_lossy(&bytes));
        }
    }
}
