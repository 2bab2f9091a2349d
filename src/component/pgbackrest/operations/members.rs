//! The hosts that run the instance being restored, each with its recovery agent.

use std::time::Duration;

use futures_util::future::join_all;
use serde::Deserialize;
use serde_json::json;

use crate::base::printed_command::HACLUSTER;
use crate::connection::host_agent::HostAgent;
use crate::exec::Deadline;
use crate::report::error::{Failure, Reason};

/// The state of the PostgreSQL instance on one host.
#[derive(Debug, Clone, Default, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(crate) struct MemberState {
    #[serde(skip)]
    pub host: String,
    /// Whether Patroni may promote this member.
    #[serde(skip)]
    pub can_lead: bool,
    pub timeline: u32,
    pub checkpoint: Option<String>,
    pub is_primary: bool,
    /// Whether a temporary instance runs, as after `restore --clone`.
    pub has_clone: bool,
    /// The free space next to the data directory, in bytes. `free_bytes_beside` is the free space
    /// at the location of a temporary restored instance.
    pub free_bytes: u64,
    pub free_bytes_beside: u64,
    /// A mount point among the instance's directories, which therefore cannot be renamed.
    pub unmovable: Option<String>,
    /// The names under which earlier restores have kept old data directories, oldest first.
    pub kept: Vec<String>,
    /// The names of the directories that an interrupted `--discard` has left.
    pub partly_discarded: Vec<String>,
    /// The position of the running server in the WAL. Only the agent for branches reports this and the next fields.
    pub position: Option<u64>,
    #[serde(default)]
    pub has_snapshots: bool,
    #[serde(default)]
    pub branches: Vec<String>,
}

/// Patroni's view of the cluster.
#[derive(Debug, Deserialize)]
struct PatroniCluster {
    leader: Option<String>,
    is_paused: bool,
    members: Vec<String>,
}

/// The members of the instance. `agents` and `states` have the same order, and a member is an index
/// into both.
#[derive(Default)]
pub(crate) struct Members {
    pub agents: Vec<HostAgent>,
    pub states: Vec<MemberState>,
    /// The members that cannot take part in the restore, each with the cause.
    pub absent: Vec<(String, String)>,
}

impl Members {
    /// Checks that every running member can be stopped and that Patroni can elect a leader.
    ///
    /// A member that has just died stays listed in etcd until its `ttl` expires. Returns the
    /// leader's name.
    pub(crate) async fn check_switchable(
        &mut self,
        on: usize,
        ttl: Duration,
    ) -> Result<Option<String>, Failure> {
        let deadline = Deadline::after(ttl + Duration::from_secs(5));
        loop {
            let cluster: Option<PatroniCluster> = self.agents[on].call("cluster", json!({})).await?;
            let Some(PatroniCluster { leader, is_paused, members }) = cluster else { return Ok(None) };
            if is_paused {
                let message = "cannot restore in maintenance mode: Patroni would not start the restored data";
                return Err(
                    Failure::new(Reason::Unsafe, message).hint(format!("run `{HACLUSTER} maintenance off`"))
                );
            }
            let is_absent = |name: &&String| !self.agents.iter().any(|agent| agent.host == **name);
            let Some(running) = members.iter().chain(&leader).find(is_absent) else { return Ok(leader) };
            if !deadline.pause().await {
                let message =
                    format!("cannot stop Patroni on {running}: it is running, but unreachable over SSH");
                return Err(Failure::new(Reason::Unsafe, message)
                    .hint("repair the connection, or shut the node down"));
            }
        }
    }

    /// Stops the instance everywhere, and returns the highest timeline that any member has seen.
    ///
    /// The replicas stop first, so that none takes over. The member at index `last` stops after the
    /// leader, so that its old data directory, which is kept, has every commit.
    pub(crate) async fn stop(&mut self, leader: Option<&str>, last: usize) -> Result<u32, Failure> {
        let stop_order = |at: usize, agent: &HostAgent| {
            if at == last { 2 } else { u8::from(Some(&*agent.host) == leader) }
        };
        let mut highest = 1;
        for round in 0..=2 {
            let agents =
                self.agents.iter_mut().enumerate().filter(|(at, agent)| stop_order(*at, agent) == round);
            for timeline in join_all(agents.map(|(_, agent)| agent.call("stop_service", json!({})))).await {
                highest = highest.max(timeline?);
            }
        }
        Ok(highest)
    }

    pub(crate) fn others(&mut self, except: usize) -> impl Iterator<Item = &mut HostAgent> {
        self.agents.iter_mut().enumerate().filter(move |(at, _)| *at != except).map(|(_, agent)| agent)
    }
}
