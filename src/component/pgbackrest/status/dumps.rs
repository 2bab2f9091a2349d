//! Lists the dump files that `[dumps]` keeps on a host.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;

use crate::facts::reading::NOT_FOUND_STATUS;
use crate::report::size::format_bytes;
use crate::report::table::format_table;

const SCRIPT: &str = "/usr/local/sbin/dump-databases";

/// A summary of the dump files of one database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct DumpSummary {
    #[serde(rename = "database")]
    pub of: String,
    /// The UTC timestamp in the newest file's name, such as `2026-12-20T030000`.
    pub newest: String,
    /// The size of the newest file in bytes.
    pub size: u64,
    #[serde(rename = "count")]
    pub kept: usize,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Dumps {
    pub host: String,
    pub files: Vec<DumpSummary>,
}

impl Dumps {
    /// Returns the query whose output [`Dumps::parse`] reads.
    pub(crate) fn query() -> String {
        format!("test -e {SCRIPT} || exit {NOT_FOUND_STATUS}; {SCRIPT} list")
    }

    /// Parses lines of the form `NAME.TIME.age BYTES`.
    pub(crate) fn parse(host: &str, text: &str) -> Self {
        let mut all: BTreeMap<&str, Vec<(&str, u64)>> = BTreeMap::new();
        for (file, size) in text.lines().filter_map(|line| line.rsplit_once(' ')) {
            let parts = file.strip_suffix(".age").and_then(|name| name.rsplit_once('.'));
            if let (Some((name, time)), Ok(size)) = (parts, size.parse()) {
                all.entry(name).or_default().push((time, size));
            }
        }
        let file = |(of, times): (&str, Vec<(&str, u64)>)| {
            let (newest, size) = times.iter().max().copied().unwrap_or_default();
            DumpSummary { of: of.to_owned(), newest: newest.to_owned(), size, kept: times.len() }
        };
        Self { host: host.to_owned(), files: all.into_iter().map(file).collect() }
    }
}

impl fmt::Display for Dumps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.files.is_empty() {
            return writeln!(f, "\n{} has no dumps yet.", self.host);
        }
        writeln!(f, "\ndumps on {}", self.host)?;
        let row = |summary: &DumpSummary| {
            vec![
                summary.of.clone(),
                summary.newest.clone(),
                format_bytes(summary.size),
                summary.kept.to_string(),
            ]
        };
        f.write_str(&format_table(
            &["DATABASE", "NEWEST (UTC)", "SIZE", "FILES"],
            &self.files.iter().map(row).collect::<Vec<_>>(),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_file_of_each_database_is_shown() {
        let output = "postgres-shop.2026-12-20T030000.age 2048\npostgres-my.shop.2026-12-20T030000.age 10\n\
                    postgres-shop.2026-12-21T030000.age 4096\nelse 1\n";
        insta::assert_snapshot!(Dumps::parse("node3", output).to_string(), @r"

        dumps on node3
        DATABASE          NEWEST (UTC)       SIZE     FILES
        postgres-my.shop  2026-12-20T030000  10 B     1
        postgres-shop     2026-12-21T030000  4.0 KiB  2
        ");
        assert_eq!(Dumps::parse("node3", "").to_string(), "\nnode3 has no dumps yet.\n");
    }
}
