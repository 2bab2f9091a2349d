//! Finds the error that stopped a subscription. PostgreSQL reports that error only in its log.

/// Prints the end of PostgreSQL's log. A subscription that fails is restarted every five seconds.
pub(super) const LOG_COMMAND: &str = "journalctl -q --no-pager -o cat -u patroni --since=-2min -n 5000";

/// Returns the last error of a worker of `subscription`, without the details, which can contain rows.
pub(super) fn last_worker_error<'a>(log: &'a str, subscription: &str) -> Option<&'a str> {
    let started = format!("for subscription \"{subscription}\" has started");
    let (mut worker, mut error) = (None, None);
    for line in log.lines() {
        let process = line.split_once('[').and_then(|(_, rest)| Some(rest.split_once(']')?.0));
        if line.ends_with(&started) {
            worker = process;
        } else if worker.is_some() && process == worker {
            error = line.split_once("ERROR:  ").map(|(_, message)| message).or(error);
        }
    }
    error
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_error_of_the_subscriptions_worker_is_returned() {
        let log = "\
10:00:00 UTC [7] LOG:  logical replication apply worker for subscription \"ours\" has started
10:00:00 UTC [8] LOG:  logical replication apply worker for subscription \"other\" has started
10:00:00 UTC [7] ERROR:  could not identify an equality operator for type json
10:00:00 UTC [7] DETAIL:  Failing row contains (1).
10:00:01 UTC [9] app@shop ERROR:  division by zero
10:00:05 UTC [10] LOG:  logical replication apply worker for subscription \"ours\" has started";
        let expected = "could not identify an equality operator for type json";
        assert_eq!(last_worker_error(log, "ours"), Some(expected));
        assert_eq!(last_worker_error(log, "other"), None);
    }
}
