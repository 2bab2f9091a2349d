//! Runs commands with a timeout and captures their output. Also provides `wait_for` and `ensure!`,
//! which drills use for polling and assertions.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::fmt::Write as _;
use std::io::Write as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{env, thread};

/// A result whose error is a human-readable reason why a drill cannot continue.
pub type Result<T = ()> = std::result::Result<T, String>;

/// Returns how many times slower the lab's hosts are than real ones: `HACLUSTER_LAB_SLOWER`, or 1
/// by default.
pub fn slowdown_factor() -> u32 {
    static FACTOR: LazyLock<u32> =
        LazyLock::new(|| env::var("HACLUSTER_LAB_SLOWER").map_or(Ok(1), |times| times.parse()).unwrap_or(1));
    *FACTOR
}

fn scale_timeout(limit: Duration) -> Duration {
    limit * slowdown_factor()
}

/// The IDs of the child processes to terminate if the suite is interrupted.
static RUNNING_PIDS: Mutex<BTreeSet<u32>> = Mutex::new(BTreeSet::new());

/// The exit status, output and duration of a finished command.
#[derive(Debug, Clone, Default)]
pub struct Output {
    /// The command line, for error messages.
    pub command_line: String,
    /// The exit status: -1 if a signal killed the command, and 124 or 137 if it timed out.
    pub status: i32,
    pub stdout: String,
    pub stderr: String,
    pub took: Duration,
}

impl Output {
    pub fn ok(self) -> Result<Self> {
        if self.status == 0 { Ok(self) } else { Err(self.describe()) }
    }

    /// Formats the command line, exit status, duration and the last 60 lines of stdout and stderr.
    pub fn describe(&self) -> String {
        let seconds = self.took.as_secs_f64();
        let mut text = format!("`{}`: exit {} after {seconds:.1} s", self.command_line, self.status);
        for (name, stream) in [("stdout", &self.stdout), ("stderr", &self.stderr)] {
            let lines: Vec<&str> = stream.lines().collect();
            if !lines.is_empty() {
                let tail = &lines[lines.len().saturating_sub(60)..];
                let _ = write!(text, "\n--- {name}\n{}", tail.join("\n"));
            }
        }
        text
    }

    /// Fails if the output contains a panic or a terminal escape sequence. Escape sequences are
    /// wrong because the output is not a terminal.
    pub fn ensure_no_panic_or_escapes(&self) -> Result {
        let found = ["panicked at", "stack backtrace", "\u{1b}"]
            .iter()
            .find(|marker| self.combined().contains(**marker));
        found.map_or(Ok(()), |marker| Err(format!("{marker:?} in the output: {}", self.describe())))
    }

    /// Returns stdout followed by stderr.
    pub fn combined(&self) -> String {
        format!("{}{}", self.stdout, self.stderr)
    }
}

/// A command with a timeout that has not been started yet.
#[derive(Debug)]
pub struct TimedCommand {
    command: Command,
    command_line: String,
    stdin: Option<String>,
    limit: Duration,
}

impl TimedCommand {
    /// Wraps the command in `timeout`, which creates a process group and kills the whole group when
    /// the limit expires.
    pub fn new<S: AsRef<OsStr>>(limit: Duration, args: impl IntoIterator<Item = S>) -> Self {
        let limit = scale_timeout(limit);
        let args: Vec<OsString> = args.into_iter().map(|w| w.as_ref().to_owned()).collect();
        let shown: Vec<_> = args.iter().map(|w| w.to_string_lossy()).collect();
        let command_line = shown.join(" ");
        let mut command = Command::new("timeout");
        command.args(["-k", "5", &limit.as_secs().to_string()]).args(&args);
        Self { command, command_line, stdin: None, limit }
    }

    pub fn env(mut self, name: &str, value: impl AsRef<OsStr>) -> Self {
        self.command.env(name, value);
        self
    }

    pub fn dir(mut self, dir: &Path) -> Self {
        self.command.current_dir(dir);
        self
    }

    pub fn stdin(mut self, text: impl Into<String>) -> Self {
        self.stdin = Some(text.into());
        self
    }

    pub fn run(self) -> Result<Output> {
        self.start()?.wait()
    }

    pub fn start(mut self) -> Result<RunningCommand> {
        let input = if self.stdin.is_some() { Stdio::piped() } else { Stdio::null() };
        self.command.stdin(input).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = self.command.spawn().map_err(|e| format!("`{}`: {e}", self.command_line))?;
        with_running_pids(|pids| pids.insert(child.id()));
        let stdout = Capture::start(child.stdout.take());
        let stderr = Capture::start(child.stderr.take());
        if let (Some(text), Some(mut pipe)) = (self.stdin, child.stdin.take()) {
            // The command may exit without reading all of its input; its exit status reports any
            // failure.
            thread::spawn(move || drop(pipe.write_all(text.as_bytes())));
        }
        Ok(RunningCommand {
            child: ChildGuard(child),
            command_line: self.command_line,
            limit: self.limit,
            start: Instant::now(),
            stdout,
            stderr,
        })
    }
}

/// Terminates its process when dropped, so that a failed drill leaves nothing running into the next one.
#[derive(Debug)]
struct ChildGuard(Child);

impl Drop for ChildGuard {
    fn drop(&mut self) {
        if matches!(self.0.try_wait(), Ok(None)) && signal("TERM", self.0.id()).is_ok() {
            // `timeout` follows up with SIGKILL, so the wait is bounded unless it is itself stopped.
            let _ = signal("CONT", self.0.id());
            let _ = self.0.wait();
        }
        with_running_pids(|pids| pids.remove(&self.0.id()));
    }
}

/// A command that has been started and not yet waited for.
#[derive(Debug)]
pub struct RunningCommand {
    child: ChildGuard,
    command_line: String,
    limit: Duration,
    start: Instant,
    stdout: Capture,
    stderr: Capture,
}

impl RunningCommand {
    pub fn id(&self) -> u32 {
        self.child.0.id()
    }

    pub fn is_running(&mut self) -> bool {
        matches!(self.child.0.try_wait(), Ok(None))
    }

    /// Sends SIGTERM to the command and waits for it to exit.
    pub fn terminate(self) -> Result<Output> {
        signal("TERM", self.child.0.id())?;
        self.wait()
    }

    pub fn wait(mut self) -> Result<Output> {
        let deadline = self.start + self.limit + Duration::from_secs(15);
        let status = loop {
            match self.child.0.try_wait() {
                Ok(Some(status)) => break status.code().unwrap_or(-1),
                Ok(None) if Instant::now() > deadline => break -1,
                // Frequent wake-ups take CPU time from the hosts. The measured time is at most 1 % too long.
                Ok(None) => {
                    thread::sleep(
                        (self.start.elapsed() / 100).clamp(Duration::from_millis(2), POLL_INTERVAL),
                    );
                }
                Err(error) => return Err(format!("`{}`: {error}", self.command_line)),
            }
        };
        let took = self.start.elapsed();
        drop(self.child);
        // The background jobs of a failed script can keep its output open indefinitely.
        let deadline = if status == 0 { deadline } else { Instant::now() + Duration::from_secs(5) };
        let (stdout, stderr) = (self.stdout.finish(deadline), self.stderr.finish(deadline));
        Ok(Output { command_line: self.command_line, status, stdout, stderr, took })
    }
}

/// An output stream of a command, which a thread reads.
#[derive(Debug)]
struct Capture {
    bytes: Arc<Mutex<Vec<u8>>>,
    reader: thread::JoinHandle<()>,
}

impl Capture {
    fn start(pipe: Option<impl std::io::Read + Send + 'static>) -> Self {
        let bytes = Arc::<Mutex<Vec<u8>>>::default();
        let shared = Arc::clone(&bytes);
        let reader = thread::spawn(move || {
            let (Some(mut pipe), mut buffer) = (pipe, [0; 8192]) else { return };
            while let Ok(length @ 1..) = pipe.read(&mut buffer) {
                shared.lock().unwrap_or_else(PoisonError::into_inner).extend(&buffer[..length]);
            }
        });
        Self { bytes, reader }
    }

    /// Returns the whole output, or what has arrived by the deadline.
    fn finish(self, deadline: Instant) -> String {
        while !self.reader.is_finished() && Instant::now() < deadline {
            thread::sleep(Duration::from_millis(2));
        }
        String::from_utf8_lossy(&self.bytes.lock().unwrap_or_else(PoisonError::into_inner)).into_owned()
    }
}

fn with_running_pids<T>(change: impl FnOnce(&mut BTreeSet<u32>) -> T) {
    change(&mut RUNNING_PIDS.lock().unwrap_or_else(PoisonError::into_inner));
}

pub fn signal(name: &str, pid: u32) -> Result {
    TimedCommand::new(Duration::from_secs(5), ["kill", &format!("-{name}"), &pid.to_string()])
        .run()?
        .ok()
        .map(drop)
}

/// Sends SIGTERM to every running command. `timeout` forwards the signal to the command that it
/// wraps.
pub fn terminate_all() {
    with_running_pids(|pids| {
        for pid in pids.iter() {
            let _ = Command::new("kill").arg(pid.to_string()).stderr(Stdio::null()).status();
        }
    });
}

/// Calls `poll` every `interval` until it succeeds. After `limit`, fails with the most recent
/// error.
pub fn wait_for<T>(
    description: &str,
    limit: Duration,
    interval: Duration,
    mut poll: impl FnMut() -> Result<T>,
) -> Result<T> {
    let (start, limit) = (Instant::now(), scale_timeout(limit));
    loop {
        match poll() {
            Ok(found) => return Ok(found),
            Err(error) if start.elapsed() > limit => {
                return Err(format!("{description}: not within {} s; last seen: {error}", limit.as_secs()));
            }
            Err(_) => thread::sleep(interval),
        }
    }
}

/// The interval for a `wait_for` that must react quickly. Without a pause, it would take a core from the hosts.
pub const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Returns a formatted error from the enclosing function if the condition is false.
macro_rules! ensure {
    ($holds:expr, $($message:tt)*) => {
        let holds: bool = $holds;
        if !holds {
            return Err(format!($($message)*));
        }
    };
}
pub(crate) use ensure;
