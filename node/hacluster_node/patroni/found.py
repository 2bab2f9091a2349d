# Tells what a Patroni that somebody else set up runs here, as one line of JSON; nothing where
# there is none.
import json
import sys

from .running import is_ours, running, sql

path, found = running()
if not path or is_ours(found):
    sys.exit()
said = json.loads(sql(sys.argv[1], found["postgresql"]["listen"].rsplit(":", 1)[1]))
try:
    with open(f"{said['data']}/patroni.dynamic.json") as file:
        dynamic = json.load(file)
    said["synchronous"] = bool(dynamic.get("synchronous_mode"))
    said["quorum"] = str(dynamic.get("synchronous_mode")).lower() == "quorum"
    said["strict"] = str(dynamic.get("synchronous_mode_strict")).lower() in ("true", "on", "yes", "1")
    said["standbys"] = int(dynamic.get("synchronous_node_count") or 1)
except OSError:
    pass
print(json.dumps({**said, "scope": found["scope"]}))
