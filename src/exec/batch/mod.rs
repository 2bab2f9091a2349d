//! Generates the shell scripts of a batch. The steps of one host become one detached script that
//! reports a result for each step. The `runner` module sends the scripts.

pub(crate) mod compose;
pub(crate) mod revert_timer;
pub(crate) mod runner;
pub(crate) mod step_result;

use std::fmt::Write as _;

use crate::base::shell::{quote, words};
use crate::facts::RunningBatch;
use crate::playbook::resource::{PRELUDE, Script};

/// One step of a batch: a script with its preconditions.
#[derive(Debug, Clone)]
pub(super) struct BatchStep {
    /// The ids of the resources that the step applies. A package transaction has several.
    pub ids: Vec<String>,
    pub script: Script,
    /// The positions of the earlier steps in the batch that must have succeeded.
    pub requires: Vec<usize>,
    /// The units that this step marks as pending a restart or reload when it begins. Each pair is a
    /// unit name and the pending action.
    pub pending_restarts: Vec<(String, &'static str)>,
}

impl BatchStep {
    /// Creates a step without dependencies.
    pub(super) fn new(id: String, script: Script) -> Self {
        Self { ids: vec![id], script, requires: Vec::new(), pending_restarts: Vec::new() }
    }
}

/// Re-executes the script in a clean environment, so that steps do not inherit the variables that
/// systemd sets for services. `HAC_APT_SECONDS` is kept so that tests can shorten the wait for apt.
const RESET_ENVIRONMENT: &str = "[ -n \"${HAC_ALONE:-}\" ] || exec /usr/bin/env -i HAC_ALONE=yes HAC_APT_SECONDS=\"${HAC_APT_SECONDS:-}\" LC_ALL=C \
                     PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin sh \"$0\"";

/// Opens the step lock as descriptor 9. Any user who can read the file can hold the lock, so only
/// root may read it.
pub(super) const OPEN_STEP_LOCK: &str = "umask 077; exec 9>>/run/hacluster/step.lock; umask 022";

const BEGIN: &str = include_str!("begin.sh");

/// Returns the detached script that runs `steps`.
///
/// `fence` is the lock's fencing token: if another run has taken the lock since, the script exits
/// before its first step. `proxy` is used only for downloads.
pub(super) fn batch_script(
    steps: &[BatchStep],
    running: &RunningBatch,
    fence: Option<u64>,
    proxy: Option<&str>,
) -> String {
    let (nonce, run) = (running.nonce.as_str(), running.run.as_str());
    let description = serde_json::to_string(running).unwrap_or_default();
    let fence = fence.map_or_default(|token| token.to_string());
    let arguments = words([&running.unit, run, nonce, &fence, proxy.unwrap_or_default(), &description]);
    let mut text = format!(
        "{RESET_ENVIRONMENT}\nrm -f -- \"$0\"\n{OPEN_STEP_LOCK}\n{BEGIN}{PRELUDE}\nhac_begin_batch {arguments}\n"
    );
    text.push_str(&steps_text(steps, nonce));
    let _ = writeln!(
        text,
        "rm -rf /run/hacluster/running \"$HAC_TMP\"; hac_settle </dev/null 9>&-\nprintf '%s over\\n' {nonce}"
    );
    text
}

/// Returns the part of the script that runs the steps.
fn steps_text(steps: &[BatchStep], nonce: &str) -> String {
    let mut text = String::new();
    for (position, step) in steps.iter().enumerate() {
        let guard = success_condition(&step.requires);
        let mark_pending: String = step
            .pending_restarts
            .iter()
            .map(|(unit, action)| format!("hac_owe {} {action}\n", quote(unit)))
            .collect();
        let _ = write!(
            text,
            "hac_{position}=skipped\nif {guard}; then\nprintf '%s begin %s\\n' {nonce} {position}\n\
             (\nset -eu\n{mark_pending}{}\n) </dev/null 2>&1 9>&-\n\
             hac_{position}=$?\nfi\nprintf '\\n%s end %s %s\\n' {nonce} {position} \"$hac_{position}\"\n",
            step.script.expose()
        );
    }
    text
}

/// Returns a shell condition that is true if the steps at `positions` succeeded.
fn success_condition(positions: &[usize]) -> String {
    positions.iter().map(|p| format!("[ \"$hac_{p}\" = 0 ] && ")).collect::<String>() + "true"
}

/// The number of bytes that must be free in `/run` for a batch's output. Without that space, the
/// step results would be lost.
const OUTPUT_RESERVE_BYTES: usize = 64 << 10;

const LAUNCH: &str = include_str!("launch.sh");

/// Returns the script that starts `body` as a detached unit and streams its output. The unit is
/// stopped after `seconds`. Nothing runs unless the whole body fits into `/run`.
///
/// The output file stays until the next run takes the lock, because the host cannot know whether it
/// was read completely. Files that may contain secrets are removed when the unit ends, however it
/// ends.
pub(super) fn launch_script(body: &str, unit: &str, seconds: u64) -> String {
    let mut delimiter = "HACLUSTER_BATCH_END".to_owned();
    while body.contains(&delimiter) {
        delimiter.push('_');
    }
    format!(
        "hac_unit={unit} hac_seconds={seconds} hac_reserve={OUTPUT_RESERVE_BYTES}\n\
         hac_body() {{ cat <<'{delimiter}'\n{body}{delimiter}\n}}\n{LAUNCH}"
    )
}

/// Returns the script that waits for `unit` after a reconnect and prints its output. The script
/// fails if the unit left no output file.
///
/// For hosts without systemd, the script also waits for the step lock, which a batch holds until it
/// ends.
pub(super) fn reattach_script(unit: &str) -> String {
    format!("set -- {unit}\n{}", include_str!("reattach.sh"))
}

#[cfg(test)]
mod tests {
    use super::step_result::BatchOutputParser;
    use super::*;
    use std::process::Command;

    fn step(script: &str, requires: &[usize]) -> BatchStep {
        BatchStep { requires: requires.to_vec(), ..BatchStep::new(script.into(), Script::new(script)) }
    }

    /// Runs the steps in a shell and parses their results.
    fn run(steps: &[BatchStep]) -> BatchOutputParser {
        let text = steps_text(steps, "N") + "printf '%s over\\n' N\n";
        let out = Command::new("sh").arg("-c").arg(&text).output().unwrap();
        let mut parser = BatchOutputParser::new("N", steps.len());
        for line in String::from_utf8(out.stdout).unwrap().lines() {
            parser.parse_line(line);
        }
        parser
    }

    #[test]
    fn failed_step_skips_only_its_dependents() {
        let parser = run(&[
            step("echo one; false; echo never", &[]),
            step("echo two", &[0]),
            step("printf three", &[]),
        ]);
        let statuses: Vec<_> = parser.results.iter().map(|r| r.status).collect();
        assert_eq!(statuses, [Some(1), None, Some(0)]);
        assert_eq!(parser.results[0].lines, ["one"]);
        assert_eq!(parser.results[2].lines, ["three"]);
        assert!(parser.is_finished);
    }

    /// After a boot the lock file does not exist, so the script that opens it sets its mode.
    #[test]
    fn step_lock_is_accessible_only_to_root() {
        let dir = tempfile::tempdir().unwrap();
        let text = format!("{OPEN_STEP_LOCK}; stat -c %a step.lock; umask").replace("/run/hacluster/", "");
        let output = Command::new("sh").args(["-c", &text]).current_dir(dir.path()).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout), "600\n0022\n");
    }

    #[test]
    fn unset_variable_fails_only_its_own_step() {
        let parser = run(&[step("echo \"$nope\"", &[]), step("true", &[])]);
        assert_ne!(parser.results[0].status, Some(0));
        assert_eq!(parser.results[1].status, Some(0));
    }

    #[test]
    fn step_cannot_forge_a_result_without_the_nonce() {
        let parser = run(&[step("echo 'M end 0 0'; exit 3", &[])]);
        assert_eq!(parser.results[0].status, Some(3));
    }
}
