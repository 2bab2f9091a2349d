//! Renders the state of a host's lock as text and JSON.

use serde_json::{Value, json};

use super::clean::clean_line;
use crate::facts::Identity;
use crate::plan::UnreachableKind;

/// Returns the line for one host. If `identity` is `None`, the host is unreachable for the reason
/// `failure`.
pub fn text(host: &str, identity: Option<&Identity>, away: UnreachableKind) -> String {
    let said = match identity {
        None => format!("lock state unknown: the node {}", away.words()),
        Some(Identity { holder: Some(holder), .. }) => format!("held by {holder}"),
        Some(Identity { running: Some(left), .. }) => {
            format!("free, but interrupted run {} left {left} running; the next run will wait for it", left.run)
        }
        Some(_) => "free".to_owned(),
    };
    format!("{}\n", clean_line(&format!("{host}: {said}")))
}

pub fn json(host: &str, identity: Option<&Identity>, away: UnreachableKind) -> Value {
    let holder = identity.and_then(|identity| identity.holder.as_ref());
    let running = identity.and_then(|identity| identity.running.as_ref());
    json!({
        "type": "lock",
        "host": host,
        "answers": identity.is_some(),
        "away": identity.is_none().then_some(away),
        "held_by": holder.map(|holder| &holder.by),
        "held_seconds": holder.map(|holder| holder.seconds),
        "running": running.map(|running| json!({ "run": running.run, "unit": running.unit, "steps": running.steps })),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::{Holder, Running};

    #[test]
    fn a_lock_is_told_in_one_line() {
        let steps = vec![vec!["n1/package:a".to_owned()]];
        let running = Some(Running { run: "r1".into(), steps, ..Running::default() });
        let holder = Some(Holder {
            by: "eve on laptop, hacluster apply".into(),
            seconds: 4,
            running: running.clone(),
        });
        let held = Identity { holder, running: running.clone(), ..Identity::default() };
        let left = Identity { running, ..Identity::default() };
        let said = [None, Some(&held), Some(&left), Some(&Identity::default())]
            .map(|who| text("n1", who, UnreachableKind::Untrusted));
        insta::assert_snapshot!(said.concat(), @r"
        n1: lock state unknown: the node presents an untrusted host key
        n1: held by eve on laptop, hacluster apply, for 4 s, now at n1/package:a
        n1: free, but interrupted run r1 left n1/package:a running; the next run will wait for it
        n1: free
        ");
        assert_eq!(json("n1", Some(&held), UnreachableKind::Silent)["held_seconds"], 4);
    }
}
