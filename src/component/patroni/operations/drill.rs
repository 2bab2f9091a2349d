//! The scripts with which `hacluster drill` injects faults and observes their effect. Every fault
//! ends without intervention.

use crate::base::node_package;
use crate::base::shell::quote;
use crate::component::patroni::mount_guard;
use crate::inventory::Cidr;

/// The SQL that creates the table that a drill's test clients (witnesses) write to, in the
/// `postgres` database.
pub(crate) const CREATE_TABLE_SQL: &str =
    "drop table if exists hacluster_drill; create table hacluster_drill (number bigint)";
/// The SQL that prints the rows that a drill's test clients wrote, one per line, and drops the
/// table.
pub(crate) const READ_AND_DROP_TABLE_SQL: &str =
    "select number from hacluster_drill; drop table hacluster_drill";

/// Returns the script that runs a witness, a client that keeps writing to `target`. `target` is a
/// connection string without a password.
pub(crate) fn witness_script(target: &str) -> String {
    format!("exec {}", node_package::command("patroni.witness", [target]))
}

/// Returns a command that runs a statement as the superuser on the local server.
pub(crate) fn sql_command(statement: &str, port: u16) -> String {
    format!(
        "cd / && runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 -p {port} -d postgres -c {}",
        quote(statement)
    )
}

/// The command that simulates a brief power cut by rebooting without stopping services or syncing
/// disks.
pub(crate) const POWER_CUT_COMMAND: &str =
    "(sleep 1; exec reboot --force --force --no-sync) </dev/null >/dev/null 2>&1 &";

/// Returns a script that blocks all traffic for `seconds`, except SSH and traffic with the given
/// networks.
pub(crate) fn isolate_script(ssh_port: u16, seconds: u32, networks: &[Cidr]) -> String {
    let all: Vec<String> = networks.iter().map(Cidr::to_string).collect();
    let allow_rule = |direction: &str| match all.join(", ") {
        none if none.is_empty() => none,
        all => format!(" ip {direction} {{ {all} }} accept;"),
    };
    let (from, to) = (allow_rule("saddr"), allow_rule("daddr"));
    format!(
        "command -v nft >/dev/null || {{ echo 'nftables is not installed: run apt-get install nftables' >&2; exit 1; }}
{}
nft -f - <<E
table inet hacluster_drill {{
    chain input {{ type filter hook input priority -300; policy drop; iif lo accept; tcp dport {ssh_port} accept;{from} }}
    chain forward {{ type filter hook forward priority -300; policy drop;{to} }}
    chain output {{ type filter hook output priority -300; policy drop; oif lo accept; tcp sport {ssh_port} accept;{to} }}
}}
E",
        schedule_command(seconds, "nft delete table inet hacluster_drill")
    )
}

/// Returns a script that suspends all processes of `units` for `seconds`, as on a machine starved
/// of CPU time.
pub(crate) fn freeze_script(units: &str, seconds: u32) -> String {
    let thaw = schedule_command(seconds, &format!("systemctl kill --signal=CONT '{units}'"));
    format!("{thaw}\nsystemctl kill --signal=STOP '{units}'")
}

/// Returns a script that empties the data directory, so that Patroni clones the data again. The
/// directory itself is kept because it may be a mount point.
pub(crate) fn wipe_script(data: &str) -> String {
    let steps =
        format!("systemctl stop patroni; find {} -mindepth 1 -delete; systemctl start patroni", quote(data));
    let guard = mount_guard::command();
    format!("{guard} && systemd-run -q --collect --unit=hacluster-drill-wipe sh -c {}", quote(&steps))
}

/// Returns a script that fills PostgreSQL's disk for `seconds` and forces new WAL segments. Base
/// backups skip the filler file because of its `pgsql_tmp` prefix.
pub(crate) fn fill_disk_script(data: &str, port: u16, seconds: u32) -> String {
    let filler = quote(&format!("{data}/pgsql_tmp_drill"));
    format!(
        "{}
{}fill_disk {filler}
for _ in 1 2 3 4 5 6; do {} || break; done >/dev/null 2>&1",
        schedule_command(seconds, &format!("rm -f {filler}")),
        include_str!("fill_disk.sh"),
        sql_command("select pg_switch_wal()", port)
    )
}

/// Schedules `command` with a systemd timer, so that it runs even if hacluster exits or loses the
/// connection.
fn schedule_command(seconds: u32, command: &str) -> String {
    format!(
        "set -e\nsystemd-run -q --collect --unit=hacluster-drill --on-active={seconds} --timer-property=AccuracySec=1s {command}"
    )
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    #[test]
    fn the_disk_fills_while_another_process_writes() {
        let dir = tempfile::tempdir().unwrap();
        let script = format!(
            "set -e; mount -t tmpfs -o size=32m none \"$0\"; cd \"$0\"
            fallocate() {{ head -c 8192 /dev/zero >>wal || :; command fallocate \"$@\"; }}
            {}fill_disk filler; df --output=avail . | tail -n 1",
            include_str!("fill_disk.sh")
        );
        let output =
            Command::new("unshare").args(["-rm", "sh", "-c", &script]).arg(dir.path()).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let free_kib: u32 = String::from_utf8_lossy(&output.stdout).trim().parse().unwrap();
        assert!(free_kib < 16, "{free_kib}");
    }
}
