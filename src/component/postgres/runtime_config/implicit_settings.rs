//! The settings that Patroni and `initdb` write without being declared.

/// The defaults that Patroni sets unless they are overridden (its `CMDLINE_OPTIONS`).
pub(super) const PATRONI_DEFAULTS: [(&str, &str); 5] = [
    ("hot_standby", "on"),
    ("max_locks_per_transaction", "64"),
    ("max_prepared_transactions", "0"),
    ("max_worker_processes", "8"),
    ("track_commit_timestamp", "off"),
];
/// The settings whose values Patroni computes, and which vary by member and over time.
pub(super) const PATRONI_MANAGED: [&str; 13] = [
    "hot_standby_feedback",
    "primary_conninfo",
    "primary_slot_name",
    "recovery_min_apply_delay",
    "recovery_target",
    "recovery_target_action",
    "recovery_target_lsn",
    "recovery_target_name",
    "recovery_target_time",
    "recovery_target_timeline",
    "recovery_target_xid",
    "restore_command",
    "synchronous_standby_names",
];
/// The settings that `initdb` writes to the file that becomes `postgresql.base.conf`. The flag is
/// true if `initdb` takes the value from its environment.
pub(super) const INITDB_SETTINGS: [(&str, bool); 14] = [
    ("autovacuum_worker_slots", false),
    ("datestyle", true),
    ("default_text_search_config", true),
    ("dynamic_shared_memory_type", false),
    ("lc_messages", true),
    ("lc_monetary", true),
    ("lc_numeric", true),
    ("lc_time", true),
    ("log_timezone", true),
    ("max_connections", false),
    ("max_wal_size", false),
    ("min_wal_size", false),
    ("shared_buffers", false),
    ("timezone", true),
];
