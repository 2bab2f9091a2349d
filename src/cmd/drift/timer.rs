//! `drift-check timer`: schedules the check on the control machine.

use super::args::TimerArgs;
use super::metrics;
use crate::cmd::timer::{Timer, absolute, cron_interval};
use crate::project::options::Globals;
use crate::report::error::{Exit, Failure};
use crate::report::text::pluralize;
use crate::report::ui::Ui;

const TEST_MESSAGE: &str = "You will be notified here when the cluster drifts or becomes unhealthy, when the check\n\
    itself fails, and when a problem is resolved.";

pub(crate) fn install(ui: &Ui, globals: &Globals, args: &TimerArgs) -> Result<Exit, Failure> {
    args.metrics.as_deref().map_or(Ok(()), metrics::prepare)?;
    describe(args)?.install(ui, globals)
}

pub(in crate::cmd) fn describe(args: &TimerArgs) -> Result<Timer<'_>, Failure> {
    let mut arguments = vec!["drift-check".to_owned()];
    if let Some(path) = &args.metrics {
        arguments.extend(["--metrics".to_owned(), absolute(path)?]);
    }
    Ok(Timer {
        name: "drift",
        title: "drift check",
        arguments,
        action: ("check", format!("every {}", pluralize(args.every as usize, "minute"))),
        cron: cron_interval(args.every),
        trigger: format!("OnBootSec=5min\nOnUnitActiveSec={}min\n", args.every),
        service_settings: "TimeoutStartSec=10min\nEnvironment=XDG_STATE_HOME=/var/lib/hacluster-drift\nStateDirectory=hacluster-drift\n",
        // The interval counts from the last start of the service.
        starts_now: true,
        notify: args.notify.as_deref(),
        test_message: (!args.skip_test).then_some(TEST_MESSAGE),
    })
}
