//! `forecast`: the failures that will happen unless the operator acts.

use clap::Args;
use serde_json::Value;

use super::session::{InspectionSession, detail};
use crate::base::duration;
use crate::base::printed_command::{HACLUSTER, static_message};
use crate::cmd::runtime::block_on;
use crate::component::inspection::forecast::{Forecast, HISTORY_SECONDS, Prediction};
use crate::component::inspection::probe::Probe;
use crate::component::pgbackrest::Instance;
use crate::project::cluster::Cluster;
use crate::project::options::Globals;
use crate::report::error::{Exit, Failure};
use crate::report::plan::tagged_json;
use crate::report::sanitize::sanitize_line;
use crate::report::time::{DAY, format_span, format_unix_time, unix_now};
use crate::report::ui::Ui;

/// List what will fill up, overflow or expire, soonest first.
///
/// Exits with 2 if something is due, and with 4 if a node cannot be read. With --quiet, prints only what is due.
#[derive(Debug, Args)]
pub(crate) struct ForecastArgs {
    /// Count a failure as due if it happens within this many days.
    #[arg(long, value_name = "DURATION", default_value = "30d")]
    #[arg(value_parser = |text: &str| duration::DAYS.parse_flag(text, 1..=36500))]
    within: u32,
}

pub(crate) fn run(ui: &Ui, globals: &Globals, args: &ForecastArgs) -> Result<Exit, Failure> {
    let (session, now) = (InspectionSession::load(ui, globals)?, unix_now());
    let probe = Probe { program: "limits", since: now - HISTORY_SECONDS, instance: None };
    let responses = block_on(probe.run(&session.workspace))??;
    let forecast = Forecast::new(&responses.by_node, &releases(&session.workspace), now);
    let (mut records, mut text, mut due) =
        (session.caveats(&responses.gaps, forecast.unknown), String::new(), 0);
    for prediction in &forecast.predictions {
        let is_due = prediction.time.is_none_or(|time| time <= now + f64::from(args.within) * DAY);
        due += usize::from(is_due);
        let mut record = tagged_json("prediction", prediction);
        record["is_due"] = is_due.into();
        records.push(record);
        if is_due || !ui.is_quiet() {
            let heading = heading(&session, prediction, now);
            let heading = if is_due { ui.paint().red(&heading) } else { ui.paint().bold(&heading) };
            text += &format!(
                "{heading}\n{}{}\n",
                detail("evidence", &prediction.evidence),
                detail("prevention", &prediction.remedy)
            );
        }
    }
    text += &format!("{due} of {} due within {}d.\n", forecast.predictions.len(), args.within);
    session.print(&records, &text, due > 0)
}

fn heading(session: &InspectionSession<'_>, prediction: &Prediction, now: f64) -> String {
    let date = prediction.time.map_or_else(
        || "At any time".to_owned(),
        |time| {
            let distance =
                if time < now { "overdue".to_owned() } else { format!("in {}", format_span(time - now)) };
            format!("{} ({distance})", format_unix_time(time, &session.zone, "%F"))
        },
    );
    sanitize_line(&format!("{date}  {}", prediction.summary))
}

/// Returns the inventory's releases of PostgreSQL and K3s, each with the way to upgrade it.
fn releases(cluster: &Cluster) -> Vec<(String, &'static str)> {
    let is_used = |role: &str| !cluster.names_with_role(role).is_empty();
    let instances = Instance::all(&cluster.inventory).into_iter().filter(|instance| is_used(instance.unit));
    let postgres = instances.map(|instance| {
        let remedy = match instance.component() {
            None => static_message!("raise postgres.version, and run `{HACLUSTER} upgrade`"),
            Some(_) => "move the data of TimescaleDB to a newer version",
        };
        (format!("PostgreSQL {}", instance.version), remedy)
    });
    let k3s = cluster.inventory.setting("k3s.version").and_then(Value::as_str).filter(|_| is_used("k3s"));
    let k3s = k3s.and_then(|version| version.rsplit_once('.')).map(|(minor, _)| {
        (
            format!("K3s {minor}"),
            static_message!("raise k3s.version by one minor release, and run `{HACLUSTER} apply`"),
        )
    });
    postgres.chain(k3s).collect()
}
