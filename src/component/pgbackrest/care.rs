//! Owns what a host says that looks after the backups: of one database each. Must not know who asks.

use crate::shell::quote;

/// A script that reads them back (`verify`), or removes some (`expire`). Of the files of
/// `[dumps]` the old ones go by themselves.
pub(crate) fn cares(word: &str) -> String {
    let backups = format!(
        "test ! -e /etc/pgbackrest/backup || {{ cd / && runuser -u postgres -- /etc/pgbackrest/backup {word}; }}"
    );
    let dumps = "test ! -x /usr/local/sbin/dump-databases || /usr/local/sbin/dump-databases verify";
    if word == "verify" { format!("{dumps}\n{backups}") } else { backups }
}

/// Where a host does not make backups.
const NONE: &str = "test -e /etc/systemd/system/pgbackrest-backup@.service || exit 0\n";

/// A script that begins a backup, `full` or `diff`, and does not wait for it.
pub(crate) fn begins(kind: &str) -> String {
    format!("{NONE}systemctl start --no-block pgbackrest-backup@{kind}.service")
}

/// A script that waits for it, and fails as it does. Each line is how far it is.
pub(crate) fn ends(kind: &str) -> String {
    let parser = quote(include_str!("../../../templates/backup/info.pl"));
    format!("{NONE}unit=pgbackrest-backup@{kind}.service parse_info={parser}\n{}", include_str!("ends.sh"))
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Care {
    /// pgBackRest's name of the database.
    pub name: String,
    /// What is wrong, or what was removed.
    pub told: Vec<String>,
}

impl Care {
    /// `cold:` opens what is said of it, a line each: `cold: ...`.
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
