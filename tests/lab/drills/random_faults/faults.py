"""The faults of a round. Each is a context manager that takes the node, the primary and an optional detail."""

import re
from contextlib import closing, contextmanager, suppress
from threading import Thread

import psycopg2
from cluster import ADDRESSES, LOGIN, VIP, on, run, sql

UNITS = "patroni* etcd-patroni@* keepalived pgbouncer pgbackrest hacluster-(checker|commit-check|recorder)"
# A postmaster's children are listed by their titles, and other processes by their unit.
POSTGRES_PROCESS = re.compile(r"postgres: \w+: (?:\S+ \S+ (?:\[local\]|[\d.]+\(\d+\))|(\w+))")


def lab_fault(begin, end):
    @contextmanager
    def fault(node, *_):
        run("lab", *begin.format(node).split())
        yield
        run("lab", *end.format(node).split())

    return fault


@contextmanager
def dropping(node, hook, match):
    table = f"drill_{hook}_{abs(hash(match))}"
    on(node, f"nft add table ip {table} '{{ chain drill {{ type filter hook {hook} priority -5; {match} drop; }}; }}'")
    yield
    # A reboot removes the table too.
    on(node, f"nft delete table ip {table}", check=False)


def others(node):
    return "{ " + ", ".join(address for name, address in ADDRESSES.items() if name != node) + " }"


def deaf(node, *_):
    return dropping(node, "input", f"ip saddr {others(node)}")


def stall(node, primary, _detail, limit=""):
    if node == primary:
        return dropping(node, "output", f"ip daddr {others(node)} tcp sport 5432 {limit}")
    return dropping(node, "input", f"ip saddr {ADDRESSES[primary]} tcp sport 5432 {limit}")


def write_in_background(statement):
    def write():
        with suppress(psycopg2.Error):
            sql(statement)

    writer = Thread(target=write, daemon=True)
    writer.start()
    writer.join(2)


@contextmanager
def throttle(node, primary, detail):
    """A standby gets a backlog of 10 MB. On the primary, every commit would wait for that backlog."""
    with stall(node, primary, detail, "limit rate over 150 kbytes/second"):
        if node != primary:
            write_in_background("select pg_logical_emit_message(true, 'drill', repeat('x', 10000000))")
        yield


@contextmanager
def block_replay(node, primary, _detail):
    """A report on the standby conflicts with a TRUNCATE."""
    with closing(psycopg2.connect(host=ADDRESSES[node], connect_timeout=3, **LOGIN)) as connection:
        connection.cursor().execute("table report")
        if node != primary:
            write_in_background("truncate report")
        yield


def processes(node):
    """Returns one process ID for each kind of process in hacluster's units."""
    found = {}
    pattern = "|".join(UNITS.split()).replace("*", ".*")
    for line in on(node, "ps -eo pid=,unit:60=,args= --sort=start_time,pid").splitlines():
        pid, unit, command = line.split(maxsplit=2)
        if not re.fullmatch(rf"({pattern})\.service", unit):
            continue
        name = re.split("[@.]", unit)[0]
        if title := POSTGRES_PROCESS.match(command):
            name = "walsender" if " walsender " in command else title[1] or "backend"
        elif "/bin/postgres -D" in command:
            name = "postmaster"
        elif name == "keepalived" and name in found:
            name = "keepalived-vrrp"
        found.setdefault(name, pid)
    return found


def send_signal(node, signal, detail):
    """The detail is the name of a process, or a number that selects one. Returns the name and the process ID."""
    found = processes(node)
    name = sorted(found)[int(detail) % len(found)] if detail.isdigit() else detail
    on(node, f"kill -{signal} {found[name]}")
    return name, found[name]


@contextmanager
def stop(node, _primary, detail):
    name, pid = send_signal(node, "STOP", detail)
    yield name
    on(node, f"kill -CONT {pid}", check=False)


@contextmanager
def kill(node, _primary, detail):
    yield send_signal(node, "KILL", detail)[0]


@contextmanager
def disable(node, _primary, unit):
    on(node, f"systemctl stop {unit}")
    yield unit
    on(node, f"systemctl start {unit}")


@contextmanager
def freeze_disk(node, *_):
    # The lab cannot remove a host while its processes wait for the disk, so the fault also ends without this program.
    on(node, "systemd-run -q --collect --unit drill-freeze -p ExecStartPre='fsfreeze -f /var/lib' "
       "-p ExecStopPost='fsfreeze -u /var/lib' sleep 120")  # fmt: skip
    yield
    on(node, "systemctl stop drill-freeze", check=False)


@contextmanager
def fill_disk(node, *_):
    on(node, "fallocate -l 4G /var/lib/filler || head -c 64M /dev/zero >>/var/lib/filler || :")
    yield
    on(node, "rm /var/lib/filler")


@contextmanager
def announce(node, *_):
    """Sends the gratuitous ARP that keepalived repeats every 30 s."""
    arp = f"bytes.fromhex('0001080006040001') + (s.getsockname()[4] + socket.inet_aton('{VIP}')) * 2"
    link = "s = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM); s.bind(('host0', 0))"
    on(node, f"python3 -c \"import socket; {link}; s.sendto({arp}, ('host0', 0x806, 0, 0, bytes([255] * 6)))\"")
    yield


# These faults make a machine unavailable for commands.
MACHINE_FAULTS = {
    "power": lab_fault("kill {}", "boot {}"),
    "freeze": lab_fault("pause {}", "resume {}"),
}
DRAWN_FAULTS = MACHINE_FAULTS | {
    "cable": lab_fault("link {} down", "link {} up"),
    "partition": lab_fault("isolate {}", "isolate off"),
    "deaf": deaf,
    "stall": stall,
    "throttle": throttle,
    "block-replay": block_replay,
    "stop": stop,
    "kill": kill,
    "freeze-disk": freeze_disk,
    "fill-disk": fill_disk,
}
FAULTS = DRAWN_FAULTS | {"disable": disable, "announce": announce}
