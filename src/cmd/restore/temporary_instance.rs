//! `restore TARGET --clone`: starts a temporary PostgreSQL instance with the data as it was at the target.

use serde_json::json;

use super::replace::Recovered;
use crate::base::printed_command::HACLUSTER;
use crate::cmd::restore::args::RestoreArgs;
use crate::component::pgbackrest::operations::placement::for_side_restore;
use crate::component::pgbackrest::operations::resolve::Request;
use crate::component::pgbackrest::operations::session::Session;
use crate::report::error::{Exit, Failure};

pub(super) async fn restore(
    session: &mut Session<'_>,
    request: &Request<'_>,
    args: &RestoreArgs,
) -> Result<Exit, Failure> {
    let resolved = request.resolve(session).await?;
    let (plan, target) = (&resolved.plan, &resolved.description);
    let member = for_side_restore(&session.members.states, args.on.as_deref(), plan.backup.size)?;
    let (host, port) =
        (session.members.states[member].host.clone(), args.port.unwrap_or(session.instance.port + 10));
    session
        .ui
        .note(&format!("restoring {target} on timeline {} from {}", plan.target_timeline, plan.backup.label));
    resolved.warnings.iter().for_each(|warning| session.ui.note(&format!("warning: {warning}")));

    let mut stops = session.begin(&format!("{} --clone", resolved.argument)).await?;
    let mut fields = plan.request();
    fields["mode"] = "beside".into();
    let unchanged = |failure: Failure| failure.hint("nothing was changed");
    let recovered = session
        .run_interruptible::<Recovered>(&mut stops, member, "recover", fields)
        .await
        .map_err(unchanged)?;
    let Some(recovered) = recovered else { return Ok(Exit::Interrupted) };
    session.ui.note(&recovered.describe(&request.zone));
    let fields = json!({ "port": port, "script": super::DUMP_SCRIPT });
    let served = session.run_interruptible::<String>(&mut stops, member, "serve_beside", fields).await;
    let Some(script) = served.map_err(unchanged)? else { return Ok(Exit::Interrupted) };
    session.ui.json(
        &json!({ "type": "restored_beside", "host": host, "port": port, "target": resolved.argument }),
    )?;
    session.ui.print_success(&format!(
        "{host} runs a copy of the data at {target}.\n{}\
         To remove the copy:\n  {HACLUSTER} exec --on {host} -- systemctl stop postgres-beside\n",
        super::copy_table_command(&host, &script, &session.instance.flag()),
    ))?;
    Ok(Exit::Clean)
}
