//! The scripts that create, verify and expire backups, and the parser for their results.

use crate::shell::quote;

/// Returns a script that runs `action`, which is `verify` or `expire`. Only `verify` also covers
/// `[dumps]`, because old dumps expire automatically.
pub(crate) fn cares(word: &str) -> String {
    let backups = format!(
        "test ! -e /etc/pgbackrest/backup || {{ cd / && runuser -u postgres -- /etc/pgbackrest/backup {word}; }}"
    );
    let dumps = "test ! -x /usr/local/sbin/dump-databases || /usr/local/sbin/dump-databases verify";
    if word == "verify" { format!("{dumps}\n{backups}") } else { backups }
}

/// A script prefix that exits successfully on a host that does not make backups.
const NONE: &str = "test -e /etc/systemd/system/pgbackrest-backup@.service || exit 0\n";

/// Returns a script that starts a `full` or `diff` backup without waiting for it.
pub(crate) fn begins(kind: &str) -> String {
    format!("{NONE}systemctl start --no-block pgbackrest-backup@{kind}.service")
}

/// Returns a script that waits for the backup, prints its progress line by line, and fails if the
/// backup fails.
pub(crate) fn ends(kind: &str) -> String {
    let parser = quote(include_str!("../../../templates/backup/info.pl"));
    format!("{NONE}unit=pgbackrest-backup@{kind}.service parse_info={parser}\n{}", include_str!("ends.sh"))
}

/// The result of verifying or expiring the backups of one stanza.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Care {
    /// The name of the pgBackRest stanza.
    pub name: String,
    /// The problems that were found, or the backups that were removed.
    pub told: Vec<String>,
}

impl Care {
    /// Parses lines of the form `STANZA: MESSAGE`. A line with only `STANZA:` shows that the stanza
    /// was processed.
    pub(crate) fn read(text: &str) -> Vec<Self> {
        let mut all: Vec<Self> = Vec::new();
        for (name, told) in text.lines().filter_map(|line| line.split_once(':')) {
            if all.last().is_none_or(|last| last.name != name) {
                all.push(Self { name: name.to_owned(), told: Vec::new() });
            }
            let told = told.trim();
            if let Some(last) = all.last_mut().filter(|_| !told.is_empty()) {
                last.told.push(told.to_owned());
            }
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_of_which_nothing_is_told_was_looked_at() {
        let said = "cold:\ncold: the archive lacks A\ncold: the archive lacks B\ncold-timescaledb:\n";
        let care = |name: &str, told: &[&str]| Care {
            name: name.to_owned(),
            told: told.iter().map(|told| (*told).to_owned()).collect(),
        };
        let both =
            [care("cold", &["the archive lacks A", "the archive lacks B"]), care("cold-timescaledb", &[])];
        assert_eq!(Care::read(said), both);
        assert_eq!(Care::read(""), []);
    }
}
