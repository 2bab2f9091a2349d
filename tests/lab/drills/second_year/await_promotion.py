"""Runs on a replica, and stops all of Patroni's processes when it is promoted. Prints the new timeline.

With the argument 0, the history file leaves the node neither for a replica nor for the repository.
"""

import os
import signal
import subprocess
import sys
import time
from pathlib import Path

WAL = Path("/var/lib/postgresql/17/cold/pg_wal")
BLOCK = """table inet drill { chain out { type filter hook output priority 0
oif != lo tcp sport 5432 drop; tcp dport 8432 drop; }; }"""

if sys.argv[1] == "0":
    subprocess.run(["nft", "-f", "-"], input=BLOCK, text=True, check=True)
patroni = int(subprocess.check_output(["systemctl", "show", "-P", "MainPID", "patroni"]))
known, deadline = set(WAL.glob("*.history")), time.monotonic() + 60
while not (new := [path for path in set(WAL.glob("*.history")) - known if "\t" in path.read_text()]):
    assert time.monotonic() < deadline, "this member was not promoted"
    time.sleep(0.002)
os.kill(patroni, signal.SIGSTOP)
time.sleep(0.3)
subprocess.run(["systemctl", "kill", "-s", "STOP", "patroni"], check=True)
print(new[0].stem)
