//! Owns the faults of `hacluster drill`, and who watches them on the hosts. Each fault ends by
//! itself. Must not know whom it hits.

use super::mount_guard;
use crate::inventory::Cidr;
use crate::shell::quote;

const WITNESS: &str = include_str!("witness.py");

/// The table that witnesses write to, in the database `postgres`.
pub(crate) const BEGIN: &str =
    "drop table if exists hacluster_drill; create table hacluster_drill (number bigint)";
/// What it has in the end, a row a line.
pub(crate) const END: &str = "select number from hacluster_drill; drop table hacluster_drill";

/// `target` is a connection string without a password.
pub(crate) fn witness(target: &str) -> String {
    format!("exec python3 - {} <<'WITNESS'\n{WITNESS}\nWITNESS\n", quote(target))
}

/// A statement of the superuser on his own host.
pub(crate) fn sql(statement: &str, port: u16) -> String {
    format!(
        "cd / && runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 -p {port} -d postgres -c {}",
        quote(statement)
    )
}

/// As if its power failed for a moment: nothing is stopped or written before.
pub(crate) const RESTART: &str =
    "(sleep 1; exec reboot --force --force --no-sync) </dev/null >/dev/null 2>&1 &";

/// Nothing gets in or out but SSH, for some seconds, and what comes from or goes to these networks.
pub(crate) fn cut_off(ssh: u16, seconds: u32, networks: &[Cidr]) -> String {
    let all: Vec<String> = networks.iter().map(Cidr::to_string).collect();
    let near = |way: &str| match all.join(", ") {
        none if none.is_empty() => none,
        all => format!(" ip {way} {{ {all} }} accept;"),
    };
    let (from, to) = (near("saddr"), near("daddr"));
    format!(
        "command -v nft >/dev/null || {{ echo 'it has no nftables: apt-get install nftables' >&2; exit 1; }}
{}
nft -f - <<E
table inet hacluster_drill {{
    chain input {{ type filter hook input priority -300; policy drop; iif lo accept; tcp dport {ssh} accept;{from} }}
    chain forward {{ type filter hook forward priority -300; policy drop;{to} }}
    chain output {{ type filter hook output priority -300; policy drop; oif lo accept; tcp sport {ssh} accept;{to} }}
}}
E",
        later(seconds, "nft delete table inet hacluster_drill")
    )
}

/// All programs of these units stand still for some seconds, as on a machine that ran out of time.
pub(crate) fn freeze(units: &str, seconds: u32) -> String {
    let thaw = later(seconds, &format!("systemctl kill --signal=CONT '{units}'"));
    format!("{thaw}\nsystemctl kill --signal=STOP '{units}'")
}

/// Patroni finds an empty place, and copies the data anew. The place itself may be a disk.
pub(crate) fn wipe(data: &str) -> String {
    let steps =
        format!("systemctl stop patroni; find {} -mindepth 1 -delete; systemctl start patroni", quote(data));
    let guard = mount_guard::command();
    format!("{guard} && systemd-run -q --collect --unit=hacluster-drill-wipe sh -c {}", quote(&steps))
}

/// A file takes all the room that is left for PostgreSQL, which then wants new files for its
/// changes. Whoever copies its data leaves out files of that name.
pub(crate) fn fill(data: &str, port: u16, seconds: u32) -> String {
    let filler = quote(&format!("{data}/pgsql_tmp_drill"));
    format!(
        "{}
fallocate -l \"$(df -B1 --output=avail {} | tail -n 1)\" {filler}
for _ in 1 2 3 4 5 6; do {} || break; done >/dev/null 2>&1",
        later(seconds, &format!("rm -f {filler}")),
        quote(data),
        sql("select pg_switch_wal()", port)
    )
}

/// The host does it by itself, whatever became of us.
fn later(seconds: u32, command: &str) -> String {
    format!(
        "set -e\nsystemd-run -q --collect --unit=hacluster-drill --on-active={seconds} --timer-property=AccuracySec=1s {command}"
    )
}
