//! Owns the read-only side: a handle that can only probe, and how a probe runs.
//! Must not know what is asked, nor what the answers mean.
//!
//! It guards against mistakes, not malice: root in the namespace could remount,
//! write to a block device, or ask systemd over its socket to change things. What
//! is not ours is confined further (`facts/confine.sh`).

use std::sync::Arc;
use std::time::Duration;

use super::Connection;
use super::bootstrap::Stdin;
use super::dial::Dialer;
use super::error::TransportError;
use super::output::Output;
use super::target::Target;

/// First word of the line the wrapper prints before the body's output.
const MARK: &str = "hacluster-probe ";
const WRAPPER: &str = include_str!("probe.pl");
/// How much longer the host lets a probe run than we wait for it: only for a
/// connection lost without a word, where nothing else ends it.
const GRACE: Duration = Duration::from_secs(2);

/// A script that only reads. Built by whoever writes probes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProbeText {
    /// `sh` or `perl`, as the wrapper knows them.
    language: &'static str,
    body: String,
}

impl ProbeText {
    /// A POSIX sh script whose author promises that it only reads. In bash, a
    /// here-document above 64 KiB needs a writable `/tmp` and fails.
    pub fn read_only(script: impl Into<String>) -> Self {
        Self { language: "sh", body: script.into() }
    }

    /// The same promise of a Perl program. It runs in the wrapper's own Perl.
    pub fn read_only_perl(program: String) -> Self {
        Self { language: "perl", body: program }
    }

    /// The Perl program that runs it on a host, for at most `limit`.
    fn wrapped(&self, limit: Duration, guarded: bool) -> String {
        let seconds = (limit + GRACE).as_secs_f64().ceil();
        let free = if guarded { "" } else { "free" };
        let Self { language, body } = self;
        format!("@ARGV = ({seconds}, '{free}', '{language}');\n{WRAPPER}__END__\n{body}\n")
    }
}

/// Whether the body could write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Protection {
    /// It ran in a mount namespace of its own where everything is read-only.
    ReadOnly,
    /// It ran as any script does.
    None { why: String },
}

/// What a probe answered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Probed {
    pub output: Output,
    pub protection: Protection,
}

/// A connection that can only probe.
#[derive(Debug, Clone)]
pub struct Prober {
    way: Way,
    guarded: bool,
}

#[derive(Debug, Clone)]
enum Way {
    Open(Arc<Connection>),
    /// A login for each probe.
    OnDemand(Arc<Target>, Dialer),
}

impl Prober {
    /// What it runs cannot write, wherever the host can see to that.
    pub fn new(connection: Arc<Connection>) -> Self {
        Self { way: Way::Open(connection), guarded: true }
    }

    /// The same, but it is connected only while a probe runs.
    pub fn on_demand(target: Target, dialer: &Dialer) -> Self {
        Self { way: Way::OnDemand(Arc::new(target), dialer.clone()), guarded: true }
    }

    /// As [`Dialer::notes`], of its own logins.
    pub fn notes(&self) -> Vec<String> {
        match &self.way {
            Way::Open(_) => Vec::new(),
            Way::OnDemand(_, dialer) => dialer.notes(),
        }
    }

    /// For readings between changes of one run, many and small: without the mount
    /// namespace, which costs a quarter of such a reading.
    pub fn between_changes(connection: Arc<Connection>) -> Self {
        Self { way: Way::Open(connection), guarded: false }
    }

    /// Runs a probe. It is killed on the host when this future is dropped, the
    /// limit passes, or the connection ends.
    pub async fn probe(&self, text: &ProbeText, limit: Duration) -> Result<Probed, TransportError> {
        match &self.way {
            Way::Open(connection) => self.over(connection, text, limit).await,
            Way::OnDemand(target, dialer) => {
                let connection = Box::pin(Connection::open(target, dialer)).await?;
                let probed = self.over(&connection, text, limit).await;
                connection.close().await;
                probed
            }
        }
    }

    async fn over(
        &self,
        connection: &Connection,
        text: &ProbeText,
        limit: Duration,
    ) -> Result<Probed, TransportError> {
        let script = text.wrapped(limit, self.guarded);
        connection.execute(&script, Stdin::Watched, limit, None).await.map(read)
    }
}

/// Takes the wrapper's line off the output.
fn read(mut output: Output) -> Probed {
    let marked = output.stdout.strip_prefix(MARK.as_bytes()).and_then(|rest| {
        let end = rest.iter().position(|byte| *byte == b'\n')?;
        Some((String::from_utf8_lossy(&rest[..end]).into_owned(), MARK.len() + end + 1))
    });
    let protection = match marked {
        Some((said, length)) => {
            output.stdout.drain(..length);
            match said.strip_prefix("unprotected ") {
                None => Protection::ReadOnly,
                Some(why) => Protection::None { why: why.to_owned() },
            }
        }
        None => Protection::None { why: "the probe did not begin".into() },
    };
    Probed { output, protection }
}

/// The same as a host's wrapper prints, for `fake.rs`.
pub(super) fn mark_read_only(stdout: &mut Vec<u8>) {
    stdout.splice(0..0, format!("{MARK}read-only\n").into_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::local::Local;

    #[test]
    fn the_mark_is_taken_off() {
        let read = |stdout: &str| {
            let probed = read(Output { stdout: stdout.into(), ..Output::default() });
            (probed.output.stdout_text().into_owned(), probed.protection)
        };
        let none = |why: &str| Protection::None { why: why.into() };
        assert_eq!(read("hacluster-probe read-only\na\n"), ("a\n".into(), Protection::ReadOnly));
        assert_eq!(read("hacluster-probe unprotected not root\n"), (String::new(), none("not root")));
        assert_eq!(read("a\n"), ("a\n".into(), none("the probe did not begin")));
    }

    #[test]
    fn a_host_ends_a_probe_later_than_we_do() {
        let wrapped = ProbeText::read_only("true").wrapped(Duration::from_millis(2500), true);
        assert!(wrapped.starts_with("@ARGV = (5, '', 'sh');\n"), "{wrapped}");
    }

    /// The script is larger than a pipe, and has the wrapper's own mark.
    #[tokio::test]
    async fn a_script_arrives_byte_for_byte() {
        let odd = "\r\n__END__\n$_ \\ é\n#hacluster-end\n";
        let text = ProbeText::read_only(format!("{}printf %s '{odd}'", ":\n".repeat(100_000)));
        let here = Prober::between_changes(Arc::new(Connection::Local(Local::new("control"))));
        let answer = here.probe(&text, Duration::from_secs(20)).await.unwrap().output;
        assert_eq!((answer.status, &*answer.stdout_text()), (0, odd), "{}", answer.stderr_text());
    }
}
