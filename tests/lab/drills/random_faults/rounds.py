"""Runs rounds of operations and faults on a cluster with clients, and checks each round.

rounds.py draw SEED COUNT   draws rounds from consecutive seeds
rounds.py cases FILE...     runs the rounds in the files
rounds.py run ROUND...      runs the given rounds

A round is a list of steps, such as `stall B; switchover B; wait 1.5; power P; limit 20`. P is the primary at its start,
A, B and N are the other members, and R has the backup repository. N is the NAS, unless that is the primary. An
operation runs in the background. The faults end together, once writes have returned or the limit for the downtime has
passed. Each result is appended to rounds.json.
"""

import json
import random
import re
import statistics
import sys
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

import psycopg2
from clients import Clients
from cluster import ADDRESSES, INVENTORY, TABLES, hacluster, healed_primary, on, patroni, sql, voters, wait_for
from faults import DRAWN_FAULTS, FAULTS, MACHINE_FAULTS

SINGLE_FAULT_SECONDS = 15
MEDIAN_KINDS, MEDIAN_SECONDS = ("power P", "partition P"), 5
# Two faults can stop writes until they end.
LONGEST_FAULT_SECONDS = 35
HEALING_SECONDS = 180
# The recorder ignores silences of two seconds, and the clients need time to abandon a connection.
TOLERANCE_SECONDS = 4


def apply(_node):
    """Changes a setting that requires a restart of every member."""
    text = INVENTORY.read_text()
    INVENTORY.write_text(re.sub(r"(?<=max_files_per_process = )\d+", lambda old: str(int(old[0]) + 1), text))
    return hacluster("apply", "--auto-approve", "--no-diff")


def patch(node):
    on(node, "touch /run/reboot-required")
    return hacluster("patch", "--on", node, "--reboot", "--auto-approve")


# Each operation with the roles that it can concern, and with the seconds during which a fault can begin.
OPERATIONS = {
    "switchover": (lambda node: hacluster("switchover", node, "--auto-approve"), "AB", 4),
    "restart": (lambda node: hacluster("restart", node), "PABN", 8),
    "apply": (apply, "P", 30),
    "patch": (patch, "PABN", 20),
    "backup": (lambda _: hacluster("backup", "now", "--full"), "P", 5),
}


def draw(seed):
    generator, roles = random.Random(seed), "PABN"[: len(ADDRESSES)]
    operation = generator.choice([None, None, None, *OPERATIONS])
    steps, window, faults = [], 4, []
    if operation:
        _, targets, window = OPERATIONS[operation]
        steps.append(f"{operation} {generator.choice([role for role in targets if role in roles])}")
    for _ in range(generator.choice([1, 1, 2])):
        kind = generator.choice([*DRAWN_FAULTS, "stop", "stop", "kill", "kill"])
        role = generator.choice(roles[1:] if kind == "block-replay" else "PP" + roles)
        # The lab isolates one host at a time, and cannot stop or enter a host that is already stuck.
        exclusive = {*MACHINE_FAULTS, "freeze-disk"}
        if any(kind == old == "partition" or (role == at and (old in exclusive or old == kind)) for old, at in faults):
            continue
        faults.append((kind, role))
        detail = f" {generator.randrange(10000)}" if kind in ("stop", "kill") else ""
        steps += [f"wait {generator.uniform(0, window):.1f}", f"{kind} {role}{detail}"]
        window = 15
    # Every commit waits while a switch of WAL segments crosses the slow link to all standbys.
    if not operation and len(faults) == 1 and faults != [("throttle", "P")]:
        steps.append(f"limit {SINGLE_FAULT_SECONDS}")
    return "; ".join(steps)


class Round:
    def __init__(self, text):
        self.text, self.problems, self.faults, self.limit = text, [], [], None
        self.primary = wait_for(healed_primary, HEALING_SECONDS)
        assert self.primary, "the cluster is not healthy"
        nodes = [self.primary, *(node for node in ADDRESSES if node != self.primary)]
        self.nodes = dict(zip("PABN", nodes, strict=False)) | {"R": TABLES["backup"]["host"]}
        self.pool, self.operations = ThreadPoolExecutor(), {}

    def require(self, condition, problem):
        if not condition:
            self.problems.append(problem)

    def perform(self, repairs, action, argument, detail=""):
        node = self.nodes.get(argument)
        if action == "wait":
            time.sleep(float(argument))
        elif action == "limit":
            self.limit = float(argument)
        elif action == "dropped":
            wait_for(lambda: node not in voters(self.primary), 20)
        elif action in OPERATIONS:
            self.operations[action] = self.pool.submit(OPERATIONS[action][0], node)
        else:
            try:
                name = repairs.enter_context(FAULTS[action](node, self.primary, detail))
                self.faults.append(" ".join(filter(None, [action, argument, name])))
            except (AssertionError, psycopg2.Error) as error:
                # An earlier step can have stopped the process or the node.
                if not self.operations and not self.faults:
                    raise
                self.faults.append(f"{action} {argument} (impossible: {str(error)[-60:].strip()})")

    def check_status_during_faults(self, clients):
        time.sleep(4)
        began = time.time()
        status = hacluster("status")
        is_down = not any(at > began - 4 for at in list(clients.vip.rows.values()))
        self.require(status.returncode or not is_down, "status reported a healthy cluster without writes")

    def inject(self, clients):
        with ExitStack() as repairs:
            for step in self.text.split(";"):
                self.perform(repairs, *step.split())
            # status takes a good part of the two cores, so it must not run during a fast failover.
            time.sleep(3)
            status = self.pool.submit(self.check_status_during_faults, clients)
            time.sleep(6)
            wait_for(lambda: clients.have_written_for(3), (self.limit or LONGEST_FAULT_SECONDS) - 4)
        status.result()

    def heal(self, clients):
        results = {name: operation.result() for name, operation in self.operations.items()}
        primary = wait_for(lambda: clients.have_written_for(2) and healed_primary(), HEALING_SECONDS)
        assert primary, f"the cluster has not healed: {hacluster('status').stdout}"
        if "switchover" in results and (claim := re.search(r"(\S+) is now the primary", results["switchover"].stdout)):
            history = [row[4] for row in patroni(primary, "history") if row[4:]][-3:]
            self.require(claim[1] in [primary, *history], f"switchover reported {claim[1]}, which was not promoted")
        return results

    def finish_operations(self, results):
        if "apply" in results and results["apply"].returncode:
            hacluster("apply", "--auto-approve", "--no-diff", check=True)
        if "backup" in results and results["backup"].returncode:
            is_done = wait_for(lambda: not hacluster("backup", "now", "--full").returncode, 60)
            self.require(is_done, "backups still fail")
        if "patch" in results:
            for node in ADDRESSES:
                on(node, "rm -f /run/reboot-required")
        if not wait_for(lambda: not hacluster("status").returncode, 90):
            self.problems.append(f"status reports a problem: {hacluster('status').stdout}")

    def check_why(self, clients, start, end, lost):
        moment = time.strftime("%FT%TZ", time.gmtime(start))
        records = list(map(json.loads, hacluster("why", "--since", moment, "--json").stdout.splitlines()))
        incidents = [one for one in records if one["type"] == "incident" and one["end"] > start + 1]
        periods = records[-1]["availability"]["outages"]
        reported = sum(max(min(until, end) - max(since, start), 0) for since, until in periods)
        outages = max(clients.vip.outages(start, end), clients.pooler.outages(start, end), key=sum)
        longest = clients.vip.downtime(start, end)
        self.require(
            longest - TOLERANCE_SECONDS <= reported <= sum(outages) + TOLERANCE_SECONDS,
            f"why reports {reported:.1f} s of downtime",
        )
        counts = [one["lost_commits"]["transactions"] for incident in incidents for one in incident["promotions"]]
        self.require(None in counts or bool(lost) == any(counts), f"why reports {counts} lost commits")
        return [incident["cause"] for incident in incidents]

    def run(self):
        # The protection against a chain of failovers would carry over from the previous round.
        on(self.primary, "/usr/local/sbin/etcdctl del /hac/cold/replaced")
        clients = Clients()
        assert wait_for(lambda: clients.have_written_for(2), 60), "the clients cannot write"
        start = time.time()
        self.inject(clients)
        results = self.heal(clients)
        end = time.time()
        acknowledged = clients.finish()
        lost = len(acknowledged - {row for (row,) in sql(f"select id from rows where id >= {min(acknowledged)}")})
        self.require(not lost, f"{lost} acknowledged rows are lost")
        downtime, pooled = clients.vip.downtime(start, end), clients.pooler.downtime(start, end)
        self.require(max(downtime, pooled) <= (self.limit or end - start), "writes returned too late")
        self.finish_operations(results)
        causes = self.check_why(clients, start, end, lost)
        return {
            "round": self.text,
            "start": time.strftime("%T", time.gmtime(start)),
            "primary": self.primary,
            "faults": self.faults,
            "operations": {name: result.returncode for name, result in results.items()},
            "rows": len(acknowledged),
            "lost": lost,
            "downtime": downtime,
            "pooled": pooled,
            "causes": causes,
            "problems": self.problems,
        }


def summarize(results):
    """Prints the downtime of each kind of single fault to stderr, and the totals to stdout. Returns the slow kinds."""
    kinds = defaultdict(list)
    for result in results:
        if len(result["faults"]) == 1 and not result["operations"]:
            kinds[re.sub(r" [ABN]\b", " standby", result["faults"][0])].append(result["downtime"])
    for kind, times in sorted(kinds.items()):
        print(f"{kind}: median {statistics.median(times)} s, at most {max(times)} s, of {len(times)}", file=sys.stderr)
    rows, lost = (sum(result[name] for result in results) for name in ("rows", "lost"))
    longest = max((max(times) for times in kinds.values()), default=0)
    print(f"{len(results)} rounds, {lost} of {rows} rows lost, at most {longest} s without writes after one fault")
    return [kind for kind in MEDIAN_KINDS if len(kinds[kind]) >= 5 and statistics.median(kinds[kind]) > MEDIAN_SECONDS]


def main(command, *arguments):
    if command == "draw":
        first, count = map(int, arguments)
        rounds = {f"seed {seed}": draw(seed) for seed in range(first, first + count)}
    elif command == "cases":
        lines = [line for path in arguments for line in Path(path).read_text().splitlines()]
        rounds = dict(line.split(": ") for line in lines if line and not line.startswith("#"))
    else:
        rounds = dict(enumerate(arguments))
    with suppress(psycopg2.errors.DuplicateTable):
        sql("create table rows (id bigint primary key); create table report ()")
    results = []
    for name, text in rounds.items():
        print(f"{name}: {text}", file=sys.stderr, flush=True)
        results.append({"name": name} | Round(text).run())
        with open("rounds.json", "a") as log:
            print(json.dumps(results[-1]), file=log)
        print(f"  {json.dumps(results[-1])}", file=sys.stderr, flush=True)
    failures = [f"{kind}: the median exceeds {MEDIAN_SECONDS} s" for kind in summarize(results)]
    failures += [f"{one['name']} ({one['round']}): {', '.join(one['problems'])}" for one in results if one["problems"]]
    sys.exit("\n".join(failures) or None)


main(*sys.argv[1:])
