//! Renders the state of a host's lock as text and JSON.

use serde_json::{Value, json};

use super::sanitize::sanitize_line;
use crate::facts::HostIdentity;
use crate::plan::UnreachableKind;

/// Returns the line for one host. If `identity` is `None`, the host is unreachable for the reason
/// `failure`.
pub fn text(host: &str, identity: Option<&HostIdentity>, failure: UnreachableKind) -> String {
    let state = match identity {
        None => format!("the lock state is unknown because the node {}", failure.singular_phrase()),
        Some(HostIdentity { holder: Some(holder), .. }) => format!("the lock is held by {holder}"),
        Some(HostIdentity { running: Some(left), .. }) => {
            format!(
                "the lock is free, but interrupted run {} left {left} running; the next run will wait for that work to finish",
                left.run
            )
        }
        Some(_) => "the lock is free".to_owned(),
    };
    format!("{}\n", sanitize_line(&format!("{host}: {state}")))
}

pub fn json(host: &str, identity: Option<&HostIdentity>, failure: UnreachableKind) -> Value {
    let holder = identity.and_then(|identity| identity.holder.as_ref());
    let running = identity.and_then(|identity| identity.running.as_ref());
    json!({
        "type": "lock",
        "host": host,
        "reachable": identity.is_some(),
        "cause": identity.is_none().then_some(failure),
        "held_by": holder.map(|holder| &holder.description),
        "held_seconds": holder.map(|holder| holder.seconds),
        "running": running.map(|running| json!({ "run": running.run, "unit": running.unit, "steps": running.steps })),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::{LockHolder, RunningBatch};

    #[test]
    fn lock_state_is_printed_on_one_line() {
        let steps = vec![vec!["n1/package:a".to_owned()]];
        let running = Some(RunningBatch { run: "r1".into(), steps, ..RunningBatch::default() });
        let holder = Some(LockHolder {
            description: "eve on laptop, hacluster apply".into(),
            seconds: 4,
            running: running.clone(),
        });
        let held = HostIdentity { holder, running: running.clone(), ..HostIdentity::default() };
        let left = HostIdentity { running, ..HostIdentity::default() };
        let lines = [None, Some(&held), Some(&left), Some(&HostIdentity::default())]
            .map(|who| text("n1", who, UnreachableKind::Untrusted));
        insta::assert_snapshot!(lines.concat(), @"
        n1: the lock state is unknown because the node presents an untrusted host key
        n1: the lock is held by eve on laptop, hacluster apply, for 4 s, currently applying n1/package:a
        n1: the lock is free, but interrupted run r1 left n1/package:a running; the next run will wait for that work to finish
        n1: the lock is free
        ");
        assert_eq!(json("n1", Some(&held), UnreachableKind::Silent)["held_seconds"], 4);
    }
}
