//! Owns an earlier time of a database beside its data: the scripts that bring it there. `[backup]`
//! put a program on the hosts for it. Must not know who wants it.

use crate::shell::words;

/// Waits until all that PostgreSQL wrote until now is in the archive. Where it cannot hand that
/// over, earlier moments are there all the same.
pub(crate) fn hand_over(port: u16) -> String {
    format!(
        r#"cd /
ask() {{ runuser -u postgres -- psql -p {port} -AtXc "$1"; }}
newest=$(ask 'select pg_walfile_name(pg_switch_wal())') || exit
for _ in $(seq 60); do
    test "$(ask "select last_archived_wal >= '$newest' from pg_stat_archiver")" = t && exit
    sleep 0.5
done"#
    )
}

/// `of` is "cluster" or a component, `port` that of the copy, and `target` as pgBackRest takes it.
pub(super) fn start(of: &str, port: u16, target: &[String]) -> String {
    let port = port.to_string();
    let arguments = [of, &port].into_iter().chain(target.iter().map(String::as_str));
    format!("/etc/pgbackrest/beside start {}", words(arguments))
}
