//! The last days of security updates, from the schedules of PostgreSQL, Kubernetes, Debian LTS and Ubuntu.

use jiff::Timestamp;

use crate::report::time::unix_time;

const LAST_DAYS: [(&str, &str); 16] = [
    ("Debian 12", "2028-06-30"),
    ("Debian 13", "2030-06-30"),
    ("Ubuntu 24.04", "2029-05-31"),
    ("PostgreSQL 14", "2026-11-12"),
    ("PostgreSQL 15", "2027-11-11"),
    ("PostgreSQL 16", "2028-11-09"),
    ("PostgreSQL 17", "2029-11-08"),
    ("PostgreSQL 18", "2030-11-14"),
    ("K3s v1.30", "2025-07-15"),
    ("K3s v1.31", "2025-11-11"),
    ("K3s v1.32", "2026-02-28"),
    ("K3s v1.33", "2026-06-28"),
    ("K3s v1.34", "2026-10-27"),
    ("K3s v1.35", "2027-02-28"),
    ("K3s v1.36", "2027-06-28"),
    ("K3s v1.37", "2027-10-28"),
];

pub(super) fn end_of_support(release: &str) -> Option<f64> {
    let (_, day) = LAST_DAYS.iter().find(|(name, _)| *name == release)?;
    format!("{day}T12:00Z").parse::<Timestamp>().ok().map(unix_time)
}
