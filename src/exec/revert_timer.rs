//! Owns the scripts by which a host takes a change back that nobody confirms.
//! Must not know what changes, nor who confirms it.

use super::batch::OPEN_STEP_LOCK;
use crate::resource::{PRELUDE, Script};
use crate::shell::quote;

/// A host waits this long for the confirmation (design §6.8).
pub(super) const SECONDS: u64 = if cfg!(test) { 2 } else { 30 };

/// `script`, and before it the timer that would take back what it does. `unit` is
/// what it makes read it.
pub(super) fn armed(id: &str, unit: Option<&str>, script: &Script) -> Script {
    let unit = unit.map(quote).unwrap_or_default();
    let (reverts, script) = (reverts(), script.expose());
    Script::new(format!(
        "hac_arm {id} {SECONDS} {unit} <<'HACLUSTER_REVERT_END'\n{reverts}HACLUSTER_REVERT_END\n{script}"
    ))
}

/// What the timer runs, with the change's id, and a host that starts, without.
pub(super) fn reverts() -> String {
    format!(
        "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin\nLC_ALL=C\nexport PATH LC_ALL\n\
         umask 022\nmkdir -p /run/hacluster\n{OPEN_STEP_LOCK}\nflock -w 10 9\n\
         {PRELUDE}\nhac_revert \"$@\"\n"
    )
}

/// Confirms, and says what became of it.
pub(super) fn confirms(id: &str) -> String {
    format!("{PRELUDE}\nhac_confirm {id}\n")
}
