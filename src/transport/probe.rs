//! Runs read-only probes, in a mount namespace where the host supports it.
//!
//! The namespace guards against mistakes, not attacks: root could still remount a file system,
//! write to a block device, or make changes through systemd's socket. Untrusted guards run in a
//! stricter sandbox (`facts/probe/confine.pl`).

use std::sync::Arc;
use std::time::Duration;

use super::Connection;
use super::bootstrap::StdinMode;
use super::dial::Dialer;
use super::error::TransportError;
use super::output::Output;
use super::target::SshTarget;

/// The prefix of the status line that the wrapper prints before the probe's output.
const STATUS_PREFIX: &str = "hacluster-probe ";
const WRAPPER: &str = include_str!("probe.pl");
/// The extra time that the host allows a probe beyond the client's timeout. The host's timeout
/// matters only if the connection is lost silently, when nothing else would end the probe.
const GRACE: Duration = Duration::from_secs(2);

/// A script that its author declares to be read-only.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProbeScript {
    /// The script's language, as the wrapper `probe.pl` expects it: `sh` or `perl`.
    language: &'static str,
    body: String,
}

impl ProbeScript {
    /// Declares a POSIX sh script to be read-only. In bash, a here-document larger than 64 KiB
    /// fails because it needs a writable `/tmp`.
    pub fn read_only(script: impl Into<String>) -> Self {
        Self { language: "sh", body: script.into() }
    }

    /// Declares a Perl program to be read-only. It runs in the wrapper's own Perl interpreter.
    pub fn read_only_perl(program: String) -> Self {
        Self { language: "perl", body: program }
    }

    /// Returns the Perl program that runs this script on a host and kills it shortly after `limit`.
    fn with_wrapper(&self, limit: Duration, is_protected: bool) -> String {
        let seconds = (limit + GRACE).as_secs_f64().ceil();
        let write_flag = if is_protected { "" } else { "free" };
        let Self { language, body } = self;
        format!("@ARGV = ({seconds}, '{write_flag}', '{language}');\n{WRAPPER}__END__\n{body}\n")
    }
}

/// Whether a probe was prevented from writing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WriteProtection {
    /// The probe ran in its own mount namespace, with every mount read-only.
    ReadOnly,
    /// The probe ran without protection, like any other script.
    None { why: String },
}

/// The output of a probe and the protection under which it ran.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProbeOutput {
    pub output: Output,
    pub protection: WriteProtection,
}

/// A connection that can only run probes.
#[derive(Debug, Clone)]
pub struct Prober {
    connection: ProberConnection,
    is_protected: bool,
    timeout_factor: u32,
}

#[derive(Debug, Clone)]
enum ProberConnection {
    Open(Arc<Connection>),
    /// A new connection is opened for each probe.
    OnDemand(Arc<SshTarget>, Dialer),
}

impl Prober {
    /// Creates a prober whose probes cannot write, if the host supports that protection.
    pub fn new(connection: Arc<Connection>) -> Self {
        Self { connection: ProberConnection::Open(connection), is_protected: true, timeout_factor: 1 }
    }

    /// Creates a write-protected prober that is connected only while a probe runs.
    pub fn on_demand(target: SshTarget, dialer: &Dialer) -> Self {
        let connection = ProberConnection::OnDemand(Arc::new(target), dialer.clone());
        Self { connection, is_protected: true, timeout_factor: 1 }
    }

    /// Removes and returns the notices from this prober's own logins. See [`Dialer::take_notes`].
    pub fn take_notes(&self) -> Vec<String> {
        match &self.connection {
            ProberConnection::Open(_) => Vec::new(),
            ProberConnection::OnDemand(_, dialer) => dialer.take_notes(),
        }
    }

    /// Creates a prober without the read-only mount namespace, for the many small probes between
    /// the changes of a run. The namespace would account for a quarter of the time of such a probe.
    pub fn unprotected(connection: Arc<Connection>) -> Self {
        Self { is_protected: false, ..Self::new(connection) }
    }

    /// Returns a prober for a repeated probe, whose queries may take three times as long.
    #[must_use]
    pub fn with_more_time(&self) -> Self {
        Self { timeout_factor: 3, ..self.clone() }
    }

    /// Returns the time that each query may take, which is normally [`SshTarget::probe_timeout`].
    pub fn timeout(&self) -> Duration {
        let configured = match &self.connection {
            ProberConnection::OnDemand(target, _) => target.probe_timeout,
            ProberConnection::Open(connection) => match &**connection {
                Connection::Ssh(session) => session.target().probe_timeout,
                #[cfg(test)]
                _ => Duration::from_secs(10),
            },
        };
        configured * self.timeout_factor
    }

    /// Runs a probe. The probe is killed on the host if this future is dropped, `limit` expires or
    /// the connection ends.
    pub async fn probe(&self, text: &ProbeScript, limit: Duration) -> Result<ProbeOutput, TransportError> {
        match &self.connection {
            ProberConnection::Open(connection) => self.probe_over(connection, text, limit).await,
            ProberConnection::OnDemand(target, dialer) => {
                let connection = Box::pin(Connection::open(target, dialer)).await?;
                let probed = self.probe_over(&connection, text, limit).await;
                connection.close().await;
                probed
            }
        }
    }

    async fn probe_over(
        &self,
        connection: &Connection,
        text: &ProbeScript,
        limit: Duration,
    ) -> Result<ProbeOutput, TransportError> {
        let script = text.with_wrapper(limit, self.is_protected);
        connection.execute(&script, StdinMode::Watched, limit, None).await.map(parse_status_line)
    }
}

/// Removes the wrapper's status line from the output and parses it.
fn parse_status_line(mut output: Output) -> ProbeOutput {
    let marked = output.stdout.strip_prefix(STATUS_PREFIX.as_bytes()).and_then(|rest| {
        let end = rest.iter().position(|byte| *byte == b'\n')?;
        Some((String::from_utf8_lossy(&rest[..end]).into_owned(), STATUS_PREFIX.len() + end + 1))
    });
    let protection = match marked {
        Some((status_line, length)) => {
            output.stdout.drain(..length);
            match status_line.strip_prefix("unprotected ") {
                None => WriteProtection::ReadOnly,
                Some(why) => WriteProtection::None { why: why.to_owned() },
            }
        }
        None => WriteProtection::None { why: "the probe did not start".into() },
    };
    ProbeOutput { output, protection }
}

/// Prepends the status line of a protected probe, for the fake transport.
#[cfg(test)]
pub(super) fn mark_read_only(stdout: &mut Vec<u8>) {
    stdout.splice(0..0, format!("{STATUS_PREFIX}read-only\n").into_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::tests::local::LocalConnection;

    #[test]
    fn status_line_is_parsed_and_removed() {
        let read = |stdout: &str| {
            let probed = parse_status_line(Output { stdout: stdout.into(), ..Output::default() });
            (probed.output.stdout_text().into_owned(), probed.protection)
        };
        let none = |why: &str| WriteProtection::None { why: why.into() };
        assert_eq!(read("hacluster-probe read-only\na\n"), ("a\n".into(), WriteProtection::ReadOnly));
        assert_eq!(read("hacluster-probe unprotected not root\n"), (String::new(), none("not root")));
        assert_eq!(read("a\n"), ("a\n".into(), none("the probe did not start")));
    }

    #[test]
    fn host_timeout_is_longer_than_the_client_timeout() {
        let wrapped = ProbeScript::read_only("true").with_wrapper(Duration::from_millis(2500), true);
        assert!(wrapped.starts_with("@ARGV = (5, '', 'sh');\n"), "{wrapped}");
    }

    /// A script arrives unchanged even if it is larger than a pipe buffer and contains the probe
    /// wrapper's own markers.
    #[tokio::test]
    async fn a_script_arrives_byte_for_byte() {
        let odd = "\r\n__END__\n$_ \\ é\n#hacluster-end\n";
        let text = ProbeScript::read_only(format!("{}printf %s '{odd}'", ":\n".repeat(100_000)));
        let prober = Prober::unprotected(Arc::new(Connection::Local(LocalConnection::new("control"))));
        let response = prober.probe(&text, Duration::from_secs(20)).await.unwrap().output;
        assert_eq!((response.status, &*response.stdout_text()), (0, odd), "{}", response.stderr_text());
    }
}
