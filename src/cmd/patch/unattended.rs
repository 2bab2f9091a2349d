//! `patch timer`, and the conditions and notifications of a run that nobody watches.

use super::args::PatchTimerArgs;
use super::node_plan::NodePlan;
use super::window::Window;
use crate::base::printed_command::HACLUSTER;
use crate::cmd::drift::notify;
use crate::cmd::timer::Timer;
use crate::exec::now;
use crate::inventory::Inventory;
use crate::project::options::Globals;
use crate::project::user_files;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::status::ClusterStatus;
use crate::report::ui::{OutputStyle, Ui};

const RESTORE_TEST_DAYS: u64 = 14;
const TEST_MESSAGE: &str = "You will be notified here when a scheduled patch is refused or fails.";

pub(super) fn install_timer(ui: &Ui, globals: &Globals, args: &PatchTimerArgs) -> Result<Exit, Failure> {
    check_inventory(&user_files::inventory(globals)?)?;
    let window = args.window.to_string();
    let timer = Timer {
        name: "patch",
        title: "patch",
        arguments: ["patch", "--auto-approve", "--window", &window].map(str::to_owned).into(),
        action: ("install", format!("updates every {window}")),
        cron: (args.window.cron_fields(), String::new()),
        trigger: format!("OnCalendar={}\n", args.window.calendar_event()),
        service_settings: "",
        starts_now: false,
        notify: Some(&args.notify),
        test_message: (!args.skip_test).then_some(TEST_MESSAGE),
    };
    timer.install(ui, globals)
}

fn refusal(why: &str) -> Failure {
    Failure::new(Reason::Unsafe, format!("cannot patch unattended: {why}"))
}

fn check_inventory(inventory: &Inventory) -> Result<(), Failure> {
    let has_tests =
        inventory.has_built_in("backup") && inventory.setting("backup.restore_tests") == Some(&true.into());
    if inventory.postgres.enabled.on() && !has_tests {
        return Err(
            refusal("the database has no restore tests").hint("add [backup], without restore_tests = false")
        );
    }
    Ok(())
}

pub(super) fn check_window(window: Option<Window>) -> Result<(), Failure> {
    window.filter(|window| !window.is_open()).map_or(Ok(()), |window| {
        Err(refusal(&format!("the window {window} is closed"))
            .hint("the next window patches the remaining nodes"))
    })
}

/// Fails unless the cluster has no known problem, its backup has been restored recently, and no earlier run failed.
pub(super) fn check_cluster(
    inventory: &Inventory,
    status: &ClusterStatus,
    plans: &[NodePlan<'_>],
) -> Result<(), Failure> {
    check_inventory(inventory)?;
    if let Some(plan) = plans.iter().find(|plan| plan.state.is_interrupted()) {
        return Err(refusal(&format!("an earlier run stopped at {}", plan.host.name))
            .hint(format!("finish it with `{HACLUSTER} patch`")));
    }
    if let Some(problem) = status.problems.iter().chain(&status.unknown).next() {
        return Err(refusal(problem).hint(format!("repair the cluster first; see `{HACLUSTER} status`")));
    }
    let tests = status.values.get("restore_tests").and_then(|tests| tests.as_array());
    let oldest = tests.into_iter().flatten().filter_map(|test| test["time"].as_u64()).min();
    if inventory.postgres.enabled.on() && oldest.is_none_or(|time| time + RESTORE_TEST_DAYS * 86_400 < now())
    {
        return Err(refusal(&format!("no restore test has passed in the last {RESTORE_TEST_DAYS} days"))
            .hint("choose a weekly `test` in [backup], or run `/etc/pgbackrest/test cluster` as root on the member that tests"));
    }
    Ok(())
}

/// Sends a failed result to `command`, and returns the result.
pub(super) fn notify(
    globals: &Globals,
    command: &str,
    result: Result<Exit, Failure>,
) -> Result<Exit, Failure> {
    let cause = match &result {
        Ok(Exit::Clean | Exit::Differs) => return result,
        Ok(_) => format!("The run was interrupted or incomplete. Run `{HACLUSTER} patch` to resume.\n"),
        Err(failure) => failure.text(OutputStyle::default()),
    };
    let text = format!("hacluster patch failed for {}\n\n{cause}", globals.file.display());
    let Err(why) = notify::run(notify::shell(command), &text) else { return result };
    let failure = result.err().unwrap_or_else(|| Failure::new(Reason::Usage, cause.trim_end()));
    Err(failure.hint(format!("cannot send the notification: `{command}` {why}")))
}
