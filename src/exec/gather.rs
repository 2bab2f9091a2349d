//! Connects to hosts and probes their facts in parallel, without changing anything on them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use data_encoding::HEXLOWER;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::task::JoinSet;

use super::event::{Event, EventSink};
use crate::facts::task::SECTION_SECONDS;
use crate::facts::{Facts, Needs, parse_facts, probe_program};
use crate::plan::{Unreachable, UnreachableKind};
use crate::secrets::redact::redact_text;
use crate::transport::{
    Connection, Dialer, Output, ProbeScript, Prober, SshTarget, TransportError, WriteProtection,
};

/// The time limit for a probe. A healthy host needs a tenth of a second, but each REST query to a
/// frozen service takes up to 3 s.
const PROBE_TIMEOUT: Duration = Duration::from_mins(1);

/// The initial number of concurrent probes. The number bounds memory use, because each response is
/// buffered until it is complete (0.3 MB for 440 steps).
const INITIAL_CONCURRENCY: usize = 16;
/// The maximum number of concurrent probes. Unreachable hosts cost time but no memory, so each
/// failure allows three more probes.
const MAX_CONCURRENCY: usize = 128;

/// The maximum number of characters reported from the last line of a failed probe's stderr.
const MAX_STDERR_CHARS: usize = 300;

/// The results from the hosts that responded, and the errors of the other hosts.
#[derive(Debug)]
pub struct HostResults<T> {
    pub ok: BTreeMap<String, T>,
    pub failed: BTreeMap<String, Unreachable>,
}

impl<T> Default for HostResults<T> {
    fn default() -> Self {
        Self { ok: BTreeMap::new(), failed: BTreeMap::new() }
    }
}

impl<T> HostResults<T> {
    fn add(&mut self, host: String, result: Result<T, Unreachable>, sink: &dyn EventSink) {
        match result {
            Ok(value) => drop(self.ok.insert(host, value)),
            Err(unreachable) => {
                let (kind, why) = (unreachable.kind, unreachable.why.clone());
                sink.event(Event::Unreachable { host: host.clone(), kind, why });
                self.failed.insert(host, unreachable);
            }
        }
    }
}

/// Connects to all targets in parallel.
pub async fn connect(targets: &[SshTarget], sink: &dyn EventSink) -> HostResults<Arc<Connection>> {
    let dialer = Dialer::default();
    let mut tasks = JoinSet::new();
    for target in targets {
        sink.event(Event::Connecting { host: target.name.clone() });
        let (target, dialer) = (target.clone(), dialer.clone());
        tasks.spawn(async move {
            let start = Instant::now();
            (target.name.clone(), Connection::open(&target, &dialer).await, start.elapsed())
        });
    }
    let mut gathered = HostResults::default();
    while let Some(Ok((host, result, took))) = tasks.join_next().await {
        if result.is_ok() {
            sink.event(Event::Connected { host: host.clone(), millis: millis(took) });
        }
        gathered.add(host, result.map(Arc::new).map_err(|error| classify_unreachable(&error)), sink);
    }
    for text in dialer.take_notes() {
        sink.event(Event::Note { text });
    }
    gathered
}

/// Concurrently probes each host in `needs` for which a `Prober` is available.
pub async fn probe_all(
    probers: &BTreeMap<String, Prober>,
    needs: &BTreeMap<String, Needs>,
    sink: &dyn EventSink,
) -> HostResults<Facts> {
    let mut waiting = needs.iter();
    let (mut running, mut gathered) = (FuturesUnordered::new(), HostResults::<Facts>::default());
    loop {
        while running.len() < MAX_CONCURRENCY.min(INITIAL_CONCURRENCY + 3 * gathered.failed.len())
            && let Some((host, needs)) = waiting.next()
        {
            let Some(prober) = probers.get(host) else { continue };
            let start = Instant::now();
            tracing::debug!(node = %host, "probe started");
            running.push(async move { (host, probe(prober, needs).await, start.elapsed()) });
        }
        let Some((host, mut result, took)) = running.next().await else { break };
        let failure = result.as_ref().err().map(|unreachable| unreachable.kind);
        tracing::debug!(node = %host, ?took, ?failure, "probe ended");
        for text in probers[host].take_notes() {
            sink.event(Event::Note { text });
        }
        if let Ok(facts) = &mut result {
            facts.share(gathered.ok.values());
            sink.event(Event::Probed { host: host.clone(), millis: millis(took) });
        }
        gathered.add(host.clone(), result, sink);
    }
    gathered
}

/// Returns the probers for a repeated probe.
pub fn with_more_time(probers: &BTreeMap<String, Prober>) -> BTreeMap<String, Prober> {
    probers.iter().map(|(host, prober)| (host.clone(), prober.with_more_time())).collect()
}

/// Classifies a transport error by the reason why the host is unreachable.
pub fn classify_unreachable(error: &TransportError) -> Unreachable {
    let kind = match error {
        TransportError::NoRoute { .. } => UnreachableKind::NoRoute,
        TransportError::Jump { .. } => UnreachableKind::Behind,
        TransportError::NoRoot(_) => UnreachableKind::NoRoot,
        TransportError::AuthFailed { .. } => UnreachableKind::Refused,
        TransportError::Io { .. } | TransportError::TooMuchOutput { .. } => UnreachableKind::Unreadable,
        _ if error.is_untrusted() => UnreachableKind::Untrusted,
        _ => UnreachableKind::Silent,
    };
    Unreachable { kind, why: error.to_string() }
}

/// Extends a time limit in the proportion by which the host's probes may take longer than usual.
pub(super) fn extended(prober: &Prober, seconds: u64) -> u64 {
    seconds.max(seconds * prober.timeout().as_secs() / u64::from(SECTION_SECONDS))
}

async fn probe(prober: &Prober, needs: &Needs) -> Result<Facts, Unreachable> {
    let nonce = format!("hac-{}", HEXLOWER.encode(&rand::random::<[u8; 8]>()));
    let text =
        ProbeScript::read_only_perl(probe_program(needs, &nonce, extended(prober, SECTION_SECONDS.into())));
    let limit = Duration::from_secs(extended(prober, PROBE_TIMEOUT.as_secs()));
    let answer = prober.probe(&text, limit).await.map_err(|e| classify_unreachable(&e))?;
    let mut facts = parse_facts(&answer.output.stdout_text(), needs, &nonce).map_err(|error| {
        let why = format!("{error} ({})", quote_output(&answer.output, &nonce));
        Unreachable { kind: UnreachableKind::Unreadable, why }
    })?;
    facts.is_protected = answer.protection == WriteProtection::ReadOnly;
    if !facts.is_protected {
        facts.checks.retain(|check, _| !needs.protected_checks.contains(check));
    }
    Ok(facts)
}

/// Quotes what a node has printed before the first section of a probe, and its last error.
fn quote_output(output: &Output, nonce: &str) -> String {
    let (stdout, stderr) = (output.stdout_text(), output.redacted_error_text());
    let start = &stdout[..stdout.floor_char_boundary(4096)];
    let foreign = redact_text(start.split(nonce).next().unwrap_or_default());
    let lines = foreign.lines().filter(|line| line.contains(char::is_alphanumeric)).take(3);
    let lines = lines.chain(stderr.lines().next_back().filter(|last| !foreign.contains(last)));
    let shown = |line: &str| line.chars().filter(|c| !c.is_control()).take(MAX_STDERR_CHARS).collect();
    let quoted: Vec<String> = lines.map(shown).collect();
    if quoted.is_empty() {
        "it printed nothing".to_owned()
    } else {
        format!("it printed: {}", quoted.join(" / "))
    }
}

pub(super) fn millis(took: Duration) -> u64 {
    u64::try_from(took.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::known_hosts::KnownHostsLocation;
    use crate::transport::{MissingPrivilege, NoRoot};
    use UnreachableKind::{Behind, NoRoot as Rootless, NoRoute, Refused, Silent, Unreadable, Untrusted};

    #[test]
    fn durations_are_rounded_down_to_milliseconds() {
        assert_eq!(millis(Duration::from_micros(2_999)), 2);
    }

    #[test]
    fn transport_errors_map_to_unreachable_kinds() {
        let [node, peer] = ["n1", "10.0.0.1"].map(str::to_owned);
        let names = || (node.clone(), peer.clone());
        let (n, p) = names();
        let no_route = TransportError::NoRoute { node: n, peer: p };
        let (node, jump) = names();
        let behind = TransportError::Jump { node, jump, why: Box::new(no_route.clone()) };
        let (node, user) = names();
        let no_root = NoRoot { node, user, lack: MissingPrivilege::PasswordRequired };
        let (node, peer) = names();
        let refused = TransportError::AuthFailed { node, peer, user: "root".to_owned(), tried: Vec::new() };
        let (node, what) = names();
        let unreadable = TransportError::Io { node, what, why: "it is full".to_owned() };
        let (node, what) = names();
        let timed_out = TransportError::Timeout { node, what, after: Duration::from_secs(1) };
        let (node, peer) = names();
        let location = KnownHostsLocation { file: "/known_hosts".into(), line: 1 };
        let untrusted = TransportError::HostKeyRevoked { node, peer, location, shown: "a key".to_owned() };
        let no_root = TransportError::NoRoot(Box::new(no_root));
        let errors = [no_route, behind, no_root, refused, unreadable, untrusted, timed_out];
        let kinds = [NoRoute, Behind, Rootless, Refused, Unreadable, Untrusted, Silent];
        assert_eq!(errors.map(|error| classify_unreachable(&error).kind), kinds);
    }
}
