//! The synchronous replication settings that are in effect in the running cluster.

use serde_json::Value;

use crate::facts::Health;
use crate::facts::services::patroni::{PatroniRow, PatroniView};

/// A script that fails unless the other voters receive, within 30 s, every commit that this standby has confirmed.
/// It runs before a planned stop. Only status 3 is a refusal.
pub(crate) const AWAIT_COPIES: &str = "(cd / && runuser -u postgres -- /usr/local/sbin/patroni-promotion await-copies 30 >&2) \
    || [ $? != 3 ] || exit 1";

/// The synchronous replication settings in Patroni's dynamic configuration.
#[derive(Debug, Clone, Copy)]
pub(super) struct SynchronousSettings {
    pub(super) is_quorum: bool,
    pub(super) is_strict: bool,
    node_count: u64,
}

impl SynchronousSettings {
    /// Reads the synchronous replication settings from Patroni's configuration. Returns `None` if
    /// replication is asynchronous or the configuration is unknown.
    pub(super) fn from_view(patroni: &PatroniView) -> Option<Self> {
        // Patroni ignores these settings in a standby cluster.
        let config = patroni.config.as_ref().filter(|config| !config["standby_cluster"].is_object())?;
        let mode = &config["synchronous_mode"];
        let is_quorum = mode.as_str().is_some_and(|mode| mode.eq_ignore_ascii_case("quorum"));
        (is_quorum || is_true(mode)).then(|| Self {
            is_quorum,
            is_strict: is_true(&config["synchronous_mode_strict"]),
            node_count: config["synchronous_node_count"].as_u64().unwrap_or(1).max(1),
        })
    }

    /// Describes the synchronous mode for `status`, such as `quorum, strict, 1 standby required`.
    pub(super) fn summary(self) -> String {
        let mode = if self.is_quorum { "quorum" } else { "priority" };
        let strict = if self.is_strict { "strict" } else { "not strict" };
        let standbys = if self.node_count == 1 { "standby" } else { "standbys" };
        format!("{mode}, {strict}, {} {standbys} per commit", self.node_count)
    }

    /// Returns whether commits wait because strict mode has no standby.
    pub(super) fn blocks_commits(self, patroni: &PatroniView) -> bool {
        self.is_strict && patroni.lock_holder().is_some() && usable_standbys(patroni) == 0
    }

    /// Describes the consequence of having too few synchronous standbys, if that is the case.
    pub(super) fn shortage(self, patroni: &PatroniView) -> Option<String> {
        let standbys = || patroni.members.iter().filter(|row| is_synchronous_standby(row));
        if patroni.lock_holder().is_none() {
            // Without a primary no standby streams, so only the roles that Patroni lists are
            // checked.
            let text = "no standby is synchronous, so only the last primary is known to have all commits: bring that node back online";
            return (!patroni.members.is_empty() && standbys().next().is_none()).then(|| text.to_owned());
        }
        let available = usable_standbys(patroni) as u64;
        Some(match available {
            0 if self.is_strict => "no standby is synchronous: strict mode blocks commits until a standby streams, and automatic failover is not possible".to_owned(),
            0 => "no standby is synchronous: commits exist only on the primary, and automatic failover is not possible".to_owned(),
            _ if available < self.node_count => format!(
                "too few standbys are synchronous: commits wait for {available} instead of {}",
                self.node_count
            ),
            _ => return None,
        })
    }
}

/// Returns whether there are too few synchronous standbys, although Patroni could select a replica that streams.
pub(crate) fn is_selection_pending(patroni: &PatroniView) -> bool {
    let (Some(settings), Some(leader)) = (SynchronousSettings::from_view(patroni), patroni.leader_host())
    else {
        return false;
    };
    let candidates = patroni.statuses.iter().filter(|(host, status)| {
        *host != leader && patroni.is_healthy(host) && status["tags"]["nosync"] != true
    });
    (usable_standbys(patroni) as u64) < settings.node_count.min(candidates.count() as u64)
}

/// Returns the number of synchronous standbys that are not known to be unhealthy.
fn usable_standbys(patroni: &PatroniView) -> usize {
    let is_usable =
        |row: &&PatroniRow| patroni.member_health(patroni.host_of(&row.name)).health != Health::Unhealthy;
    patroni.members.iter().filter(|row| is_synchronous_standby(row)).filter(is_usable).count()
}

/// Returns whether Patroni lists the member as a synchronous standby, in priority or quorum mode.
pub(super) fn is_synchronous_standby(row: &PatroniRow) -> bool {
    matches!(row.role.as_str(), "sync_standby" | "quorum_standby")
}

/// Returns whether Patroni treats `value` as true. Besides the JSON boolean, Patroni accepts
/// strings that `patronictl edit-config` can store.
fn is_true(value: &Value) -> bool {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_lowercase);
    ["true", "on", "yes", "1"].contains(&text.as_str())
}
