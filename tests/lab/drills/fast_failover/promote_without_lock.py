"""Runs the promotion hook on a standby as if it held the leader lock, while the other standby follows the primary."""

import runpy
import sys

hook = runpy.run_path("/usr/local/sbin/patroni-promotion")
sys.modules["hacluster_node.patroni.acknowledged_commits"].require_lock = lambda *_: None
with sys.modules["hacluster_node.common"].exit_on(hook["Failure"]):
    hook["require_commits"](hook["patroni_config"]())
