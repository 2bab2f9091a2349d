//! The arguments and help text of `logs`.

use std::io::{IsTerminal as _, stdout};

use clap::Args;

use super::condenser::Rules;
use super::priority::Priority;
use crate::base::duration;
use crate::component::pgbackrest::TargetTime;

/// Show the service logs of all nodes, merged by time.
///
/// Reads the systemd journal of each node. Times are in the cluster's time zone. Exits with 4 if a node's
/// journal cannot be read, after showing the others.
#[derive(Debug, Args)]
pub(crate) struct LogsArgs {
    /// Show only these components, such as postgres, etcd or redis.
    ///
    /// `system` selects the whole journal, including the kernel [default: all components except sshd].
    #[arg(value_name = "COMPONENT")]
    pub(crate) components: Vec<String>,
    #[command(flatten)]
    pub(crate) options: LogOptions,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct LogOptions {
    /// Show only these nodes: a name, a pattern, or @ROLE.
    #[arg(long, value_name = "NODE", value_delimiter = ',')]
    pub(crate) on: Vec<String>,
    /// Start at this time, such as 10m, "today 09:00" or "2026-12-20 09:08".
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub(crate) since: Option<TargetTime>,
    /// End at this time.
    #[arg(long, value_name = "TIME", value_parser = parse_time, conflicts_with = "follow")]
    pub(crate) until: Option<TargetTime>,
    /// Show only the last N entries [default: 100, or all with --since].
    #[arg(short = 'n', long, value_name = "N")]
    pub(crate) lines: Option<usize>,
    /// Keep printing new entries until interrupted, also across reboots. The short form is -f.
    #[arg(long)]
    pub(crate) follow: bool,
    /// Show only entries of this priority or a higher one; searches the last hour without --since.
    #[arg(long, value_name = "LEVEL")]
    pub(crate) priority: Option<Priority>,
    /// Show only entries that contain one of these texts, in any case; searches the last hour without --since.
    #[arg(long, value_name = "TEXT")]
    pub(crate) grep: Vec<String>,
    /// Shorten tracebacks and repeated messages [default: on a terminal, without --json].
    #[arg(long, conflicts_with = "no_fold")]
    pub(crate) fold: bool,
    /// Show tracebacks and repeated messages in full.
    #[arg(long)]
    pub(crate) no_fold: bool,
    /// Texts of which an entry must contain one, besides those of `grep`.
    #[arg(skip)]
    pub(crate) markers: Vec<String>,
}

impl LogOptions {
    pub(super) fn rules(&self, is_json: bool) -> Rules {
        let should_fold = self.fold || (!self.no_fold && !is_json && stdout().is_terminal());
        Rules {
            priority: self.priority,
            texts: self.grep.iter().map(|text| text.to_lowercase()).collect(),
            markers: self.markers.clone(),
            folds_tracebacks: should_fold,
            // A live log would seem to have stopped while a message repeats.
            folds_repeats: should_fold && !self.follow,
        }
    }
}

/// Parses a time. A duration counts back from now, a date means midnight, and a time of day means today.
pub(crate) fn parse_time(text: &str) -> Result<TargetTime, String> {
    let relative = duration::simplify(text).map(|length| format!("{length} ago"));
    let mut forms =
        relative.into_iter().chain([text.to_owned(), format!("{text} 00:00"), format!("today {text}")]);
    // A bare number would be read as an hour, but other flags count it in seconds.
    let time = forms.find_map(|form| form.parse().ok()).filter(|_| text.parse::<u64>().is_err());
    time.ok_or_else(|| "expected a time such as 10m, \"today 09:00\" or \"2026-12-20 09:08:43\"".to_owned())
}

#[cfg(test)]
mod tests {
    use jiff::tz::{TimeZone, offset};

    use super::*;

    #[test]
    fn times_are_relative_to_now_or_in_the_zone_of_the_cluster() {
        let (zone, now) = (TimeZone::fixed(offset(1)), "2026-12-20T12:00:00Z".parse().unwrap());
        for (text, expected) in [
            ("10m", "2026-12-20T11:50:00Z"),
            ("2 days ago", "2026-12-18T12:00:00Z"),
            ("09:08", "2026-12-20T08:08:00Z"),
            ("yesterday", "2026-12-18T23:00:00Z"),
            ("2026-12-02", "2026-12-01T23:00:00Z"),
            ("2026-12-02 09:08:43 UTC", "2026-12-02T09:08:43Z"),
        ] {
            assert_eq!(parse_time(text).unwrap().resolve(&zone, now).unwrap().to_string(), expected);
        }
        for text in ["", "10", "soon", "2026-13-01"] {
            assert!(parse_time(text).is_err(), "{text}");
        }
    }
}
