//! `tunnel`: forwards a local port to PostgreSQL over SSH.
//!
//! Each new client is sent to the first node that confirms the wanted role, so a node that is down causes no delay.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use futures_util::future::select_all;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use serde_json::json;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

use super::branch;
use super::runtime::block_on;
use crate::base::escape;
use crate::base::printed_command::HACLUSTER;
use crate::connection::targets::ssh_targets;
use crate::inventory::product::postgres::objects::PostgresInstance;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::transport::{BoxedStream, Connection, Dialer, SshTarget};
use crate::workspace::{Workspace, tolerant_load};

/// The time for which a new client waits for a failover.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(90);
const START_TIMEOUT: Duration = Duration::from_secs(15);
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(300);

/// Forward a local port to the primary, a replica or a branch.
///
/// Listens on the loopback address until interrupted. Clients log in with their own database passwords. A failover
/// closes their connections, and new connections wait for the new primary.
#[derive(Debug, Args)]
pub(crate) struct TunnelArgs {
    /// Listen on this port; 0 chooses a free port.
    #[arg(long, value_name = "PORT", default_value_t = 15432)]
    port: u16,
    /// Connect to a replica, which is read-only.
    #[arg(long)]
    replica: bool,
    /// Connect to this branch.
    #[arg(long, value_name = "NAME", conflicts_with = "replica")]
    branch: Option<String>,
}

/// A node that may have the wanted server.
struct Candidate {
    target: SshTarget,
    server: SocketAddr,
    /// The script that succeeds while the server has the wanted role.
    check: String,
    link: Mutex<Option<Arc<Connection>>>,
}

impl Candidate {
    /// Returns the connection to the node if its server has the role.
    async fn confirm(&self) -> Result<Arc<Connection>, String> {
        let mut kept = self.link.lock().await;
        let link = if let Some(link) = &*kept {
            Arc::clone(link)
        } else {
            let opened = Box::pin(Connection::open(&self.target, &Dialer::default())).await;
            Arc::clone(kept.insert(Arc::new(opened.map_err(|error| error.to_string())?)))
        };
        drop(kept);
        match timeout(QUERY_TIMEOUT, link.run(&self.check, QUERY_TIMEOUT, None)).await {
            Ok(Ok(output)) if output.success() => Ok(link),
            Ok(Ok(_)) => Err(format!("{} has another role", self.target.name)),
            failed => {
                self.link.lock().await.take_if(|kept| Arc::ptr_eq(kept, &link));
                let cause = failed.ok().and_then(Result::err);
                Err(cause.map_or_else(
                    || format!("{} does not respond", self.target.name),
                    |error| error.to_string(),
                ))
            }
        }
    }
}

/// Connects to the first server that has the role, and returns its node's name too.
async fn connect(candidates: &[Candidate], limit: Duration) -> Result<(&str, BoxedStream), String> {
    let errors = &Mutex::new(vec![String::new(); candidates.len()]);
    let wait = candidates.iter().enumerate().map(|(index, candidate)| {
        Box::pin(async move {
            loop {
                match candidate.confirm().await {
                    Ok(link) => return link,
                    Err(error) => errors.lock().await[index] = error,
                }
                sleep(RETRY_INTERVAL).await;
            }
        })
    });
    let found = timeout(limit, select_all(wait)).await.map(|(link, index, _)| (link, &candidates[index]));
    let Ok((link, Candidate { target, server, .. })) = found else {
        return Err(errors.lock().await.join("\n"));
    };
    Ok((&target.name, link.forward(*server).await.map_err(|why| format!("{}: {why}", target.name))?))
}

async fn candidates(ui: &Ui, workspace: &Workspace, args: &TunnelArgs) -> Result<Vec<Candidate>, Failure> {
    let branch = match &args.branch {
        Some(name) => Some(branch::find(ui, workspace, name).await?.0),
        None => None,
    };
    let names =
        branch.as_ref().map_or_else(|| workspace.names_with_role("patroni"), |branch| vec![&branch.host]);
    if names.is_empty() {
        return Err(Failure::new(Reason::Usage, "the inventory has no PostgreSQL cluster"));
    }
    let postgres = &workspace.inventory.postgres;
    // Patroni reports a primary before its promotion has ended.
    let (path, in_recovery) = if args.replica { ("replica", 't') } else { ("primary", 'f') };
    let role = format!(
        "[ \"$(runuser -u postgres -- psql -XAtp {} -c 'select pg_is_in_recovery()')\" = {in_recovery} ]",
        postgres.port
    );
    let candidate = |target: SshTarget| {
        let address = workspace.hosts.iter().find(|host| host.name == target.name)?.address;
        let (port, check) = match &branch {
            // A later branch can get the same port, but not the same passwords.
            Some(branch) => (branch.port, ":".to_owned()),
            None => (
                postgres.port,
                format!(
                    "curl -qfs -m 3 --noproxy '*' --cacert /etc/patroni/tls/ca.crt https://{address}:{}/{path} && {role}",
                    postgres.rest_port
                ),
            ),
        };
        Some(Candidate { target, server: (address, port).into(), check, link: Mutex::default() })
    };
    Ok(ssh_targets(workspace, &names).await?.into_iter().filter_map(candidate).collect())
}

pub(super) fn run(ui: &Ui, globals: &Globals, args: &TunnelArgs) -> Result<Exit, Failure> {
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::Skip)?;
    let role = if args.replica { "replica" } else { args.branch.as_ref().map_or("primary", |_| "branch") };
    block_on(async {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, args.port)).await.map_err(|error| {
            Failure::new(Reason::Usage, format!("cannot listen on port {}: {error}", args.port))
                .hint("choose another --port")
        })?;
        let candidates = candidates(ui, &workspace, args).await?;
        let unavailable = |why: String| format!("cannot connect to a {role}\n{why}");
        let (host, _) = connect(&candidates, START_TIMEOUT).await.map_err(|why| {
            Failure::new(Reason::Unreachable, unavailable(why)).hint(format!("check `{HACLUSTER} status`"))
        })?;
        announce(ui, &workspace, listener.local_addr()?, role, host)?;
        let serve = async |mut client: TcpStream| match connect(&candidates, FAILOVER_TIMEOUT).await {
            // Either side ends a connection with an error at times, which the client reports itself.
            Ok((_, mut server)) => drop(tokio::io::copy_bidirectional(&mut client, &mut server).await),
            Err(why) => ui.print_error(&format!("warning: {}", unavailable(why))),
        };
        let mut clients = FuturesUnordered::new();
        loop {
            tokio::select! {
                accepted = listener.accept() => {
                    let (client, _) = accepted?;
                    client.set_nodelay(true)?;
                    clients.push(Box::pin(serve(client)));
                }
                Some(()) = clients.next() => {}
            }
        }
    })?
}

fn announce(
    ui: &Ui,
    workspace: &Workspace,
    address: SocketAddr,
    role: &str,
    host: &str,
) -> Result<(), Failure> {
    let databases =
        workspace.inventory.postgres.database.iter().filter(|one| one.instance == PostgresInstance::Cluster);
    // SSH has verified the server, whose certificate lacks the local address.
    let urls: Vec<String> = databases
        .map(|one| {
            format!(
                "postgresql://{}@{address}/{}?sslmode=require",
                escape::url(&one.owner),
                escape::url(&one.name)
            )
        })
        .collect();
    ui.json(&json!({ "type": "tunnel", "port": address.port(), "role": role, "host": host, "urls": urls }))?;
    urls.iter().try_for_each(|url| ui.print(url))?;
    let passwords = if role == "branch" {
        "Use the branch's passwords".to_owned()
    } else {
        format!("`{HACLUSTER} output` has the passwords")
    };
    ui.note(&format!("{address} leads to the {role}, now on {host}. {passwords}. Press Ctrl-C to stop."));
    Ok(())
}
