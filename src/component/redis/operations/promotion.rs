//! Promotes one node of a Redis pair.
//!
//! A reachable primary gives up its role first. An interrupted promotion therefore leaves no primary
//! instead of two, and can be run again.

use std::time::Duration;

use serde::Serialize;

use crate::base::printed_command::HACLUSTER;
use crate::component::redis::facts::RedisRole::{Primary, ReadOnly, Unavailable};
use crate::component::redis::facts::{RedisState, SCRIPT};
use crate::exec::LockedHosts;
use crate::report::error::{Failure, Reason};

/// The timeout for one call of the script, which is longer than the script's own timeouts.
const CALL_TIMEOUT: Duration = Duration::from_secs(90);

/// The way in which the target becomes the primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Method {
    /// The target is already the only primary.
    Unchanged,
    /// The running primary hands over all of its writes.
    Switchover,
    /// The other node may have writes that the target lacks, so it sets its data aside.
    Failover,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Refusal {
    TargetUnavailable,
    /// The primary runs, and cannot be demoted because its node is unreachable over SSH.
    PrimaryAlive,
    MissingData,
}

/// Chooses the method. `peer` is `None` if the other node cannot be controlled.
fn choose(target: RedisState, peer: Option<RedisState>, accept_data_loss: bool) -> Result<Method, Refusal> {
    let is_behind = peer.is_some_and(|peer| peer.role == Primary || peer.generation > target.generation);
    match (target.role, peer.map(|peer| peer.role)) {
        (Unavailable, _) => Err(Refusal::TargetUnavailable),
        (_, None) if target.is_peer_primary => Err(Refusal::PrimaryAlive),
        (ReadOnly, Some(Primary)) if target.is_replicating() => Ok(Method::Switchover),
        (Primary, _) if !is_behind => Ok(Method::Unchanged),
        _ if (is_behind || target.generation == 0) && !accept_data_loss => Err(Refusal::MissingData),
        _ => Ok(Method::Failover),
    }
}

pub(crate) struct Promotion<'a> {
    pub(crate) hosts: &'a LockedHosts,
    pub(crate) target: &'a str,
    /// The other Redis node.
    pub(crate) peer: &'a str,
    pub(crate) is_peer_reachable: bool,
    pub(crate) accept_data_loss: bool,
}

impl Promotion<'_> {
    /// Chooses the method from the current state of both nodes. Changes nothing.
    pub(crate) async fn choose_method(&self) -> Result<Method, Failure> {
        Ok(self.assess().await?.0)
    }

    /// Returns the consequences that the user must confirm, if the method can lose writes.
    pub(crate) fn warning(&self, method: Method) -> Option<String> {
        let Self { target, peer, .. } = self;
        let fencing = if self.is_peer_reachable {
            String::new()
        } else {
            format!("{peer} is unreachable. Make sure that it is off, or both nodes may accept writes.\n")
        };
        (method == Method::Failover).then(|| {
            format!(
                "{fencing}Writes that have not reached {target} will be missing from Redis.\n\
                 If {peer} was the primary, it keeps its data in /var/lib/redis/appendonlydir.before-TIME.\n"
            )
        })
    }

    pub(crate) async fn run(&self, confirmed: Method) -> Result<(), Failure> {
        let (method, peer) = self.assess().await?;
        if method != confirmed {
            let failure = self.failure(Reason::StalePlan, "the state of Redis has changed in the meantime");
            return Err(failure.hint("nothing was changed; run the command again"));
        }
        if method == Method::Switchover {
            self.call(self.peer, "hand-over").await?;
        } else if peer.is_some() {
            self.call(self.peer, "demote").await?;
        }
        let generation = peer.map_or(0, |peer| peer.generation);
        let promoted = self.call(self.target, &format!("promote {generation}")).await;
        promoted.map(drop).map_err(|failure| failure.hint("Redis may have no primary; run the command again"))
    }

    /// Returns the method and the state of the peer.
    async fn assess(&self) -> Result<(Method, Option<RedisState>), Failure> {
        let target = self.state(self.target).await?.ok_or_else(|| {
            self.failure(Reason::Usage, "the standby is not set up there")
                .hint(format!("run `{HACLUSTER} apply` first"))
        })?;
        let peer = if self.is_peer_reachable { self.state(self.peer).await? } else { None };
        let method = choose(target, peer, self.accept_data_loss).map_err(|refusal| self.explain(refusal))?;
        Ok((method, peer))
    }

    fn explain(&self, refusal: Refusal) -> Failure {
        let Self { target, peer, .. } = self;
        match refusal {
            Refusal::TargetUnavailable => self
                .failure(Reason::Host, "Redis does not respond there, or is loading its data")
                .hint(format!("check `journalctl -u redis-server` on {target}")),
            Refusal::PrimaryAlive => self
                .failure(Reason::Unsafe, &format!("{peer} still runs as the primary, and cannot be demoted"))
                .hint(format!("restore SSH access to {peer}, or power that node off")),
            Refusal::MissingData => self
                .failure(Reason::Unsafe, &format!("that node has no current copy of the data on {peer}"))
                .hint(format!("wait until {target} replicates, or pass --accept-data-loss to use its data")),
        }
    }

    /// Returns the state of `host`, or `None` if the node lacks the script, as after a reinstallation.
    async fn state(&self, host: &str) -> Result<Option<RedisState>, Failure> {
        Ok(RedisState::parse(&self.shell(host, &format!("! test -x {SCRIPT} || {SCRIPT} report")).await?))
    }

    async fn call(&self, host: &str, command: &str) -> Result<String, Failure> {
        self.shell(host, &format!("{SCRIPT} {command}")).await
    }

    async fn shell(&self, host: &str, script: &str) -> Result<String, Failure> {
        let output = self.hosts.run(host, script, CALL_TIMEOUT).await;
        let output = output.map_err(|error| self.failure(Reason::Unreachable, &error))?;
        output.into_result().map_err(|why| self.failure(Reason::Host, &format!("{host}: {why}")))
    }

    fn failure(&self, reason: Reason, cause: &str) -> Failure {
        Failure::new(reason, format!("cannot promote Redis on {}: {cause}", self.target))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_missing_data_can_be_overridden() {
        for (target, peer, expected) in [
            ("master 2 up slave", "slave 2 up master", Ok(Method::Unchanged)),
            ("master 3 down none", "", Ok(Method::Unchanged)),
            ("slave 2 up master", "master 2 up slave", Ok(Method::Switchover)),
            ("slave 2 up none", "", Ok(Method::Failover)),
            ("slave 2 down none", "none 2 down slave", Ok(Method::Failover)),
            ("slave 2 up master", "", Err(Refusal::PrimaryAlive)),
            ("slave 2 loading none", "", Err(Refusal::TargetUnavailable)),
            ("slave 0 down none", "", Err(Refusal::MissingData)),
            ("slave 2 down none", "master 2 down none", Err(Refusal::MissingData)),
            ("slave 2 down none", "none 3 down slave", Err(Refusal::MissingData)),
            ("master 3 down master", "master 3 down master", Err(Refusal::MissingData)),
        ] {
            let method = |allow| choose(RedisState::parse(target).unwrap(), RedisState::parse(peer), allow);
            let forced = if expected == Err(Refusal::MissingData) { Ok(Method::Failover) } else { expected };
            assert_eq!((method(false), method(true)), (expected, forced), "{target}, {peer}");
        }
    }
}
