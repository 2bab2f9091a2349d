//! Identifies the PostgreSQL settings that require a restart, and those that may not be lower on a
//! standby than on its primary.

use crate::inventory::product::postgres_settings::rows;

/// The extension settings that take effect only at server start.
const EXTENSION_RESTART_SETTINGS: [&str; 4] = [
    "cron.database_name",
    "cron.use_background_workers",
    "pg_stat_statements.max",
    "timescaledb.max_background_workers",
];

/// The settings that stop WAL replay on a standby if they are lower than on the primary, each with
/// Patroni's default. See "Administrator's Overview" in the hot standby chapter of the PostgreSQL
/// manual.
const STANDBY_LIMITS: [(&str, &str); 5] = [
    ("max_connections", "100"),
    ("max_locks_per_transaction", "64"),
    ("max_prepared_transactions", "0"),
    ("max_wal_senders", "10"),
    ("max_worker_processes", "8"),
];

/// Returns whether the setting requires a restart in any PostgreSQL version, or `None` for an
/// unknown extension setting.
pub fn needs_restart(name: &str) -> Option<bool> {
    let is_listed = rows(name).any(|setting| setting.context == "postmaster")
        || EXTENSION_RESTART_SETTINGS.iter().any(|known| known.eq_ignore_ascii_case(name));
    (is_listed || !name.contains('.')).then_some(is_listed)
}

/// Returns the default of a setting that may not be lower on a standby than on the primary, or
/// `None` for any other setting. Such a setting is lowered on the primary first, and raised on the
/// standbys first.
pub fn standby_limit_default(name: &str) -> Option<&'static str> {
    let name = name.to_lowercase();
    STANDBY_LIMITS.iter().find(|(setting, _)| *setting == name).map(|(_, default)| *default)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_classified_by_whether_they_need_a_restart() {
        for name in ["max_connections", "shared_buffers", "wal_level", "Shared_Preload_Libraries"] {
            assert_eq!(needs_restart(name), Some(true), "{name}");
        }
        for name in ["work_mem", "ssl", "max_slot_wal_keep_size", "password_encryption", "wal_keep_size"] {
            assert_eq!(needs_restart(name), Some(false), "{name}");
        }
        assert_eq!(needs_restart("pg_stat_statements.max"), Some(true));
        assert_eq!(needs_restart("pg_stat_statements.track"), None);
        assert!(STANDBY_LIMITS.iter().all(|(name, _)| needs_restart(name) == Some(true)));
        assert_eq!(
            (standby_limit_default("MAX_WAL_SENDERS"), standby_limit_default("shared_buffers")),
            (Some("10"), None)
        );
    }
}
