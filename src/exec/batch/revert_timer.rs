//! The scripts with which a host reverts a change that is not confirmed in time.

use super::OPEN_STEP_LOCK;
use crate::base::shell::quote;
use crate::playbook::resource::{PRELUDE, Script};

/// The number of seconds that a host waits for the confirmation.
pub(crate) const REVERT_SECONDS: u64 = if cfg!(test) { 2 } else { 30 };

/// Returns `script` preceded by a command that starts the timer which reverts the change unless it is
/// confirmed. `unit` is the unit that the script restarts or reloads, if any.
pub(crate) fn with_revert_timer(id: &str, unit: Option<&str>, script: &Script) -> Script {
    let unit = unit.map_or_default(quote);
    let (revert, script) = (revert_script(), script.expose());
    Script::new(format!(
        "hac_arm {id} {REVERT_SECONDS} {unit} <<'HACLUSTER_REVERT_END'\n{revert}HACLUSTER_REVERT_END\n{script}"
    ))
}

/// Returns the script that reverts an unconfirmed change. The timer runs it with the change's id,
/// and a booting host runs it without arguments.
pub(crate) fn revert_script() -> String {
    format!(
        "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin\nLC_ALL=C\nexport PATH LC_ALL\n\
         umask 022\nmkdir -p /run/hacluster\n{OPEN_STEP_LOCK}\nflock -w 10 9\n\
         {PRELUDE}\nhac_revert \"$@\"\n"
    )
}

/// Returns the script that confirms the change `id` and prints `confirmed`, `reverted` or
/// `nothing`.
pub(crate) fn confirm_script(id: &str) -> String {
    format!("{PRELUDE}\nhac_confirm {id}\n")
}
