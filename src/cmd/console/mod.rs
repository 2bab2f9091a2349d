//! `console`: serves a live, read-only page about the cluster.
//!
//! `sources` runs read-only commands with `--json`, and puts their output on the `Board`. `server` sends the page and
//! the board to the browser. No request starts a command or supplies an argument.

mod board;
mod server;
pub(super) mod sources;

use std::net::Ipv4Addr;
use std::sync::Arc;

use clap::Args;
use data_encoding::HEXLOWER;
use serde_json::json;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

use crate::cmd::runtime::block_on;
use crate::component::inspection::probe::Probe;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::console_page::console_page;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::time::unix_now;
use crate::report::ui::Ui;
use crate::workspace::tolerant_load;
use board::Board;
use server::Server;

/// Serve a live, read-only web page about the cluster.
///
/// Listens on the loopback address of this machine until interrupted, and prints a URL with a random token. Like a
/// cron job, the console cannot prompt for a passphrase.
#[derive(Debug, Args)]
pub(crate) struct ConsoleArgs {
    /// Listen on this port [default: a free port].
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
    /// Print the graphs of the last SECONDS as JSON. The console runs this itself.
    #[arg(long, value_name = "SECONDS", hide = true)]
    graphs: Option<u32>,
}

pub(super) fn run(ui: &Ui, globals: &Globals, args: &ConsoleArgs) -> Result<Exit, Failure> {
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::Skip)?;
    if let Some(seconds) = args.graphs {
        let probe = Probe { program: "graphs", since: unix_now() - f64::from(seconds), instance: None };
        let (node, graphs) = block_on(probe.run_on_any(&workspace, "monitoring"))??;
        ui.json(&json!({ "type": "graphs", "node": node, "seconds": seconds, "data": graphs }))?;
        return Ok(Exit::Clean);
    }
    let token = HEXLOWER.encode(&rand::random::<[u8; 16]>());
    let server = Arc::new(Server { token, page: console_page(workspace.name())?, board: Board::default() });
    block_on(async {
        let port = args.port.unwrap_or_default();
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await.map_err(|error| {
            Failure::new(Reason::Usage, format!("cannot listen on port {port}: {error}"))
                .hint("omit --port to use a free port")
        })?;
        let (mut interrupt, mut terminate) =
            (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
        let url = format!("http://{}/?token={}", listener.local_addr()?, server.token);
        ui.json(&json!({ "type": "console", "url": url }))?;
        ui.print(&format!("{url}\n"))?;
        ui.note("Open this URL in a browser. Press Ctrl-C to stop.");
        // The first results are ready when the browser opens.
        server.board.read();
        tokio::select! {
            () = Arc::clone(&server).serve(listener) => {}
            () = sources::refresh_all(&workspace, globals, &server.board) => {}
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
        Ok(Exit::Clean)
    })?
}
