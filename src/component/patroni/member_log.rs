//! Reads the causes that only a member's log shows: a `pre_promote` hook that prevents failover, and the error that
//! keeps a replica from streaming.

use crate::base::printed_command::HACLUSTER;
use crate::facts::Needs;
use crate::inventory::Host;
use crate::report::section::StatusContext;

const PROGRAM: &str = include_str!("member_log.pl");

pub(crate) fn add_needs(host: &Host, needs: &mut Needs) {
    if host.has("patroni") {
        needs.add_perl_query(PROGRAM, &[]);
    }
}

/// Returns one message for each member whose hook is missing, or failed while there is no primary.
pub(super) fn hook_problems(cluster: &StatusContext<'_>) -> Vec<String> {
    let has_primary = cluster.view.services.patroni.leader().is_some();
    let problem = |host: &Host| {
        describe(&host.name, cluster.query_output(&host.name, PROGRAM)?.lines().next()?, has_primary)
    };
    cluster.hosts_with_role("patroni").filter_map(problem).collect()
}

/// Returns the cause and the next command for an unhealthy member, as the end of a sentence.
pub(super) fn explanation(cluster: &StatusContext<'_>, host: &str) -> String {
    let error = cluster.query_output(host, PROGRAM).map(|output| output.lines().nth(1).unwrap_or_default());
    error.map_or_default(|error| explain(host, error))
}

fn explain(host: &str, error: &str) -> String {
    let (logs, reinit) =
        (format!("see `{HACLUSTER} logs patroni --on {host}`"), format!("run `{HACLUSTER} reinit {host}`"));
    let mentions = |texts: &[&str]| texts.iter().any(|text| error.contains(text));
    if error.is_empty() {
        format!("; {logs}")
    } else if mentions(&["restored log file"]) {
        ": it is catching up from the WAL archive".to_owned()
    } else if mentions(&["has already been removed", "can no longer access replication slot"]) {
        format!(
            ": the primary has removed WAL that it needs; unless it catches up from the archive, {reinit}"
        )
    } else if mentions(&["Failed to rewind", "server's history", "checkpoint record", "system ID mismatch"]) {
        format!(": {error}; {reinit}")
    } else if mentions(&["authentication failed", "certificate", "permission denied", "not permitted"]) {
        format!(": {error}; run `{HACLUSTER} apply`")
    } else {
        format!(": {error}; {logs}")
    }
}

fn describe(host: &str, output: &str, has_primary: bool) -> Option<String> {
    let cause = match output.split_whitespace().collect::<Vec<_>>()[..] {
        ["missing", hook] => format!("{hook} is missing or not executable; run `{HACLUSTER} apply`"),
        // Once another member is the primary, an earlier failure of the hook no longer matters.
        ["failed", hook, status] if !has_primary => {
            format!("{hook} exited with status {status}; see `journalctl -u patroni` on {host}")
        }
        _ => return None,
    };
    Some(format!("{host} cannot be promoted: Patroni's pre_promote hook {cause}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_hook_is_always_reported_and_a_failed_one_only_without_a_primary() {
        insta::assert_snapshot!(describe("n1", "missing /etc/hook\n", true).unwrap(), @"n1 cannot be promoted: Patroni's pre_promote hook /etc/hook is missing or not executable; run `hacluster apply`");
        insta::assert_snapshot!(describe("n1", "failed /etc/hook 1\n", false).unwrap(), @"n1 cannot be promoted: Patroni's pre_promote hook /etc/hook exited with status 1; see `journalctl -u patroni` on n1");
        assert_eq!(describe("n1", "failed /etc/hook 1\n", true), None);
        assert_eq!(describe("n1", "", false), None);
    }

    /// Returns the error that the program finds in a journal with these fatal errors.
    fn reported_error(errors: &[&str]) -> String {
        let program = PROGRAM.replace("/etc/patroni/config.yml", "/dev/null").replace(
            "qw(journalctl -q -o cat -u patroni.service --since -5min -n 200)",
            r"'printf', 'FATAL:  %s\n', @ARGV",
        );
        let output = std::process::Command::new("perl").args(["-e", &program]).args(errors).output().unwrap();
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    #[test]
    fn a_slot_that_is_being_replaced_does_not_hide_the_removed_wal() {
        let removed = "requested WAL segment 00000007000000000000005A has already been removed";
        let missing = "replication slot \"n2\" does not exist";
        assert_eq!(reported_error(&[removed, missing, missing]), removed);
        assert_eq!(reported_error(&["could not connect", missing]), missing);
    }
}
