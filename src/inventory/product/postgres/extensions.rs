//! The packages and preloaded libraries that well-known extensions need.

/// Extensions that are not part of the server's package, each with the suffixes of its packages'
/// names after `postgresql-VERSION-`. The playbooks install TimescaleDB in a step of its own.
const PACKAGES: [(&[&str], &[&str]); 6] = [
    (&["vector"], &["pgvector"]),
    (&["pg_cron"], &["cron"]),
    (&["pgaudit"], &["pgaudit"]),
    (&["pg_repack"], &["repack"]),
    (&["pg_partman"], &["partman"]),
    (
        &["postgis", "postgis_raster", "postgis_sfcgal", "postgis_tiger_geocoder", "postgis_topology"],
        &["postgis-3", "postgis-3-scripts"],
    ),
];

/// Extensions with the libraries that the server must load at start, in load order.
const LIBRARIES: [(&str, &str); 5] = [
    ("timescaledb", "timescaledb"),
    ("pg_stat_statements", "pg_stat_statements"),
    ("pgaudit", "pgaudit"),
    ("pg_cron", "pg_cron"),
    ("pg_partman", "pg_partman_bgw"),
];

/// Returns the Debian packages of a well-known extension.
pub(crate) fn packages(extension: &str, major: u32) -> Vec<String> {
    let rows = PACKAGES.iter().filter(|(names, _)| names.contains(&extension));
    rows.flat_map(|(_, suffixes)| *suffixes).map(|suffix| format!("postgresql-{major}-{suffix}")).collect()
}

/// Returns whether a value of `shared_preload_libraries` lists `library`, in any spelling.
pub(crate) fn lists_library(list: &str, library: &str) -> bool {
    let mut files = list.split(',').filter_map(|entry| entry.trim().trim_matches('"').rsplit('/').next());
    files.any(|file| file.trim_end_matches(".so") == library)
}

/// Appends the libraries of the extensions in use to the user's list.
///
/// The user's text is kept as it is, because any change of it restarts the server, and because some
/// libraries must be loaded first.
pub(crate) fn merge_libraries(own: &str, is_used: impl Fn(&str) -> bool) -> String {
    let missing =
        LIBRARIES.iter().filter(|(extension, library)| is_used(extension) && !lists_library(own, library));
    let own = Some(own).filter(|own| !own.trim().is_empty());
    own.into_iter().chain(missing.map(|(_, library)| *library)).collect::<Vec<_>>().join(",")
}
