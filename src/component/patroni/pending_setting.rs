//! The settings for which a Patroni member has a pending restart.

use serde_json::Value;

use crate::component::postgres::restart_settings::standby_limit_default;
use crate::facts::services::patroni::PatroniView;

/// A changed setting that takes effect when the member restarts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingSetting {
    pub setting: String,
    pub from: String,
    pub to: String,
}

impl PendingSetting {
    /// Returns whether the change lowers a setting that may not be lower on a standby than on the
    /// primary. The primary must then restart first.
    pub(crate) fn lowers_standby_limit(&self) -> bool {
        let number = |text: &str| text.parse::<i64>().ok();
        let is_lower = || Some(number(&self.to)? < number(&self.from)?);
        standby_limit_default(&self.setting).and_then(|_| is_lower()) == Some(true)
    }

    /// Returns whether the leader must lower this setting first, given the leader's pending settings.
    pub(crate) fn depends_on_leader(&self, leader_pending: &[Self]) -> bool {
        let is_lowered = |other: &Self| other.setting == self.setting && other.lowers_standby_limit();
        self.lowers_standby_limit() && leader_pending.iter().any(is_lowered)
    }
}

/// Returns the settings for which the member on `host` has a pending restart. Patroni reports them
/// from version 3.3.
pub fn pending_settings(host: &str, patroni: &PatroniView) -> Vec<PendingSetting> {
    let reasons = patroni.statuses.get(host).and_then(|status| status["pending_restart_reason"].as_object());
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let to_pending = |(setting, values): (&String, &Value)| PendingSetting {
        setting: setting.clone(),
        from: text(&values["old_value"]),
        to: text(&values["new_value"]),
    };
    reasons.into_iter().flatten().map(to_pending).collect()
}
