//! The scripts that create, verify and expire backups, and the parser for their results.

/// Returns a script that runs `action`, which is `verify` or `expire`. Only `verify` also covers
/// `[dumps]`, because old dumps expire automatically.
pub(crate) fn maintenance_script(action: &str) -> String {
    let backups = format!(
        "test ! -e /etc/pgbackrest/backup || {{ cd / && runuser -u postgres -- /etc/pgbackrest/backup {action}; }}"
    );
    let dumps = "test ! -x /usr/local/sbin/dump-databases || /usr/local/sbin/dump-databases verify";
    if action == "verify" { format!("{dumps}\n{backups}") } else { backups }
}

/// A script prefix that exits successfully on a host that does not make backups.
const SKIP_WITHOUT_BACKUPS: &str = "test -e /etc/systemd/system/pgbackrest-backup@.service || exit 0\n";

/// Returns a script that starts a `full` or `diff` backup without waiting for it, and prints the stanzas
/// that this host backs up.
pub(crate) fn start_backup_script(kind: &str) -> String {
    format!(
        "{SKIP_WITHOUT_BACKUPS}systemctl start --no-block pgbackrest-backup@{kind}.service || exit\n\
         cd / && runuser -u postgres -- /etc/pgbackrest/backup ours"
    )
}

/// Returns a script that waits for the backup, prints its progress line by line, and fails if the
/// backup fails.
pub(crate) fn wait_for_backup_script(kind: &str) -> String {
    let info = crate::base::node_package::shell_function("backup_info", super::info::PROGRAM);
    format!("{SKIP_WITHOUT_BACKUPS}{info}unit=pgbackrest-backup@{kind}.service\n{}", include_str!("ends.sh"))
}

/// The result of verifying or expiring the backups of one stanza.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MaintenanceResult {
    /// The name of the pgBackRest stanza.
    pub name: String,
    /// The problems that were found, or the backups that were removed.
    pub messages: Vec<String>,
}

impl MaintenanceResult {
    /// Parses lines of the form `STANZA: MESSAGE`. A line with only `STANZA:` shows that the stanza
    /// was processed.
    pub(crate) fn parse(text: &str) -> Vec<Self> {
        let mut results: Vec<Self> = Vec::new();
        for (name, message) in text.lines().filter_map(|line| line.split_once(':')) {
            if results.last().is_none_or(|last| last.name != name) {
                results.push(Self { name: name.to_owned(), messages: Vec::new() });
            }
            let message = message.trim();
            if let Some(last) = results.last_mut().filter(|_| !message.is_empty()) {
                last.messages.push(message.to_owned());
            }
        }
        results
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stanza_without_messages_is_still_reported() {
        let output = "cold:\ncold: the archive lacks A\ncold: the archive lacks B\ncold-timescaledb:\n";
        let result = |name: &str, messages: &[&str]| MaintenanceResult {
            name: name.to_owned(),
            messages: messages.iter().map(|message| (*message).to_owned()).collect(),
        };
        let expected = [
            result("cold", &["the archive lacks A", "the archive lacks B"]),
            result("cold-timescaledb", &[]),
        ];
        assert_eq!(MaintenanceResult::parse(output), expected);
        assert_eq!(MaintenanceResult::parse(""), []);
    }
}
