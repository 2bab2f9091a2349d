//! `failover`: promotes a node when Patroni cannot elect a primary.
//!
//! `nodes` surveys the cluster, `decision` turns the survey into a plan or a refusal, and `nodes` then
//! performs the plan. If etcd has no quorum, it is rebuilt from one member, under a new cluster ID.
//!
//! Before etcd is rebuilt, every other node is either stopped over SSH or confirmed to be powered off.
//! When such a node boots, the etcd playbook's start guard keeps its old etcd member from running, so
//! its Patroni finds only the new cluster and follows the new primary.

pub(crate) mod args;
pub(crate) mod decision;
pub(crate) mod nodes;
mod position;
#[cfg(test)]
mod tests;

use std::time::Instant;

use serde_json::json;

use super::consent;
use crate::base::printed_command::HACLUSTER;
use crate::cmd::failover::args::FailoverArgs;
use crate::cmd::failover::decision::FailoverPlan;
use crate::cmd::failover::nodes::FailoverNodes;
use crate::cmd::runtime::block_on;
use crate::component::etcd::checks::is_pair;
use crate::connection::checkout::{self, UnlistedPolicy};
use crate::connection::connect;
use crate::health;
use crate::inventory::Inventory;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::history_entry::HistoryEntry;
use crate::workspace::{Workspace, tolerant_load};

pub(super) fn run(ui: &Ui, globals: &Globals, args: &FailoverArgs) -> Result<Exit, Failure> {
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::IfReadable)?;
    workspace.check_hosts(&args.to)?;
    if !workspace.hosts.iter().any(|host| host.has("patroni")) {
        return Err(Failure::new(Reason::Usage, "cannot fail over: the inventory has no PostgreSQL cluster"));
    }
    block_on(fail_over(ui, &workspace, args))??;
    Ok(Exit::Clean)
}

async fn fail_over(ui: &Ui, workspace: &Workspace, args: &FailoverArgs) -> Result<(), Failure> {
    let needs = health::group_needs(workspace);
    let (reached, observed) = connect::connect_and_observe_all(ui, workspace, &needs).await?;
    let (hosts, mut unlisted) =
        checkout::lock_cluster_with(ui, workspace, &reached.ok, "failover", UnlistedPolicy::Refuse).await?;
    unlisted.retain(|node| !node.is_in_inventory);
    let is_listed = |name: &&String| unlisted.iter().all(|node| node.name != **name);
    workspace.check_hosts(args.powered_off.iter().filter(is_listed))?;
    let nodes = FailoverNodes { workspace, hosts, unlisted: &unlisted };
    let survey = nodes.survey(observed).await?;
    let plan = survey.plan(args)?;
    nodes.check(&plan).await?;
    ui.print(&survey.describe(&plan))?;
    consent::confirm_cluster_name(ui, workspace.name(), args.confirm.as_deref())?;
    if args.confirm.is_none() {
        // A node may have booted while the prompt was open.
        let observed = connect::observe(workspace, &connect::probers_for(&reached), &needs, &()).await?;
        if nodes.survey(observed).await?.plan(args)? != plan {
            let message = "the cluster's state changed before the confirmation; nothing was changed";
            return Err(Failure::new(Reason::Unsafe, message).hint("run the command again"));
        }
    }

    let (target, started) = (plan.target, Instant::now());
    let entry = HistoryEntry::start(ui, workspace, history_text(&plan));
    entry.finish(nodes.fail_over(ui, &plan).await).map_err(|failure| {
        failure.hint(format!(
            "fix the cause and run the command again; if there is a primary by then, run `{HACLUSTER} apply`"
        ))
    })?;
    ui.json(&json!({
        "type": "failover", "primary": target, "etcd_rebuilt": plan.rebuilds_etcd, "powered_off": plan.lost,
    }))?;
    let (seconds, next) = (started.elapsed().as_secs_f64(), next_steps(&workspace.inventory, &plan));
    Ok(ui.print_success(&format!("{target} is now the primary ({seconds:.0} s)\n{next}"))?)
}

fn history_text(plan: &FailoverPlan<'_>) -> String {
    let flag = if plan.lost.is_empty() { "" } else { " --powered-off " };
    format!("failover {}{flag}{}", plan.target, plan.lost.join(","))
}

fn next_steps(inventory: &Inventory, plan: &FailoverPlan<'_>) -> String {
    if !plan.rebuilds_etcd {
        String::new()
    } else if is_pair(inventory) {
        format!("The other server rejoins as a replica as soon as it can reach {}.\n", plan.target)
    } else if plan.lost.is_empty() {
        format!("Next: run `{HACLUSTER} apply` to rejoin the other etcd members.\n")
    } else {
        format!(
            "Next: repair, replace or remove {}, then run `{HACLUSTER} apply` to rejoin the other etcd members.\n\
             Start a node with its old disk only while it can reach {}.\n",
            plan.lost.join(" and "),
            plan.etcd_host
        )
    }
}
