//! Decides whether a manual failover is safe, and which node it promotes.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::position::WalPosition;
use crate::base::printed_command::HACLUSTER;
use crate::cmd::failover::args::FailoverArgs;
use crate::facts::View;
use crate::inventory::Host;
use crate::report::error::{Failure, Reason};

/// The observations on which a failover is decided.
#[derive(Debug)]
pub(crate) struct FailoverSurvey<'a> {
    pub(super) view: View,
    /// The reachable nodes that run etcd or PostgreSQL.
    pub(super) survivors: Vec<&'a Host>,
    /// The unreachable nodes that run etcd or PostgreSQL, each with any evidence that it is still running.
    pub(super) lost: BTreeMap<&'a str, Option<String>>,
    /// The position of each survivor that has PostgreSQL data.
    pub(super) positions: BTreeMap<&'a str, WalPosition>,
    /// Whether commits block while no synchronous standby streams.
    pub(super) is_strict: bool,
}

/// The actions of a failover.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct FailoverPlan<'a> {
    /// The node to promote.
    pub(crate) target: &'a str,
    pub(crate) rebuilds_etcd: bool,
    /// The etcd member that receives the request, and from which etcd is rebuilt.
    pub(super) etcd_member: &'a str,
    pub(crate) etcd_host: &'a str,
    /// The other reachable nodes with PostgreSQL data.
    pub(super) replicas: Vec<&'a str>,
    pub(crate) lost: Vec<&'a str>,
    /// Whether strict synchronous mode is turned off, because no replica is left to confirm a commit.
    pub(super) ends_strict_mode: bool,
}

fn refusal(why: &str) -> Failure {
    Failure::new(Reason::Unsafe, format!("cannot fail over: {why}; nothing was changed"))
}

impl<'a> FailoverSurvey<'a> {
    pub(crate) fn plan(&self, args: &FailoverArgs) -> Result<FailoverPlan<'a>, Failure> {
        let etcd = &self.view.services.etcd;
        if let Some(alarm) = etcd.alarm_message("etcd").filter(|_| etcd.leader.is_some()) {
            return Err(refusal(&alarm));
        }
        let rebuilds_etcd = self.has_split_brain() || etcd.healthy.is_empty();
        if !rebuilds_etcd {
            self.require_no_leader()?;
        }
        let target = self.choose_target(args)?;
        self.require_powered_off(target, args)?;
        let (etcd_host, etcd_member) = self.choose_etcd_member(target)?;
        let replicas: Vec<_> = self.positions.keys().copied().filter(|name| *name != target).collect();
        let can_confirm = |host: &&Host| !host.nosync && replicas.contains(&host.name.as_str());
        let ends_strict_mode = self.is_strict && !self.survivors.iter().any(can_confirm);
        let lost = self.lost.keys().copied().collect();
        Ok(FailoverPlan { target, rebuilds_etcd, etcd_member, etcd_host, replicas, lost, ends_strict_mode })
    }

    fn has_split_brain(&self) -> bool {
        self.view.services.etcd.has_split_brain() || self.view.services.patroni.primary_hosts().len() > 1
    }

    fn require_no_leader(&self) -> Result<(), Failure> {
        let patroni = &self.view.services.patroni;
        if let Some(primary) = patroni.primary_hosts().first() {
            return Err(refusal(&format!("{primary} is the primary, and etcd has quorum"))
                .hint(format!("to move a working primary, run `{HACLUSTER} switchover`")));
        }
        patroni.lock_holder().map_or(Ok(()), |holder| {
            Err(refusal(&format!("{} holds the leader lock, and etcd has quorum", holder.name))
                .hint("if that node has failed, Patroni promotes a replica when the lock expires"))
        })
    }

    fn require_powered_off(&self, target: &str, args: &FailoverArgs) -> Result<(), Failure> {
        let confirmed = &args.powered_off;
        if let Some(host) = self.survivors.iter().find(|host| confirmed.contains(&host.name)) {
            return Err(refusal(&format!("{} is reachable, but --powered-off names it", host.name))
                .hint("remove the node from --powered-off"));
        }
        if let Some((name, evidence)) = self.lost.iter().find_map(|(name, why)| Some((name, why.as_ref()?))) {
            return Err(refusal(&format!("{name} is still running: {evidence}"))
                .hint(format!("power off {name}, or restore SSH access to it")));
        }
        if self.lost.keys().all(|name| confirmed.iter().any(|confirmed| confirmed == name)) {
            return Ok(());
        }
        let names: Vec<&str> = self.lost.keys().copied().collect();
        Err(refusal("an unreachable node may still be running, which could result in two primaries").hint(
            format!(
                "power off {}, then run `{HACLUSTER} failover {target} --powered-off {}{}`",
                names.join(" and "),
                names.join(","),
                if args.accept_data_loss { " --accept-data-loss" } else { "" }
            ),
        ))
    }

    fn choose_target(&self, args: &FailoverArgs) -> Result<&'a str, Failure> {
        let primaries = self.view.services.patroni.primary_hosts();
        // A running primary is ahead of its replicas, even if their positions were read a moment later.
        let rank = |name: &str| {
            self.positions
                .get(name)
                .map(WalPosition::rank)
                .map(|(timeline, lsn)| (timeline, primaries.contains(&name), lsn))
        };
        let eligible = self
            .survivors
            .iter()
            .copied()
            .filter(|host| host.failover_priority > 0 && rank(&host.name).is_some());
        let requested = eligible.filter(|host| args.to.as_ref().is_none_or(|name| *name == host.name));
        let best = requested.min_by_key(|host| Reverse((rank(&host.name), host.failover_priority)));
        let target = best.ok_or_else(|| self.no_candidate_error(args.to.as_deref()))?.name.as_str();
        if self.has_split_brain() && !(args.to.is_some() && args.accept_data_loss) {
            return Err(self.with_positions(refusal("the cluster has a split brain, and only one side can be kept")).hint(
                format!("back up the other side, then name the node to keep: `{HACLUSTER} failover NODE --accept-data-loss`"),
            ));
        }
        match self.positions.keys().find(|name| rank(name) > rank(target)) {
            Some(newer) if !args.accept_data_loss => {
                let failure = self.with_positions(refusal(&format!("{newer} has newer data than {target}")));
                Err(failure
                    .hint(format!("promote {newer}, or pass --accept-data-loss to discard the newer data")))
            }
            _ => Ok(target),
        }
    }

    fn with_positions(&self, failure: Failure) -> Failure {
        self.positions
            .iter()
            .map(|(name, position)| format!("{name}: {position}"))
            .fold(failure, Failure::hint)
    }

    fn no_candidate_error(&self, requested: Option<&str>) -> Failure {
        refusal(&match requested {
            Some(name) if self.lost.contains_key(name) => format!("{name} is unreachable"),
            Some(name) if self.positions.contains_key(name) => format!("{name} has failover_priority = 0"),
            Some(name) => format!("{name} has no PostgreSQL data"),
            None if self.positions.is_empty() => "no reachable node has PostgreSQL data".to_owned(),
            None => "every reachable replica has failover_priority = 0".to_owned(),
        })
        .hint(format!("check the members with `{HACLUSTER} status`"))
    }

    /// Returns the host and name of the etcd member whose keys are most likely to be current.
    fn choose_etcd_member(&self, target: &str) -> Result<(&'a str, &'a str), Failure> {
        let etcd = &self.view.services.etcd;
        let members = self
            .survivors
            .iter()
            .flat_map(|host| host.etcd_members.iter().map(|member| (&host.name, &member.name)));
        let best = members.min_by_key(|(host, name)| {
            let is_running = etcd.healthy.contains(name) || etcd.stalled(name).is_some();
            (etcd.without_data.contains(name), !is_running, *host != target)
        });
        best.map(|(host, name)| (host.as_str(), name.as_str())).ok_or_else(|| {
            refusal("no reachable node has an etcd member")
                .hint("start at least one node that has the etcd role")
        })
    }

    /// Describes the survivors' data and the effects of `plan`, for the confirmation prompt.
    pub(crate) fn describe(&self, plan: &FailoverPlan<'_>) -> String {
        let target = plan.target;
        let mut lines: Vec<String> =
            self.positions.iter().map(|(name, position)| format!("{name}: {position}")).collect();
        lines.extend(
            plan.lost
                .iter()
                .map(|name| format!("{name}: unreachable, and you confirmed that it is powered off")),
        );
        lines.push("\nThe failover will:".to_owned());
        if plan.rebuilds_etcd {
            let stop = |name| format!("  stop PostgreSQL on {name}, and start it again as a replica");
            lines.extend(plan.replicas.iter().map(stop));
            lines.push(format!("  rebuild etcd with {} as its only member", plan.etcd_member));
        }
        lines.push(format!("  make {target} the primary"));
        if plan.ends_strict_mode {
            lines.push(format!("  accept commits on {target} alone, until `apply` finds a standby"));
        }
        lines.push(format!(
            "\nCommits that have not reached {target} are lost. Other nodes discard them when they rejoin.\n"
        ));
        lines.join("\n")
    }
}
