"""Measures the quantities that have a hard limit, such as disk space and sequences.

A gauge has a `kind`, a `subject`, a `value` and a `limit`. In PostgreSQL, it also has the `sql` that prevents the
failure, and the `component` and `database` in which to run that statement.
"""

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from hacluster_node.common import Failure

from .sql import Server
from .store import Json

# Network file systems are left out, because they can hang.
DISK_TYPES = ("ext2", "ext3", "ext4", "xfs", "btrfs", "zfs", "f2fs", "tmpfs")
IGNORED_MOUNTS = re.compile(r"/(run|dev|sys|proc|tmp)(/|$)|/var/lib/(docker|kubelet|rancher)/|.*/secrets$")

SERVER_GAUGES = """
select 'connections' kind, 'connections' subject, 'postgres'::text "database", count(*)::numeric "value",
  (current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int)::numeric "limit",
  null::text "sql", (select string_agg(client, ', ') from (
    select format('%s has %s', concat_ws('/', usename, nullif(application_name, '')), count(*)) client
    from pg_stat_activity where backend_type = 'client backend'
    group by usename, application_name order by count(*) desc limit 3) largest) obstacles
from pg_stat_activity where backend_type = 'client backend'
union all
select 'transaction_ids', format('transaction IDs of %I', datname), datname, age(datfrozenxid), 2144000000,
  'VACUUM (FREEZE)', null
from pg_database
-- The age always grows up to this setting, at which autovacuum resets it.
where datallowconn and age(datfrozenxid) > current_setting('autovacuum_freeze_max_age')::int
union all
select 'slot', format('WAL of the slot %s', slot_name), 'postgres', pg_current_wal_lsn() - restart_lsn,
  pg_size_bytes(current_setting('max_slot_wal_keep_size')), format('SELECT pg_drop_replication_slot(%L)', slot_name),
  null
from pg_replication_slots where safe_wal_size is not null and not pg_is_in_recovery()
"""

# The narrowest of a sequence, the columns that it fills and the foreign keys to them overflows first.
SEQUENCES = """
with filled(sequence, relation, attnum) as (
  select objid, refobjid, refobjsubid from pg_depend where classid = 'pg_class'::regclass and deptype = 'i'
  union select refobjid, adrelid, adnum from pg_depend join pg_attrdef d on d.oid = objid
  where classid = 'pg_attrdef'::regclass and refclassid = 'pg_class'::regclass
), used as (
  table filled union select sequence, conrelid, conkey[1] from filled
  join pg_constraint on contype = 'f' and confrelid = relation and confkey = array[attnum::int2]
), sequences as materialized (
  select s.*, sign(seqincrement::numeric) * pg_sequence_last_value(seqrelid) "value",
    case when seqincrement > 0 then seqmax else -seqmin::numeric end bound
  from pg_sequence s join pg_class c on c.oid = seqrelid where relpersistence = 'p' and not seqcycle
), limits as (
  select seqrelid, "value", format('the column %I.%s.%I', current_database(), relation::regclass, attname) subject,
    2::numeric ^ (8 * attlen - 1) - 1 "limit",
    format('ALTER TABLE %s ALTER %I TYPE bigint; ALTER SEQUENCE %s AS bigint', relation::regclass, attname,
      seqrelid::regclass) "sql",
    (select string_agg(distinct replace(pg_describe_object(classid, objid, 0), 'rule _RETURN on ', ''), ', ')
      from pg_depend where (refclassid, refobjid, refobjsubid) = ('pg_class'::regclass, relation, used.attnum)
      and classid::regclass::text in ('pg_rewrite', 'pg_policy', 'pg_trigger', 'pg_proc')) obstacles
  from sequences join used on sequence = seqrelid
  join pg_attribute a on (attrelid, a.attnum) = (relation, used.attnum)
  where atttypid in ('int2'::regtype, 'int4'::regtype) and attinhcount = 0
)
select 'sequence' kind, subject, current_database() "database", "value", "limit", "sql", obstacles from (
  table limits union all
  select seqrelid, "value", format('the sequence %I.%s', current_database(), seqrelid::regclass), bound,
    format('ALTER SEQUENCE %s AS bigint NO %sVALUE', seqrelid::regclass,
      case when seqincrement > 0 then 'MAX' else 'MIN' end), null
  from sequences s where not exists (select from limits l where l.seqrelid = s.seqrelid and "limit" <= bound)
) every where "value" > 0 and "limit" between 1 and 1e18 order by "value" / "limit" desc limit 20
"""


def disks() -> Iterator[Json]:
    seen = set()
    # This process has its own, read-only mounts.
    for line in Path("/proc/1/mountinfo").read_text(errors="replace").splitlines():
        _, _, device, _, escaped, options, *rest = line.split(" ")
        path = re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), escaped)
        is_disk = (rest[-3] in DISK_TYPES or path == "/") and not IGNORED_MOUNTS.match(path)
        if is_disk and device not in seen and "rw" in options.split(",") and os.path.isdir(path):
            seen.add(device)
            with suppress(OSError):
                size = os.statvfs(path)
                used = (size.f_blocks - size.f_bfree) * size.f_frsize
                yield {"kind": "disk", "subject": path, "value": used, "limit": used + size.f_bavail * size.f_frsize}


def measure(servers: list[Server], errors: list[str]) -> list[Json]:
    gauges = list(disks())
    for server in servers:
        rows = []
        try:
            rows += server.query(SERVER_GAUGES)
            databases = server.databases()
        except Failure as error:
            errors.append(str(error))
            continue
        for database in databases:
            try:
                rows += server.query(SEQUENCES, database)
            except Failure as error:
                errors.append(f"sequences of {database}: {error}")
        gauges += [row | {"component": server.component} for row in rows]
    return gauges


def series_name(gauge: Json) -> str:
    return f"{gauge.get('component', 'disk')}:{gauge['subject']}"
