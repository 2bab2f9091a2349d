//! The `redis` command, which promotes the Redis standby.

use clap::{Args, Subcommand};
use serde_json::json;

use super::consent;
use crate::cmd::runtime::block_on;
use crate::component::redis::config::standby_pair;
use crate::component::redis::operations::promotion::{Method, Promotion};
use crate::connection::{checkout, connect};
use crate::facts::Needs;
use crate::project::cluster::Cluster;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::plan::tagged_json;
use crate::report::ui::Ui;
use crate::workspace::Workspace;
use crate::workspace::history_entry::HistoryEntry;

/// Change the primary of a Redis that has a standby.
#[derive(Debug, Subcommand)]
pub(crate) enum RedisCommand {
    Promote(RedisPromoteArgs),
}

/// Make a node the Redis primary.
///
/// Requires `redis.standby = true`. If the primary is running, writes pause until the standby has all
/// of them, and the nodes swap roles. Otherwise the command asks for confirmation, and the other node
/// becomes the standby when it returns.
#[derive(Debug, Args)]
pub(crate) struct RedisPromoteArgs {
    /// The node to promote.
    #[arg(value_name = "NODE")]
    pub(crate) name: String,
    /// Promote the node even if it is known to lack data that the other node has.
    #[arg(long)]
    pub(crate) accept_data_loss: bool,
    /// Confirm with the cluster's name instead of a prompt.
    #[arg(long, value_name = "CLUSTER")]
    pub(crate) confirm: Option<String>,
}

pub(super) fn run(ui: &Ui, globals: &Globals, command: &RedisCommand) -> Result<Exit, Failure> {
    let RedisCommand::Promote(args) = command;
    let workspace = Workspace::load(globals, SecretsAccess::Skip)?;
    let peer = find_peer(&workspace, &args.name)?;
    let method = block_on(promote(ui, &workspace, args, &peer))??;
    let record = json!({ "primary": args.name, "standby": peer, "method": method });
    ui.json(&tagged_json("redis_promotion", &record))?;
    ui.print_success(&match method {
        Method::Unchanged => format!("{} is already the Redis primary.\n", args.name),
        _ => format!("{} is now the Redis primary. Point your applications at that node.\n", args.name),
    })?;
    Ok(Exit::Clean)
}

/// Returns the name of the Redis node other than `target`.
fn find_peer(cluster: &Cluster, target: &str) -> Result<String, Failure> {
    match standby_pair(&cluster.inventory) {
        Some([one, peer] | [peer, one]) if one == target => Ok(peer),
        Some(pair) => Err(Failure::new(Reason::Usage, format!("{target} is not a Redis node"))
            .hint(format!("name {}", pair.join(" or ")))),
        None => {
            Err(Failure::new(Reason::Usage, format!("Redis has no standby in {}", cluster.file.display()))
                .hint("this command requires `standby = true` in [redis]; [sentinel] fails over by itself"))
        }
    }
}

async fn promote(
    ui: &Ui,
    workspace: &Workspace,
    args: &RedisPromoteArgs,
    peer: &str,
) -> Result<Method, Failure> {
    let needs = Needs::default().on(&[&args.name, peer]);
    let (reached, _) = connect::connect_and_observe_all(ui, workspace, &needs).await?;
    let hosts = checkout::lock_cluster(ui, workspace, &reached.ok, "redis promote").await?;
    let promotion = Promotion {
        hosts: &hosts,
        target: &args.name,
        peer,
        is_peer_reachable: reached.ok.contains_key(peer),
        accept_data_loss: args.accept_data_loss,
    };
    let method = promotion.choose_method().await?;
    if method == Method::Unchanged {
        return Ok(method);
    }
    if let Some(warning) = promotion.warning(method) {
        ui.print(&warning)?;
        consent::confirm_cluster_name(ui, workspace.name(), args.confirm.as_deref())?;
    }
    let entry = HistoryEntry::start(ui, workspace, format!("redis promote {}", args.name));
    entry.finish(promotion.run(method).await).map(|()| method)
}
